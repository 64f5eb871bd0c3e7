import { complement, type OffsetRange } from '../../base/offset-ranges.ts'
import type { Offset } from '../../base/units.ts'
import { progressFrom } from '../../network/client/queue-retry.ts'
import { ReadEpochs } from '../../network/client/read-epochs.ts'
import type { DeadRange } from './dead-jobs.ts'
import type { RetryPosition } from './retry-position.ts'

/**
 * Derives the positions that a retry commits from the queue's letters in one partition, which it takes in order. A handled range reaches
 * from one dead letter to the next, so markers and the records of other groups neither split a range nor add one.
 */
export class RetryScan {
  readonly epochs = new ReadEpochs()
  private readonly range: DeadRange
  /** Each starts and ends with a letter that stays dead. */
  private readonly kept: OffsetRange[] = []
  private readonly refused: OffsetRange[] = []
  private isLastKept = false

  constructor(range: DeadRange) {
    this.range = range
  }

  onKept(offset: Offset): void {
    const previous = this.isLastKept ? this.kept.pop() : undefined
    this.kept.push({ firstOffset: previous?.firstOffset ?? offset, lastOffset: offset })
    this.isLastKept = true
  }

  onHandled(): void {
    this.isLastKept = false
  }

  /** An earlier letter stays dead after all. */
  onRefused(offset: Offset): void {
    this.refused.push({ firstOffset: offset, lastOffset: offset })
  }

  /** The progress of earlier runs, and that of this one below `end`. */
  positionAt(end: Offset): RetryPosition {
    const { topic, partition, offset, handled, retried } = this.range
    const lastKept = this.isLastKept ? this.kept.at(-1) : undefined
    const own = complement([...this.kept, ...this.refused], offset, Math.min(end, lastKept?.firstOffset ?? end))
    // The epochs must also identify the earlier ranges that this scan has not reached.
    const epochs = retried !== null && retried.offset > end ? retried.epochs : this.epochs.allBefore(end)
    return { topic, partition, epochs, ...progressFrom(offset, [...handled, ...own]) }
  }
}
