import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID } from '../../base/units.ts'
import { divergedTopicName, isMirrorable } from '../../metadata/mirror-patterns.ts'
import type { MirrorReplicaStatus } from '../../protocol/messages/mirrors.ts'
import { mergeViews } from './describe-mirrors.ts'
import { divergenceOf, isDiverging } from './divergence.ts'
import { unfinishedWrites } from './failback.ts'
import { lossesOf } from './switch-over.ts'

const offsets = { partition: 0, logStartOffset: 2, logEndOffset: 10, highWatermark: 10, lastStableOffset: 10 }
const noProblem = { problem: '', detail: '' }
const fetched = { sourceLogStartOffset: 0, sourceHighWatermark: 15, lagMs: 700, intactAt: -1, skippedTo: 0, ...noProblem }
const leader = { ...offsets, ...fetched, isLeader: true, leaderEpoch: 1, isReady: false, aborted: [], epochs: [] }
const orders = {
  intactAt: -1,
  emptiedAt: -1,
  emptiedPartitions: [],
  hasStarted: false,
  switchNumber: 0,
  wasPromoted: false,
  name: 'orders',
  topicId: NO_UUID,
  partitionCount: 1,
  link: 'east',
  sourceClusterId: 'e',
  sourceTopicId: NO_UUID,
}
const mirror = { ...orders, ...noProblem, promotionEpoch: 100, isSourceStopped: false, fencedBy: '', truncateTo: [], gaps: [] }

function merged(state: string, ...replicas: (Partial<MirrorReplicaStatus> & { version?: number })[]) {
  const views = replicas.map(({ version = 1, ...it }, broker) => ({
    broker,
    links: [],
    topics: [{ ...mirror, state, version, replicas: [{ ...leader, ...it }] }],
  }))
  return mergeViews(views).topics[0] ?? assert.fail()
}

test('the lag comes from the current leader, and is unknown without one', () => {
  assert.equal(merged('mirroring', {}, { leaderEpoch: 2, highWatermark: 12 }).lagRecords, 3)
  assert.equal(merged('mirroring', {}, { leaderEpoch: 2, isLeader: false }).lagRecords, null)
  assert.equal(merged('mirroring', { sourceHighWatermark: -1 }).lagRecords, null)
})

test('a failback waits for the leader to apply the fence, for replication and for transactions', () => {
  const obstacles = (...replicas: Parameters<typeof merged>[1][]) => unfinishedWrites(merged('fenced', ...replicas), 'fenced').join()
  assert.equal(obstacles({}), '')
  assert.match(obstacles({}, { version: 2, isLeader: false }), /no leader/)
  assert.match(obstacles({ logEndOffset: 11 }), /not replicated/)
  assert.match(obstacles({ lastStableOffset: 4 }), /open transaction at offset 4/)
  assert.deepEqual(unfinishedWrites(merged('failed', { lastStableOffset: 4 }), 'failed'), [])
})

test('a failover counts the missing records from the switch offset, whatever was written since', () => {
  const after = merged('stopped', { logEndOffset: 40, epochs: [{ epoch: 101, startOffset: 11 }] })
  assert.equal(lossesOf([merged('mirroring', {})], [after])[0]?.missingRecords, 4)
  assert.equal(lossesOf([], [after])[0]?.missingRecords, null)
})

test('a transaction that the source aborted diverges from its first offset', () => {
  const divergence = divergenceOf('orders', offsets, { divergesAt: 8, aborted: [{ producerId: 7, firstOffset: 5 }] }, false)
  assert.deepEqual([divergence.offset, divergence.truncateTo], [5, 8])
  const diverging = (producerId: number) => [4, 5, 8].filter((lastOffset) => isDiverging(divergence, { producerId, lastOffset }))
  assert.deepEqual([diverging(7), diverging(6)], [[5, 8], [8]])
})

test('a compacted partition starts again only if it has diverged', () => {
  assert.deepEqual(
    [9, 10].map((divergesAt) => divergenceOf('orders', offsets, { divergesAt, aborted: [] }, true).truncateTo),
    [0, 10],
  )
})

test('the topic for diverging records has a legal name, and is never mirrored', () => {
  const name = divergedTopicName('a'.repeat(249), 1)
  assert.deepEqual([name.length, isMirrorable(name)], [249, false])
})
