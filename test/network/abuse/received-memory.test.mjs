// @tier integration
// @alone keeps both cores busy
// All connections of a broker share one receive buffer, and fragmented frames are assembled in reused buffers. Requests that arrive in
// interleaved fragments of any size must not pick up bytes of another request, on any replica.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { apis, buildBatch, recordsOf, writeRequest } from '../../rig/build.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { connect } from '../../rig/wire.mjs'

const name = 'received'
const partitions = [0, 1, 2, 3]
const producers = 8
const requests = 40
const timeoutMs = 150_000
/** From much smaller than one fragment to larger than one socket read. */
const sizes = [10, 700, 5_000, 70_000, 900_000]

/** @type {Awaited<ReturnType<typeof startCluster>>} */
let cluster

before(async () => {
  cluster = await startCluster({ nodes: 3 })
  const wire = await connect(cluster.nodes[0]?.port ?? 0)
  const topics = [{ name, numPartitions: partitions.length, replicationFactor: 3, assignments: [], configs: [] }]
  await wire.call('createTopics', 7, { topics, timeoutMs: 10_000, validateOnly: false })
  wire.close()
  await until('the topic appears in the metadata', async () => (await cluster.partitions(name)).length === partitions.length)
  await cluster.waitInSync(name)
})
after(() => cluster?.stop())

const valueOf = (producer, number) => {
  const text = `${producer}/${number};`
  return Buffer.alloc(sizes[(producer * 3 + number) % sizes.length] ?? 1, text)
}

/** Pipelines a producer's requests, split into fragments that ignore frame boundaries. */
async function produce(producer, port, partition) {
  const wire = await connect(port)
  const stream = Buffer.concat(
    Array.from({ length: requests }, (_, number) => {
      const records = buildBatch({ timestamp: Date.now() }, [
        { key: Buffer.from(`${producer}/${number}`), value: valueOf(producer, number) },
      ])
      const topicData = [{ name, partitionData: [{ index: partition, records }] }]
      return Buffer.concat(writeRequest(apis.produce, 9, number, 'c', { transactionalId: null, acks: -1, timeoutMs, topicData }))
    }),
  )
  const responses = Promise.all(Array.from({ length: requests }, () => wire.nextFrame(timeoutMs)))
  for (let at = 0, fragment = 1; at < stream.length; at += fragment) {
    fragment = 1 + ((at * 7 + producer * 131) % 150_000)
    if (!wire.socket.write(stream.subarray(at, at + fragment))) await new Promise((resolve) => wire.socket.once('drain', resolve))
    if (fragment % 3 === 0) await new Promise((resolve) => setImmediate(resolve))
  }
  assert.deepEqual(
    (await responses).map((response) => response.readInt32BE(0)),
    Array.from({ length: requests }, (_, number) => number),
  )
  wire.close()
}

/** The bytes of a partition's segments on a node. */
function logOf(node, partition) {
  const directory = join(cluster.dataDir, `data-${node.id}`, `${name}-${partition}`)
  const segments = readdirSync(directory).filter((file) => file.endsWith('.log'))
  return Buffer.concat(segments.sort().map((file) => readFileSync(join(directory, file))))
}

test('interleaved, fragmented requests are stored intact on every replica', async () => {
  const placement = await cluster.partitions(name)
  await Promise.all(
    Array.from({ length: producers }, (_, producer) => {
      const { partition, leader } = placement[producer % placement.length] ?? { partition: 0, leader: 1 }
      return produce(producer, cluster.node(leader).port, partition)
    }),
  )
  const seen = []
  for (const partition of partitions) {
    const [first, ...others] = cluster.nodes.map((node) => logOf(node, partition))
    assert.ok(first !== undefined && first.length > 0)
    for (const other of others) assert.ok(first.equals(other), `the replicas of partition ${partition} differ`)
    for (const { key, value } of recordsOf(first)) {
      const [producer, number] = String(key).split('/').map(Number)
      assert.ok(value.equals(valueOf(producer, number)), `${key} differs from the produced record`)
      seen.push(String(key))
    }
  }
  assert.equal(new Set(seen).size, producers * requests)
  assert.equal(seen.length, producers * requests)
})
