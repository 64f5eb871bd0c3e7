// @tier integration, full
// @seconds 25
// A real Prometheus scrapes a live cluster with the files in deploy/prometheus, and evaluates the rules and the dashboard's queries.
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { parse, stringify } from 'yaml'
import { configure, openConsumer } from '../../coordinators/share/dead-letter-queue.mjs'
import { cliFor } from '../../rig/cli.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { createTopic, keepForever, leaderPort, produce } from '../../rig/compacted-topic.mjs'
import { root, without } from '../../rig/peers.mjs'
import { freePorts, spawnBound, until } from '../../rig/processes.mjs'
import { coordinatorOf } from '../../rig/raw-groups.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { ask } from '../../rig/wire.mjs'

const job = 'kubernetes-pods'
const directory = join(root, 'deploy', 'prometheus')
/** @param {string} path */
const read = (path) => readFileSync(join(root, path), 'utf8')
/** @type {{ alert?: string, expr: string, annotations?: { runbook: string } }[]} */
const rules = parse(read('deploy/prometheus/alerts.yml')).groups.flatMap((group) => group.rules)
// Every value stays a string, because the series 0x20 would otherwise be read as a hexadecimal number.
const unitTests = parse(read('deploy/prometheus/alerts.test.yml'), { schema: 'failsafe' })
const dashboard = JSON.parse(read('deploy/grafana/odradek.json'))
/** @type {string[]} with the variables that Grafana would fill in */
const panelQueries = dashboard.panels
  .flatMap(({ targets = [] }) => targets)
  .map(({ expr }) => expr.replaceAll('$job', job).replaceAll('$instance', '.*').replaceAll('$__rate_interval', '1m'))

/** The remarks of `promtool check metrics` that follow from the names in Kafka's dashboards. */
const remarksOnKafkaNames = [
  /^kafka_\S+ (label|metric) names should be written in 'snake_case' not 'camelCase'$/,
  /^kafka_\S+ non-summary metrics should not have "quantile" label$/,
  /^kafka_\S+ non-histogram and non-summary metrics should not have "_(count|sum)" suffix$/,
  /^kafka_\S+_count counter metrics should have "_total" suffix$/,
]

const properties = {
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'group.share.min.record.lock.duration.ms': 1000,
}

/**
 * Writes each unit test to its own file, with only its alerts and the recording rules. promtool evaluates every loaded rule at every step.
 * @param {string} target the directory
 */
function splitUnitTests(target) {
  return unitTests.tests.map((unitTest, index) => {
    const needed = rules.filter(({ alert }) => alert === undefined || unitTest.alert_rule_test.some((it) => it.alertname === alert))
    const [ruleFile, testFile] = [join(target, `rules-${index}.yml`), join(target, `test-${index}.yml`)]
    writeFileSync(ruleFile, JSON.stringify({ groups: [{ name: 'needed', rules: needed }] }))
    writeFileSync(testFile, JSON.stringify({ ...unitTests, rule_files: [ruleFile], tests: [unitTest] }))
    return testFile
  })
}

