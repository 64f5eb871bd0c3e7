// @tier integration
// @always lost records
// Tests `odradek/kafkajs` with the real client. A scenario that runs with both producers also shows the plain client's fault.
import assert from 'node:assert/strict'
import { after, afterEach, before, beforeEach, test } from 'node:test'
import kafkajs from 'kafkajs'
import Broker from 'kafkajs/src/broker/index.js'
import { safeProducer } from 'odradek/kafkajs'
import { startCluster } from 'odradek/testing'
import { until } from '../rig/processes.mjs'

const { Kafka, logLevel, Partitioners } = kafkajs
const { produce } = Broker.prototype
const plainProducer = (client, config) => client.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...config })

let cluster, kafka, admin, topic
let topicCount = 0
const producers = []

before(async () => {
  cluster = await startCluster({ brokers: 2 })
  const retry = { initialRetryTime: 20, maxRetryTime: 200, retries: 100 }
  kafka = new Kafka({ brokers: cluster.bootstrapServers, logLevel: logLevel.NOTHING, connectionTimeout: 10_000, retry })
  admin = kafka.admin()
  await admin.connect()
})

beforeEach(async () => {
  topic = `orders-${(topicCount += 1)}`
  await cluster.createTopic(topic, { partitions: 2, replicationFactor: 1 })
})

afterEach(async () => {
  await cluster.heal()
  await Promise.all(producers.splice(0).map((producer) => producer.disconnect()))
})

after(async () => {
  await admin.disconnect()
  await cluster.stop()
})

async function connect(create, config) {
  const producer = create(kafka, config)
  producers.push(producer)
  await producer.connect()
  return producer
}

const send = (sender, value, partition = 0) => sender.send({ topic, messages: [{ value, partition }] })
const sendToBoth = (sender, ...values) => sender.send({ topic, messages: values.map((value, partition) => ({ value, partition })) })
const stored = async (options) => (await cluster.records(topic, options)).map(({ value }) => String(value))

/** Waits until no transaction is open in partition 0, and returns its committed values. */
async function committed() {
  await cluster.produce(topic, [{ value: 'end' }])
  return until('the transaction markers are written', async () => {
    const values = await stored({ partition: 0, isolationLevel: 'read_committed' })
    return values.pop() === 'end' && values
  })
}

/** The broker stores the record, its response is lost, and the retry fails for good. */
async function storeAndReject(sender, value) {
  await cluster.dropNextResponse('Produce')
  await cluster.failNext('Produce', { error: 'UNKNOWN_SERVER_ERROR' })
  await assert.rejects(send(sender, value))
}

/** Delivers a Produce error only after the other requests in flight have settled, so that a retry never races with their responses. */
function deliverErrorsLast(t) {
  const requests = []
  t.mock.method(Broker.prototype, 'produce', function (request) {
    requests.push(produce.call(this, request))
    return requests.at(-1).catch(async (error) => {
      await Promise.allSettled(requests)
      throw error
    })
  })
}

/** The next Produce request is stored, and fails on a connection that stays open, as with NOT_ENOUGH_REPLICAS_AFTER_APPEND. */
function failAfterAppend(t) {
  async function storeAndFail(request) {
    await produce.call(this, request)
    throw new kafkajs.KafkaJSError('failed after the append')
  }
  t.mock.method(Broker.prototype, 'produce', storeAndFail, { times: 1 })
}

