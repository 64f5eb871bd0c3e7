// The calls of a running cluster, as a kafkajs user sees them.
import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import kafkajs from 'kafkajs'
import { startCluster } from 'odradek/testing'
import '../rig/kafkajs-guard.mjs'

const { CompressionTypes, Kafka, logLevel, Partitioners } = kafkajs

let cluster
let kafka
let producer
let admin

before(async () => {
  cluster = await startCluster({ brokers: 3, topics: { orders: { partitions: 3, config: { 'min.insync.replicas': 2 } } } })
  kafka = new Kafka({ brokers: cluster.bootstrapServers, logLevel: logLevel.NOTHING })
  producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  admin = kafka.admin()
  await Promise.all([producer.connect(), admin.connect()])
})

afterEach(() => cluster.heal())

after(async () => {
  await Promise.all([producer.disconnect(), admin.disconnect()])
  await cluster.stop()
})

const withoutTimestamp = ({ timestamp: _timestamp, ...rest }) => rest

test('a started cluster has its brokers, its topics and the coordinators’ topics, and an empty history', async () => {
  const described = await admin.describeCluster()
  assert.equal(described.clusterId, cluster.clusterId)
  assert.deepEqual(cluster.brokerIds, [1, 2, 3])
  assert.deepEqual(
    cluster.bootstrapServers,
    described.brokers.toSorted((a, b) => a.nodeId - b.nodeId).map(({ host, port }) => `${host}:${port}`),
  )
  assert.equal(cluster.broker(2).address, cluster.bootstrapServers[1])
  assert.deepEqual(new Set(await admin.listTopics()), new Set(['__consumer_offsets', '__transaction_state', 'orders']))
  assert.deepEqual(cluster.events.all(), [])
  const [{ partitions }] = (await admin.fetchTopicMetadata({ topics: ['orders'] })).topics
  assert.deepEqual(await cluster.describeTopic('orders'), {
    name: 'orders',
    partitions: partitions
      .map(({ partitionId, leader, replicas }) => ({ partition: partitionId, leader, replicas, isr: [1, 2, 3] }))
      .sort((a, b) => a.partition - b.partition),
  })
})

test('a created topic accepts records without a retry', async () => {
  const impatient = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, retry: { retries: 0 } })
  await impatient.connect()
  await cluster.createTopic('wide', { partitions: 20, replicationFactor: 2 })
  await impatient.send({ topic: 'wide', messages: Array.from({ length: 20 }, (_unused, partition) => ({ partition, value: 'x' })) })
  await impatient.disconnect()
  assert.equal((await cluster.records('wide')).length, 20)
  assert.equal((await cluster.describeTopic('wide')).partitions[19].replicas.length, 2)
})

test('records returns decompressed keys, values and headers, by partition and offset', async () => {
  await cluster.createTopic('contents', { partitions: 2 })
  const timestamp = Date.now()
  const messages = [
    { partition: 1, key: 'k', value: null, headers: { trace: ['a', 'b'] }, timestamp },
    { partition: 0, value: '', timestamp },
  ]
  await producer.send({ topic: 'contents', compression: CompressionTypes.GZIP, messages })
  const headers = ['a', 'b'].map((it) => ({ key: 'trace', value: Buffer.from(it) }))
  const expected = [
    { topic: 'contents', partition: 0, offset: 0, timestamp, key: null, value: Buffer.alloc(0), headers: [] },
    { topic: 'contents', partition: 1, offset: 0, timestamp, key: Buffer.from('k'), value: null, headers },
  ]
  assert.deepEqual(await cluster.records('contents'), expected)
  assert.deepEqual(await cluster.records('contents', { partition: 1 }), expected.slice(1))
})

test('records reads more than one fetch holds, from the log start offset', async () => {
  await cluster.createTopic('large', { replicationFactor: 1 })
  for (let at = 0; at < 14; at += 1) await producer.send({ topic: 'large', messages: [{ value: Buffer.alloc(1_000_000, at) }] })
  // deleteTopicRecords of kafkajs looks for the leader only in cached metadata.
  await admin.fetchTopicOffsets('large')
  await admin.deleteTopicRecords({ topic: 'large', partitions: [{ partition: 0, offset: '2' }] })
  assert.deepEqual(
    (await cluster.records('large')).map(({ offset, value }) => [offset, value.length, value.at(-1)]),
    Array.from({ length: 12 }, (_unused, at) => [at + 2, 1_000_000, at + 2]),
  )
})

test('records includes a record that was just acknowledged with acks=1', async () => {
  await cluster.createTopic('unreplicated')
  const leader = await cluster.leaderOf('unreplicated', 0)
  for (const id of cluster.brokerIds) if (id !== leader) await cluster.broker(id).setLatency(30)
  await producer.send({ topic: 'unreplicated', acks: 1, messages: [{ value: 'x' }] })
  assert.equal((await cluster.records('unreplicated')).length, 1)
})

