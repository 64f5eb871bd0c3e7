import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { batchOf, createTopic, produceOver, requestMs, textsOf } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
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