describe('Prometheus', { skip: without('prometheus') }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  /** @type {import('node:child_process').ChildProcess | undefined} */
  let prometheus
  let url = ''
  /** @type {Awaited<ReturnType<typeof openConsumer>>[]} */
  const shareConsumers = []

  /** @param {string} expression @returns {Promise<number[]>} */
  async function query(expression) {
    const body = await (await fetch(`${url}/api/v1/query?${new URLSearchParams({ query: expression })}`)).json()
    assert.equal(body.status, 'success', `${expression}: ${body.error}`)
    return body.data.result.map(({ value }) => Number(value[1]))
  }

  /** @param {string} expression @param {number[]} expected */
  const untilEquals = (expression, expected) =>
    until(`${expression} is [${expected.join()}]`, async () => (await query(expression)).join() === expected.join(), { everyMs: 100 })

  /** @param {string} alert */
  const expressionOf = (alert) => rules.find((rule) => rule.alert === alert)?.expr ?? assert.fail(`no rule ${alert}`)

  /** Starts Prometheus with the sample configuration, changed only in its job name, targets and intervals. */
  async function startPrometheus() {
    const config = parse(read('deploy/prometheus/prometheus.yml'))
    config.global = { scrape_interval: '1s', evaluation_interval: '1s' }
    config.rule_files = config.rule_files.map((file) => join(directory, file))
    config.scrape_configs[0].job_name = job
    config.scrape_configs[0].static_configs[0].targets = cluster.nodes.map(({ httpUrl }) => new URL(httpUrl).host)
    const file = join(cluster.dataDir, 'prometheus.yml')
    writeFileSync(file, stringify(config))
    const [port] = await freePorts(1)
    url = `http://127.0.0.1:${port}`
    const flags = [
      `--config.file=${file}`,
      `--storage.tsdb.path=${join(cluster.dataDir, 'tsdb')}`,
      `--web.listen-address=127.0.0.1:${port}`,
    ]
    prometheus = spawnBound(['prometheus', ...flags, '--log.level=error'], { stdio: ['ignore', 'ignore', 'inherit'] })
  }

  before(async () => {
    cluster = await startCluster({ http: true, kind: 'odradek', properties })
    await startPrometheus()
    const { port } = cluster.node(1)
    await createTopic(port, 'orders', 3, { ...keepForever, 'min.insync.replicas': '2' })
    await cluster.waitInSync('orders')
    await cliFor(cluster.bootstrap).ok(['backup', 'create', '--to', join(cluster.dataDir, 'backups'), '--allow-omissions'])
    const records = ['a', 'b', 'c'].map((value) => ({ key: value, value }))
    for (const partition of [0, 1, 2]) {
      assert.equal((await produce(await leaderPort(port, 'orders', partition), 'orders', partition, { records })).errorCode, 0)
    }
    const partitions = [0, 1, 2].map((partitionIndex) => ({ partitionIndex, committedOffset: 1, committedMetadata: '' }))
    const commit = { groupId: 'billing', generationIdOrMemberEpoch: -1, memberId: '', topics: [{ name: 'orders', partitions }] }
    await until('the offsets are committed', async () => {
      const response = await ask((await coordinatorOf(cluster, 'billing')).port, 'offsetCommit', 9, commit)
      return response.topics[0].partitions.every(({ errorCode }) => errorCode === 0)
    })
    // The panel of errors needs one.
    await ask(port, 'metadata', 12, { topics: [{ name: 'missing' }], allowAutoTopicCreation: false })
  })

  after(async () => {
    for (const consumer of shareConsumers) consumer.close()
    if (prometheus?.kill('SIGKILL')) await once(prometheus, 'exit')
    await cluster?.stop()
  })

  test('promtool accepts the configuration and the rules, and every rule has a unit test and a runbook', async () => {
    const promtool = (...args) => promisify(execFile)('promtool', args, { cwd: directory })
    await promtool('check', 'config', 'prometheus.yml')
    await promtool('test', 'rules', ...(runsAllVariants ? ['alerts.test.yml'] : splitUnitTests(cluster.dataDir)))
    const alertRules = rules.filter(({ alert }) => alert !== undefined)
    const alerts = alertRules.map(({ alert }) => alert)
    const tested = unitTests.tests.map((it) => it.alert_rule_test[0].alertname)
    assert.deepEqual([...new Set(tested)], alerts)
    assert.deepEqual(read('docs/operations/alerts.md').match(/(?<=^## )Kafka\w+$/gm), alerts)
    for (const { alert, annotations } of alertRules) assert.equal(annotations.runbook, `docs/operations/alerts.md#${alert.toLowerCase()}`)
  })

  test("promtool parses the metrics, and remarks only on Kafka's names", async () => {
    for (const { httpUrl } of cluster.nodes) {
      const input = await (await fetch(`${httpUrl}/metrics`)).text()
      const { status, stderr } = spawnSync('promtool', ['check', 'metrics'], { input, encoding: 'utf8' })
      const others = stderr.split('\n').filter((line) => line !== '' && !remarksOnKafkaNames.some((it) => it.test(line)))
      assert.deepEqual(others, [])
      assert.equal(status, 3, 'the exit code for remarks; a syntax error is 1')
    }
  })

  test('every node is scraped, and one broker reports the lag of partitions on all three', async () => {
    await untilEquals('up', [1, 1, 1])
    await untilEquals('kafka_consumergroup_lag{consumergroup="billing"}', [2, 2, 2])
    await untilEquals('kafka_topic_partition_current_offset{topic="orders"}', [3, 3, 3])
    await untilEquals('kafka_brokers', [3])
    await untilEquals('odradek_metrics_failed_collectors', [0, 0, 0])
  })

  test('every panel and alert of share and streams groups has a value above zero', async () => {
    await createTopic(cluster.node(1).port, 'jobs', 1, keepForever)
    await createTopic(cluster.node(1).port, 'dlq.slow', 3, { 'cleanup.policy': 'delete', 'errors.deadletterqueue.group.enable': 'true' })
    await cluster.waitInSync('jobs')
    const { port } = await cluster.leaderOf('jobs')
    const addJobs = () => produce(port, 'jobs', 0, { records: ['a', 'b', 'c'].map((value) => ({ key: value, value })) })
    assert.equal((await addJobs()).errorCode, 0)
    const open = async (group, topic, lockMs) => {
      const settings = { 'share.auto.offset.reset': 'earliest', 'share.record.lock.duration.ms': lockMs }
      await configure(cluster, 'group', group, { ...settings, 'errors.deadletterqueue.topic.name': topic })
      const consumer = await openConsumer(cluster, group, 'jobs', 0)
      shareConsumers.push(consumer)
      await consumer.acquire()
      return consumer
    }
    const [held, slow] = await Promise.all([open('held', 'wrong-prefix', '60000'), open('slow', 'dlq.slow', '1000')])
    await held.acknowledge(0, ['reject', 'accept', 'release'])
    const topology = { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: ['missing'] }] }
    const tasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] }
    const joining = { groupId: 'app', memberId: 'm', memberEpoch: 0, rebalanceTimeoutMs: 60_000, processId: 'p', topology, ...tasks }
    assert.equal((await ask((await coordinatorOf(cluster, 'app')).port, 'streamsGroupHeartbeat', 0, joining)).errorCode, 0)

    const acknowledged = 'kafka_server_sharegroupmetrics_recordacknowledgements_total'
    for (const type of ['Accept', 'Release', 'Reject']) await untilEquals(`sum(${acknowledged}{ackType="${type}"})`, [1])
    await untilEquals('kafka_sharegroup_lag{group="held"}', [2])
    await untilEquals('kafka_sharegroup_members', [1, 1])
    await untilEquals('sum(kafka_server_sharesessioncache_sharesessionscount)', [2])
    await untilEquals('sum(kafka_server_group_coordinator_metrics_share_group_count{state="Stable"})', [2])
    await untilEquals('sum(kafka_server_group_coordinator_metrics_group_count{protocol="streams"})', [1])
    await untilEquals(expressionOf('KafkaDeadLettersHeld'), [1])
    await untilEquals(expressionOf('KafkaStreamsGroupNotReady'), [1])

    // A rate needs two scrapes with different values, so the slow consumer lets locks expire and rejects records until all have one.
    const pending = new Set([
      ...['KafkaShareGroupStuck', 'KafkaShareLocksExpiring'].map(expressionOf),
      ...panelQueries.filter((it) => /share|streams/.test(it)),
    ])
    await until(
      'every query is above zero',
      async () => {
        await addJobs()
        const [acquired] = await slow.fetch()
        if (acquired !== undefined) await slow.acknowledge(acquired.firstOffset, ['reject']).catch(() => 'the lock has expired')
        for (const expression of pending) if ((await query(expression)).some((value) => value > 0)) pending.delete(expression)
        if (pending.size > 0) throw new Error([...pending].join('\n'))
        return true
      },
      { everyMs: 200 },
    )

    await configure(cluster, 'group', 'slow', { 'odradek.share.rate.limit': '1/1d' })
    await until('the rate limit keeps jobs from the consumer', async () => {
      await addJobs()
      await slow.fetch()
      return (await query('odradek_queue_rate_limited{group="slow"}')).includes(1)
    })
  })

  test('every metric in the rules exists, and every panel of the dashboard has data', async () => {
    await createTopic(cluster.node(1).port, 'dlq.orders', 1, keepForever)
    await configure(cluster, 'group', 'orders', { 'errors.deadletterqueue.topic.name': 'dlq.orders', 'odradek.share.paused': 'true' })
    const variables = dashboard.templating.list.map((it) => it.query)
    const text = [...rules.map(({ expr }) => expr), ...panelQueries, ...variables].join(' ')
    const hasData = (expression) => until(`${expression} has data`, async () => (await query(expression)).length > 0, { everyMs: 100 })
    // This cluster has no certificates, links or tiered topics. certificates.test.mjs and the tests in console/ cover their metrics.
    // It has no degraded broker either: see test/system/runbooks/degraded-broker.test.mjs.
    // No share group loses records: see src/broker/cluster-tests/queues/share-retention.test.ts. None stalls: see queue-visibility.test.ts there.
    for (const name of new Set(
      text.match(
        /\b(?!kafka_cluster\b|odradek_tls_|odradek_mirror_|odradek_remote_|odradek_controller_degraded_|odradek_share_records_|odradek_share_partition_stalled)(kafka|odradek|nodejs|process)_\w+/g,
      ),
    ))
      // The previous test has seen this one, which ends with the consumer's fetches.
      await hasData(name === 'odradek_queue_rate_limited' ? `last_over_time(${name}[10m])` : name)
    for (const expression of panelQueries) await (expression.includes('odradek_mirror_') ? query : hasData)(expression)
  })

  test('killing the active controller makes the expected alerts pending, and its return ends them', async () => {
    const expected = ['KafkaBrokerDown', 'KafkaBrokerFenced', 'KafkaUnderReplicatedPartitions']
    const unaffected = ['KafkaOfflinePartitions', 'KafkaUnderMinIsr', 'KafkaNoActiveController', 'KafkaUncleanLeaderElection']
    for (const alert of [...expected, ...unaffected]) await untilEquals(expressionOf(alert), [])
    const node = await cluster.activeController()
    cluster.signal(node, 'SIGKILL')
    await untilEquals(`count(ALERTS{alertname=~"${expected.join('|')}"})`, [expected.length])
    // Three partitions each of orders and dlq.slow, and one each of jobs, dlq.orders, __consumer_offsets and __share_group_state.
    await untilEquals(expressionOf('KafkaUnderReplicatedPartitions'), [10])
    for (const alert of unaffected) await untilEquals(expressionOf(alert), [])
    await untilEquals('kafka_consumergroup_lag_sum', [6])
    await node.waitDown()
    node.spawn()
    for (const alert of expected) await untilEquals(expressionOf(alert), [])
    const { data } = await (await fetch(`${url}/api/v1/rules`)).json()
    assert.deepEqual(
      data.groups.flatMap((group) => group.rules.map(({ health }) => health)),
      rules.map(() => 'ok'),
    )
  })
})
