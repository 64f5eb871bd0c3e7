// A real Prometheus scrapes a live cluster with the files in deploy/prometheus, and evaluates the rules and the dashboard's queries.
import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { parse, stringify } from 'yaml'
import { startCluster } from '../rig/cluster.mjs'
import { createTopic, keepForever, leaderPort, produce } from '../rig/compacted-topic.mjs'
import { root, without } from '../rig/peers.mjs'
import { freePorts, spawnBound, until } from '../rig/processes.mjs'
import { coordinatorOf } from '../rig/raw-groups.mjs'
import { ask } from '../rig/wire.mjs'

const directory = join(root, 'deploy', 'prometheus')
/** @param {string} path */
const read = (path) => readFileSync(join(root, path), 'utf8')
/** @type {{ alert: string, expr: string, annotations: { runbook: string } }[]} */
const rules = parse(read('deploy/prometheus/alerts.yml')).groups.flatMap((group) => group.rules)
const dashboard = JSON.parse(read('deploy/grafana/odradek.json'))
/** @type {string[]} with the variables that Grafana would fill in */
const panelQueries = dashboard.panels
  .flatMap(({ targets = [] }) => targets)
  .map(({ expr }) => expr.replaceAll('$job', 'odradek').replaceAll('$instance', '.*').replaceAll('$__rate_interval', '1m'))

/** The remarks of `promtool check metrics` that follow from the names in Kafka's dashboards. docs/operations/monitoring.md lists them. */
const remarksOnKafkaNames = [
  /^kafka_\S+ (label|metric) names should be written in 'snake_case' not 'camelCase'$/,
  /^kafka_\S+ non-summary metrics should not have "quantile" label$/,
  /^kafka_\S+ non-histogram and non-summary metrics should not have "_(count|sum)" suffix$/,
  /^kafka_\S+_count counter metrics should have "_total" suffix$/,
]

describe('Prometheus', { skip: without('prometheus') }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  /** @type {import('node:child_process').ChildProcess | undefined} */
  let prometheus
  let url = ''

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

  /** Starts Prometheus with the sample configuration, changed only in its targets and intervals. */
  async function startPrometheus() {
    const config = parse(read('deploy/prometheus/prometheus.yml'))
    config.global = { scrape_interval: '1s', evaluation_interval: '1s' }
    config.rule_files = config.rule_files.map((file) => join(directory, file))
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
    cluster = await startCluster({ http: true, kind: 'odradek', properties: { 'offsets.topic.num.partitions': 1 } })
    await startPrometheus()
    const { port } = cluster.node(1)
    await createTopic(port, 'orders', 3, { ...keepForever, 'min.insync.replicas': '2' })
    await cluster.waitInSync('orders')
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
    if (prometheus?.kill('SIGKILL')) await once(prometheus, 'exit')
    await cluster?.stop()
  })

  test('promtool accepts the configuration and the rules, and every rule has a unit test and a runbook', async () => {
    const promtool = (...args) => promisify(execFile)('promtool', args, { cwd: directory })
    await promtool('check', 'config', 'prometheus.yml')
    await promtool('test', 'rules', 'alerts.test.yml')
    const alerts = rules.map(({ alert }) => alert)
    const tested = parse(read('deploy/prometheus/alerts.test.yml')).tests.map((it) => it.alert_rule_test[0].alertname)
    assert.deepEqual(tested, alerts)
    assert.deepEqual(read('docs/operations/alerts.md').match(/(?<=^## )Kafka\w+$/gm), alerts)
    for (const { alert, annotations } of rules) assert.equal(annotations.runbook, `docs/operations/alerts.md#${alert.toLowerCase()}`)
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

  test('every metric in the rules exists, and every panel of the dashboard has data', async () => {
    const variables = dashboard.templating.list.map((it) => it.query)
    const text = [...rules.map(({ expr }) => expr), ...panelQueries, ...variables].join(' ')
    const hasData = (expression) => until(`${expression} has data`, async () => (await query(expression)).length > 0, { everyMs: 100 })
    for (const name of new Set(text.match(/\b(kafka|odradek|nodejs|process)_\w+/g))) await hasData(name)
    for (const expression of panelQueries) await hasData(expression)
  })

  test('killing the active controller makes the expected alerts pending, and its return ends them', async () => {
    const expected = ['KafkaBrokerDown', 'KafkaBrokerFenced', 'KafkaUnderReplicatedPartitions']
    const unaffected = ['KafkaOfflinePartitions', 'KafkaUnderMinIsr', 'KafkaNoActiveController', 'KafkaUncleanLeaderElection']
    for (const alert of [...expected, ...unaffected]) await untilEquals(expressionOf(alert), [])
    const node = await cluster.activeController()
    cluster.signal(node, 'SIGKILL')
    await untilEquals(`count(ALERTS{alertname=~"${expected.join('|')}"})`, [expected.length])
    // The three partitions of the topic, and the one of __consumer_offsets.
    await untilEquals(expressionOf('KafkaUnderReplicatedPartitions'), [4])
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
