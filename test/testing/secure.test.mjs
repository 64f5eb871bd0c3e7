// @tier integration
// @seconds 20
// `startCluster({ secure: true })`, as users of kafkajs and @platformatic/kafka see it.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Producer, stringSerializers } from '@platformatic/kafka'
import kafkajs from 'kafkajs'
import { startCluster } from 'odradek/testing'
import '../rig/kafkajs-guard.mjs'
import { temporaryDirectory, until } from '../rig/processes.mjs'

const { AclOperationTypes, AclPermissionTypes, AclResourceTypes, Kafka, logLevel, Partitioners, ResourcePatternTypes } = kafkajs

/** @type {import('odradek/testing').SecureCluster} */
let cluster

before(async () => {
  const topics = { payments: {}, faults: {} }
  process.env.MAILER_PASSWORD = 'from the environment'
  const resources = new URL('../../examples/resources.yaml', import.meta.url)
  cluster = await startCluster({ secure: true, console: true, brokers: 3, topics, resources })
})
after(() => cluster.stop())

const client = (settings, retries = 0, brokers = cluster.bootstrapServers) =>
  new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { retries, initialRetryTime: 20 }, ...settings })
const stored = async (topic) => (await cluster.records(topic)).map(({ value }) => String(value))

async function send(kafka, topic, value) {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  try {
    await producer.connect()
    await producer.send({ topic, messages: [{ value }] })
  } finally {
    await producer.disconnect()
  }
}

test('the user of a resource file logs in, and has only its declared rights', async () => {
  const { ssl, sasl } = cluster.admin.kafkajs
  const mailer = client({ ssl, sasl: { ...sasl, username: 'mailer', password: process.env.MAILER_PASSWORD } })
  await send(mailer, 'emails', 'welcome')
  await assert.rejects(send(mailer, 'orders', 'refused'), /Not authorized/)
})

test('both clients work with the returned settings', async (t) => {
  await send(client(cluster.admin.kafkajs), 'orders', 'kafkajs')
  const options = { clientId: 'test', bootstrapBrokers: cluster.bootstrapServers, serializers: stringSerializers }
  const producer = new Producer({ ...options, ...cluster.admin.platformatic })
  t.after(() => producer.close())
  await producer.send({ messages: [{ topic: 'orders', value: 'platformatic' }] })
  assert.deepEqual((await stored('orders')).sort(), ['kafkajs', 'platformatic'])
})

test('the helpers need no credentials, and the console needs a login', async (t) => {
  await cluster.createTopic('helped')
  const consumer = client(cluster.admin.kafkajs, 5).consumer({ groupId: 'helped', maxWaitTimeInMs: 50 })
  t.after(() => consumer.disconnect())
  await consumer.subscribe({ topic: 'helped' })
  await consumer.run({ eachMessage: async () => {} })
  await cluster.waitForAssignment('helped')
  await cluster.produce('helped', [{ value: 'a' }])
  assert.equal((await cluster.waitForRecords('helped', 1)).length, 1)
  await cluster.clearTopic('helped')
  assert.deepEqual(await stored('helped'), [])

  const url = `${cluster.consoleUrl}/api/v1/topics`
  assert.equal((await fetch(url)).status, 401)
  const response = await fetch(url, { headers: { Authorization: `Basic ${btoa(`admin:${cluster.admin.password}`)}` } })
  assert.match(await response.text(), /"helped"/)
})

test('a client without TLS, the CA, a login or the password is refused', async () => {
  const { ssl, sasl } = cluster.admin.kafkajs
  const refused = (settings, reason) => assert.rejects(send(client(settings), 'orders', 'refused'), reason)
  await refused({}, /Closed connection|ECONNRESET/)
  await refused({ ssl: true, sasl }, /certificate/)
  await refused({ ssl }, /Closed connection|ECONNRESET/)
  await refused({ ssl, sasl: { ...sasl, password: 'wrong' } }, /authentication failed/i)
  assert.ok(!(await stored('orders')).includes('refused'))
})

