// @tier integration
// @seconds 15
// Real nodes with a low file descriptor limit: idle connections, more partitions than descriptors, and a limit that drops while they run.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { buildBatch } from '../rig/build.mjs'
import { startCluster, until } from '../rig/cluster.mjs'
import { onPath } from '../rig/peers.mjs'
import { ask, connect } from '../rig/wire.mjs'

/** @typedef {import('../rig/node.mjs').Node} Node */
/** @typedef {import('../rig/wire.mjs').Wire} Wire */

const limit = 256
const KAFKA_STORAGE_ERROR = 56
const needsUlimit = process.platform === 'win32' && 'needs ulimit'

/** @param {number} nodes @param {Record<string, string | number>} [properties] */
function startLimited(nodes, properties = {}) {
  const prepare = (/** @type {Node} */ node) => void (node.startedBy = ['sh', '-c', `ulimit -n ${limit} && exec "$@"`, 'sh'])
  // With a short backlog, the kernel delays a burst of connections by whole seconds.
  return startCluster({ kind: 'odradek', nodes, properties: { 'socket.listen.backlog.size': 1_024, ...properties }, prepare })
}

/** Opens more silent connections than the node has descriptors. @param {Wire[]} leaked @param {...number} ports */
async function leak(leaked, ...ports) {
  for (const port of ports) for (let i = 0; i < limit + 20; i++) leaked.push(await connect(port, 10_000))
}

/** A connection that the node has accepted as a client. @param {Node} node */
async function establish(node) {
  const wire = await connect(node.port)
  await wire.call('apiVersions', 0, {})
  return wire
}

/** @param {Wire} wire @param {string} name @param {number} numPartitions @param {number} replicationFactor */
async function createTopic(wire, name, numPartitions, replicationFactor) {
  // Every append rolls a segment.
  const topics = [{ name, numPartitions, replicationFactor, assignments: [], configs: [{ name: 'segment.ms', value: '1' }] }]
  const response = await wire.call('createTopics', 6, { topics, timeoutMs: 30_000 }, 40_000)
  assert.equal(response.topics[0].errorCode, 0)
}

let timestamp = Date.now()

/** One record to each partition. @param {Wire} wire @param {string} name @param {number} partitions @param {'none' | 'lz4'} [codec] @returns {Promise<any[]>} */
async function produce(wire, name, partitions, codec = 'none') {
  const records = buildBatch({ timestamp: (timestamp += 10), codec }, [{ value: Buffer.from('value') }])
  const partitionData = Array.from({ length: partitions }, (_, index) => ({ index, records }))
  const response = await wire.call('produce', 11, { acks: -1, timeoutMs: 30_000, topicData: [{ name, partitionData }] }, 40_000)
  return response.responses[0].partitionResponses
}

/** @param {Wire} wire @param {string} name @param {number} partitions */
function untilWritable(wire, name, partitions) {
  return until(`${name} accepts records`, async () => (await produce(wire, name, partitions)).every((it) => it.errorCode === 0))
}

/** @param {Node} node */
const logOf = (node) => readFileSync(node.logFile, 'utf8')

test(
  'idle connections are refused, while an established client writes to more partitions than there are descriptors',
  { skip: needsUlimit },
  async () => {
    const partitions = limit + 20
    const cluster = await startLimited(1, { 'log.flush.interval.messages': 2 })
    /** @type {Wire[]} */
    const wires = []
    try {
      const node = cluster.node(1)
      const wire = await establish(node)
      wires.push(wire)
      await leak(wires, node.port, node.controllerPort)
      await assert.rejects(ask(node.port, 'apiVersions', 0, {}, 10_000), /closed the connection/)
      await createTopic(wire, 'many', partitions, 1)
      await untilWritable(wire, 'many', partitions)
      assert.deepEqual(new Set((await produce(wire, 'many', partitions, 'lz4')).map((it) => it.errorCode)), new Set([0]))
      assert.match(logOf(node), /file descriptor limit of 256 allows\. .*ulimit -n.*\(connection-refused\)/)
      assert.doesNotMatch(logOf(node), /EMFILE| ERROR /)
      for (const it of wires) it.close()
      await cluster.waitReady()
    } finally {
      for (const it of wires) it.close()
      await cluster.stop()
    }
  },
)

