// @tier integration
// @always lost records
// @alone kafkajs must outlast each step with its default retries
// @seconds 20
// Maintenance with the CLI alone, while kafkajs produces. The tests are the steps of one scenario, and share a cluster.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import '../../rig/kafkajs-guard.mjs'
import { cliFor } from '../../rig/cli.mjs'
import { freePorts, quorumMode, startCluster, underTest, until } from '../../rig/cluster.mjs'
import { Node, shortBrokerSession } from '../../rig/node.mjs'
import { ask } from '../../rig/wire.mjs'

const { ConfigResourceTypes, Kafka, logLevel, Partitioners } = kafkajs
const topic = 'orders'
const partitions = 12
const seedBytes = 128 * 1024
/** Set by the operator, and to be left alone. */
const ownThrottle = 'leader.replication.throttled.replicas=11:3'

let cluster, cli, kafka, admin, producer, load
const acknowledged = []
let isLoading = true

before(async () => {
  const properties = { ...shortBrokerSession, 'offsets.topic.num.partitions': 4, 'group.initial.rebalance.delay.ms': 0 }
  cluster = await startCluster({ properties, security: 'plaintext' })
  cli = cliFor(cluster.bootstrap)
  const retry = { retries: 60, initialRetryTime: 50, maxRetryTime: 500 }
  kafka = new Kafka({ brokers: cluster.bootstrapList, logLevel: logLevel.NOTHING, retry })
  admin = kafka.admin()
  const [name, value] = ownThrottle.split('=')
  await admin.createTopics({ topics: [{ topic, numPartitions: partitions, replicationFactor: 3, configEntries: [{ name, value }] }] })
  await cluster.waitInSync(topic)
  producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, retry })
  await producer.connect()
  for (let round = 0; round < 4; round++) await send(seedBytes / 4)
  load = (async () => {
    while (isLoading) await send(20).then(() => sleep(50))
  })()
  // The failure is reported by the test that awaits the load.
  load.catch(() => {})
})

after(async () => {
  isLoading = false
  await Promise.all([producer?.disconnect(), admin?.disconnect()])
  await cluster?.stop()
})

/**
 * Sends one record to every partition, each with its own call. When kafkajs retries a call, it skips the brokers that have responded, and
 * silently drops the records of a partition whose leader has moved to one of them.
 */
async function send(bytes) {
  const first = acknowledged.length
  const messages = Array.from({ length: partitions }, (_, partition) => ({
    partition,
    key: `${first + partition}`,
    value: randomBytes(bytes),
  }))
  await Promise.all(messages.map((message) => producer.send({ topic, acks: -1, messages: [message] })))
  acknowledged.push(...messages.map((it) => it.key))
}

/** The throttle configs that are set on the topic and on the running brokers. */
async function throttles() {
  const found = []
  for (const node of cluster.responsive) {
    const resources = [
      { resourceType: ConfigResourceTypes.BROKER, resourceName: String(node.id), configurationKeys: null },
      { resourceType: ConfigResourceTypes.TOPIC, resourceName: topic, configurationKeys: null },
    ]
    const { results } = await ask(node.port, 'describeConfigs', 4, { resources })
    const set = results.flatMap((it) => it.configs).filter((it) => it.name.includes('.throttled.') && it.configSource <= 2)
    found.push(...set.map((it) => `${it.name}=${it.value}`))
  }
  return [...new Set(found)]
}

const untilUnthrottled = () => until("only the operator's throttle is left", async () => (await throttles()).join() === ownThrottle)
const column = async (name) => (await cli.json('node list')).map((it) => it[name])

async function fails(words, status, pattern) {
  const result = await cli.run(words)
  assert.match(result.stdout + result.stderr, pattern)
  assert.equal(result.status, status)
}

test('a balanced cluster is healthy, and refuses to give up a broker that it needs', async () => {
  assert.match(await cli.ok('health --wait 30s'), /is healthy/)
  assert.match(await cli.ok('rebalance plan'), /The cluster is balanced/)
  await fails('node drain 3 --replicas', 1, /its replication factor is 3/)
  await fails('node remove 3', 1, /still has replicas of 12 partitions/)
  await fails('node drain 9', 1, /Broker 9 does not exist/)
  await fails('rebalance apply --throttle fast', 64, /Expected bytes per second/)
})

test('a drained broker leads nothing, and gets its leaderships back after a crash and a restart', async () => {
  const replicas = async () => (await cluster.partitions(topic)).map((it) => it.replicas)
  const assignment = await replicas()
  await cli.ok('rebalance apply')
  assert.deepEqual(await cli.json('node drain 2 --wait 30s'), { id: 2, leadersMoved: 4, leadersLeft: 0, safe: true, reasons: [] })
  cluster.node(2).kill('SIGKILL')
  await cluster.node(2).waitDown()
  await fails('node wait-in-sync 2 --wait 1ms', 2, /Node 2 is not in sync/)
  await fails('health', 2, /Broker 2 .*(fenced|does not respond)/)
  const [{ stop }] = await cli.json('node list')
  assert.ok(!stop.safe && stop.reasons.every((it) => it.nodes.includes(2)), JSON.stringify(stop))
  cluster.node(2).spawn()
  await cli.ok('node wait-in-sync 2 --wait 60s')
  assert.ok((await cluster.partitions(topic, cluster.node(2))).every((it) => it.isr.includes(2)))
  await cli.ok('health --wait 30s')
  await until('broker 2 leads again', async () => (await column('leaders'))[1] === 4)
  assert.deepEqual(await replicas(), assignment)
})