for (const create of [plainProducer, safeProducer]) {
  const isSafe = create === safeProducer
  const verb = isSafe ? 'the wrapper keeps' : 'plain kafkajs loses'
  const verbWithoutIdempotence = isSafe ? verb : "the broker's gateway keeps"

  for (const mode of ['default', 'idempotent', 'transactional'])
    test(`${mode === 'default' ? verbWithoutIdempotence : verb} the records of a moved partition (${mode})`, async (t) => {
      const transactionalId = mode === 'transactional' ? topic : undefined
      const producer = await connect(create, { idempotent: mode !== 'default', transactionalId })
      const sender = transactionalId === undefined ? producer : await producer.transaction()
      await send(sender, 'a', 0)
      await send(sender, 'c', 1)
      const [from, to] = [await cluster.leaderOf(topic, 0), await cluster.leaderOf(topic, 1)]
      await admin.alterPartitionReassignments({ topics: [{ topic, partitionAssignment: [{ partition: 0, replicas: [to] }] }] })
      await cluster.waitForLeader(topic, 0, { not: from })
      deliverErrorsLast(t)
      await sendToBoth(sender, 'b', 'd')
      await sender.commit?.()
      assert.deepEqual(await committed(), isSafe || mode === 'default' ? ['a', 'b'] : ['a'])
      assert.deepEqual(await stored({ partition: 1 }), ['c', 'd'])
    })

  test(`${verbWithoutIdempotence} keyless records that are retried`, async (t) => {
    deliverErrorsLast(t)
    let counter = 0
    const producer = await connect(create, { createPartitioner: () => () => counter++ % 2 })
    const messages = ['a', 'b', 'c'].map((value) => ({ value }))
    await cluster.failNext('Produce', { topic, partition: 0, error: 'NOT_ENOUGH_REPLICAS' })
    await producer.send({ topic, messages })
    assert.deepEqual(await stored(), isSafe ? ['a', 'c', 'b'] : ['b', 'b', 'a', 'c'])
  })

  test(`${verb} the record after a rejected call`, async () => {
    const producer = await connect(create, { idempotent: true })
    await storeAndReject(producer, 'a')
    await send(producer, 'b')
    assert.deepEqual(await stored(), isSafe ? ['a', 'b'] : ['a'])
  })

  test(`${verb} the record of a call that runs beside a retry`, async (t) => {
    const producer = await connect(create, { idempotent: true })
    await send(producer, 'a')
    failAfterAppend(t)
    await Promise.all([send(producer, 'b'), send(producer, 'c')])
    // Plain kafkajs also reorders concurrent calls, so either record can be the lost one.
    assert.match((await stored()).join(''), isSafe ? /^abc$/ : /^a(bb|cc)$/)
  })

  test(`${verb} the transaction after a failed send and an abort`, async () => {
    const producer = await connect(create, { transactionalId: topic })
    const failed = await producer.transaction()
    await storeAndReject(failed, 'a')
    await failed.abort()
    const next = await producer.transaction()
    await send(next, 'b')
    await next.commit()
    assert.deepEqual(await committed(), isSafe ? ['b'] : [])
  })

  test(`${verb} the use of a producer whose commit got no response`, async () => {
    const producer = await connect(create, { transactionalId: topic })
    const first = await producer.transaction()
    await send(first, 'a')
    await cluster.dropNextResponse('EndTxn')
    await assert.rejects(first.commit())
    assert.equal(first.isActive(), false)
    if (!isSafe) return assert.rejects(producer.transaction(), /COMMITTING/)
    const second = await producer.transaction()
    await Promise.all([send(second, 'b'), second.commit()])
    return assert.deepEqual(await committed(), ['a', 'b'])
  })
}

test('a transaction with a failed send can only abort', async () => {
  const producer = await connect(safeProducer, { transactionalId: topic })
  const transaction = await producer.transaction()
  await assert.rejects(producer.transaction(), /ongoing transaction/)
  await send(transaction, 'a')
  await Promise.all([assert.rejects(send(transaction, 'b', 7), RangeError), assert.rejects(transaction.commit(), /abort the transaction/)])
  await assert.rejects(send(transaction, 'c'), /abort the transaction/)
  await transaction.abort()
  await assert.rejects(send(transaction, 'd'), /has ended/)
  assert.deepEqual(await committed(), [])
})

test('a fenced producer does not fence its successor, which commits records and offsets', async () => {
  const zombie = await connect(safeProducer, { transactionalId: topic })
  const fenced = await zombie.transaction()
  await send(fenced, 'a')
  const successor = await (await connect(safeProducer, { transactionalId: topic })).transaction()
  await assert.rejects(fenced.commit(), { type: 'INVALID_PRODUCER_EPOCH' })
  await assert.rejects(zombie.transaction(), { type: 'INVALID_PRODUCER_EPOCH' })
  await send(successor, 'b')
  await successor.sendOffsets({ consumerGroupId: topic, topics: [{ topic, partitions: [{ partition: 0, offset: '1' }] }] })
  await successor.commit()
  assert.deepEqual(await committed(), ['b'])
  assert.equal(await cluster.waitForCommittedOffset(topic, topic, 0, 1), 1)
})

