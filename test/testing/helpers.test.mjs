// @tier integration
// @seconds 20
// produce, waitForRecords, waitForAssignment, clearTopic, and the options port and console.
import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import { Consumer } from '@platformatic/kafka'
import kafkajs from 'kafkajs'
import { avro, json, text, topic as typedTopic } from 'odradek/client'
import { startCluster } from 'odradek/testing'
import * as v from 'valibot'
import { freeDevPort } from '../cli/dev-process.mjs'
import '../rig/kafkajs-guard.mjs'
import { freePorts, until } from '../rig/processes.mjs'

const { Kafka, logLevel, Partitioners } = kafkajs

/** @type {import('odradek/testing').Cluster} */
let cluster
let kafka

before(async () => {
  cluster = await startCluster({ brokers: 3, console: true, schemaRegistry: true })
  kafka = new Kafka({ brokers: cluster.bootstrapServers, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 20, retries: 10 } })
})
afterEach(() => cluster.heal())
after(() => cluster.stop())

const values = (records) => records.map(({ value }) => String(value))

async function connectProducer(t, options = {}) {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...options })
  t.after(() => producer.disconnect())
  await producer.connect()
  return producer
}

/** Starts a consumer at the latest offset. Returns the array to which it adds the values. */
async function consume(t, groupId, topic) {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 50, heartbeatInterval: 50 })
  t.after(() => consumer.disconnect())
  const received = []
  await consumer.subscribe({ topic })
  await consumer.run({ eachMessage: async ({ message }) => void received.push(String(message.value)) })
  return received
}

test('produce stores every field, and partitions keys as kafkajs does', async (t) => {
  await cluster.createTopic('fields', { partitions: 5 })
  const headers = [
    { key: 'h', value: Buffer.from([255]) },
    { key: 'h', value: null },
  ]
  const positions = await cluster.produce('fields', [
    { key: '', value: Uint8Array.of(1, 2, 3).subarray(1), headers, partition: 4, timestamp: 7 },
    { value: 'žluť', headers: { trace: 'a' } },
    { value: null },
  ])
  assert.deepEqual(positions, [
    { partition: 4, offset: 0 },
    { partition: 0, offset: 0 },
    { partition: 0, offset: 1 },
  ])
  const [text, tombstone, bytes] = await cluster.records('fields')
  assert.deepEqual([text.key, String(text.value), text.headers], [null, 'žluť', [{ key: 'trace', value: Buffer.from('a') }]])
  assert.equal(tombstone.value, null)
  assert.deepEqual([bytes.key, bytes.value, bytes.headers, bytes.timestamp], [Buffer.alloc(0), Buffer.from([2, 3]), headers, 7])

  const producer = await connectProducer(t)
  for (const key of ['alice', 'bob', 'carol']) {
    const [theirs] = await producer.send({ topic: 'fields', messages: [{ key, value: '' }] })
    const [ours] = await cluster.produce('fields', [{ key, value: '' }])
    assert.equal(ours.partition, theirs.partition)
  }
})

test('produce names the record that it cannot write', async () => {
  await cluster.createTopic('strict', { config: { 'max.message.bytes': 200 } })
  for (const [records, code, message] of [
    [{ value: 'a' }, 'INVALID_ARGUMENT', /records must be an array/],
    [[{ value: 'a' }, { value: { id: 1 } }], 'INVALID_ARGUMENT', /records\[1\]\.value must be .*JSON\.stringify/],
    [[{ value: 'a', headers: { n: 1 } }], 'INVALID_ARGUMENT', /"n" in records\[0\]\.headers/],
    [[{ value: 'a' }, { value: 'b', partition: 1 }], 'UNKNOWN_TOPIC_OR_PARTITION', /no partition 1/],
    [[{ value: 'small' }, { value: 'x'.repeat(300) }], 'INVALID_ARGUMENT', /^records\[1\]: .*max\.message\.bytes.* 1 of 2 records/],
  ])
    await assert.rejects(cluster.produce('strict', records), { code, message })
  assert.deepEqual(values(await cluster.records('strict')), ['small'])
  await assert.rejects(cluster.produce('strikt', []), /Did you mean "strict"/)
  await assert.rejects(cluster.produce('__consumer_offsets', []), /is internal/)
  await assert.rejects(cluster.clearTopic('__consumer_offsets'), /is internal/)
})