test('waitForCommittedOffset resolves at or above the offset, and its timeout shows the committed offset', async (t) => {
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 20 })
  t.after(() => consumer.disconnect())
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run({ autoCommit: false, eachMessage: async () => {} })
  await assert.rejects(cluster.waitForCommittedOffset('billing', 'orders', 0, 0, { timeoutMs: 0 }), {
    code: 'TIMEOUT',
    message: 'Timed out after 0 ms waiting for group "billing" to commit offset 0 of orders-0. Last seen: no committed offset.',
  })
  const waiting = cluster.waitForCommittedOffset('billing', 'orders', 0, 2)
  await consumer.commitOffsets([{ topic: 'orders', partition: 0, offset: '3' }])
  assert.equal(await waiting, 3)
  await assert.rejects(cluster.waitForCommittedOffset('billing', 'orders', 0, 4, { timeoutMs: 20 }), /Last seen: committed offset 3\./)
})

test('after a kill, the waits return the new leader and ISR, the history explains them, and heal restores the ISR', async () => {
  await cluster.createTopic('failover')
  await producer.send({ topic: 'failover', messages: [{ value: 'before' }] })
  const old = await cluster.leaderOf('failover', 0)
  const others = cluster.brokerIds.filter((id) => id !== old)
  const seen = cluster.events.all().length
  const fenced = cluster.events.next('broker-fenced')
  await cluster.broker(old).kill()
  const leader = await cluster.leaderOf('failover', 0)
  assert.ok(others.includes(leader))
  assert.equal(await cluster.waitForLeader('failover', 0, { not: old }), leader)
  assert.deepEqual(await cluster.waitForIsr('failover', 0, 2), others)
  assert.equal((await fenced).broker, old)
  assert.equal(String((await cluster.records('failover'))[0].value), 'before')
  await assert.rejects(cluster.waitForIsr('failover', 0, 3, { timeoutMs: 10 }), {
    code: 'TIMEOUT',
    message: new RegExp(`Last seen: failover-0 has leader ${leader}, .* ISR \\[${others.join(', ')}\\]; broker ${old} is killed`),
  })
  await cluster.heal()
  assert.deepEqual((await cluster.describeTopic('failover')).partitions[0].isr, [1, 2, 3])
  const at = { topic: 'failover', partition: 0 }
  const history = cluster.events.all().slice(seen)
  assert.deepEqual(history.filter(({ topic = 'failover' }) => topic === 'failover').map(withoutTimestamp), [
    { type: 'broker-killed', broker: old },
    { type: 'broker-fenced', broker: old },
    { type: 'leader-changed', ...at, from: old, to: leader },
    { type: 'isr-changed', ...at, from: [1, 2, 3], to: others },
    { type: 'broker-restarted', broker: old },
    { type: 'broker-unfenced', broker: old },
    { type: 'isr-changed', ...at, from: others, to: [1, 2, 3] },
  ])
  assert.ok(history.every(({ topic }) => topic !== '__consumer_offsets'))
})

test('each fault has an event, also when heal undoes it', async () => {
  const seen = cluster.events.all().length
  await cluster.broker(1).pause()
  await cluster.broker(1).resume()
  await cluster.broker(2).isolate()
  await cluster.heal()
  await cluster.broker(3).restart()
  const faults = cluster.events.all().filter(({ type }, at) => at >= seen && /^broker-(?!.*fenced)/.test(type))
  assert.deepEqual(
    faults.map(({ type, broker }) => `${type} ${broker}`),
    ['broker-paused 1', 'broker-resumed 1', 'broker-isolated 2', 'broker-reconnected 2', 'broker-stopped 3', 'broker-restarted 3'],
  )
})

test("the stream reports a client's changes, and next ignores earlier events", async () => {
  const changes = (async () => {
    const seen = []
    for await (const event of cluster.events) {
      if (event.topic === 'brief') seen.push(event.type)
      if (event.type === 'topic-deleted') break
    }
    return seen
  })()
  await admin.createTopics({ topics: [{ topic: 'brief' }] })
  await admin.deleteTopics({ topics: ['brief'] })
  assert.deepEqual(await changes, ['topic-created', 'topic-deleted'])
  assert.equal(cluster.events.last('topic-deleted').topic, 'brief')
  await assert.rejects(cluster.events.next('topic-deleted', { timeoutMs: 10 }), { code: 'TIMEOUT', message: /next topic-deleted event/ })
})

