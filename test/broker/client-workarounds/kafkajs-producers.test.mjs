// @tier integration
// @alone kafkajs must outlast each outage with its default retries
// @seconds 35
// The unmodified kafkajs producer never resolves a send() with records missing after a leader has moved.
import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { test } from 'node:test'
import kafkajs from 'kafkajs'
import { safeProducer } from 'odradek/kafkajs'
import { startCluster } from 'odradek/testing'
import { cliFor } from '../../rig/cli.mjs'
import { until } from '../../rig/processes.mjs'

const { CompressionTypes, Kafka, logLevel, Partitioners } = kafkajs
const topic = 'orders'
const kinds = {
  plain: {},
  idempotent: { idempotent: true },
  transactional: { idempotent: true, maxInFlightRequests: 1, transactionalId: 'writer' },
}

/** Partition 0 moves from broker 2 to broker 1, which leads partition 1 and is the clients' bootstrap server. */
async function setUp(t, { config, client } = {}) {
  const cluster = await startCluster({ brokers: 3, config })
  const kafka = (options) => new Kafka({ brokers: [cluster.broker(1).address], logLevel: logLevel.NOTHING, ...options })
  const admin = kafka().admin()
  const clients = [admin]
  t.after(async () => {
    await Promise.allSettled(clients.map((it) => it.disconnect()))
    await cluster.stop()
  })
  await admin.connect()
  const replicaAssignment = [
    { partition: 0, replicas: [2, 1, 3] },
    { partition: 1, replicas: [1, 3, 2] },
  ]
  await admin.createTopics({ topics: [{ topic, replicaAssignment }] })
  const connectProducer = async (options) => {
    const producer = kafka({ clientId: 'shop', ...client }).producer({ createPartitioner: Partitioners.DefaultPartitioner, ...options })
    clients.push(producer)
    await producer.connect()
    return async (messages, compression) => {
      const sender = options?.transactionalId === undefined ? producer : await producer.transaction()
      await sender.send({ topic, messages, compression })
      await sender.commit?.()
    }
  }
  const reassign = async () => {
    await admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment: [{ partition: 0, replicas: [1, 3] }] }] })
    await cluster.waitForLeader(topic, 0, { not: 2 })
  }
  const copiesOf = async (messages) => {
    const records = await cluster.records(topic, { isolationLevel: 'read_uncommitted' })
    return messages.map(({ value }) => records.filter((it) => String(it.value) === value).length)
  }
  return { cluster, admin, kafka, connectProducer, reassign, copiesOf }
}

const toBoth = (name) => [0, 1].map((partition) => ({ partition, value: `${name} ${partition}` }))
const withoutKeys = (name) => [0, 1, 2].map((at) => ({ value: `${name} ${at}` }))

void test('the first call after a reassignment stores each record once, and admin clients see the real leaders', async (t) => {
  const { admin, connectProducer, reassign, copiesOf } = await setUp(t)
  const senders = await Promise.all(Object.values(kinds).map(connectProducer))
  for (const send of senders) await send(toBoth('before'))
  await reassign()
  for (const [at, send] of senders.entries()) {
    await send(toBoth(at))
    assert.deepEqual(await copiesOf(toBoth(at)), [1, 1])
  }
  const { topics } = await admin.fetchTopicMetadata({ topics: [topic] })
  assert.deepEqual(new Set(topics[0].partitions.map((it) => it.leader)), new Set([1]))
})

void test('with the guard off, that call loses a record', async (t) => {
  const { connectProducer, reassign, copiesOf } = await setUp(t, { config: { 'odradek.kafkajs.producer.guard.enable': false } })
  const send = await connectProducer()
  await send(toBoth('before'))
  await reassign()
  await send(toBoth('after'))
  assert.deepEqual(await copiesOf(toBoth('after')), [0, 1])
})

const faults = {
  kill: ({ cluster }) => cluster.broker(2).kill(),
  'clean stop': ({ cluster }) => cluster.broker(2).stop(),
  reassignment: ({ reassign }) => reassign(),
  async pause({ cluster }) {
    await cluster.broker(2).pause()
    await cluster.waitForLeader(topic, 0, { not: 2 })
    await cluster.broker(2).resume()
  },
}

for (const [name, fault] of Object.entries(faults)) {
  void test(`calls that one broker has acknowledged before a ${name} lose nothing`, async (t) => {
    const world = await setUp(t)
    const { cluster, connectProducer, copiesOf } = world
    const calls = []
    for (const [kind, options] of Object.entries(kinds)) {
      for (const build of [toBoth, withoutKeys]) {
        const id = `${kind} ${build.name}`
        const send = await connectProducer({ ...options, transactionalId: options.transactionalId && id })
        await send(toBoth('before'))
        calls.push({ send, messages: build(id) })
      }
    }
    const delay = await cluster.delayNext('Produce', { broker: 2, times: calls.length, ms: 1500 })
    const results = Promise.allSettled(calls.map(({ send, messages }) => send(messages)))
    await delay.waitUntilFired({ times: calls.length })
    await cluster.waitForRecords(topic, 2 * calls.length, { partition: 1, isolationLevel: 'read_uncommitted' })
    await fault(world)
    for (const [at, { status, reason }] of (await results).entries()) {
      const { messages } = calls[at]
      // kafkajs rejects a commit whose coordinator has stopped.
      if (status === 'rejected') assert.match(messages[0].value, /^transactional/, reason)
      else assert.ok(!(await copiesOf(messages)).includes(0), `the call with "${messages[0].value}" has lost records`)
    }
  })
}

