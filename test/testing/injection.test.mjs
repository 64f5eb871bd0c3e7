// failNext, delayNext and dropNextResponse, as kafkajs and @platformatic/kafka see them.
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { after, afterEach, before, test } from 'node:test'
import { Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'
import kafkajs from 'kafkajs'
import { startCluster } from 'odradek/testing'
import '../rig/kafkajs-guard.mjs'

const retry = { initialRetryTime: 10, maxRetryTime: 50, retries: 20 }
/** @type {import('odradek/testing').Cluster} */
let cluster
/** @type {(() => Promise<unknown>)[]} */
const cleanups = []
let topics = 0

before(async () => {
  cluster = await startCluster({ brokers: 2 })
})
afterEach(async () => {
  await cluster.heal()
  await Promise.all(cleanups.splice(0).map((close) => close()))
})
after(() => cluster?.stop())

async function createTopic(partitions = 1) {
  const topic = `topic-${(topics += 1)}`
  await cluster.createTopic(topic, { partitions, replicationFactor: 2 })
  return topic
}

const valuesOf = async (topic) => (await cluster.records(topic)).map((it) => String(it.value))
const kafka = (clientId = 'kafkajs') =>
  new kafkajs.Kafka({ clientId, brokers: cluster.bootstrapServers, logLevel: kafkajs.logLevel.NOTHING, retry })

async function connected(client) {
  await client.connect()
  cleanups.push(() => client.disconnect())
  return client
}

const kafkajsProducer = (options) => connected(kafka().producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner, ...options }))
const platformaticOptions = () => ({ clientId: 'platformatic', bootstrapBrokers: cluster.bootstrapServers, retries: 20, retryDelay: 10 })

/** Each resolves to a function that sends one value to partition 0. */
const senders = {
  kafkajs: async (topic, idempotent) => {
    const producer = await kafkajsProducer({ idempotent, retry })
    return (value) => producer.send({ topic, acks: -1, messages: [{ partition: 0, value }] })
  },
  '@platformatic/kafka': async (topic, idempotent) => {
    const producer = new Producer({ ...platformaticOptions(), serializers: stringSerializers, idempotent })
    cleanups.push(() => producer.close())
    return (value) => producer.send({ acks: -1, messages: [{ topic, partition: 0, value }] })
  },
}

for (const [client, createSender] of Object.entries(senders)) {
  test(`${client} retries after NOT_ENOUGH_REPLICAS, and the record is stored once`, async () => {
    const topic = await createTopic()
    const send = await createSender(topic, false)
    const injection = await cluster.failNext('Produce', { topic, error: 'NOT_ENOUGH_REPLICAS', times: 2 })
    await send('a')
    assert.equal(await injection.timesFired(), 2)
    assert.deepEqual(await valuesOf(topic), ['a'])
  })

  for (const idempotent of [false, true]) {
    test(`a dropped response causes ${idempotent ? 'no duplicate with' : 'a duplicate without'} idempotence in ${client}`, async () => {
      const topic = await createTopic()
      const send = await createSender(topic, idempotent)
      const injection = await cluster.dropNextResponse('Produce', { topic })
      await send('a')
      await injection.waitUntilFired()
      await send('b')
      assert.deepEqual(await valuesOf(topic), idempotent ? ['a', 'b'] : ['a', 'a', 'b'])
    })
  }
}

test('only the selected partition of a request fails', async () => {
  const topic = await createTopic(4)
  const producer = await kafkajsProducer()
  const injection = await cluster.failNext('Produce', { topic, partition: 1, error: 'MESSAGE_TOO_LARGE' })
  const messages = [0, 1, 2, 3].map((partition) => ({ partition, value: `p${partition}` }))
  await assert.rejects(producer.send({ topic, messages }), { type: 'MESSAGE_TOO_LARGE' })
  await injection.waitUntilFired()
  // The other broker may still be working on its request. A later record on each connection is stored after it.
  await producer.send({ topic, messages: messages.map((it) => ({ ...it, value: 'next' })) })
  assert.deepEqual(await valuesOf(topic), ['p0', 'next', 'next', 'p2', 'next', 'p3', 'next'])
})

test('a delayed Fetch holds a consumer back, but neither replication nor records()', async () => {
  const topic = await createTopic()
  const injection = await cluster.delayNext('Fetch', { ms: 600_000, times: Infinity })
  await (
    await senders.kafkajs(topic, false)
  )('a')
  const received = []
  const consumer = await connected(kafka().consumer({ groupId: topic, maxWaitTimeInMs: 20 }))
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void received.push(String(message.value)) })
  await injection.waitUntilFired()
  assert.deepEqual([await valuesOf(topic), received], [['a'], []])
  await injection.cancel()
  await cluster.waitForCommittedOffset(topic, topic, 0, 1)
  assert.deepEqual(received, ['a'])
})

