// @tier integration, full
// @always stored data
// @seconds 25
// Kafka knows no journal. It must refuse a directory that depends on one, and read every record after a replay or a
// clean shutdown.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync, rmSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { buildBatch, dist } from '../rig/build.mjs'
import { startCluster, until } from '../rig/cluster.mjs'
import { shortBrokerSession } from '../rig/node.mjs'
import { without } from '../rig/peers.mjs'
import { runsAllVariants } from '../rig/variants.mjs'
import { ask } from '../rig/wire.mjs'

const topic = 'durable'
const partitions = Array.from({ length: 8 }, (_, index) => index)
const timeoutMs = 60_000
const records = buildBatch({ timestamp: Date.now() }, [{ value: Buffer.from('acknowledged') }])

const odradek = (...args) => spawnSync(process.execPath, [join(dist, 'app', 'main.js'), ...args], { encoding: 'utf8' })
const replay = (node, ...flags) => odradek('storage', 'replay-journal', '--config', node.file, ...flags)
const logOf = (node) => readFileSync(node.logFile, 'utf8')
const segmentOf = (node, index) => join(node.dataDir, 'data-1', `${topic}-${index}`, `${'0'.repeat(20)}.log`)

async function produce(node) {
  const topicData = [{ name: topic, partitionData: partitions.map((index) => ({ index, records })) }]
  const { responses } = await ask(node.port, 'produce', 12, { transactionalId: null, acks: -1, timeoutMs, topicData })
  return responses[0].partitionResponses.every((it) => it.errorCode === 0)
}

async function fetchAll(node) {
  const topics = [{ topic, partitions: partitions.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 << 20 })) }]
  const { responses } = await ask(
    node.port,
    'fetch',
    12,
    { replicaId: -1, maxWaitMs: 0, minBytes: 0, maxBytes: 1 << 24, topics },
    timeoutMs,
  )
  return responses[0].partitions
}

function readAll(node) {
  return until('every partition is readable', async () => {
    const fetched = await fetchAll(node)
    return fetched.every((it) => it.errorCode === 0 && it.highWatermark > 0) && fetched.map((it) => it.records)
  })
}

/** Starts a node whose last batch of each partition is durable only in the journal. */
async function startJournaled(t, perNode) {
  const properties = { ...shortBrokerSession, 'log.flush.interval.messages': 1, 'odradek.log.journal.bytes': 4 << 20 }
  const cluster = await startCluster({ kind: 'odradek', quorum: 'kraft', nodes: 1, properties, perNode })
  t.after(() => cluster.stop())
  const node = cluster.node(1)
  await cluster.ask('createTopics', 7, { topics: [{ name: topic, numPartitions: partitions.length, replicationFactor: 1 }], timeoutMs })
  await until('the journal has started', async () => (await produce(node)) && logOf(node).includes('journal-started'))
  // The first commit creates the markers.
  for (let round = 0; round < 2; round++) assert.ok(await produce(node))
  return { cluster, node, expected: await readAll(node) }
}

/** Kills the node, and removes the bytes that a power loss could take from its segments. */
async function losePower(node) {
  node.kill()
  await node.waitDown()
  for (const path of partitions.map((it) => segmentOf(node, it))) truncateSync(path, statSync(path).size - records.length)
}

async function refusesUntilReplay(t, kind, refusal, perNode) {
  const { node, expected } = await startJournaled(t, perNode)
  assert.match(replay(node).stderr, /is in use by another process/)
  await losePower(node)
  assert.match(odradek('storage', 'dump', segmentOf(node, 0)).stderr, /has a journal/)
  node.kind = kind
  node.spawn()
  await node.waitDown(timeoutMs)
  assert.notEqual(node.ended.code, 0)
  assert.match(logOf(node), refusal)
  const { status, stdout, stderr } = replay(node)
  assert.equal(status, 0, stderr)
  assert.match(stdout, /bytes in 8 segments/)
  await node.restart()
  assert.deepEqual(await readAll(node), expected)
}

async function opensAfterCleanShutdown(t, kind) {
  const { cluster, node, expected } = await startJournaled(t)
  await cluster.restartAs(kind, 'SIGTERM')
  assert.deepEqual(await readAll(node), expected)
}

const kafka = { skip: without('java') }
const kafkaRefusal = /Invalid meta.properties version string 'J'/

test('Kafka refuses an unclean directory until its journal is replayed', kafka, (t) => refusesUntilReplay(t, 'kafka', kafkaRefusal))

if (runsAllVariants) {
  const separateMetadata = async (_, directory) => [{ 'metadata.log.dir': join(directory, 'metadata') }]

  test('Kafka also refuses it if the metadata log is elsewhere', kafka, (t) =>
    refusesUntilReplay(t, 'kafka', kafkaRefusal, separateMetadata),
  )
  test('Kafka opens a directory after a clean shutdown', kafka, (t) => opensAfterCleanShutdown(t, 'kafka'))
}

test("a topic's name does not accept the loss of the journal, and the released flag does", async (t) => {
  const { node } = await startJournaled(t)
  await losePower(node)
  for (const name of ['odradek-journal', '.odradek_journal']) rmSync(join(node.dataDir, 'data-1', name))
  const { status, stderr } = replay(node, `--allow-loss=${topic}`)
  assert.notEqual(status, 0)
  assert.match(stderr, /--allow-loss=journal:records/)
  assert.match(replay(node, '--allow-loss=journal:records').stdout, /may lack acknowledged records/)
})