void test('a client that cannot connect to aliases gets the real ids again', async (t) => {
  const socketFactory = ({ host, port, onConnect }) => {
    if (host.includes(':')) throw new Error('EAFNOSUPPORT')
    return connect({ host, port }, onConnect)
  }
  const { connectProducer, reassign, copiesOf } = await setUp(t, { client: { socketFactory } })
  const send = await connectProducer({ retry: { retries: 50, maxRetryTime: 300 } })
  await send(toBoth('before'))
  await reassign()
  await send(toBoth('after'))
  assert.deepEqual(await copiesOf(toBoth('after')), [1, 1])
})

void test('repeated sequence numbers are a duplicate only with the same records', async (t) => {
  const { cluster, connectProducer, copiesOf } = await setUp(t, { config: { 'compression.type': 'lz4' } })
  // A failure of this partitioner ends a call after its first attempt.
  let attemptsLeft = Infinity
  const partitioner = () => {
    if ((attemptsLeft -= 1) < 0) throw new TypeError('no retry')
    return 0
  }
  const send = await connectProducer({ idempotent: true, createPartitioner: () => partitioner })
  await cluster.dropNextResponse('Produce')
  await send([{ value: 'retried' }], CompressionTypes.GZIP)
  assert.deepEqual(await copiesOf([{ value: 'retried' }]), [1])

  for (const next of [[{ value: 'same count' }], withoutKeys('other count')]) {
    await cluster.dropNextResponse('Produce')
    attemptsLeft = 1
    await assert.rejects(send([{ value: 'stored, but rejected' }]), /no retry/)
    attemptsLeft = Infinity
    await send(next)
    assert.deepEqual(new Set(await copiesOf(next)), new Set([1]))
  }
})

void test('a repeated transaction is no duplicate of the aborted one', async (t) => {
  const { cluster, kafka } = await setUp(t)
  let attemptsLeft = 1
  const partitioner = () => {
    if ((attemptsLeft -= 1) < 0) throw new TypeError('no retry')
    return 0
  }
  const producer = kafka().producer({ ...kinds.transactional, createPartitioner: () => partitioner })
  t.after(() => producer.disconnect())
  await producer.connect()
  const call = { topic, messages: [{ value: 'order' }] }
  const aborted = await producer.transaction()
  await cluster.dropNextResponse('Produce')
  await assert.rejects(aborted.send(call), /no retry/)
  await aborted.abort()

  attemptsLeft = Infinity
  const repeated = await producer.transaction()
  await cluster.dropNextResponse('Produce')
  await repeated.send(call)
  await repeated.commit()
  assert.equal((await cluster.records(topic, { isolationLevel: 'read_uncommitted' })).length, 2)
  assert.equal((await cluster.waitForRecords(topic, 1, { isolationLevel: 'read_committed' })).length, 1)
})

void test('no socket stays open after a retry has reconnected to an expired alias', async (t) => {
  const { cluster, admin, kafka } = await setUp(t)
  const sockets = []
  let failuresLeft = 1
  const socketFactory = ({ host, port, onConnect }) => {
    if (cluster.broker(3).address.endsWith(`:${port}`) && (failuresLeft -= 1) >= 0) throw new Error('ECONNREFUSED')
    sockets.push(connect({ host, port }, onConnect))
    return sockets.at(-1)
  }
  // The delay outlasts the aliases of the previous attempt.
  const retry = { initialRetryTime: 1200, factor: 0, multiplier: 1 }
  const producer = kafka({ socketFactory }).producer({ createPartitioner: Partitioners.DefaultPartitioner, retry })
  await producer.connect()
  await producer.send({ topic, messages: toBoth('before') })
  await admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment: [{ partition: 0, replicas: [3, 1] }] }] })
  await cluster.waitForLeader(topic, 0, { not: 2 })
  await producer.send({ topic, messages: toBoth('after') })
  await producer.disconnect()
  await until('all sockets have closed', () => sockets.every((it) => it.destroyed), { timeoutMs: 10_000 })
})

void test('doctor names connected kafkajs producers, and no other client', async (t) => {
  const { cluster, connectProducer } = await setUp(t)
  const doctor = () => cliFor(cluster.bootstrapServers).ok('doctor')
  await cluster.produce(topic, toBoth('other client'))
  const kafka = new Kafka({ brokers: cluster.bootstrapServers, logLevel: logLevel.NOTHING })
  const wrapped = safeProducer(kafka, { createPartitioner: Partitioners.DefaultPartitioner })
  t.after(() => wrapped.disconnect())
  await wrapped.connect()
  await wrapped.send({ topic, messages: toBoth('wrapped') })
  assert.doesNotMatch(await doctor(), /kafkajs/)
  const send = await connectProducer()
  await send(toBoth('first'))
  assert.match(await doctor(), /kafkajs producers are connected: "shop" at 127\.0\.0\.1\. /)
})