test('produce writes each record once across a leader kill, and explains a timeout', async () => {
  await cluster.createTopic('durable')
  await cluster.createTopic('all-three', { config: { 'min.insync.replicas': 3 } })
  await cluster.failNext('Produce', { error: 'INVALID_RECORD', times: Infinity })
  const leader = await cluster.leaderOf('durable', 0)
  const records = Array.from({ length: 2_000 }, (_, index) => ({ value: String(index).padEnd(1_000) }))
  const [positions] = await Promise.all([
    cluster.produce('durable', records),
    cluster.waitForRecords('durable', 1).then(cluster.broker(leader).kill),
  ])
  assert.deepEqual(
    positions.map((it) => it.offset),
    [...records.keys()],
  )
  assert.deepEqual(values(await cluster.records('durable')), values(records))
  await cluster.waitForIsr('all-three', 0, 2)
  const message = /Cannot .* 0 of 1 records were acknowledged; broker \d is killed/
  await assert.rejects(cluster.produce('all-three', [{ value: 'a' }], { timeoutMs: 0 }), { code: 'TIMEOUT', message })
})

test('waitForRecords waits for the topic and the records, under fake timers', async (t) => {
  t.mock.timers.enable()
  const waiting = cluster.waitForRecords('later', 2)
  await cluster.createTopic('later', { partitions: 2 })
  await cluster.produce('later', [{ value: 'b', partition: 1 }])
  await assert.rejects(
    cluster.waitForRecords('later', 2, { timeoutMs: 20 }),
    /2 committed records in topic "later"\. Last seen: 1 committed record\./,
  )
  await assert.rejects(cluster.waitForRecords('later', 1, { partition: 0, timeoutMs: 0 }), /in later-0\. Last seen: 0 committed records/)
  await assert.rejects(cluster.waitForRecords('latter', 1, { timeoutMs: 0 }), /does not exist, but "later" does/)
  await cluster.produce('later', [{ value: 'a' }])
  assert.deepEqual(values(await waiting), ['a', 'b'])
})

test('a transaction counts after its commit, and survives clearTopic', async (t) => {
  await cluster.createTopic('ledger')
  const transaction = await (await connectProducer(t, { transactionalId: 'ledger' })).transaction()
  const committed = (timeoutMs) => cluster.waitForRecords('ledger', 1, { timeoutMs })
  await transaction.send({ topic: 'ledger', messages: [{ value: 'cleared' }] })
  await cluster.clearTopic('ledger')
  await transaction.send({ topic: 'ledger', messages: [{ value: 'kept' }] })
  await assert.rejects(committed(0), /Last seen: 0 committed records/)
  await transaction.commit()
  assert.deepEqual(values(await committed()), ['kept'])
})

test('after waitForAssignment, a consumer that starts at the latest offset misses nothing', async (t) => {
  await cluster.createTopic('news')
  await assert.rejects(cluster.waitForAssignment('first', { timeoutMs: 0 }), /Last seen: the group does not exist/)
  // The second group has the same client id as the first, whose fetches must not count for it.
  for (const group of ['first', 'second']) {
    const lookup = await cluster.delayNext('ListOffsets', { ms: 60_000 })
    const received = await consume(t, group, 'news')
    await lookup.waitUntilFired()
    await assert.rejects(cluster.waitForAssignment(group, { timeoutMs: 0 }), /has not begun to fetch news-0/)
    await lookup.cancel()
    await cluster.waitForAssignment(group)
    await cluster.produce('news', [{ value: group }])
    await until('the consumer has the record', () => received.includes(group))
  }
})

