// When the records of a remote segment arrived. They did so before its upload, whose time is in the listing. The manifest has the exact
// time if the upload was late, and is read only when that decides whether the segment has expired.
import { type ObjectStore, StoreError } from '../../base/object-store.ts'
import type { Timestamp, Uuid } from '../../base/units.ts'
import { loadManifest } from '../../log/remote/segment-objects.ts'
import { isDamage, type ListedSegment } from './partition-listing.ts'

/** Later manifests are read in the next retention check, so that the partition's other jobs run. */
const readsPerCheckMax = 100

export class RemoteArrivals {
  private readonly store: ObjectStore
  /** By segment id. Infinity if the manifest has no time. */
  private stored = new Map<Uuid, Timestamp>()

  constructor(store: ObjectStore) {
    this.store = store
  }

  /** The time from which retention.ms is measured. It may be too late until `load` has reached the segment. */
  retentionTimestamp({ id, maxTimestamp, modifiedAt }: ListedSegment): Timestamp {
    return Math.max(Number(maxTimestamp), Math.min(modifiedAt, this.stored.get(id) ?? Infinity))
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
