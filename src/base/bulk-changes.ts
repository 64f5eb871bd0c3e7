import type { Millis } from './units.ts'

/** Smaller batches are routine, however many there are. */
const batchRecordsMin = 200
/** Fewer recent records fit every default timeout. */
export const bulkRecordsMin = 2_000
const halfLifeMs: Millis = 5_000
/** About ten times the CPU time that a node spends on one record without yielding. */
const msPerRecord: Millis = 0.25
/** Also limits how long the allowance outlasts the last batch: to 20 s. */
const recordsMax = 32_000
/** A leader repeats an announcement for this long, for the followers that are between two fetches. */
export const announcementMs: Millis = 500

/**
 * Predicts how long nodes may stall while they work through large metadata batches (decision 0120). Every node has that work at the same
 * time, and a measured delay would come too late for the first stall.
 */
export class BulkChanges {
  private records = 0
  private countedAt: Millis = 0
  private announced = { records: 0, at: 0 }

  onBatch(now: Millis, records: number): void {
    if (records < batchRecordsMin) return
    this.records = Math.min(recordsMax, this.recentRecords(now) + records)
    this.countedAt = now
  }

  /** The leader is about to compute a batch of this size, and may stall before any follower sees it. */
  onAnnounced(now: Millis, records: number): void {
    this.announced = { records: Math.min(recordsMax, records), at: now }
  }

  allowanceMs(now: Millis): Millis {
    const records = Math.max(this.recentRecords(now), decayed(this.announced.records, now - this.announced.at))
    return records < bulkRecordsMin ? 0 : Math.ceil(records * msPerRecord)
  }

  private recentRecords(now: Millis): number {
    return decayed(this.records, now - this.countedAt)
  }
}

function decayed(records: number, ageMs: Millis): number {
  return records / 2 ** (Math.max(0, ageMs) / halfLifeMs)
}