test('concurrent calls are stored once and in order through lost responses, and disconnect waits for them', async () => {
  const producer = await connect(safeProducer, { idempotent: true })
  const values = Array.from({ length: 30 }, (_, at) => String(at))
  await cluster.dropNextResponse('Produce', { times: 5 })
  await Promise.all([...values.map((value) => sendToBoth(producer, value, value)), producer.disconnect()])
  assert.deepEqual(await stored(), [...values, ...values])
  await assert.rejects(send(producer, 'late'), /disconnected/)
  await producer.connect()
  assert.equal((await send(producer, 'again'))[0].baseOffset, '30')
})

test("a retry that meets another call's handshake is repeated, and stores its record once", async (t) => {
  // With two leaders, the new connection could get a gateway, whose refusal costs a further attempt.
  topic = 'one-leader'
  await cluster.createTopic(topic, { partitions: 1, replicationFactor: 1 })
  const producer = await connect(safeProducer, { idempotent: true })
  await send(producer, 'a')
  await cluster.dropNextResponse('Produce')
  const { mock } = t.mock.method(Broker.prototype, 'produce')
  mock.mockImplementationOnce(() => Promise.reject(new Error('Broker not connected')), 1)
  await send(producer, 'b')
  assert.deepEqual(await stored(), ['a', 'b'])
  assert.equal(mock.callCount(), 3)
})

test("sendBatch partitions like kafkajs's default, and keeps headers and timestamps", async () => {
  await cluster.createTopic('keyed', { partitions: 7 })
  const keys = Array.from({ length: 40 }, (_, at) => (at % 2 === 0 ? 'é键k'.repeat(at).slice(0, at / 2) : Buffer.alloc(at, 200 + at)))
  const timestamp = Date.now() - 1000
  const keyless = { topic, messages: [{ value: 'a', headers: { trace: '1' }, timestamp: String(timestamp) }] }
  const producer = await connect(safeProducer)
  await producer.sendBatch({ topicMessages: [keyless, { topic: 'keyed', messages: keys.map((key) => ({ key, value: null })) }, keyless] })
  const partitionMetadata = Array.from({ length: 7 }, (_, partitionId) => ({ partitionId, leader: 1 }))
  for (const { key, partition } of await cluster.waitForRecords('keyed', keys.length))
    assert.equal(partition, Partitioners.DefaultPartitioner()({ topic: 'keyed', partitionMetadata, message: { key } }))
  const records = (await cluster.records(topic)).map((it) => `${it.partition} ${it.headers[0].key} ${it.timestamp}`)
  assert.deepEqual(records, [`0 trace ${timestamp}`, `1 trace ${timestamp}`])
})

test('an invalid call sends nothing, and acks=0 needs no acknowledgement', async () => {
  const producer = await connect(safeProducer)
  assert.throws(() => safeProducer(producer), /needs a Kafka client/)
  await assert.rejects(sendToBoth(producer, 'a', 'b', 'c'), /has no partition 2/)
  await assert.rejects(sendToBoth(producer, 'a', undefined), /without value/)
  assert.deepEqual(await producer.send({ topic, messages: [] }), [])
  assert.deepEqual(await producer.send({ topic, acks: 0, messages: [{ value: 'd' }] }), [])
  await cluster.waitForRecords(topic, 1)
  assert.deepEqual(await stored(), ['d'])
})

test('a failure rejects the calls queued behind it, and listeners move to the new producer', async () => {
  const producer = await connect(safeProducer, { idempotent: true })
  const events = []
  const remove = producer.on(producer.events.CONNECT, () => events.push('connect'))
  producer.on(producer.events.DISCONNECT, () => events.push('disconnect'))
  await cluster.failNext('Produce', { topic, partition: 0, error: 'UNKNOWN_SERVER_ERROR' })
  await Promise.all([assert.rejects(send(producer, 'a')), assert.rejects(send(producer, 'b')), send(producer, 'd', 1)])
  await send(producer, 'c')
  remove()
  await producer.disconnect()
  await producer.connect()
  assert.deepEqual(events, ['connect', 'disconnect'])
  assert.deepEqual(await stored(), ['c', 'd'])
})
