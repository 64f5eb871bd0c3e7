import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Uuid } from '../../base/units.ts'
import type { Peer } from '../../network/client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { ask, batchOf } from '../../sim/cluster-requests.ts'
import { contentOf, follower, leader, limit, timestamp, transactional, transactionCluster } from './fixture.test.ts'

interface FetchFields {
  readonly isolationLevel?: number
  readonly maxWaitMs?: number
  readonly minBytes?: number
  readonly maxBytes?: number
  readonly sessionId?: number
  readonly sessionEpoch?: number
  readonly rackId?: string
}

/** An offset of null leaves the partition out, as an incremental fetch does. */
async function fetch(peer: Peer, topicId: Uuid, fetchOffset: number | null, fields: FetchFields = {}) {
  const topics = fetchOffset === null ? [] : [{ topicId, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }] }]
  const body = { maxWaitMs: 0, minBytes: 1, isolationLevel: 1, topics, ...fields }
  const { sessionId, responses } = await peer.request(apis.fetch, apis.fetch.versionMax, body, limit)
  const found = responses[0]?.partitions[0]
  const seen = {
    content: contentOf(found?.records ?? null),
    offsets: [found?.lastStableOffset, found?.highWatermark],
    aborted: found?.abortedTransactions?.map((it) => [it.producerId, it.firstOffset]) ?? null,
  }
  return { sessionId, seen }
}

test('a consumer reads up to the last stable offset and learns the aborted transactions, from any replica and after a restart', async () => {
  const { world, topicId, peer, produce, mark, hosted } = await transactionCluster()
  const read = async (offset: number, fields: FetchFields = {}, over = peer) => (await world.run(fetch(over, topicId, offset, fields))).seen
  await produce(batchOf('plain'))
  await produce(transactional('aborted'))
  await produce(transactional('committed', { producerId: 8 }))
  assert.deepEqual(await read(0), { content: ['plain'], offsets: [1, 3], aborted: [] })
  assert.deepEqual(await read(2), { content: [], offsets: [1, 3], aborted: [] })
  assert.deepEqual(await read(1, { isolationLevel: 0 }), { content: ['aborted', 'committed'], offsets: [1, 3], aborted: null })
  await mark()
  assert.deepEqual(await read(1), { content: ['aborted'], offsets: [2, 4], aborted: [[7, 1]] })
  await mark({ producerId: 8, committed: true })
  await produce(transactional('open', { producerId: 9 }))
  const all = { content: ['plain', 'aborted', 'committed', 'marker', 'marker'], offsets: [5, 6], aborted: [[7, 1]] }
  assert.deepEqual(await read(0), all)
  assert.deepEqual((await read(0, { maxBytes: 1 })).aborted, [])
  assert.deepEqual((await read(2)).aborted, [[7, 1]])
  assert.deepEqual((await read(4)).aborted, [])
  await world.clock.advance(2_000)
  assert.deepEqual(await read(0, { rackId: 'a' }, world.peer(follower)), all)

  world.kill(follower)
  await world.clock.advance(3_000)
  world.start(follower)
  await world.untilAllServe()
  await world.until(() => hosted(follower).replica.isInSyncFollower, 10_000)
  await world.stop(leader)
  assert.deepEqual(await read(0, {}, world.peer(follower)), all)
})

test('a long poll in a session waits while the transaction is open, and returns once the marker is replicated', async () => {
  const { world, topicId, produce, mark } = await transactionCluster()
  const consumer = world.peer(leader)
  const { sessionId } = await world.run(fetch(consumer, topicId, 0, { sessionEpoch: 0 }))
  let isDone = false
  const poll = fetch(consumer, topicId, null, { sessionId, sessionEpoch: 1, maxWaitMs: 9_000, minBytes: 100 }).finally(
    () => (isDone = true),
  )
  const text = 'x'.repeat(200)
  await produce(transactional(text))
  await produce(batchOf('behind'))
  await world.clock.advance(500)
  assert.equal(isDone, false)
  await mark()
  assert.deepEqual((await world.run(poll, 50)).seen, { content: [text, 'behind', 'marker'], offsets: [3, 3], aborted: [[7, 0]] })
})

test('a transaction stays unstable until its marker is replicated', async () => {
  const { world, topicId, peer, produce, sendMarker, hosted } = await transactionCluster()
  await produce(transactional('a'))
  hosted(follower).setDiskFull(true)
  await world.clock.advance(600)
  const written = sendMarker({ committed: true })
  await world.until(() => hosted(leader).log.logEndOffset === 2, 100)
  assert.deepEqual((await world.run(fetch(peer, topicId, 0))).seen, { content: [], offsets: [0, 1], aborted: [] })
  hosted(follower).setDiskFull(false)
  await world.run(written)
  assert.deepEqual((await world.run(fetch(peer, topicId, 0))).seen.content, ['a', 'marker'])
  // Both replicas have released the completed transaction, so it does not hold back an earlier high watermark either.
  await world.clock.advance(2_000)
  for (const node of [leader, follower]) assert.equal(hosted(node).log.lastStableOffset(1), 1)
})

test('ListOffsets with read_committed sees up to the last stable offset', async () => {
  const { world, produce } = await transactionCluster()
  const offsets = async (isolationLevel: number, replicaId = -1) => {
    const found = []
    for (const at of [-1, -2, -3, timestamp, timestamp + 5]) {
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0, timestamp: at }] }]
      found.push((await ask(world, leader, apis.listOffsets, { replicaId, isolationLevel, topics })).topics[0]?.partitions[0]?.offset)
    }
    return found
  }
  await produce(batchOf('plain'))
  await produce(transactional('a', { timestamp: timestamp + 5 }))
  assert.deepEqual(await offsets(1), [1, 0, -1, 0, -1])
  assert.deepEqual(await offsets(0), [2, 0, 1, 0, 1])
  assert.deepEqual(await offsets(1, follower), [2, 0, 1, 0, 1])
})