test('a consumer that starts after a coordinator move joins only once', async (t) => {
  const moved = await startCluster({ brokers: 3, topics: { late: { partitions: 1 } } })
  const client = new Kafka({ brokers: moved.bootstrapServers, logLevel: logLevel.NOTHING })
  const consumer = client.consumer({ groupId: 'late', maxWaitTimeInMs: 10 })
  t.after(async () => {
    await consumer.disconnect()
    await moved.stop()
  })
  const coordinator = await moved.leaderOf('__consumer_offsets', 0)
  await moved.broker(coordinator).kill()
  await moved.waitForIsr('__consumer_offsets', 0, 2)
  await moved.heal()
  const counts = { joins: 0, fetches: 0 }
  consumer.on(consumer.events.GROUP_JOIN, () => (counts.joins += 1))
  consumer.on(consumer.events.REQUEST, ({ payload }) => payload.apiName === 'Fetch' && (counts.fetches += 1))
  await consumer.subscribe({ topic: 'late' })
  await consumer.run({ eachMessage: async () => {} })
  await until('the consumer has fetched ten times', () => counts.fetches >= 10)
  assert.equal(counts.joins, 1)
})

test('waitForAssignment waits for the number of members', async (t) => {
  await cluster.createTopic('shared', { partitions: 2 })
  await consume(t, 'pair', 'shared')
  await assert.rejects(
    cluster.waitForAssignment('pair', { members: 2, timeoutMs: 0 }),
    /Stable with client "kafkajs" \[shared-0, shared-1\]/,
  )
  const [members] = await Promise.all([cluster.waitForAssignment('pair', { members: 2 }), consume(t, 'pair', 'shared')])
  assert.deepEqual(
    members.map((it) => it.partitions.length),
    [1, 1],
  )
})

test('waitForAssignment supports the consumer protocol and fetches by topic id', async (t) => {
  await cluster.createTopic('modern')
  const consumer = new Consumer({
    clientId: 'modern',
    groupId: 'modern',
    groupProtocol: 'consumer',
    bootstrapBrokers: cluster.bootstrapServers,
  })
  t.after(() => consumer.close(true))
  const received = []
  const stream = await consumer.consume({ topics: ['modern'], maxWaitTime: 50 })
  // The client reports its own close as an error of the stream.
  stream.on('error', () => {})
  stream.on('data', ({ value }) => received.push(String(value)))
  const [{ clientId, partitions }] = await cluster.waitForAssignment('modern')
  assert.deepEqual([clientId, partitions], ['modern', [{ topic: 'modern', partition: 0 }]])
  await cluster.produce('modern', [{ value: 'a' }])
  await until('the consumer has the record', () => received.includes('a'))
})

test('clearTopic empties a compacted topic on all replicas, and its clients continue', async (t) => {
  await cluster.createTopic('state', { config: { 'cleanup.policy': 'compact' } })
  const producer = await connectProducer(t, { idempotent: true })
  const received = await consume(t, 'state', 'state')
  await cluster.waitForAssignment('state')
  for (const value of ['a', 'b', 'c']) {
    await producer.send({ topic: 'state', messages: [{ key: 'k', value }] })
    await cluster.clearTopic('state')
    assert.deepEqual(await cluster.records('state'), [])
  }
  await until('the consumer has the records', () => received.join() === 'a,b,c')
  await cluster.broker(await cluster.leaderOf('state', 0)).kill()
  assert.deepEqual(await cluster.records('state'), [])
  assert.deepEqual(await cluster.produce('state', [{ key: 'k', value: 'd' }]), [{ partition: 0, offset: 3 }])
})

test('the console outlives a broker, and takes no injected failure', async () => {
  await cluster.createTopic('shown')
  const get = async (path) => (await fetch(cluster.consoleUrl + path)).text()
  const failure = await cluster.failNext('Metadata', { error: 'TOPIC_AUTHORIZATION_FAILED' })
  assert.match(await get('/'), /<title>Odradek/)
  assert.match(await get('/api/v1/topics'), /"shown"/)
  await cluster.broker(1).kill()
  await cluster.waitForIsr('shown', 0, 2)
  assert.match(await get('/api/v1/topics'), /"shown"/)
  assert.equal(await failure.timesFired(), 0)
})

test('fixed ports are used, reported when taken, and released', async (t) => {
  const [port, consolePort] = await freePorts(2)
  const taken = Number(new URL(cluster.consoleUrl).port)
  await assert.rejects(startCluster({ port, console: { port: taken } }), { code: 'START_FAILED', message: /in use.*'console\.port'/ })
  const fixed = await startCluster({ port, console: { port: consolePort } })
  t.after(fixed.stop)
  assert.deepEqual([fixed.bootstrapServers, fixed.consoleUrl], [[`127.0.0.1:${port}`], `http://127.0.0.1:${consolePort}`])
  await assert.rejects(startCluster({ port }), { code: 'START_FAILED', message: /in use.*'port'/ })
  await fixed.broker(1).kill()
  assert.equal((await fetch(fixed.consoleUrl)).status, 503)
})

