// @tier integration
// @always lost records
// @alone kafkajs must outlast each outage with its default retries
// @seconds 50
// The unmodified kafkajs behind a gateway (decision 0114).
import assert from 'node:assert/strict'
import { once } from 'node:events'
import net from 'node:net'
import { pipeline } from 'node:stream'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import tls from 'node:tls'
import kafkajs from 'kafkajs'
import { safeProducer } from 'odradek/kafkajs'
import { startCluster } from 'odradek/testing'
import { cliFor } from '../../rig/cli.mjs'
import '../../rig/kafkajs-guard.mjs'
import { faults, loadDuring } from '../../rig/kafkajs-load.mjs'
import { until } from '../../rig/processes.mjs'

const { Kafka, logLevel } = kafkajs
const topic = 'orders'
process.env.KAFKAJS_NO_PARTITIONER_WARNING = '1'

/** Broker 2 leads partition 0. Broker 1 leads partition 1, and is the clients' bootstrap server. */
async function setUp(t, options = {}) {
  const cluster = await startCluster({ brokers: 3, ...options })
  const errors = []
  const logCreator = () => (entry) => errors.push(entry.log.error ?? entry.log.message)
  const kafka = (own) =>
    new Kafka({ brokers: [cluster.broker(1).address], logLevel: logLevel.ERROR, logCreator, ...cluster.admin?.kafkajs, ...own })
  const clients = []
  t.after(async () => {
    await Promise.allSettled(clients.map((it) => it.disconnect()))
    await cluster.stop()
  })
  const connected = async (client) => {
    clients.push(client)
    await client.connect()
    return client
  }
  const admin = await connected(kafka().admin())
  const replicaAssignment = [
    { partition: 0, replicas: [2, 1, 3] },
    { partition: 1, replicas: [1, 3, 2] },
  ]
  await admin.createTopics({ topics: [{ topic, replicaAssignment }] })
  const connectProducer = async (config, own) => {
    const producer = await connected(kafka({ clientId: 'shop', ...own }).producer(config))
    return async (messages) => {
      const sender = config?.transactionalId === undefined ? producer : await producer.transaction()
      const results = await sender.send({ topic, messages })
      await sender.commit?.()
      return results
    }
  }
  const reassign = async (replicas) => {
    await admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment: [{ partition: 0, replicas }] }] })
    await cluster.waitForLeader(topic, 0, { not: 2 })
  }
  const copiesOf = async (messages) => {
    const records = await cluster.records(topic, { isolationLevel: 'read_uncommitted' })
    return messages.map(({ value }) => records.filter((it) => String(it.value) === value).length)
  }
  return { cluster, admin, kafka, connected, connectProducer, reassign, copiesOf, errors }
}

const toBoth = (name) => [0, 1].map((partition) => ({ partition, value: `${name} ${partition}` }))
const withoutKeys = (name) => [0, 1, 2].map((at) => ({ value: `${name} ${at}` }))

function assertNoLoss(results) {
  assert.deepEqual([results.keyed.lost, results.keyless.lost], [0, 0], JSON.stringify(results))
}

for (const [name, fault] of Object.entries(faults)) {
  void test(`default producers under load lose nothing in a ${name} of another leader, and then of their gateway`, async (t) => {
    const cluster = await startCluster({ brokers: 3 })
    t.after(() => cluster.stop())
    const twice = async (progress) => {
      await fault(cluster, 2)
      await progress()
      await cluster.heal()
      await fault(cluster, 1)
    }
    const results = await loadDuring(cluster, name, twice)
    assertNoLoss(results)
    if (name === 'drain') assert.deepEqual([results.keyed.rejectedCalls, results.keyless.rejectedCalls], [0, 0])
  })
}

void test('that also holds over TLS to IPv4 addresses, with a socket factory that accepts only the advertised ones', async (t) => {
  const cluster = await startCluster({ brokers: 3, secure: true })
  t.after(() => cluster.stop())
  const socketFactory = ({ host, port, ssl, onConnect }) => {
    assert.ok(cluster.bootstrapServers.includes(`${host}:${port}`))
    return tls.connect({ host, port, ...ssl }, onConnect)
  }
  assertNoLoss(await loadDuring(cluster, 'tls', () => cluster.broker(2).kill(), { socketFactory }))
})

