// Writes the fixtures of one format version with the build of the release that introduced it. Needs only Node.
//   node test/stored-data/generate.mjs DIST_OF_THE_RELEASE FORMAT_VERSION
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { createTopic, encode, leaderPort, produce, writeCompactedTopic } from '../rig/compacted-topic.mjs'
import { temporaryFolder, until } from '../rig/processes.mjs'
import { ask } from '../rig/wire.mjs'
import { writeArchive } from './archive.mjs'
import { clusterSetting, committedOffsets, groupId, ordersStartOffset, topicsOf, zookeeperTopics } from './content.mjs'
import { startDev } from './dev-cluster.mjs'

const [distArgument, formatArgument] = process.argv.slice(2)
if (distArgument === undefined || !/^\d+$/.test(formatArgument ?? '')) {
  process.stderr.write('Usage: node test/stored-data/generate.mjs DIST_OF_THE_RELEASE FORMAT_VERSION\n')
  process.exit(2)
}
const dist = resolve(distArgument)
/** @param {string} path */
const load = (path) => import(pathToFileURL(join(dist, path)).href)

/** `odradek dev` writes these again at each start, and they contain paths of the machine. */
const notStored = /server\.(log|properties)/

/** The data directory of a three-node `odradek dev` after a clean shutdown. */
async function kraftFixture() {
  const data = temporaryFolder('stored-data')
  // Small enough that the metadata log has snapshots.
  const cluster = await startDev(dist, data, { 'metadata.log.max.record.bytes.between.snapshots': '2048' })
  const producerId = await until('a producer id is allocated', async () => {
    const response = await ask(cluster.port, 'initProducerId', 4, { transactionalId: null, transactionTimeoutMs: 0 })
    return response.errorCode === 0 && Number(response.producerId)
  })
  await createTopic(cluster.port, 'deleted', 1, {})
  for (const [topic, { settings, partitions }] of Object.entries(topicsOf(producerId))) {
    await createTopic(cluster.port, topic, partitions.length, settings)
    for (const [partition, batches] of partitions.entries()) {
      const leader = await leaderPort(cluster.port, topic, partition)
      for (const batch of batches) assert.equal((await produce(leader, topic, partition, batch)).errorCode, 0)
    }
  }
  await writeCompactedTopic(cluster.port, 'compacted', cluster.logDirs)
  const admin = cluster.kafka.admin()
  await admin.connect()
  await admin.deleteTopics({ topics: ['deleted'] })
  await admin.deleteTopicRecords({ topic: 'orders', partitions: [{ partition: 0, offset: String(ordersStartOffset) }] })
  await commitOffsets(cluster.kafka)
  const { clusterId } = await admin.describeCluster()
  await admin.disconnect()
  await cluster.stop()
  const paths = readdirSync(data, { recursive: true, encoding: 'utf8' }).filter((path) => !notStored.test(path))
  const files = paths.filter((path) => statSync(join(data, path)).isFile()).sort()
  const entries = files.map((path) => [path.replaceAll(sep, '/'), readFileSync(join(data, path), 'base64')])
  return { clusterId, producerId, files: Object.fromEntries(entries) }
}

/** Commits as a group member, so that the offsets topic has group metadata too. @param {import('kafkajs').Kafka} kafka */
async function commitOffsets(kafka) {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 50 })
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run({ autoCommit: false, eachMessage: async () => {} })
  await consumer.commitOffsets(committedOffsets.map((it) => ({ topic: 'orders', ...it })))
  await consumer.disconnect()
}

/** The persistent znodes and the disks of three nodes of the build, run on its simulated network and ensemble. */
async function zookeeperFixture() {
  const { ClusterWorld } = await load('sim/cluster-world.js')
  const requests = await load('sim/cluster-requests.js')
  const { apis } = await load('protocol/apis.js')
  const { ZooKeeperClient } = await load('zookeeper/client.js')
  const world = new ClusterWorld(3, 1, {}, { quorum: 'zookeeper' })
  await world.startAll()
  const alter = async (resourceType, resourceName, settings) => {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, configOperation: 0, value }))
    const response = await requests.ask(world, 1, apis.incrementalAlterConfigs, { resources: [{ resourceType, resourceName, configs }] })
    assert.equal(response.responses[0].errorCode, 0)
  }
  const topics = {}
  for (const [topic, { partitions, settings }] of Object.entries(zookeeperTopics)) {
    const topicId = await requests.createTopic(world, topic, 3, {}, partitions)
    await alter(2, topic, settings)
    await world.clock.advance(500)
    const records = encode({ records: [{ key: 'name', value: topic, timestamp: world.clock.wall() }] })
    assert.equal((await requests.produceRaw(world, world.leaderOf(topic, 0), { topic, partition: 0 }, records)).errorCode, 0)
    topics[topic] = { topicId, replicas: Array.from({ length: partitions }, (_, i) => world.partition(topic, i).replicas) }
  }
  await alter(4, '', { [clusterSetting.name]: clusterSetting.value })
  const { producerId } = await requests.ask(world, 1, apis.initProducerId, { transactionalId: null, transactionTimeoutMs: 0 })
  assert.ok(producerId >= 0)
  for (const id of world.nodes.keys()) await world.stop(id)
  await world.clock.advance(5000)
  const zookeeper = new ZooKeeperClient(world.clientPorts(), { connect: world.ensemble.connect, sessionTimeoutMs: 1500 })
  zookeeper.start({ onSession: () => {}, onWatch: () => {} })
  const znodes = await world.run(znodesFrom(zookeeper, '/kafka'), 60_000)
  const disks = [...world.nodes.values()].map(({ id, disk, config }) => ({
    id,
    files: Object.fromEntries([...new Set([config.metadataLogDir, ...config.logDirs])].flatMap((path) => filesFrom(disk, path))),
  }))
  return { topics, producerId, znodes, disks }
}

/** Parents come before their children. */
async function znodesFrom(zookeeper, path) {
  const { data, stat } = await zookeeper.get(path)
  assert.equal(stat.ephemeralOwner, 0n, `the session that owns ${path} has ended`)
  const znodes = [{ path, data: data.toString('base64'), version: stat.version }]
  for (const child of await zookeeper.children(path)) znodes.push(...(await znodesFrom(zookeeper, `${path}/${child}`)))
  return znodes
}

function filesFrom(disk, path) {
  // The ballast is incompressible filler of a fixed size, which a node writes again.
  if (path.includes('ballast')) return []
  if (!disk.isDirectory(path)) return [[path, disk.readSmall(path).toString('base64')]]
  return disk.list(path).flatMap((name) => filesFrom(disk, `${path}/${name}`))
}

writeArchive(Number(formatArgument), 'zookeeper', await zookeeperFixture())
writeArchive(Number(formatArgument), 'kraft', await kraftFixture())
