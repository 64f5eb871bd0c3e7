import { assert } from '../../../base/assert.ts'
import type { Offset, Timestamp } from '../../../base/units.ts'
import { mayMissRemovals } from '../../../log/compaction/compaction-state.ts'
import type { PartitionLog } from '../../../log/partition-log.ts'
import type { Read, ReadOutcome } from '../../../log/outcomes.ts'
import { baseOffsetAt } from '../../../protocol/records/batch-header.ts'

/** The log cannot be copied: the source lacks expected batches, or the copy rejects one. */
export class CopyError extends Error {
  override readonly name = 'CopyError'
}

/**
 * Copies a local log into a future log, batch by batch, as a follower would. Meanwhile the source may grow, be truncated or advance its log
 * start offset.
 *
 *  1. The copy is always a prefix of the current source. A truncation of the source is applied to the copy synchronously (`truncated`), and
 *     batches that were read before a truncation are discarded.
 *  2. A copy found at startup is first truncated to its common prefix with the source (`align`), because it may have missed a truncation.
 *  3. A copy that may have missed a removed tombstone or marker starts over, like a follower (decision 0160).
 *
 * Every method may throw or reject with DiskError. The caller finds the failed disk by checking both directories.
 */
export class ReplicaCopy {
  readonly log: PartitionLog
  private readonly source: PartitionLog
  /** The number of truncations of the source so far. */
  private truncations = 0

  constructor(source: PartitionLog, copy: PartitionLog) {
    this.source = source
    this.log = copy
  }

  get lag(): Offset {
    return Math.max(0, this.source.logEndOffset - this.log.logEndOffset)
  }

  get isCaughtUp(): boolean {
    return this.log.logEndOffset === this.source.logEndOffset && this.log.logStartOffset === this.source.logStartOffset
  }

  /** Truncates the copy by leader epoch, as KIP-101 does for a follower: no epoch may end later in the copy than in the source. */
  align(): void {
    const { source, log } = this
    for (;;) {
      const epoch = log.latestEpoch
      const end = source.endOffsetForEpoch(epoch)
      const common = epoch < 0 ? log.logEndOffset : Math.min(end.endOffset, log.endOffsetForEpoch(end.epoch).endOffset)
      if (common >= log.logEndOffset) break
      this.truncateTo(Math.max(common, 0))
      if (end.epoch === epoch || log.logEndOffset === log.localLogStartOffset) break
    }
    this.truncated()
  }

  /** Must be called synchronously after the source was truncated or its log start offset advanced. */
  truncated(): void {
    this.truncations += 1
    if (this.log.logEndOffset > this.source.logEndOffset) this.truncateTo(this.source.logEndOffset)
    this.followStart()
  }

  /** Returns the number of bytes copied; 0 means that the copy has caught up. */
  async step(maxBytes: number): Promise<number> {
    const { truncations } = this
    this.followStart()
    if (this.log.logEndOffset >= this.source.logEndOffset) return 0
    const compaction = this.source.compactionState
    const outcome = await this.read(maxBytes)
    return truncations === this.truncations && compaction === this.source.compactionState ? this.appendRead(outcome) : 1
  }

  /** Catches up synchronously. Returns false if the missing batches are not all in memory or exceed `maxBytes`. */
  catchUpSync(maxBytes: number): boolean {
    this.followStart()
    let left = maxBytes
    while (this.log.logEndOffset < this.source.logEndOffset) {
      const outcome = left > 0 ? this.read(left) : null
      if (outcome === null || outcome instanceof Promise) {
        // Discard the disk read. The next step repeats it and sees any error.
        void outcome?.catch(() => undefined)
        return false
      }
      left -= this.appendRead(outcome)
    }
    return this.isCaughtUp
  }

  private read(maxBytes: number): ReadOutcome | Promise<ReadOutcome> {
    return this.source.read(this.log.logEndOffset, maxBytes, this.source.logEndOffset, true)
  }

  private appendRead(outcome: ReadOutcome): number {
    if (outcome.kind !== 'read') {
      this.followStart()
      return 1
    }
    if (outcome.sizeBytes === 0)
      throw new CopyError(`no batch at offset ${outcome.startOffset}, although the log end offset is ${this.source.logEndOffset}`)
    const arrivedAt = this.source.arrivalOf(outcome.startOffset, outcome.endOffset)
    for (const records of outcome.records) this.append(records, arrivedAt)
    this.followStart()
    return outcome.sizeBytes
  }

  private append(records: Read['records'][number], arrivedAt: Timestamp | null): void {
    const base = baseOffsetAt(records, 0)
    const { log } = this
    // The log start offset is inside this batch, which is copied whole.
    if (log.logStartOffset === log.logEndOffset && base < log.logEndOffset) log.truncateFullyAndStartAt(base)
    log.inheritCompactionState(this.source.compactionState)
    const outcome = log.appendAsFollower(records, this.source.latestEpoch, arrivedAt)
    if (outcome.kind === 'refused') throw new CopyError(`the future log rejected the batch at offset ${base}: ${outcome.message}`)
    if (outcome.skippedBatches > 0) throw new CopyError(`the batch at offset ${base} has a later leader epoch than the log`)
  }

  /** Sets the copy's log start offset to the source's. */
  private followStart(): void {
    const { source, log } = this
    const start = source.logStartOffset
    const hasRecords = log.localLogStartOffset < log.logEndOffset
    const isOutdated = hasRecords && mayMissRemovals(source.compactionState, log.compactionState.id, log.logEndOffset)
    if (isOutdated || source.localLogStartOffset > log.logEndOffset || start < log.logStartOffset) this.restart()
    else if (start > log.logStartOffset) log.advanceLogStartOffset(start)
  }

  /** Empties the copy, which then continues with the source's first local record. */
  private restart(): void {
    const { prefix, logStartOffset } = this.source
    if (prefix === null) this.log.truncateFullyAndStartAt(logStartOffset)
    else this.log.restartAfter(prefix)
    assert(this.log.logStartOffset === logStartOffset, 'the copy has the log start offset of its source')
  }

  private truncateTo(offset: Offset): void {
    if (offset <= this.log.localLogStartOffset || offset < this.log.compactionState.cleanedBelow) this.restart()
    else this.log.truncateTo(offset)
  }
}