void test('an idempotent safeProducer rejects no call while all its connections break again and again', async (t) => {
  const { cluster, kafka, connected, copiesOf } = await setUp(t)
  const retry = { initialRetryTime: 20, maxRetryTime: 200, retries: 100 }
  const client = kafka({ brokers: cluster.bootstrapServers, retry })
  const producer = await connected(safeProducer(client, { idempotent: true }))
  const rounds = Array.from({ length: 10 }, (_, round) => ['a', 'b', 'c'].map((call) => toBoth(`${round} ${call}`)))
  for (const calls of rounds) {
    await cluster.dropNextResponse('Produce', { times: 3 })
    await Promise.all(calls.map((messages) => producer.send({ topic, messages })))
    await cluster.heal()
  }
  assert.deepEqual(new Set(await copiesOf(rounds.flat(2))), new Set([1]))
})

void test('the first call after a leader change stores each record once, and reports its offsets', async (t) => {
  const { connectProducer, reassign, copiesOf, errors } = await setUp(t)
  const [keyed, keyless] = [await connectProducer(), await connectProducer()]
  for (const send of [keyed, keyless]) await send(toBoth('before'))
  await reassign([1, 3])
  const results = await keyed(toBoth('after'))
  assert.deepEqual(
    results.map((it) => `${it.partition} at ${it.baseOffset}`),
    ['0 at 2', '1 at 2'],
  )
  await keyless(withoutKeys('keyless'))
  assert.deepEqual(await copiesOf([...toBoth('after'), ...withoutKeys('keyless')]), [1, 1, 1, 1, 1])
  assert.deepEqual(errors, [])
})

void test('a producer whose first batch is empty writes through one broker too', async (t) => {
  const { kafka, connected, reassign, copiesOf, errors } = await setUp(t)
  const producer = await connected(kafka().producer())
  const written = new Set()
  producer.on(producer.events.REQUEST, ({ payload }) => payload.apiName === 'Produce' && written.add(payload.broker))
  await producer.sendBatch({ topicMessages: [] })
  await producer.send({ topic, messages: toBoth('before') })
  await reassign([1, 3])
  await producer.send({ topic, messages: toBoth('after') })
  assert.deepEqual([written.size, await copiesOf(toBoth('after')), errors], [1, [1, 1], []])
})

void test('idempotent and transactional producers, and a consumer of a pattern, start without an error', async (t) => {
  const { kafka, connected, connectProducer, copiesOf, errors } = await setUp(t)
  await (
    await connectProducer({ transactionalId: 'first' })
  )(toBoth('first'))
  const start = async (name) => {
    for (const config of [{ idempotent: true }, { transactionalId: name }]) await (await connectProducer(config))(toBoth(name))
    const [consumer, values] = [await connected(kafka({ clientId: name }).consumer({ groupId: name, maxWaitTimeInMs: 100 })), []]
    await consumer.subscribe({ topics: [/^ord/], fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
    await until('it has read the records', () => toBoth(name).every((it) => values.includes(it.value)))
    assert.deepEqual(await copiesOf(toBoth(name)), [2, 2])
  }
  await start('warm')
  errors.length = 0
  await Promise.all(['a', 'b', 'c', 'd'].map(start))
  assert.deepEqual(errors, [])
})

void test('clients that first ask for all topics also start behind a TCP proxy, with a login', async (t) => {
  const { cluster, kafka, connected, connectProducer, reassign, copiesOf } = await setUp(t, { secure: true })
  const target = new URL(`tcp://${cluster.broker(3).address}`)
  const proxy = net.createServer((socket) => pipeline(socket, net.connect(Number(target.port), target.hostname), socket, () => {}))
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.after(() => proxy.close())
  const own = { brokers: [`127.0.0.1:${proxy.address().port}`] }
  for (const config of [{ idempotent: true }, { transactionalId: 'x' }]) await (await connectProducer(config, own))(toBoth('proxy'))
  const producer = await connected(kafka({ ...own, clientId: 'plain' }).producer())
  const written = new Set()
  producer.on(producer.events.REQUEST, ({ payload }) => payload.apiName === 'Produce' && written.add(payload.broker))
  await producer.sendBatch({ topicMessages: [] })
  await producer.send({ topic, messages: toBoth('before') })
  await reassign([1, 3])
  await producer.send({ topic, messages: toBoth('after') })
  assert.deepEqual([written.size, await copiesOf([...toBoth('proxy'), ...toBoth('after')])], [1, [2, 2, 1, 1]])
  const [consumer, values] = [await connected(kafka(own).consumer({ groupId: 'g', maxWaitTimeInMs: 100 })), []]
  await consumer.subscribe({ topics: [/^ord/], fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
  await until('it has read the records', () => toBoth('after').every((it) => values.includes(it.value)))
})

void test('records without keys survive a retry without a leader change', async (t) => {
  const { cluster, admin, connectProducer, copiesOf, errors } = await setUp(t)
  const alter = (replicas) => admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment: [{ partition: 0, replicas }] }] })
  await admin.alterConfigs({ resources: [{ type: 2, name: topic, configEntries: [{ name: 'min.insync.replicas', value: '2' }] }] })
  await alter([2, 3])
  await cluster.broker(3).stop()
  await cluster.waitForIsr(topic, 0, 1)
  const send = await connectProducer({ retry: { retries: 100, maxRetryTime: 300 } })
  const calls = ['a', 'b', 'c'].map(withoutKeys)
  const results = Promise.all(calls.map(send))
  await until('a partition has refused records', () => errors.some((it) => /fewer in-sync replicas/.test(it)))
  await cluster.broker(3).restart()
  await results
  assert.ok(!(await copiesOf(calls.flat())).includes(0))
})

