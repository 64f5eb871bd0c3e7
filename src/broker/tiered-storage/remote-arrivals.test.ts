import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeManifest } from '../../log/remote/manifest.ts'
import { manifestKey } from '../../log/remote/object-names.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MemoryBucket } from '../../sim/tiered-storage/memory-bucket.ts'
import { ClockSteps } from './clock-steps.ts'
import type { ListedSegment } from './partition-listing.ts'
import { RemoteArrivals } from './remote-arrivals.ts'

const retentionMs = 3_600_000

/** The store has dated every upload two retentions ago. `arrivalsAgoMs` are in the manifests. */
function setUp(arrivalsAgoMs: readonly number[]) {
  const clock = new ManualClock()
  const bucket = new MemoryBucket(clock)
  const modifiedAt = clock.wall() - 2 * retentionMs
  const segments = arrivalsAgoMs.map((agoMs, at): ListedSegment => {
    const name = { folder: 't/', id: String(at), startOffset: at, endOffset: at + 1, uploaderEpoch: 0, lastEpoch: 0 }
    const segment = { ...name, sizeBytes: 1, indexesBytes: 1, maxTimestamp: 1 }
    const manifest = { epochs: [], snapshotPosition: 0, indexesCrc: 0, snapshotCrc: 0, arrivedAt: clock.wall() - agoMs, uploadedAt: -1 }
    bucket.objects.set(manifestKey(segment), { bytes: encodeManifest(segment, manifest), modifiedAt })
    return { ...segment, modifiedAt, etags: '', isRewritten: false }
  })
  const arrivals = new RemoteArrivals(bucket.open(), new ClockSteps(clock))
  /** Runs a retention check, and returns the index of the first segment that stays, or -1. */
  const firstKept = async (): Promise<number> => {
    await Promise.all([arrivals.load(segments, clock.wall(), retentionMs), clock.advance(1_000)])
    return segments.findIndex((it) => arrivals.retentionTimestamp(it, clock.wall()) >= clock.wall() - retentionMs)
  }
  return { bucket, firstKept }
}

test('no segment of a long backlog expires before its manifest is read, and each is read once', async () => {
  const { bucket, firstKept } = setUp([...Array.from({ length: 150 }, () => 3 * retentionMs), 0, 0])
  assert.deepEqual([await firstKept(), await firstKept(), await firstKept(), bucket.requests.get], [100, 150, 150, 151])
})

test('a manifest from the future does not keep its segment', async () => {
  assert.equal(await setUp([-100 * retentionMs, -2_000]).firstKept(), 1)
})

test('while the store fails, the times of the uploads count', async () => {
  const { bucket, firstKept } = setUp([0, 0])
  bucket.fault = () => ({ problem: 'unavailable' })
  assert.deepEqual([await firstKept(), bucket.requests.get], [-1, 1])
})
