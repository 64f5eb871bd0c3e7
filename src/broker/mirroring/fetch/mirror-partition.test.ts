import assert from 'node:assert/strict'
import { test } from 'node:test'
import { blankMirror, type TopicMirror } from '../../../metadata/mirrors.ts'
import type { MetadataResponse } from '../../../protocol/messages/metadata.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { attributesAtByte, stampCrc, transactionalBit } from '../../../protocol/records/batch-header.ts'
import { buildTestBatch, LogWorld } from '../../../sim/log-world.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import { MirrorPartition } from './mirror-partition.ts'
import { sourceRoutes } from './source-routes.ts'

/** A leader that has copied and committed `count` records of epoch 2. */
async function setUp(count = 2) {
  const clock = new ManualClock()
  const log = await new LogWorld({}).open()
  const mirror: TopicMirror = { ...blankMirror, link: 'east', state: 'mirroring' }
  const starts: number[] = []
  const hosted = {
    topic: 't',
    partition: 0,
    isLeader: true,
    log,
    extension: { mirrorReplica: { mirror } },
    replica: { leaderEpoch: 9, highWatermark: count },
    appendUnchangedAsLeader: (records: Buffer) => log.appendAsFollower(records, 9),
    moveLogStart: (offset: number) => starts.push(offset),
  }
  for (let baseOffset = 0; baseOffset < count; baseOffset++) hosted.appendUnchangedAsLeader(buildTestBatch({ baseOffset, leaderEpoch: 2 }))
  const partition = new MirrorPartition(hosted as unknown as HostedPartition, mirror, clock, (_, error) => assert.fail(error))
  partition.followsStart = true
  return { clock, hosted, partition, starts }
}

test("an open transaction keeps its records below the source's log start", async () => {
  const { hosted, partition, starts } = await setUp()
  const open = buildTestBatch({ baseOffset: 2, leaderEpoch: 2, producerId: 1 })
  open.writeInt16BE(transactionalBit, attributesAtByte)
  stampCrc(open, 0, open.length)
  partition.append(open)
  hosted.replica.highWatermark = 3
  partition.onFetched({ logStartOffset: 3, highWatermark: 3 })
  assert.deepEqual(starts, [2])
})

test('a source that has diverged deletes nothing', async () => {
  const { partition, starts } = await setUp()
  partition.onDiverged(1)
  partition.onFetched({ logStartOffset: 1, highWatermark: 1 })
  assert.deepEqual(starts, [])
})

test("a gap under a new source leader deletes nothing until the source's next deletion", async () => {
  const { partition, starts } = await setUp()
  partition.sourceEpoch = 3
  partition.onGapRecorded({ from: 2, to: 5 })
  partition.onFetched({ logStartOffset: 5, highWatermark: 6 })
  assert.equal(starts.length, 0)
  partition.onFetched({ logStartOffset: 6, highWatermark: 6 })
  assert.deepEqual(starts, [2])
})

test("a follower forgets the source's offsets and its failure", async () => {
  const { hosted, partition } = await setUp()
  partition.onFetched({ logStartOffset: 0, highWatermark: 2 })
  partition.onDiverged(1)
  hosted.isLeader = false
  partition.onMetadataChanged()
  assert.deepEqual([partition.status().sourceHighWatermark, partition.status().lagMs, partition.failure], [-1, -1, null])
})

test('a log is reported as intact only when its records are committed', async () => {
  const { clock, hosted, partition } = await setUp()
  const intactAtWith = (highWatermark: number) => {
    hosted.replica.highWatermark = highWatermark
    partition.onFetched({ logStartOffset: 0, highWatermark: 2 })
    return partition.status().intactAt
  }
  assert.deepEqual([1, 1, 2].map(intactAtWith), [-1, -1, clock.wall()])
})

test('a timestamp in the future does not hide the lag', async () => {
  const { clock, hosted, partition } = await setUp(0)
  partition.append(buildBatch({ timestamp: clock.wall() + 1 }, [{ key: null, value: null }]))
  assert.deepEqual([hosted.log.logEndOffset, partition.status().lagMs], [1, -1])
})

test('a truncation, a switch and back, or another source topic invalidates the position', async () => {
  const { hosted, partition } = await setUp()
  const { mirror } = hosted.extension.mirrorReplica
  assert.ok(partition.isCurrent)
  for (const change of [{ state: 'truncating' }, { promotionEpoch: 7 }, { sourceTopicId: 'other' }] as const) {
    hosted.extension.mirrorReplica.mirror = { ...mirror, ...change }
    assert.equal(partition.isCurrent, false, JSON.stringify(change))
  }
})

test('a deposed source leader is not fetched from', async () => {
  const { partition } = await setUp()
  const routeIn = (leaderEpoch: number) => {
    const topics = [{ name: 't', errorCode: 0, partitions: [{ partitionIndex: 0, leaderId: 1, leaderEpoch }] }]
    return sourceRoutes({ brokers: [{ nodeId: 1, host: 'east', port: 9092 }], topics } as unknown as MetadataResponse)(partition)
  }
  assert.equal(routeIn(2).leaderEpoch, 2)
  assert.throws(() => routeIn(1), /the mirror has records of epoch 2/)
})
