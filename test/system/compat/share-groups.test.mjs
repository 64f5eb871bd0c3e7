// @tier integration
// @needs little-cpu
// @seconds 20
// Share groups with unmodified clients and tools: Java's KafkaShareConsumer, franz-go, kafka-console-share-consumer and kafka-share-groups.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { after, afterEach, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { startCluster, underTest, until } from '../../rig/cluster.mjs'
import { Java } from '../../rig/java.mjs'
import { franzBinary, without } from '../../rig/peers.mjs'
import { coordinatorOf } from '../../rig/raw-groups.mjs'
import { ask } from '../../rig/wire.mjs'

const properties = {
  'group.share.min.heartbeat.interval.ms': 100,
  'group.share.heartbeat.interval.ms': 100,
  'group.share.assignment.interval.ms': 0,
  'offsets.topic.num.partitions': 3,
  'share.coordinator.state.topic.num.partitions': 3,
}
const patience = { timeoutMs: 60_000 }

/** Record values. Each lists the acknowledgements that a worker sends for the record; the last one repeats until the delivery limit. */
const plans = ['ACCEPT', 'RELEASE,ACCEPT', 'REJECT', 'RELEASE', 'ACCEPT']
const expected = [
  '0: 1 ACCEPT',
  '1: 1 RELEASE',
  '1: 2 ACCEPT',
  '2: 1 REJECT',
  '3: 1 RELEASE',
  '3: 2 RELEASE',
  '3: 3 RELEASE',
  '4: 1 ACCEPT',
]
/** Large enough that the broker trims their batch to the records that it delivers again. */
const largePlans = plans.map((plan) => plan + `,${plan.split(',').at(-1)}`.repeat(800))
const oneBatch = { 'batch.size': 100_000, 'linger.ms': 200 }
const summary = (deliveries) => deliveries.map(({ offset, count, type }) => `${offset}: ${count} ${type}`).sort()
const accepted = (count) => Array.from({ length: count }, () => 'ACCEPT')