test(
  'three nodes elect a controller and readmit a killed node while idle connections hold every client slot',
  { skip: needsUlimit },
  async () => {
    const cluster = await startLimited(3)
    /** @type {Wire[]} */
    const wires = []
    try {
      const killed = await cluster.activeController()
      const survivors = cluster.nodes.filter((node) => node !== killed)
      const established = new Map(await Promise.all(survivors.map(async (node) => /** @type {const} */ ([node.id, await establish(node)]))))
      wires.push(...established.values())
      const [wire] = wires
      assert.ok(wire !== undefined)
      await createTopic(wire, 'before', 1, 3)
      /** @param {string} name @param {number} size */
      const untilIsr = (name, size) =>
        until(`${name} has ${size} replicas in sync`, async () => {
          const [partition] = (await wire.call('metadata', 12, { topics: [{ name }], allowAutoTopicCreation: false })).topics[0].partitions
          return partition?.isrNodes.length === size && partition
        })
      await untilIsr('before', 3)
      const ports = survivors.flatMap((node) => [node.port, node.controllerPort])
      await leak(wires, ...ports)
      killed.kill()
      await killed.waitDown()
      await untilIsr('before', 2)
      await leak(wires, ...ports)
      await killed.restart()
      const { leaderId } = await untilIsr('before', 3)
      const leader = established.get(leaderId)
      assert.ok(leader !== undefined)
      await untilWritable(leader, 'before', 1)
      await createTopic(wire, 'after', 1, 3)
      await untilIsr('after', 3)
      for (const node of survivors) {
        await assert.rejects(ask(node.port, 'apiVersions', 0, {}, 10_000), /closed the connection/)
        assert.doesNotMatch(logOf(node), /EMFILE/)
      }
    } finally {
      for (const it of wires) it.close()
      await cluster.stop()
    }
  },
)

test(
  'a node that can open no file at all returns retriable errors and recovers',
  { skip: onPath('prlimit') === undefined && 'needs prlimit' },
  async () => {
    const cluster = await startLimited(1, { 'metadata.log.max.record.bytes.between.snapshots': 1_000 })
    const node = cluster.node(1)
    const setLimit = (/** @type {number} */ soft) =>
      assert.equal(spawnSync('prlimit', ['--pid', String(node.pid), `--nofile=${soft}:`]).status, 0)
    const [wire, admin] = [await establish(node), await establish(node)]
    try {
      await createTopic(admin, 'old', 1, 1)
      await untilWritable(wire, 'old', 1)
      const [{ baseOffset }] = await produce(wire, 'old', 1)
      setLimit(0)
      for (let i = 0; i < 3; i++) assert.equal((await produce(wire, 'old', 1))[0].errorCode, KAFKA_STORAGE_ERROR)
      // The controller needs a file for a snapshot, the broker one for each partition, and lz4 has not been loaded yet.
      const created = createTopic(admin, 'new', 50, 1)
      await until('both threads have run out of file descriptors', () => (logOf(node).match(/Too many open files/g)?.length ?? 0) >= 2)
      const compressed = produce(wire, 'old', 1, 'lz4')
      await new Promise((resolve) => setTimeout(resolve, 200))
      setLimit(limit)
      await created
      const [first] = await compressed
      assert.ok([0, KAFKA_STORAGE_ERROR].includes(first.errorCode), `error ${first.errorCode}`)
      await untilWritable(wire, 'new', 50)
      const [last] = await produce(wire, 'old', 1, 'lz4')
      assert.deepEqual([last.errorCode, last.baseOffset], [0, baseOffset + (first.errorCode === 0 ? 2 : 1)])
      assert.doesNotMatch(logOf(node), /log-directory-offline|node-failed/)
    } finally {
      wire.close()
      admin.close()
      await cluster.stop()
    }
  },
)
