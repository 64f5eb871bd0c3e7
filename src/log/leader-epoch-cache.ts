import type { Epoch, Offset } from '../base/units.ts'
import { NO_EPOCH, NO_OFFSET } from '../base/units.ts'
import type { EpochEnd } from './outcomes.ts'

export interface EpochStart {
  readonly epoch: Epoch
  readonly startOffset: Offset
}

/**
 * The start offset of each leader epoch in a log (org.apache.kafka.storage.internals.epoch.LeaderEpochFileCache).
 *
 * Invariant: epochs and start offsets both increase strictly. An entry may belong to an epoch that has no batches yet. Losing such an entry
 * in a crash is harmless, and all other entries can be rebuilt from the batches.
 */
export class LeaderEpochCache {
  private entries: EpochStart[]

  constructor(entries: readonly EpochStart[]) {
    this.entries = []
    for (const entry of entries) this.assign(entry.epoch, entry.startOffset)
  }

  get latestEpoch(): Epoch {
    return this.entries.at(-1)?.epoch ?? NO_EPOCH
  }

  list(): readonly EpochStart[] {
    return this.entries
  }

  /**
   * The entries for the checkpoint file. They omit a last epoch without batches, which loading would drop, so the election of an idle
   * partition writes no file. A sole entry stays: it shows loading where to rebuild epochs if a crash has moved the log start back.
   */
  checkpointEntries(logEndOffset: Offset): readonly EpochStart[] {
    return this.entries.slice(0, this.checkpointLength(logEndOffset))
  }

  /** Whether an earlier result of `checkpointEntries` still holds. Entries are immutable, and the list changes only at its ends. */
  matchesCheckpoint(saved: readonly EpochStart[], logEndOffset: Offset): boolean {
    const length = this.checkpointLength(logEndOffset)
    return saved.length === length && saved[0] === this.entries[0] && saved.at(-1) === this.entries.at(length - 1)
  }

  private checkpointLength(logEndOffset: Offset): number {
    const { length } = this.entries
    return length > 1 && this.entries.at(-1)?.startOffset === logEndOffset ? length - 1 : length
  }

  /**
   * Adds an epoch, and removes conflicting entries: those with an equal or later epoch or start offset. Returns whether anything changed.
   */
  assign(epoch: Epoch, startOffset: Offset): boolean {
    if (epoch < 0 || startOffset < 0) return false
    const latest = this.entries.at(-1)
    if (latest !== undefined && latest.epoch === epoch && startOffset >= latest.startOffset) return false
    this.dropWhileLast((entry) => entry.epoch >= epoch || entry.startOffset >= startOffset)
    this.entries.push({ epoch, startOffset })
    return true
  }

  /** Inserts epochs, given in order, before the first entry. */
  prepend(earlier: readonly EpochStart[]): void {
    const known = this.entries
    this.entries = []
    for (const { epoch, startOffset } of [...earlier, ...known]) this.assign(epoch, startOffset)
  }

  /** Where the epoch ends, by the rules of OffsetForLeaderEpoch (KIP-101, KIP-279). */
  endOffsetFor(epoch: Epoch, logEndOffset: Offset): EpochEnd {
    if (epoch === NO_EPOCH) return { epoch: NO_EPOCH, endOffset: NO_OFFSET }
    if (epoch === this.latestEpoch) return { epoch, endOffset: logEndOffset }
    const higher = this.entries.findIndex((entry) => entry.epoch > epoch)
    const next = this.entries[higher]
    if (next === undefined) return { epoch: NO_EPOCH, endOffset: NO_OFFSET }
    return { epoch: this.entries[higher - 1]?.epoch ?? epoch, endOffset: next.startOffset }
  }

  epochForOffset(offset: Offset): Epoch {
    for (let i = this.entries.length - 1; i >= 0; i--) {
      const entry = this.entries[i]
      if (entry !== undefined && entry.startOffset <= offset) return entry.epoch
    }
    return NO_EPOCH
  }

  /** Drops epochs that start at or above `endOffset`. */
  truncateFromEnd(endOffset: Offset): boolean {
    return this.dropWhileLast((entry) => entry.startOffset >= endOffset)
  }

  /** Drops epochs that end at or below `startOffset`; the one that spans it now starts there. */
  truncateFromStart(startOffset: Offset): boolean {
    let below = 0
    while ((this.entries[below]?.startOffset ?? Infinity) <= startOffset) below += 1
    const spanning = this.entries[below - 1]
    if (spanning === undefined || (below === 1 && spanning.startOffset === startOffset)) return false
    this.entries = [{ epoch: spanning.epoch, startOffset }, ...this.entries.slice(below)]
    return true
  }

  clear(): void {
    this.truncateFromEnd(0)
  }

  private dropWhileLast(condition: (entry: EpochStart) => boolean): boolean {
    let kept = this.entries.length
    for (; kept > 0; kept--) {
      const entry = this.entries[kept - 1]
      if (entry === undefined || !condition(entry)) break
    }
    if (kept === this.entries.length) return false
    this.entries.length = kept
    return true
  }
}