void test('concurrent calls keep their order on the way to another leader', async (t) => {
  const { cluster, connectProducer } = await setUp(t)
  const send = await connectProducer()
  const values = Array.from({ length: 300 }, (_, at) => String(at))
  await send([{ partition: 1, value: 'first' }])
  const calls = []
  for (const value of values) {
    calls.push(send([{ partition: 0, value }]))
    // kafkajs itself can swap calls that wait for its metadata lock.
    await setImmediate()
  }
  await Promise.all(calls)
  assert.deepEqual(
    (await cluster.records(topic, { partition: 0 })).map((it) => String(it.value)),
    values,
  )
})

void test('idempotent and transactional producers store no record twice, also after their connections were idle', async (t) => {
  const { connectProducer, reassign, copiesOf, errors } = await setUp(t, { config: { 'connections.max.idle.ms': 1500 } })
  const senders = [await connectProducer({ idempotent: true }), await connectProducer({ transactionalId: 'writer' })]
  const sendAll = async (name) => {
    for (const [at, send] of senders.entries()) {
      await send(toBoth(`${name} ${at}`))
      assert.deepEqual(await copiesOf(toBoth(`${name} ${at}`)), [1, 1], errors.join())
    }
  }
  await sendAll('first')
  await reassign([3, 1])
  await sendAll('moved')
  const sockets = []
  const socketFactory = ({ host, port, onConnect }) => (sockets.push(net.connect({ host, port }, onConnect)), sockets.at(-1))
  const send = await connectProducer({ idempotent: true, metadataMaxAge: 1000 }, { clientId: 'idle', socketFactory })
  await send([{ partition: 0, value: 'before' }])
  await until('its connections have closed', () => sockets.every((it) => it.destroyed))
  await send(toBoth('idle'))
  assert.deepEqual(await copiesOf(toBoth('idle')), [1, 1])
})

/** Starts a consumer whose assigner records the leaders that it sees. */
async function consume({ kafka, connected }, groupId, config, own) {
  const seen = { leaders: [], values: [], fetchers: new Set(), joins: 0, fetches: 0 }
  const assigner = (context) => {
    const roundRobin = kafkajs.PartitionAssigners.roundRobin(context)
    const assign = (group) => {
      const partitions = context.cluster.findTopicPartitionMetadata(topic).toSorted((a, b) => a.partitionId - b.partitionId)
      seen.leaders.push(partitions.map((it) => it.leader))
      return roundRobin.assign(group)
    }
    return { ...roundRobin, assign }
  }
  const client = kafka({ clientId: 'shop', ...own })
  const consumer = await connected(client.consumer({ groupId, maxWaitTimeInMs: 100, partitionAssigners: [assigner], ...config }))
  consumer.on(consumer.events.GROUP_JOIN, () => (seen.joins += 1))
  consumer.on(consumer.events.FETCH, ({ payload }) => (seen.fetchers.add(payload.nodeId), (seen.fetches += 1)))
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void seen.values.push(String(message.value)) })
  return seen
}

