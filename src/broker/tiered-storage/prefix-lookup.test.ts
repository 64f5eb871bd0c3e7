import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Epoch, Offset } from '../../base/units.ts'
import { LeaderEpochCache } from '../../log/leader-epoch-cache.ts'
import { decodeProducers } from '../../log/producers/producer-snapshots.ts'
import { indexesKey, type RemoteSegment } from '../../log/remote/object-names.ts'
import { uploadSegment } from '../../log/remote/segment-objects.ts'
import { buildTestBatch, FixedClock, LogWorld } from '../../sim/log-world.ts'
import { MemoryBucket } from '../../sim/tiered-storage/memory-bucket.ts'
import type { LeaderLog } from '../replicas/fetchers/leader-offsets.ts'
import { lookUpPrefix } from './prefix-lookup.ts'

const bucket = new MemoryBucket(new FixedClock())
const store = bucket.open()
const leaderEpochs = new LeaderEpochCache([
  { epoch: 0, startOffset: 0 },
  { epoch: 2, startOffset: 1 },
])
const leader: LeaderLog = {
  offset: (which) => Promise.resolve({ earliest: 0, earliestLocal: 2, earliestPendingUpload: 5, latest: 9 }[which]),
  endOffsetForEpoch: (epoch) => Promise.resolve(leaderEpochs.endOffsetFor(epoch, 9)),
  lastBatchOf: () => Promise.resolve(null),
}

/** Uploads the end of a log that has one record, of its own producer, for each of `epochs`. */
async function upload(startOffset: Offset, epochs: readonly Epoch[], logStartOffset = 0): Promise<RemoteSegment> {
  const log = await new LogWorld().open()
  for (const [offset, epoch] of epochs.entries()) {
    if (offset === startOffset) log.roll(0)
    log.appendAsLeader(buildTestBatch({ producerId: offset }), epoch, 0)
  }
  log.roll(0)
  const segment = log.exportSegment(startOffset)
  const retained = new LeaderEpochCache(segment.epochs())
  retained.truncateFromStart(logStartOffset)
  return uploadSegment(store, {
    folder: 'f/',
    id: epochs.join('-'),
    uploaderEpoch: 0,
    startOffset,
    endOffset: epochs.length,
    data: { sizeBytes: log.closedSegments().at(-1)?.sizeBytes ?? 0, chunks: () => segment.chunks(1000) },
    epochs: retained.list(),
    aborted: [],
    producerSnapshot: await segment.producerSnapshot(),
  })
}

const lookUp = (segments: readonly RemoteSegment[]) =>
  lookUpPrefix({ store, leader, startsAtLastTieredOffset: false, listSegments: () => Promise.resolve(segments) })

test('TS-6: a follower skips the segments of other histories and unreadable ones', async () => {
  const diverged = [await upload(0, [0, 0]), await upload(0, [0, 1])]
  assert.equal(await lookUp(diverged), "no remote segment of the leader's history reaches its local log start offset 2")
  const nearest = await upload(0, [0, 2, 2])
  const segments = [...diverged, await upload(3, [0, 2, 2, 2, 2]), nearest]
  for (const endOffset of [3, 5]) {
    const prefix = await lookUp(segments)
    assert.ok(typeof prefix !== 'string')
    assert.equal(prefix.endOffset, endOffset)
    assert.deepEqual(prefix.epochs, leaderEpochs.list())
    assert.equal([...decodeProducers(prefix.producerSnapshot)].length, endOffset)
    bucket.objects.delete(indexesKey(nearest))
  }
})

test("TS-6: a follower gets the epochs between its leader's log start and the uploader's", async () => {
  for (const uploaderLogStart of [1, 2]) {
    const prefix = await lookUp([await upload(2, [0, 2, 2], uploaderLogStart)])
    assert.ok(typeof prefix !== 'string')
    assert.deepEqual([prefix.logStartOffset, prefix.epochs], [0, leaderEpochs.list()])
  }
})
