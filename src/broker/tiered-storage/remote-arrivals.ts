// When the records of a remote segment arrived. They did so before its upload, whose time is in the listing. But the upload may have been
// late, and the store's clock may be behind. So the manifest decides, which is read once the segment's timestamps have expired.
//
// As in a local log, a step of the clocks moves every arrival, but not past the time by which this process knew the segment.
import { type ObjectStore, StoreError } from '../../base/object-store.ts'
import type { Millis, Timestamp, Uuid } from '../../base/units.ts'
import { clockToleranceMs } from '../../config/data-settings.ts'
import { loadManifest } from '../../log/remote/segment-objects.ts'
import type { ClockSteps } from './clock-steps.ts'
import { isDamage, type ListedSegment } from './partition-listing.ts'

/** Later manifests are read in the next retention check, so that the partition's other jobs run. */
const readsPerCheckMax = 100

export class RemoteArrivals {
  private readonly store: ObjectStore
  private readonly steps: ClockSteps
  /** By segment id, in steady time. Empty unless the clocks have stepped. */
  private knownSince = new Map<Uuid, Millis>()
  /** By segment id: the confirmed arrival, or else the upload by the later of the two clocks. */
  private readonly stored = new Map<Uuid, Timestamp>()
  /** Retention stops at this segment, whose manifest the next check reads. */
  private firstPostponed: Uuid | null = null

  constructor(store: ObjectStore, steps: ClockSteps) {
    this.store = store
    this.steps = steps
  }

  /** Call it in each retention check, with all segments. */
  noteListed(segments: readonly ListedSegment[], now: Timestamp): void {
    const { steadyTime } = this.steps
    const noted = this.steps.aheadMs(now) > 0 ? segments : []
    this.knownSince = new Map(noted.map(({ id }) => [id, this.knownSince.get(id) ?? steadyTime]))
  }

  /** The time from which retention.ms is measured. It is an estimate until `load` has reached the segment. */
  retentionTimestamp(segment: ListedSegment, now: Timestamp): Timestamp {
    const { id, maxTimestamp } = segment
    if (id === this.firstPostponed) return Infinity
    const knownAt = now - (this.steps.steadyTime - (this.knownSince.get(id) ?? Infinity))
    return Math.max(Number(maxTimestamp), Math.min(this.arrivalOf(segment, now) + this.steps.aheadMs(now), knownAt))
  }

  /** Reads manifests, oldest segment first, until a segment has not expired. */
  async load(segments: readonly ListedSegment[], now: Timestamp, retentionMs: Millis): Promise<void> {
    const ids = new Set(segments.map((it) => it.id))
    for (const id of this.stored.keys()) if (!ids.has(id)) this.stored.delete(id)
    this.firstPostponed = null
    const keptFrom = now - retentionMs
    let reads = 0
    for (const segment of segments) {
      if (segment.maxTimestamp >= keptFrom) return
      if (!this.stored.has(segment.id)) {
        if (reads === readsPerCheckMax) {
          this.firstPostponed = segment.id
          return
        }
        reads += 1
        const arrivedAt = await this.read(segment)
        if (arrivedAt === null) return
        this.stored.set(segment.id, arrivedAt)
      }
      if (this.retentionTimestamp(segment, now) >= keptFrom) return
    }
  }

  /** A manifest from the future was dated by a clock that was ahead, and must not keep its segment for that long. */
  private arrivalOf({ id, modifiedAt }: ListedSegment, now: Timestamp): Timestamp {
    const stored = this.stored.get(id) ?? Infinity
    return stored <= now + clockToleranceMs ? stored : modifiedAt
  }

  /** Null if the store has failed. That must not stop retention, or the segments that wait for their upload would fill the disk. */
  private async read(segment: ListedSegment): Promise<Timestamp | null> {
    try {
      const { arrivedAt, uploadedAt } = await loadManifest(this.store, segment)
      return arrivedAt < 0 ? Math.max(uploadedAt, segment.modifiedAt) : arrivedAt
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      return isDamage(error) ? segment.modifiedAt : null
    }
  }
}