test('a consumer with a fetch session continues after a failed and a delayed Fetch', async () => {
  const topic = await createTopic()
  const send = await senders.kafkajs(topic, false)
  const consumer = new Consumer({ ...platformaticOptions(), groupId: topic, deserializers: stringDeserializers, maxWaitTime: 20 })
  cleanups.push(() => consumer.close(true))
  await send('a')
  const messages = (await consumer.consume({ topics: [topic], mode: 'earliest', autocommit: false }))[Symbol.asyncIterator]()
  assert.equal((await messages.next()).value.value, 'a')
  await cluster.failNext('Fetch', { topic, error: 'NOT_LEADER_OR_FOLLOWER' })
  const delay = await cluster.delayNext('Fetch', { topic, ms: 50 })
  const next = messages.next()
  await delay.waitUntilFired()
  await send('b')
  assert.equal((await next).value.value, 'b')
})

test('a kafkajs consumer recovers from errors of the group coordinator', async () => {
  const topic = await createTopic()
  await (
    await senders.kafkajs(topic, false)
  )('a')
  const injections = await Promise.all([
    cluster.failNext('FindCoordinator', { error: 'COORDINATOR_NOT_AVAILABLE' }),
    cluster.failNext('SyncGroup', { error: 'REBALANCE_IN_PROGRESS' }),
    cluster.failNext('OffsetCommit', { topic, error: 'COORDINATOR_LOAD_IN_PROGRESS' }),
  ])
  const consumer = await connected(kafka().consumer({ groupId: topic, maxWaitTimeInMs: 20, retry }))
  await consumer.subscribe({ topic, fromBeginning: true })
  // kafkajs retries an explicit commit. It repeats a failed automatic commit only after the next batch.
  await consumer.run({ autoCommit: false, eachMessage: () => consumer.commitOffsets([{ topic, partition: 0, offset: '1' }]) })
  await cluster.waitForCommittedOffset(topic, topic, 0, 1)
  assert.deepEqual(await Promise.all(injections.map((it) => it.timesFired())), [1, 1, 1])
})

test('a rule survives a restart, and heal() removes it', async () => {
  const topic = await createTopic()
  const injection = await cluster.failNext('Produce', { error: 'TOPIC_AUTHORIZATION_FAILED', times: Infinity })
  for (const id of cluster.brokerIds) {
    await cluster.broker(id).stop()
    await cluster.broker(id).restart()
    await cluster.waitForIsr(topic, 0, 2)
  }
  const send = await senders.kafkajs(topic, false)
  await assert.rejects(send('a'), { type: 'TOPIC_AUTHORIZATION_FAILED' })
  await cluster.heal()
  await send('b')
  assert.deepEqual([await valuesOf(topic), await injection.timesFired()], [['b'], 1])
  await assert.rejects(injection.waitUntilFired({ times: 2 }), { code: 'INVALID_STATE', message: /cancelled after it fired 1 of 2 times/ })
})

test('a wait that times out lists the requests that did not match', async () => {
  const topic = await createTopic()
  const injection = await cluster.failNext('Produce', { clientId: 'another', error: 'NOT_ENOUGH_REPLICAS' })
  await assert.rejects(injection.waitUntilFired({ timeoutMs: 0 }), { code: 'TIMEOUT', message: /no Produce request from a client/ })
  await (
    await senders.kafkajs(topic, false)
  )('a')
  const message = /fired 0 times.* 1 from client "kafkajs" to broker \d \(another client id\)/
  await assert.rejects(injection.waitUntilFired({ timeoutMs: 0 }), { code: 'TIMEOUT', message })
})

test('wrong arguments are refused', async () => {
  const refused = (call, message, code = 'INVALID_ARGUMENT') => assert.rejects(call, { code, message })
  await refused(cluster.failNext('produce', { error: 'NOT_ENOUGH_REPLICAS' }), /Did you mean "Produce"/)
  await refused(cluster.failNext('Produce', { error: 19 }), /name of a Kafka error/)
  await refused(cluster.delayNext('Fetch'), /ms must be a number/)
  await refused(cluster.dropNextResponse('Produce', { times: 0 }), /positive integer or Infinity/)
  await refused(cluster.dropNextResponse('Produce', { partition: 0 }), /requires the option topic/)
  await refused(cluster.dropNextResponse('Produce', { broker: 9 }), /no broker 9/, 'UNKNOWN_BROKER')
  await refused((await cluster.dropNextResponse('Produce')).waitUntilFired({ times: 2 }), /fires at most 1 time/)
})

test("the server's bundle contains no injection code", () => {
  const app = new URL('../../dist/app/', import.meta.url)
  /** The text of the entry points and of every file that they import. */
  const codeOf = (...entries) => {
    const files = new Set(entries)
    const texts = []
    for (const file of files) {
      texts.push(readFileSync(new URL(file, app), 'utf8'))
      for (const [, name] of texts.at(-1).matchAll(/["']\.\/([\w-]+\.js)["']/g)) if (existsSync(new URL(name, app))) files.add(name)
    }
    return texts.join('\n')
  }
  const server = codeOf('main.js', 'controller-thread.js', 'planner-thread.js', 'backup-heartbeat-thread.js')
  const injection = /FailureInjector|failNext|dropNextResponse|dist\/testing\//
  assert.ok(/function\sbrokerTable\(/.test(server))
  assert.equal(injection.exec(server)?.[0], undefined)
  assert.ok(injection.test(codeOf('cluster-thread.js')))
})
