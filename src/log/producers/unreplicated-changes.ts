import type { Offset } from '../../base/units.ts'
import type { CompletedTransaction } from '../transactions/open-transactions.ts'
import type { ProducerEntry } from './producer-state.ts'

/** The most entries in each list. Only recovery, a future log or a stalled high watermark reaches it. */
export const unreplicatedChangesMax = 4096

export interface ProducerChange {
  /** The last offset of the batch. */
  readonly offset: Offset
  readonly producerId: number
  readonly before: ProducerEntry | undefined
}

interface OffsetRange {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
}

/**
 * The effects of transactional batches at or above the high watermark: the completed transactions, which are still unstable
 * (ProducerStateManager.unreplicatedTxns), and the earlier producer entries, with which a truncation avoids a replay of the log.
 */
export class UnreplicatedChanges {
  /** Both offsets ascend. A transaction that lies within a later one is left out, because it never determines the first unstable offset. */
  private readonly completed: OffsetRange[] = []
  /** In offset order. */
  private readonly changes: ProducerChange[] = []
  /** `changes` is complete from this offset. */
  private undoableFrom: Offset = 0

  /** The first offset of the earliest transaction whose marker is at or above `highWatermark`, or Infinity. */
  firstOffset(highWatermark: Offset): Offset {
    for (const { firstOffset, lastOffset } of this.completed) if (lastOffset >= highWatermark) return firstOffset
    return Infinity
  }

  add(change: ProducerChange, transaction: CompletedTransaction | null): void {
    const { changes, completed } = this
    if (changes.push(change) > unreplicatedChangesMax) this.dropOldestChange()
    if (transaction === null) return
    while ((completed.at(-1)?.firstOffset ?? -1) > transaction.firstOffset) completed.pop()
    if (completed.push(transaction) <= unreplicatedChangesMax) return
    // Merging two transactions can only lower the first unstable offset, which is safe.
    const [oldest, next] = [completed.shift(), completed[0]]
    if (oldest !== undefined && next !== undefined) completed[0] = { firstOffset: oldest.firstOffset, lastOffset: next.lastOffset }
  }

  releaseBelow(highWatermark: Offset): void {
    while ((this.completed[0]?.lastOffset ?? Infinity) < highWatermark) this.completed.shift()
    while ((this.changes[0]?.offset ?? Infinity) < highWatermark) this.dropOldestChange()
  }

  /** Removes the changes at or above `offset`, and returns them newest first. Null if some of them are not retained. */
  undoFrom(offset: Offset): readonly ProducerChange[] | null {
    if (offset < this.undoableFrom) return null
    this.dropCompletedFrom(offset)
    return this.changes.splice(this.changes.findLastIndex((change) => change.offset < offset) + 1).reverse()
  }

  /** Call this when the producer state is replaced with the state just before `offset`. */
  restartAt(offset: Offset): void {
    this.dropCompletedFrom(offset)
    this.changes.length = 0
    this.undoableFrom = offset
  }

  private dropCompletedFrom(offset: Offset): void {
    while ((this.completed.at(-1)?.lastOffset ?? -1) >= offset) this.completed.pop()
  }

  private dropOldestChange(): void {
    this.undoableFrom = (this.changes.shift()?.offset ?? -1) + 1
  }
}