test('brokers take consecutive ports, and keep them across a restart', async (t) => {
  const port = await freeDevPort()
  const fixed = await startCluster({ brokers: 2, port })
  t.after(fixed.stop)
  assert.deepEqual(fixed.bootstrapServers, [`127.0.0.1:${port}`, `127.0.0.1:${port + 1}`])
  await fixed.broker(2).restart()
  await assert.rejects(startCluster({ port: port + 1 }), { code: 'START_FAILED', message: /in use/ })
})

test('an HTTP listener in config serves the console, or causes a warning', async (t) => {
  const warn = t.mock.method(process, 'emitWarning', () => {})
  const urlWith = async (listener, more) => {
    const started = await startCluster({ config: { 'odradek.http.listener': listener, ...more } })
    t.after(started.stop)
    return started.consoleUrl
  }
  const url = await urlWith('127.0.0.1:0')
  assert.match(await (await fetch(url)).text(), /<script/)
  assert.equal(await urlWith(new URL(url).host), null)
  assert.equal(await urlWith('127.0.0.1:0', { 'odradek.http.ssl.enable': true }), null)
  assert.match(warn.mock.calls.map((it) => it.arguments[0]).join(), /port \d+ is not available.*only plain HTTP/)
})

test('an idle fetch ends early, so a consumer can disconnect', { timeout: 30_000 }, async (t) => {
  // One broker, because kafkajs itself sleeps for maxWaitTimeInMs for each broker that leads none of its partitions.
  const single = await startCluster({ topics: { idle: {} } })
  const client = new Kafka({ brokers: single.bootstrapServers, logLevel: logLevel.NOTHING })
  const consumer = client.consumer({ groupId: 'idle', maxWaitTimeInMs: 600_000 })
  t.after(() => consumer.disconnect())
  t.after(single.stop)
  await consumer.subscribe({ topic: 'idle' })
  const fetched = new Promise((resolve) => consumer.on(consumer.events.FETCH, resolve))
  await consumer.run({ eachMessage: async () => {} })
  assert.equal((await fetched).type, 'consumer.fetch')
})

test('the record helpers encode and decode with the codecs of a typed topic', async () => {
  const users = typedTopic('typed-users', { key: text(), value: json(v.object({ age: v.number() })), tombstones: true })
  await cluster.createTopic(users.name)
  // @ts-expect-error The age must be a number.
  const refused = cluster.produce(users, [{ value: { age: 1 } }, { value: { age: 'x' } }])
  await assert.rejects(refused, { name: 'ClusterError', code: 'INVALID_ARGUMENT', message: /^Cannot encode a value of topic typed-users/ })
  await cluster.produce(users, [{ key: 'ada', value: { age: 36 }, headers: { h: '1' } }, { value: null }])
  const [ada, tombstone] = await cluster.waitForRecords(users, 2)
  assert.deepEqual([ada.key?.toUpperCase(), ada.value?.age, values(ada.headers), tombstone.value], ['ADA', 36, ['1'], null])
  await cluster.produce(users.name, [{ value: '{' }])
  await assert.rejects(cluster.records(users), { code: 'INVALID_ARGUMENT', message: /^Cannot decode a value/ })
  await cluster.clearTopic(users)
  assert.deepEqual(await cluster.records(users), [])
})

test("a typed topic uses the cluster's schema registry", async () => {
  const orders = typedTopic('typed-orders', {
    value: avro({ schema: { type: 'record', name: 'O', fields: [{ name: 'n', type: 'int' }] } }),
  })
  await cluster.createTopic(orders.name)
  await cluster.produce(orders, [{ value: { n: 42 } }])
  assert.equal((await cluster.records(orders.name))[0].value?.toString('hex'), '000000000154')
  assert.deepEqual((await cluster.records(orders))[0].value, { n: 42 })
})
