// @tier integration
// @always lost records
// @alone kafkajs must outlast each outage with its default retries
// @seconds 35
// The unmodified kafkajs producer after a leader change, with the guard and without it (decision 0114).
import assert from 'node:assert/strict'
import { connect } from 'node:net'
import { test } from 'node:test'
import kafkajs from 'kafkajs'
import { safeProducer } from 'odradek/kafkajs'
import { startCluster } from 'odradek/testing'
import { cliFor } from '../../rig/cli.mjs'
import { until } from '../../rig/processes.mjs'

const { Kafka, logLevel, Partitioners } = kafkajs
const topic = 'orders'
const guardOn = { 'odradek.kafkajs.producer.guard.enable': true }
const kinds = {
  plain: {},
  idempotent: { idempotent: true },
  transactional: { idempotent: true, maxInFlightRequests: 1, transactionalId: 'writer' },
}

/** Partition 0 moves from broker 2 to broker 1, which leads partition 1 and is the clients' bootstrap server. */
async function setUp(t, { config = guardOn } = {}) {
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
    const producer = kafka({ clientId: 'shop' }).producer({ createPartitioner: Partitioners.DefaultPartitioner, ...options })
    clients.push(producer)
    await producer.connect()
    return async (messages) => {
      const sender = options?.transactionalId === undefined ? producer : await producer.transaction()
      await sender.send({ topic, messages })
      await sender.commit?.()
    }
  }
  const reassign = async (replicas = [1, 3]) => {
    await admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment: [{ partition: 0, replicas }] }] })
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

void test('the first call after a reassignment stores each record at most twice, and admin clients see the real leaders', async (t) => {
  const { admin, connectProducer, reassign, copiesOf } = await setUp(t)
  const senders = await Promise.all(Object.values(kinds).map(connectProducer))
  for (const send of senders) await send(toBoth('before'))
  await reassign()
  for (const [at, send] of senders.entries()) {
    await send(toBoth(at))
    assert.deepEqual(await copiesOf(toBoth(at)), [1, 2])
  }
  const { topics } = await admin.fetchTopicMetadata({ topics: [topic] })
  assert.deepEqual(new Set(topics[0].partitions.map((it) => it.leader)), new Set([1]))
})

void test('by default, that call loses a record', async (t) => {
  const { connectProducer, reassign, copiesOf } = await setUp(t, { config: {} })
  const send = await connectProducer()
  await send(toBoth('before'))
  await reassign()
  await send(toBoth('after'))
  assert.deepEqual(await copiesOf(toBoth('after')), [0, 1])
})

void test('by default, a transaction that kafkajs retries correctly holds each record once', async (t) => {
  const { connectProducer, reassign, copiesOf } = await setUp(t, { config: {} })
  const send = await connectProducer(kinds.transactional)
  await send(toBoth('before'))
  await reassign([3, 1])
  await send(toBoth('after'))
  assert.deepEqual(await copiesOf(toBoth('after')), [1, 1])
})

void test('further retries of a call store no further copies', async (t) => {
  const { cluster, connectProducer, reassign, copiesOf } = await setUp(t)
  const send = await connectProducer({ idempotent: true, retry: { retries: 50, initialRetryTime: 50, maxRetryTime: 50 } })
  await send(toBoth('before'))
  await reassign([3, 1])
  await cluster.dropNextResponse('Produce', { broker: 3, times: 10 })
  await send(toBoth('after'))
  assert.deepEqual(await copiesOf(toBoth('after')), [1, 2])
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

void test('no socket stays open after a retry has reconnected to an expired alias', async (t) => {
  const { cluster, admin, kafka, reassign } = await setUp(t)
  const sockets = []
  let isReachable = true
  let refusals = 0
  const socketFactory = ({ host, port, onConnect }) => {
    if (!isReachable && cluster.broker(3).address.endsWith(`:${port}`)) throw new Error(`ECONNREFUSED ${(refusals += 1)}`)
    sockets.push(connect({ host, port }, onConnect))
    return sockets.at(-1)
  }
  const retry = { retries: 100, maxRetryTime: 300 }
  const producer = kafka({ socketFactory }).producer({ createPartitioner: Partitioners.DefaultPartitioner, retry })
  await producer.connect()
  await producer.send({ topic, messages: toBoth('before') })
  await reassign([3, 1])
  isReachable = false
  const call = producer.send({ topic, messages: toBoth('after') })
  await until('the retry has tried the aliases', () => refusals > 0)
  await admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment: [{ partition: 0, replicas: [1, 2] }] }] })
  await call
  await producer.disconnect()
  await until('all sockets have closed', () => sockets.every((it) => it.destroyed), { timeoutMs: 10_000 })
})

void test('doctor names connected kafkajs producers, and no other client', async (t) => {
  const { cluster, connectProducer } = await setUp(t, { config: {} })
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
  assert.match(await doctor(), /probably use kafkajs, judging by their requests: "shop" at 127\.0\.0\.1\. .*safeProducer/s)
})
