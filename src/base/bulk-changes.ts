import type { Millis } from './units.ts'

/** Smaller batches are routine, however many there are. */
const batchRecordsMin = 200
/** Fewer recent records fit every default timeout. */
const recordsMin = 2_000
const halfLifeMs: Millis = 5_000
/** About ten times the CPU time that a node spends on one record without yielding. */
const msPerRecord: Millis = 0.25
/** Also limits how long the allowance outlasts the last batch: to 20 s. */
const recordsMax = 32_000

/**
 * Predicts how long nodes may stall while they work through large metadata batches (decision 0122). Every node has that work at the same
 * time, and a measured delay would come too late for the first stall.
 */
export class BulkChanges {
  private records = 0
  private countedAt: Millis = 0

  onBatch(now: Millis, records: number): void {
    if (records < batchRecordsMin) return
    this.records = Math.min(recordsMax, this.recentRecords(now) + records)
    this.countedAt = now
  }

  allowanceMs(now: Millis): Millis {
    const records = this.recentRecords(now)
    return records < recordsMin ? 0 : Math.ceil(records * msPerRecord)
  }

  private recentRecords(now: Millis): number {
    return this.records * 2 ** (Math.min(0, this.countedAt - now) / halfLifeMs)
  }
}