test("a bad argument fails only its call, with a code, a remedy and the caller's stack", async () => {
  const cases = [
    [() => cluster.leaderOf('ordres', 0), 'UNKNOWN_TOPIC_OR_PARTITION', /"ordres" does not exist\. Did you mean "orders"\?/],
    [() => cluster.describeTopic('missing'), 'UNKNOWN_TOPIC_OR_PARTITION', /Create it with createTopic/],
    [() => cluster.records('orders', { partition: 3 }), 'UNKNOWN_TOPIC_OR_PARTITION', /no partition 3\. Its partitions are 0 to 2/],
    [() => cluster.waitForCommittedOffset('g', 'orders', 7, 1), 'UNKNOWN_TOPIC_OR_PARTITION', /no partition 7/],
    [() => cluster.leaderOf('orders'), 'INVALID_ARGUMENT', /partition must be an integer .* but is undefined/],
    [() => cluster.waitForLeader('orders', 0, { timeout: 5 }), 'INVALID_ARGUMENT', /Did you mean "timeoutMs"\?/],
    [() => cluster.waitForLeader('orders', 0, { not: 4 }), 'UNKNOWN_BROKER', /The broker ids are 1, 2, 3/],
    [() => cluster.waitForIsr('orders', 0, 4), 'INVALID_ARGUMENT', /size must be an integer from 0 to 3/],
    [() => cluster.heal({ timeoutMs: NaN }), 'INVALID_ARGUMENT', /timeoutMs must be a number of milliseconds/],
    [() => cluster.advanceClock(-1), 'INVALID_ARGUMENT', /but is -1/],
    [() => cluster.broker(1).setLatency('5'), 'INVALID_ARGUMENT', /but is '5'/],
    [() => cluster.events.next('leader-change'), 'INVALID_ARGUMENT', /Did you mean "leader-changed"\?/],
    [() => cluster.createTopic('orders'), 'TOPIC_ALREADY_EXISTS', /"orders" already exists/],
    [() => cluster.createTopic('a b'), 'INVALID_ARGUMENT', /INVALID_TOPIC_EXCEPTION/],
    [() => cluster.createTopic('t', { partitions: 2 ** 31 - 1 }), 'INVALID_ARGUMENT', /^Cannot create topic t/],
    [() => cluster.createTopic('t', { config: { 'retention.mss': 1 } }), 'INVALID_ARGUMENT', /retention\.mss/],
  ]
  for (const [call, code, message] of cases) await assert.rejects(call, { name: 'ClusterError', code, message, stack: /api\.test\.mjs/ })
  assert.throws(() => cluster.broker(0), { code: 'UNKNOWN_BROKER' })
  assert.throws(() => cluster.broker(Promise.resolve(1)), { code: 'INVALID_ARGUMENT', message: /is a promise\. Add await/ })
  await cluster.broker(1).kill()
  await assert.rejects(cluster.broker(1).pause(), { code: 'INVALID_STATE', message: /Restart it first/ })
})

test('read_committed returns committed transactions only, and advanceClock aborts an open one and expires its id', async (t) => {
  const own = await startCluster({ brokers: 3, topics: { payments: { partitions: 2 } } })
  t.after(() => own.stop())
  const client = new Kafka({ brokers: own.bootstrapServers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 10 } })
  const writer = client.producer({ transactionalId: 'writer', createPartitioner: Partitioners.DefaultPartitioner })
  await writer.connect()
  const begin = async (value, partitions = [0, 1]) => {
    const transaction = await writer.transaction()
    await transaction.send({ topic: 'payments', messages: partitions.map((partition) => ({ partition, value })) })
    return transaction
  }
  const values = async (isolationLevel) =>
    (await own.records('payments', { partition: 1, isolationLevel })).map(({ value }) => String(value))
  const failure = await own.failNext('AddPartitionsToTxn', { topic: 'payments', error: 'CONCURRENT_TRANSACTIONS' })
  await (await begin('aborted', [1])).abort()
  assert.equal(await failure.timesFired(), 1)
  await (await begin('committed')).commit()
  assert.deepEqual(await values('read_committed'), ['committed'])

  const open = await begin('open')
  assert.deepEqual(await values(undefined), ['committed'])
  assert.deepEqual(await values('read_uncommitted'), ['aborted', 'committed', 'open'])
  await own.advanceClock(61_000)
  await assert.rejects(open.commit(), { type: 'INVALID_PRODUCER_EPOCH' })
  assert.deepEqual(await values('read_committed'), ['committed'])
  await writer.disconnect()

  await own.advanceClock(8 * 24 * 3_600_000)
  assert.equal((await own.records('__transaction_state')).at(-1).value, null)
  await assert.rejects(values('committed'), { code: 'INVALID_ARGUMENT', message: /isolationLevel must be one of/ })
})
