import assert from 'node:assert/strict'
import { test } from 'node:test'
import { reassign } from '../../admin/rebalance/reassignments.ts'
import { createTopic as createAssignedTopic } from '../../admin/topic-changes.ts'
import type { NodeId } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { batchOf, createTopic, produceOver, produceRaw, requestMs, textsOf } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import type { MemoryDisk } from '../../sim/memory-disk.ts'
import { writeAhead } from './long-appends.ts'

const longAppends = { fromBytes: 2_000, pieceBytes: 500 }
const at = { topic: 't', partition: 0 }

test('a large produce is not overtaken by later requests on its connection, and all replicas agree', async () => {
  const world = new ClusterWorld(3, 31, {}, { longAppends })
  await world.startAll()
  await createTopic(world, 't', 3)
  const leader = world.leaderOf('t', 0)
  const [one, other] = [world.peer(leader), world.peer(leader)]
  await world.run(Promise.all([one.connect({ timeoutMs: 1_000 }), other.connect({ timeoutMs: 1_000 })]))
  const requested = [
    produceOver(one, at, batchOf('first', 'x'.repeat(10_000))),
    produceOver(one, at, batchOf('second')),
    produceOver(other, at, batchOf('third')),
    produceOver(one, at, batchOf('fourth')),
  ]
  const responses = await world.run(Promise.all(requested))
  assert.ok(responses.every((it) => it.errorCode === 0))
  await world.clock.advance(1_000)
  const [names = [], ...others] = [...world.nodes.keys()].map((id) => textsOf(world.recordsOf(id, 't', 0)).filter((it) => it.length < 10))
  assert.deepEqual(
    names.filter((it) => it !== 'third'),
    ['first', 'second', 'fourth'],
  )
  assert.equal(names.length, 4)
  for (const copy of others) assert.deepEqual(copy, names)
})

test('later requests do not overtake a large produce on its other partitions either', async () => {
  const world = new ClusterWorld(1, 32, {}, { longAppends })
  await world.startAll()
  await createTopic(world, 't', 1, {}, 2)
  const peer = world.peer(1)
  const partitionData = [
    { index: 0, records: batchOf('x'.repeat(10_000)) },
    { index: 1, records: batchOf('first') },
  ]
  const long = peer.request(
    apis.produce,
    12,
    { acks: 1, timeoutMs: 1_000, topicData: [{ name: 't', partitionData }] },
    { timeoutMs: requestMs },
  )
  const next = produceOver(peer, { topic: 't', partition: 1 }, batchOf('second'))
  await world.run(Promise.all([long, next]))
  assert.deepEqual(textsOf(world.recordsOf(1, 't', 1)), ['first', 'second'])
})

test('a small produce that has to yield stays in the log tail after its commit', async () => {
  const world = new ClusterWorld(1, 33, {}, { longAppends })
  await world.startAll()
  await createTopic(world, 't', 1)
  const batch = buildBatch({ timestamp: world.clock.wall(), codec: 'gzip' }, [{ key: null, value: Buffer.alloc(100_000) }])
  assert.equal((await world.run(produceOver(world.peer(1), at, batch))).errorCode, 0)
  const [partition] = world.node(1).incarnation?.broker.partitions ?? []
  assert.equal(partition?.log.bytesFrom(0), batch.length)
})

/** Node 1 is the only controller and has no replica. The first of `replicas` leads `t`. */
async function withReplicas(replicas: readonly NodeId[]) {
  const world = new ClusterWorld(replicas.length + 1, 1, {}, { longAppends, quorum: 'kraft', controllers: 1 })
  await world.startAll()
  const admin = world.admin()
  await world.run(createAssignedTopic(admin, { name: 't', assignment: [replicas] }))
  await world.clock.advance(200)
  const replicaOn = (id: NodeId) => [...(world.node(id).incarnation?.broker.partitions ?? [])][0] ?? assert.fail('no replica')
  return { world, admin, replicaOn }
}

