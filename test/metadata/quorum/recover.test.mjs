// Follows the runbook "A lost quorum" with real processes: two of three nodes lose their disks, and the cluster grows back to three voters.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { cliFor, runCli, spawnCli } from '../../rig/cli.mjs'
import { quorumMode, startCluster, until } from '../../rig/cluster.mjs'

const partitions = 3
const skip = quorumMode !== 'kraft' && 'needs KRaft'

test('a cluster that lost two of three controllers keeps its records and grows back', { skip, timeout: 180_000 }, async (t) => {
  const properties = { 'group.initial.rebalance.delay.ms': 0, 'offsets.topic.num.partitions': 1, 'offsets.topic.replication.factor': 2 }
  const cluster = await startCluster({ kind: 'odradek', security: 'plaintext', properties })
  t.after(() => cluster.stop())
  const [survivor, ...lost] = cluster.nodes
  const cli = cliFor(`127.0.0.1:${survivor.port}`)
  const kafka = new Kafka({ brokers: cluster.bootstrapList, logLevel: logLevel.NOTHING, retry: { initialRetryTime: 50, retries: 12 } })
  const acknowledged = []
  const produce = async (prefix) => {
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    const messages = Array.from({ length: 300 }, (_, at) => ({ partition: at % partitions, value: `${prefix}-${at}` }))
    await producer.connect()
    try {
      await producer.send({ topic: 'orders', acks: -1, messages })
    } finally {
      await producer.disconnect()
    }
    acknowledged.push(...messages.map(({ value }) => value))
  }
  const recover = (args, options) => runCli(['quorum', 'recover', '-c', survivor.file, ...args], options)
  const dataOf = (node) => join(node.dataDir, `data-${node.id}`)
  const logFiles = () => {
    const directory = join(dataOf(survivor), '__cluster_metadata-0')
    return readdirSync(directory).map((name) => [name, readFileSync(join(directory, name))])
  }

  await cluster.ask('createTopics', 7, { topics: [{ name: 'orders', numPartitions: partitions, replicationFactor: 3 }], timeoutMs: 30_000 })
  await cluster.waitInSync('orders')
  await produce('before')
  const initial = await cli.json('quorum status')
  assert.deepEqual([initial.type, ...initial.voters.map((it) => it.directoryId)], ['static', null, null, null])
  assert.match((await cli.run('quorum unregister 3')).stderr, /is still a voter|is the active controller/)
  assert.match((await cli.run('quorum remove 3')).stderr, /The quorum is static/)
  assert.match((await recover(['-y'])).stderr, /is in use by another process/)

  // A busy machine can shrink an ISR, and the survivor must be in it.
  await cluster.waitInSync('orders')
  for (const node of cluster.nodes) node.kill()
  await Promise.all(cluster.nodes.map((node) => node.waitDown()))
  for (const node of lost) rmSync(dataOf(node), { recursive: true })

  const files = logFiles()
  const report = JSON.parse((await recover(['--inspect', '-o', 'json'])).stdout)
  assert.deepEqual([report.quorum, report.voters, report.partitions, report.unknownLogs], ['static', [1, 2, 3], partitions, []])
  const [, setting] = /replace it with (\S+)\. /.exec((await recover(['-y'])).stderr)
  for (const { file } of cluster.nodes) writeFileSync(file, readFileSync(file, 'utf8').replace(/controller\.quorum\.voters=.*/, setting))
  const unconfirmed = await recover([])
  assert.equal(unconfirmed.status, 64)
  assert.match(unconfirmed.stderr, /did not receive is lost[^]*pass --yes/)
  assert.equal((await recover([], { isTTY: true, input: 'n\n' })).status, 1)
  assert.match((await recover(['-y', '--exclude-broker', '7'])).stderr, /broker 7 is not registered/)
  assert.deepEqual(logFiles(), files)
  const recovered = await spawnCli(['quorum', 'recover', '-c', survivor.file, '-y'])
  assert.equal(recovered.status, 0, recovered.stderr)

  await Promise.all(lost.map((node) => node.format('--no-initial-controllers')))
  await Promise.all(cluster.nodes.map((node) => node.restart()))
  await cluster.waitReady()
  await cluster.waitInSync('orders')
  await produce('after')

  assert.match((await cli.run('quorum remove 1')).stderr, /only voter cannot be removed/)
  await cli.ok(['quorum', 'add', '-c', lost[0].file])
  const addLast = `quorum add 3 --endpoint 127.0.0.1:${lost[1].controllerPort}`
  assert.deepEqual((await cli.json(`${addLast} --dry-run`)).votersAfter, [1, 2, 3])
  await cli.ok(addLast)
  assert.match((await cli.run(addLast)).stderr, /already a voter/)
  const viaController = await runCli(['quorum', 'status', '-o', 'json', '--bootstrap-controller', `127.0.0.1:${lost[0].controllerPort}`])
  const { type, voters, toleratedFailures } = JSON.parse(viaController.stdout)
  assert.deepEqual([type, voters.map(({ id }) => id), toleratedFailures], ['dynamic', [1, 2, 3], 1])

  await cli.ok('config delete --cluster odradek.quorum.recovery.offset')

  // The new voters and replicas carry the cluster without the survivor.
  survivor.kill('SIGTERM')
  await survivor.waitDown()
  assert.deepEqual((await cliFor(cluster.bootstrap).json('quorum remove 1')).votersAfter, [2, 3])
  assert.deepEqual(await cliFor(cluster.bootstrap).json('quorum unregister 1'), { id: 1, unregistered: true })
  const consumer = kafka.consumer({ groupId: 'verify', maxWaitTimeInMs: 100 })
  const read = []
  try {
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void read.push(String(message.value)) })
    await until('every acknowledged record is read', () => new Set(read).size === acknowledged.length)
  } finally {
    await consumer.disconnect()
  }
  assert.deepEqual(new Set(read), new Set(acknowledged))
})