test('a fourth broker joins, and a cancelled rebalance leaves no throttle', async () => {
  const [port, controllerPort] = await freePorts(2)
  const first = readFileSync(cluster.node(1).file, 'utf8').trim().split('\n')
  const listener = `PLAINTEXT://127.0.0.1:${port}`
  const properties = {
    ...Object.fromEntries(first.map((line) => line.split(/=(.*)/, 2))),
    ...(quorumMode === 'kraft'
      ? { 'process.roles': 'broker', listeners: listener }
      : { listeners: `${listener},CONTROLLER://127.0.0.1:${controllerPort}` }),
    'node.id': 4,
    'log.dirs': join(cluster.dataDir, 'data-4'),
  }
  const node = new Node({ kind: underTest, id: 4, port, controllerPort, dataDir: cluster.dataDir, properties })
  cluster.nodes.push(node)
  await node.format()
  node.spawn()
  await cli.ok('node wait-in-sync 4 --wait 60s')
  await cluster.waitReady()
  await fails('node remove 4', 1, /still running/)

  const plan = await cli.json(['rebalance', 'plan', '--save', join(cluster.dataDir, 'plan.json')])
  assert.equal(plan.replicasToCopy, 9)
  assert.ok(plan.bytesToCopy >= 9 * seedBytes)
  // Kafka's throttle allows bursts that are larger than this topic.
  if (underTest === 'kafka') return
  // Under load, a new plan could move other partitions. Cancelling it would reorder replicas that the saved plan does not put right.
  await cli.ok(['rebalance', 'apply', join(cluster.dataDir, 'plan.json'), '--throttle', '1KB', '--detach'])
  const { moves, bytesCopied, bytesTotal } = await cli.json('rebalance status')
  assert.ok(moves.length > 0 && bytesCopied < bytesTotal)
  await until('the rate is set', async () => (await throttles()).includes('follower.replication.throttled.rate=1000'))
  await cli.ok('health --wait 30s')
  await cli.ok('rebalance cancel')
  await untilUnthrottled()
  await until('broker 4 is empty again', async () => (await column('replicas'))[3] === 0)
})

test('an interrupted rebalance is resumed at another rate, and ends balanced', async () => {
  const apply = ['rebalance', 'apply', join(cluster.dataDir, 'plan.json'), '--throttle']
  if (underTest !== 'kafka') {
    const interrupt = new AbortController()
    const onOutput = (text) => text.includes('Copied') && interrupt.abort()
    const { status, stderr } = await cli.run([...apply, '1KB'], { signal: interrupt.signal, onOutput })
    assert.match(stderr, /Copied .* of 1\.\d MiB.*The moves continue/s)
    assert.equal(status, 130)
  }
  await cli.ok([...apply, '1MB'])
  await untilUnthrottled()
  assert.deepEqual(await column('replicas'), [9, 9, 9, 9])
  await until('every broker leads three partitions', async () => (await column('leaders')).join() === '3,3,3,3')
  assert.deepEqual((await cli.json('rebalance plan')).moves, [])
})

test('another broker is drained and removed', async () => {
  await cli.ok('node drain 1 --replicas --throttle 1MB')
  await untilUnthrottled()
  await fails(['rebalance', 'apply', join(cluster.dataDir, 'plan.json')], 1, /The plan is stale/)
  cluster.node(1).kill('SIGTERM')
  await cluster.node(1).waitDown()
  await cli.ok('node remove 1')
  await until('broker 1 is gone', async () => (await column('id')).join() === '2,3,4')
  assert.deepEqual(await column('replicas'), [12, 12, 12])
})

test('no write failed, and every acknowledged record is read', async () => {
  isLoading = false
  await load
  const missing = new Set(acknowledged)
  const consumer = kafka.consumer({ groupId: 'check', maxWaitTimeInMs: 100 })
  try {
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void missing.delete(String(message.key)) })
    await until('all records are read', () => missing.size === 0, { timeoutMs: 60_000 })
  } finally {
    await consumer.disconnect()
  }
})

test('health reports a lost quorum', { skip: quorumMode !== 'kraft' }, async () => {
  await fails('node drain 2', 2, /would keep 1 of 3 voters/)
  for (const id of [2, 3]) cluster.node(id).kill('SIGKILL')
  await Promise.all([2, 3].map((id) => cluster.node(id).waitDown()))
  cli = cliFor(`127.0.0.1:${cluster.node(4).port}`)
  await fails('health --timeout 2s', 2, /The metadata quorum has no active controller.*Broker 2 does not respond/s)
})
