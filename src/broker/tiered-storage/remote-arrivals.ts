// When the records of a remote segment arrived. They did so before its upload, whose time is in the listing. The manifest has the exact
// time if the upload was late, and is read only when that decides whether the segment has expired.
//
// As in a local log, a step of the clocks moves every arrival, but not past the time by which this process knew the segment.
import { type ObjectStore, StoreError } from '../../base/object-store.ts'
import type { Millis, Timestamp, Uuid } from '../../base/units.ts'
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
  /** By segment id. Infinity if the manifest has no time. */
  private stored = new Map<Uuid, Timestamp>()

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

  /** The time from which retention.ms is measured. It may be too late until `load` has reached the segment. */
  retentionTimestamp({ id, maxTimestamp, modifiedAt }: ListedSegment, now: Timestamp): Timestamp {
    const { steadyTime } = this.steps
    const arrivedAt = Math.min(modifiedAt, this.stored.get(id) ?? Infinity)
    const knownAt = now - (steadyTime - (this.knownSince.get(id) ?? Infinity))
    return Math.max(Number(maxTimestamp), Math.min(arrivedAt + this.steps.aheadMs(now), knownAt))
  }

  /** Reads manifests, oldest segment first, until a segment has a record from `keptFrom` or later. */
  async load(segments: readonly ListedSegment[], keptFrom: Timestamp): Promise<void> {
    const known = this.stored
    const stored = new Map<Uuid, Timestamp>()
    let reads = 0
    for (const segment of segments) {
      if (segment.maxTimestamp >= keptFrom || reads === readsPerCheckMax) break
      if (segment.modifiedAt < keptFrom) continue
      if (!known.has(segment.id)) reads += 1
      const arrivedAt = known.get(segment.id) ?? (await this.read(segment))
      if (arrivedAt !== null) stored.set(segment.id, arrivedAt)
      if (arrivedAt === null || arrivedAt >= keptFrom) break
    }
    this.stored = stored
  }

  /** Null if the store has failed. That must not stop retention by size. */
  private async read(segment: ListedSegment): Promise<Timestamp | null> {
    try {
      const { arrivedAt } = await loadManifest(this.store, segment)
      return arrivedAt < 0 ? Infinity : arrivedAt
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      return isDamage(error) ? Infinity : null
    }
  }
}