void test("consumers and the admin client use the real leaders, although they share a producer's client id", async (t) => {
  const world = await setUp(t, { config: { 'connections.max.idle.ms': 1500 } })
  const send = await world.connectProducer()
  await send(toBoth('first'))
  const consumers = await Promise.all([200, 300, 2000, 2500].map((metadataMaxAge, at) => consume(world, `g${at}`, { metadataMaxAge })))
  await until('each consumer has refreshed its metadata several times', () => consumers.every((it) => it.fetches > 200), {
    timeoutMs: 60_000,
  })
  for (const { leaders, values, fetchers, joins } of consumers) {
    assert.deepEqual(leaders, [[2, 1]])
    assert.deepEqual([values.length, new Set(values)], [2, new Set(['first 0', 'first 1'])])
    assert.deepEqual([fetchers, joins], [new Set(['1', '2', '3']), 1])
  }
  const { topics } = await world.admin.fetchTopicMetadata({ topics: [topic] })
  assert.deepEqual(Object.fromEntries(topics[0].partitions.map((it) => [it.partitionId, it.leader])), { 0: 2, 1: 1 })
  assert.deepEqual((await world.admin.describeCluster()).brokers.map((it) => it.nodeId).toSorted(), [1, 2, 3])
})

void test('default consumers start without a crash', async (t) => {
  const world = await setUp(t)
  await world.cluster.produce(topic, toBoth('first'))
  const start = async (groupId) => {
    const seen = await consume(world, groupId, {}, { clientId: groupId })
    await until('it has read the records', () => seen.values.length === 2)
    return seen.leaders
  }
  await start('first')
  world.errors.length = 0
  for (const leaders of await Promise.all(Array.from({ length: 20 }, (_, at) => start(`g${at}`)))) assert.deepEqual(leaders, [[2, 1]])
  assert.deepEqual(world.errors, [])
})

void test('a consumer without retries starts', async (t) => {
  const world = await setUp(t)
  await world.cluster.produce(topic, toBoth('first'))
  const first = await consume(world, 'first')
  await until('the coordinators are ready', () => first.values.length === 2)
  const seen = await consume(world, 'second', {}, { clientId: 'impatient', retry: { retries: 0 } })
  await until('it has read the records', () => seen.values.length === 2)
})

void test('a consumer gets no aborted record from overlapping transactions, whatever the keys and the fetch size', async (t) => {
  const world = await setUp(t)
  const open = async (transactionalId) => (await world.connected(world.kafka().producer({ transactionalId }))).transaction()
  const [a, b, c] = [await open('a'), await open('b'), await open('c')]
  const markerKey = Buffer.alloc(4)
  for (const [at, sender] of [a, b, b, a, c, a, b].entries()) {
    const value = (sender === c ? 'committed' : 'aborted').padEnd(1000)
    await sender.send({ topic, messages: [{ partition: 0, key: at === 5 ? markerKey : null, value }] })
  }
  await Promise.all([a.abort(), b.abort(), c.commit()])
  await world.cluster.produce(topic, [{ partition: 0, value: 'last' }])
  const consumers = await Promise.all([1, 2500, 100_000].map((size) => consume(world, `g${size}`, { maxBytesPerPartition: size })))
  await until('the last record', () => consumers.every((it) => it.values.includes('last')), { timeoutMs: 30_000 })
  for (const { values } of consumers)
    assert.deepEqual(
      values.map((it) => it.trim()),
      ['committed', 'last'],
    )
})

void test('doctor names only the kafkajs producers that can lose records', async (t) => {
  const { cluster, kafka, connected, connectProducer } = await setUp(t)
  const doctor = () => cliFor(cluster.bootstrapServers).ok('doctor')
  await cluster.produce(topic, toBoth('other client'))
  const wrapped = await connected(safeProducer(kafka(), { idempotent: true }))
  await wrapped.send({ topic, messages: toBoth('wrapped') })
  await (
    await connectProducer()
  )(toBoth('default'))
  assert.doesNotMatch(await doctor(), /kafkajs/)
  await (
    await connectProducer({ idempotent: true }, { clientId: 'a' })
  )(toBoth('idempotent'))
  await (
    await connectProducer({ allowAutoTopicCreation: false }, { clientId: 'b' })
  )(toBoth('like an admin client'))
  assert.match(await doctor(), /judging by their requests: "a" at 127\.0\.0\.1, "b" at 127\.0\.0\.1\. .*safeProducer/s)
})
