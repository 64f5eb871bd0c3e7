// Writes the fixtures of one format version with the build of the release that introduced it. Needs Node and ps.
//   node test/node/stored-data/generate.mjs DIST_OF_THE_RELEASE FORMAT_VERSION
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { createTopic, encode, leaderPort, produce, writeCompactedTopic } from '../../rig/compacted-topic.mjs'
import { temporaryDirectory, until } from '../../rig/processes.mjs'
import { ask } from '../../rig/wire.mjs'
import { writeArchive } from './archive.mjs'
import { stateSettings, writeDelayingQueue, writeDrops, writeFencedProducers, writeLogins, writeStalledQueue } from './cluster-state.mjs'
import { clusterSetting, committedOffsets, groupId, ordersStartOffset, topicsOf, zookeeperTopics } from './content.mjs'
import { startDev } from './dev-cluster.mjs'
import { writeFailover } from './failover.mjs'
import { FeatureClient, featureSettings, writeFeatures } from './features.mjs'
import { historySettings, writeSetAside, writeTiered } from './histories.mjs'
import { queueSettings, writeBackups, writeQueue } from './queues.mjs'
import { writeCompressed, writeJsonSchemas } from './records.mjs'
import { exportFile, resourceSettings, writeResources } from './resources.mjs'
import { writeSchemas } from './schemas.mjs'
import { capture } from './simulated-storage.mjs'
import { newSites, writeSites } from './sites.mjs'
import { timerSettings, writeRecordedBackup, writeRemovedBroker, writeTimers } from './timers.mjs'

const [distArgument, formatArgument] = process.argv.slice(2)
if (distArgument === undefined || !/^[1-8]$/.test(formatArgument ?? '')) {
  process.stderr.write('Usage: node test/node/stored-data/generate.mjs DIST_OF_THE_RELEASE FORMAT_VERSION\n')
  process.exit(2)
}
const dist = resolve(distArgument)
/** @param {string} path */
const load = (path) => import(pathToFileURL(join(dist, path)).href)
const { ClusterWorld } = await load('sim/cluster-world.js')
const requests = await load('sim/cluster-requests.js')
const { apis } = await load('protocol/apis.js')
const { ZooKeeperClient } = await load(Number(formatArgument) >= 3 ? 'metadata/zookeeper/client/client.js' : 'zookeeper/client.js')

/** `odradek dev` writes these again at each start, and they contain paths of the machine. */
const notStored = /server\.(log|properties)/

/** The data directory of a three-node `odradek dev` after a crash of node 3 and a clean shutdown of the others. */
async function kraftFixture() {
  const data = temporaryDirectory('stored-data')
  const cluster = await startDev(dist, data, {
    // Small enough that the metadata log has a snapshot.
    'metadata.log.max.record.bytes.between.snapshots': '4096',
    'log.flush.start.offset.checkpoint.interval.ms': '100',
  })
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
  await until('every node has checkpointed the log start offset', () =>
    cluster.logDirs.every((it) => readFileSync(join(it, 'log-start-offset-checkpoint'), 'utf8').includes(`orders 0 ${ordersStartOffset}`)),
  )
  // A clean shutdown ends with a metadata snapshot. After a crash the next start replays the metadata log and recovers the partitions.
  process.kill(pidOfNode(cluster.pid, 3), 'SIGKILL')
  await cluster.stop()
  const paths = readdirSync(data, { recursive: true, encoding: 'utf8' }).filter((path) => !notStored.test(path))
  const files = paths.filter((path) => statSync(join(data, path)).isFile()).sort()
  const entries = files.map((path) => [path.replaceAll(sep, '/'), withoutBootId(readFileSync(join(data, path))).toString('base64')])
  return { clusterId, producerId, files: Object.fromEntries(entries) }
}

/** A node compares the stored boot id with the machine's. With a fixed one, the fixture starts the same way on every machine. @param {Buffer} file */
function withoutBootId(file) {
  const text = file.toString('latin1').replace(/("boot(?:Id)?":")[^"]+/, (_, name) => `${name}00000000-0000-0000-0000-000000000000`)
  return Buffer.from(text, 'latin1')
}

/** @param {number | undefined} devPid @param {number} id */
function pidOfNode(devPid, id) {
  const lines = execFileSync('ps', ['-A', '-ww', '-o', 'pid=,ppid=,args='], { encoding: 'utf8' }).split('\n')
  const children = lines.map((line) => line.trim().split(/\s+/)).filter(([, parent]) => Number(parent) === devPid)
  const node = children.find((fields) => fields.some((field) => field.endsWith(join(`node-${id}`, 'server.properties'))))
  assert.ok(node !== undefined, `node ${id} runs`)
  return Number(node[0])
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
  return { topics, producerId, ...(await capture(world, ZooKeeperClient)) }
}

/** Node 3 is killed, so the next start replays its logs. @param {'kraft' | 'zookeeper'} quorum */
async function featuresFixture(quorum) {
  const world = new ClusterWorld(3, 1, featureSettings, { quorum })
  await world.startAll()
  const written = await writeFeatures(new FeatureClient(world, requests, apis))
  world.kill(3)
  for (const id of [1, 2]) await world.stop(id, 60_000)
  await world.clock.advance(5000)
  return { ...written, stoppedAt: world.clock.wall(), ...(await capture(world, ZooKeeperClient)) }
}