test('a follower keeps fetching if the leader epoch changes while it writes a large response', async (t) => {
  const { world, admin, replicaOn } = await withReplicas([2, 3, 4])
  const follower = replicaOn(3)
  const oldEpoch = follower.replica.leaderEpoch
  // The response takes 160 writes. They are slow until the epoch changes.
  const writes = t.mock.method(world.node(3).disk, 'fault', () => {
    if (follower.replica.leaderEpoch === oldEpoch) world.node(3).incarnation?.process.block(10)
    return null
  })
  await produceRaw(world, 2, at, batchOf('x'.repeat(10_000)), { timeoutMs: 1 })
  await world.until(() => writes.mock.callCount() > 10, 1_000)

  // Removing a replica starts a new epoch with the same leader, so the partition stays in its fetcher.
  await world.run(reassign(admin, [{ ...at, to: [2, 3] }]))
  await world.until(() => follower.replica.leaderEpoch > oldEpoch, 1_000)
  assert.deepEqual([world.leaderOf('t', 0), follower.log.logEndOffset], [2, 0])

  await world.clock.advance(1_000)
  await produceRaw(world, 2, at, batchOf('next'), { acks: 1 })
  await world.clock.advance(1_000)
  assert.equal(follower.log.logEndOffset, 2)
})

/** Lets ten writes to the segments of `t` succeed. After them, the partition gets no space for bytes or files. */
function fillDuringAppend(disk: MemoryDisk): void {
  let writesLeft = 10
  disk.fault = (action, path) => {
    if (!path.includes('/t-0/') || (action !== 'write' && action !== 'create')) return null
    if (writesLeft === 0) return 'ENOSPC'
    if (action === 'write' && path.endsWith('.log')) writesLeft -= 1
    return null
  }
}

test('a leader whose disk fills during a large append rejects the append, and recovers when it has space', async () => {
  const { world } = await withReplicas([2])
  const { disk } = world.node(2)
  await produceRaw(world, 2, at, batchOf('before'))
  fillDuringAppend(disk)
  assert.equal((await produceRaw(world, 2, at, batchOf('x'.repeat(10_000)))).errorCode, ErrorCode.KAFKA_STORAGE_ERROR)

  disk.fault = () => null
  await world.clock.advance(5_000)
  assert.equal((await produceRaw(world, 2, at, batchOf('after'))).errorCode, ErrorCode.NONE)
  assert.deepEqual(textsOf(world.recordsOf(2, 't', 0)), ['before', 'after'])
})

test('a follower whose disk fills during a large append catches up when it has space', async () => {
  const { world, replicaOn } = await withReplicas([2, 3])
  const { disk } = world.node(3)
  await produceRaw(world, 2, at, batchOf('before'))
  fillDuringAppend(disk)
  await produceRaw(world, 2, at, batchOf('x'.repeat(10_000)), { timeoutMs: 1 })
  await world.until(() => replicaOn(3).directory.isFull, 1_000)
  assert.equal(replicaOn(3).log.logEndOffset, 1)

  disk.fault = () => null
  await world.until(() => replicaOn(3).log.logEndOffset === 2, 10_000)
  assert.deepEqual(world.bytesOf(3, 't', 0), world.bytesOf(2, 't', 0))
})

/** Writes 3,200 bytes ahead in pieces of 800, with each step taking `stepMs`. Returns the bytes written in each slice. */
async function slicesOf(stepMs: number): Promise<number[]> {
  const clock = new ManualClock()
  const slices = [0]
  let now = 0
  let left = 3_200
  clock.mono = () => now
  clock.after = (_delay, run) => {
    slices.push(0)
    queueMicrotask(run)
    return { cancel: () => {} }
  }
  await writeAhead(clock, left, 800, (bytes) => {
    now += stepMs
    slices.push((slices.pop() ?? 0) + bytes)
    left -= bytes
    return left === 0
  })
  return slices
}

test('each slice writes one piece ahead, or less if writes are slow', async () => {
  assert.deepEqual(await slicesOf(0.1), Array(4).fill(800))
  assert.deepEqual(await slicesOf(1), Array(16).fill(200))
  assert.deepEqual(await slicesOf(50), Array(32).fill(100))
})