describe('share groups', { skip: without('java') }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  /** @type {Java} */
  let java
  /** @type {any[]} what the Java workers have reported in this test */
  let deliveries = []
  const call = (what, options = {}) => java.run(what, { bootstrap: cluster.bootstrap, ...options })
  const send = (topic, values, props = {}) => call('produce', { topic, records: values.map((value) => ({ value })), props })
  const startWorker = (name, options = {}) => call('shareWorkerStart', { group: name, topic: name, ...options })
  const tool = async (name, ...args) => {
    const { status, out, err } = await java.tool(name, '--bootstrap-server', cluster.bootstrap, ...args)
    assert.equal(status, 0, `${name} ${args.join(' ')}\n${out}\n${err}`)
    return out
  }

  /** Creates a topic of one partition, and configures the group of the same name to read it from the beginning, with three deliveries. */
  async function createQueue(name, values, props = {}) {
    const configs = [
      { name: 'share.auto.offset.reset', value: 'earliest', configOperation: 0 },
      { name: 'share.delivery.count.limit', value: '3', configOperation: 0 },
    ]
    const { responses } = await cluster.ask('incrementalAlterConfigs', 1, {
      resources: [{ resourceType: 32, resourceName: name, configs }],
    })
    assert.equal(responses[0].errorCode, 0)
    // A broker that knows the topic has applied the earlier group configs too.
    await call('createTopic', { topic: name, partitions: 1 })
    await cluster.waitInSync(name)
    await send(name, values, props)
  }

  /** Waits until the stored state shows that the group has finished every record. */
  function waitUntilDrained(name) {
    const groups = [{ groupId: name, topics: [{ topicName: name, partitions: [0] }] }]
    return until(
      `${name} has no lag`,
      async () => {
        const response = await ask((await coordinatorOf(cluster, name)).port, 'describeShareGroupOffsets', 1, { groups })
        return response.groups[0].topics[0]?.partitions[0].lag === 0
      },
      patience,
    )
  }

  async function finish(name) {
    await waitUntilDrained(name)
    await call('shareWorkersStop')
  }

  before(async () => {
    java = new Java()
    java.on('deliveries', (event) => deliveries.push(...event.deliveries))
    cluster = await startCluster({ properties })
  })
  afterEach(async () => {
    await call('shareWorkersStop')
    deliveries = []
  })
  after(async () => {
    await java?.stop()
    await cluster?.stop()
  })

  test('KafkaShareConsumer accepts, releases, rejects and renews records', async () => {
    await createQueue('java', [...largePlans, 'RENEW,ACCEPT'], oneBatch)
    await startWorker('java')
    await finish('java')
    assert.deepEqual(summary(deliveries), [...expected, '5: 1 ACCEPT', '5: 1 RENEW'])
    assert.ok(deliveries.every(({ confirmed }) => confirmed))
  })

  test(
    'with no setting, KafkaShareConsumer gets earlier records, and a released one until it accepts it',
    { skip: underTest === 'kafka' },
    async () => {
      await call('createTopic', { topic: 'defaults', partitions: 1 })
      await cluster.waitInSync('defaults')
      await send('defaults', [`${'RELEASE,'.repeat(6)}ACCEPT`, 'REJECT', 'ACCEPT'])
      await startWorker('defaults')
      await until('the seventh delivery', () => deliveries.some(({ count }) => count === 7), patience)
      await finish('defaults')
      const releases = [1, 2, 3, 4, 5, 6].map((count) => `0: ${count} RELEASE`)
      assert.deepEqual(summary(deliveries), [...releases, '0: 7 ACCEPT', '1: 1 REJECT', '2: 1 ACCEPT'])
    },
  )

  test('KafkaShareConsumers share one compressed batch in record-limit mode, and each record is delivered once', async () => {
    await createQueue('shared', [])
    const props = { 'share.acquire.mode': 'record_limit', 'max.poll.records': 5 }
    for (let worker = 0; worker < 3; worker += 1) await startWorker('shared', { props, pauseMs: 10 })
    let sent = 0
    await until(
      'every worker has received records',
      async () => {
        await send('shared', accepted(100), { 'compression.type': 'lz4', 'linger.ms': 50 })
        sent += 100
        await waitUntilDrained('shared')
        return new Set(deliveries.map(({ worker }) => worker)).size === 3
      },
      patience,
    )
    await finish('shared')
    assert.deepEqual(
      summary(deliveries),
      accepted(sent)
        .map((type, offset) => `${offset}: 1 ${type}`)
        .sort(),
    )
  })

  test("franz-go's share consumer accepts, releases and rejects records", { skip: without('franz') }, async () => {
    await createQueue('go', largePlans, oneBatch)
    const { stdout } = await promisify(execFile)(franzBinary(), ['share', cluster.bootstrap, 'go', 'go', String(expected.length)])
    assert.deepEqual(summary(JSON.parse(stdout)), expected)
    await waitUntilDrained('go')
  })

  test('kafka-console-share-consumer reads records, and kafka-share-groups manages its group', async () => {
    const groups = (...args) => tool('share-groups', '--group', 'tools', ...args)
    const consume = async (count) => {
      const limits = ['--max-messages', String(count), '--timeout-ms', '30000', '--command-property', 'fetch.max.wait.ms=50']
      const out = await tool('console-share-consumer', '--group', 'tools', '--topic', 'tools', ...limits)
      await waitUntilDrained('tools')
      return out.trim().split('\n')
    }
    await createQueue('tools', ['one', 'two', 'three'])
    assert.deepEqual(await consume(3), ['one', 'two', 'three'])
    assert.match(await tool('share-groups', '--list'), /^tools$/m)
    assert.match(await groups('--describe', '--state'), /^tools\s+127\.0\.0\.1:\d+\s+\(\d\)\s+Empty\s+0\s*$/m)
    assert.match(await groups('--describe'), /^tools\s+tools\s+0\s+\d\s+0\s*$/m)

    await groups('--reset-offsets', '--topic', 'tools', '--to-earliest', '--execute')
    assert.match(await groups('--describe'), /^tools\s+tools\s+0\s+0\s+3\s*$/m)
    assert.deepEqual(await consume(3), ['one', 'two', 'three'])

    await startWorker('tools', { props: { 'client.id': 'worker' } })
    await until('the tool lists the member', async () => /worker\s+1\s+tools:0/.test(await groups('--describe', '--members')), patience)
    await call('shareWorkersStop')

    assert.match(await groups('--delete-offsets', '--topic', 'tools'), /^tools\s+Successful/m)
    assert.doesNotMatch(await groups('--describe'), /^tools\s+tools/m)
    assert.match(await groups('--delete'), /was successful/)
    assert.doesNotMatch(await tool('share-groups', '--list'), /^tools$/m)
  })

  test('after kill -9 of the leader, no record is lost and no confirmed acceptance is delivered again', async () => {
    const total = 600
    await createQueue('failover', accepted(total))
    const leader = await cluster.leaderOf('failover')
    const props = { 'share.acquire.mode': 'record_limit', 'max.poll.records': 10 }
    // The client's close waits for its session on the dead broker until the timeout.
    for (let worker = 0; worker < 2; worker += 1) await startWorker('failover', { props, pauseMs: 40, closeMs: 500 })
    await until('some records are accepted', () => deliveries.length >= 50, patience)
    cluster.signal(leader, 'SIGKILL')
    assert.ok(deliveries.length < total, 'the leader was killed after the last delivery')
    await finish('failover')

    assert.equal(new Set(deliveries.map(({ offset }) => offset)).size, total)
    const confirmations = deliveries.filter(({ confirmed }) => confirmed)
    const confirmedAt = new Map(confirmations.map(({ offset, committedAt }) => [offset, committedAt]))
    assert.equal(confirmedAt.size, confirmations.length, 'a record was accepted twice')
    assert.deepEqual(
      deliveries.filter(({ offset, polledAt }) => polledAt > (confirmedAt.get(offset) ?? Infinity)),
      [],
    )
  })
})