test('a created user has only the access that its ACLs give it', async (t) => {
  const alice = client((await cluster.createUser('alice')).kafkajs)
  await assert.rejects(send(alice, 'payments', 'denied'), /Topic authorization failed/)
  const admin = client(cluster.admin.kafkajs).admin()
  t.after(() => admin.disconnect())
  await admin.connect()
  const resource = { resourceType: AclResourceTypes.TOPIC, resourceName: 'payments', resourcePatternType: ResourcePatternTypes.LITERAL }
  const entry = { principal: 'User:alice', host: '*', operation: AclOperationTypes.WRITE, permissionType: AclPermissionTypes.ALLOW }
  await admin.createAcls({ acl: [{ ...resource, ...entry }] })
  const isAllowed = () =>
    send(alice, 'payments', 'allowed').then(
      () => true,
      () => false,
    )
  await until('the ACL is in effect', isAllowed)
  assert.deepEqual(await stored('payments'), ['allowed'])
  const changed = await cluster.createUser('alice', 'another password')
  await assert.rejects(send(alice, 'payments', 'old password'), /authentication failed/i)
  await send(client(changed.kafkajs), 'payments', 'new password')
})

test('brokers verify partitions and write markers for each other over secured connections', async (t) => {
  await cluster.createTopic('invoices', { partitions: 3 })
  const options = { transactionalId: 'billing', idempotent: true, createPartitioner: Partitioners.DefaultPartitioner }
  const producer = client(cluster.admin.kafkajs, 10).producer(options)
  t.after(() => producer.disconnect())
  await producer.connect()
  for (const end of /** @type {const} */ (['abort', 'commit'])) {
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'invoices', messages: [0, 1, 2].map((partition) => ({ partition, value: end })) })
    await transaction[end]()
  }
  const committed = async () => (await cluster.records('invoices', { isolationLevel: 'read_committed' })).map(({ value }) => String(value))
  await until('all markers are written', async () => (await committed()).length >= 3)
  assert.deepEqual(await committed(), ['commit', 'commit', 'commit'])
})

test('injections, faults and waits work', async () => {
  const injection = await cluster.failNext('Produce', { topic: 'faults', error: 'NOT_ENOUGH_REPLICAS' })
  await assert.rejects(send(client(cluster.admin.kafkajs), 'faults', 'failed'), /in-sync replicas/)
  await injection.cancel()
  for (const fault of /** @type {const} */ (['kill', 'isolate', 'pause'])) {
    const leader = await cluster.leaderOf('faults', 0)
    await cluster.broker(leader)[fault]()
    const next = await cluster.waitForLeader('faults', 0, { not: leader })
    await cluster.heal()
    await send(client(cluster.admin.kafkajs, 5, [cluster.broker(next).address]), 'faults', fault)
  }
  await cluster.advanceClock(3_600_000)
  assert.deepEqual(await stored('faults'), ['kill', 'isolate', 'pause'])
})

test('a data directory keeps its users, and gets new settings at each start', async () => {
  const options = /** @type {const} */ ({ secure: true, combined: true, dataDir: temporaryDirectory('secure'), topics: { orders: {} } })
  const first = await startCluster(options)
  const { sasl } = (await first.createUser('bob')).kafkajs
  await first.stop()
  const second = await startCluster({ ...options, config: { 'super.users': 'User:bob' } })
  try {
    await send(client(second.admin.kafkajs, 0, second.bootstrapServers), 'orders', 'admin')
    await send(client({ ssl: second.admin.kafkajs.ssl, sasl }, 0, second.bootstrapServers), 'orders', 'bob')
  } finally {
    await second.stop()
  }
})

test('a property that the option sets is rejected', async () => {
  const starting = startCluster({ secure: true, config: { 'sasl.enabled.mechanisms': 'PLAIN' } })
  await assert.rejects(starting, { code: 'INVALID_ARGUMENT', message: /the 'secure' option sets it/ })
})