/** Node 3 of the mirroring cluster is killed. @param {'kraft' | 'zookeeper'} quorum */
async function sitesFixture(quorum) {
  const { Sites } = await load('sim/mirroring/sites.js')
  const { east, west } = newSites(new Sites(), { quorum })
  await east.startAll()
  await west.startAll()
  await writeSites(load, { east, west })
  west.kill(3)
  for (const id of [1, 2]) await west.stop(id, 60_000)
  await east.stop(1)
  await west.clock.advance(5000)
  return { stoppedAt: west.clock.wall(), east: await capture(east, ZooKeeperClient), west: await capture(west, ZooKeeperClient) }
}

/** `backup` is the cluster before it had any topic. Node 3 is killed. @param {'kraft' | 'zookeeper'} quorum */
async function historiesFixture(quorum) {
  const world = new ClusterWorld(3, 1, historySettings, { quorum })
  const stopAndCapture = async (ids) => {
    for (const id of ids) await world.stop(id, 60_000)
    await world.clock.advance(5000)
    return capture(world, ZooKeeperClient)
  }
  await world.startAll()
  const backup = await stopAndCapture([1, 2, 3])
  await world.startAll()
  await writeSetAside(load, world)
  const versions = await writeSchemas(load, world)
  await writeTiered(load, world)
  const timeline = (await load('metadata/timeline.js')).timelineOf(world.image())
  world.kill(3)
  const stored = await stopAndCapture([1, 2])
  const [clusterId] = stored.objects.find((it) => it.key.includes('/claims/')).key.split('/')
  const claims = await world.run((await load('log/remote/claims.js')).listClaims(world.bucket.open(), clusterId))
  return { ...stored, backup, versions, timeline, clusterId, claim: claims.at(-1), stoppedAt: world.clock.wall() }
}

/** Node 3 is killed. @param {'kraft' | 'zookeeper'} quorum */
async function queuesFixture(quorum) {
  const world = new ClusterWorld(3, 1, queueSettings, { quorum })
  await world.startAll()
  const failedAt = await writeQueue(load, world)
  const backupIds = await writeBackups(load, world)
  world.kill(3)
  for (const id of [1, 2]) await world.stop(id, 60_000)
  await world.clock.advance(5000)
  return { failedAt, backupIds, stoppedAt: world.clock.wall(), ...(await capture(world, ZooKeeperClient)) }
}

/** Node 3 is killed. @param {'kraft' | 'zookeeper'} quorum */
async function timersFixture(quorum) {
  const world = new ClusterWorld(3, 1, timerSettings, { quorum })
  await world.startAll()
  return stopWithTimers(world)
}

/** Also has the content of format version 6, with the brokers as movers. Node 3 is killed. @param {'kraft' | 'zookeeper'} quorum */
async function resourcesFixture(quorum) {
  const world = new ClusterWorld(3, 1, resourceSettings, { quorum })
  await world.startAll()
  const written = await writeResources(load, world)
  return { ...written, exportedFile: await exportFile(load, world, format), ...(await stopWithTimers(world)) }
}

/** Three clusters. The first has the content of format version 7. @param {'kraft' | 'zookeeper'} quorum */
async function threeClustersFixture(quorum) {
  return { ...(await resourcesFixture(quorum)), state: await stateFixture(quorum), failover: await failoverFixture(quorum) }
}

/** Node 3 is killed. @param {'kraft' | 'zookeeper'} quorum */
async function stateFixture(quorum) {
  const world = new ClusterWorld(3, 1, stateSettings, { quorum })
  await world.startAll()
  const producers = await writeFencedProducers(load, world)
  await writeCompressed(load, world)
  const acceptedRecords = await writeJsonSchemas(load, world)
  const backupIds = await writeDrops(load, world)
  await writeStalledQueue(load, world)
  const dueAt = await writeDelayingQueue(load, world)
  const logins = await writeLogins(load, world)
  const exportedFile = await exportFile(load, world, format)
  world.kill(3)
  for (const id of [1, 2]) await world.stop(id, 60_000)
  await world.clock.advance(5000)
  const written = { producers, acceptedRecords, backupIds, exportedFile, dueAt, logins }
  return { ...written, stoppedAt: world.clock.wall(), ...(await capture(world, ZooKeeperClient)) }
}

/** Only the site that has taken over is stored. @param {'kraft' | 'zookeeper'} quorum */
async function failoverFixture(quorum) {
  const { startSites } = await load('sim/scenario/sites.js')
  const { east, west } = await startSites({ east: { quorum: 'kraft' }, west: { quorum } })
  const producer = await writeFailover(load, { east, west })
  await west.stop(1)
  await west.clock.advance(5000)
  return { producer, stoppedAt: west.clock.wall(), ...(await capture(west, ZooKeeperClient)) }
}

async function stopWithTimers(world) {
  const jobs = await writeTimers(load, world)
  const backupId = await writeRecordedBackup(load, world)
  await writeRemovedBroker(load, world)
  world.kill(3)
  for (const id of [1, 2]) await world.stop(id, 60_000)
  await world.clock.advance(5000)
  return { jobs, backupId, stoppedAt: world.clock.wall(), ...(await capture(world, ZooKeeperClient)) }
}

const format = Number(formatArgument)
const firstFixture = (/** @type {string} */ quorum) => (quorum === 'kraft' ? kraftFixture() : zookeeperFixture())
const fixture = [
  firstFixture,
  featuresFixture,
  sitesFixture,
  historiesFixture,
  queuesFixture,
  timersFixture,
  resourcesFixture,
  threeClustersFixture,
][format - 1]
writeArchive(format, 'zookeeper', await fixture('zookeeper'))
writeArchive(format, 'kraft', await fixture('kraft'))
