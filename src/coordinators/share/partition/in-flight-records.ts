import { assert } from '../../../base/assert.ts'
import { bisect } from '../../../base/lists.ts'
import { RecordState, type DeadLetterCause } from './types.ts'

/** Consecutive offsets with one state. */
export interface InFlightRange {
  firstOffset: number
  lastOffset: number
  state: number
  deliveryCount: number
  /** The holder of the acquisition lock and its expiry time. Valid while ACQUIRED. */
  memberId: string
  lockDeadline: number
  /** The first state write that carries this state, or 0 if the state needs no write. */
  writeId: number
  /** The bounds of the first acquisition (Kafka's InFlightBatch), which set the size of redeliveries. NO_BATCH before it. */
  batchFirstOffset: number
  batchSize: number
  /** Set while ARCHIVING, until the dead letter is passed to the writer. */
  cause: DeadLetterCause | null
}

export const NO_BATCH = -1

/** The states of the offsets from the start offset to the end offset, as sorted ranges without holes. */
export class InFlightRecords {
  readonly ranges: InFlightRange[] = []
  startOffset: number
  /** Exclusive. */
  endOffset: number

  constructor(startOffset: number) {
    this.startOffset = startOffset
    this.endOffset = startOffset
  }

  /** Moves the end offset up to `endOffset`. The added offsets are available and were never delivered. */
  extendTo(endOffset: number): void {
    if (endOffset <= this.endOffset) return
    this.ranges.push({
      firstOffset: this.endOffset,
      lastOffset: endOffset - 1,
      state: RecordState.AVAILABLE,
      deliveryCount: 0,
      memberId: '',
      lockDeadline: 0,
      writeId: 0,
      batchFirstOffset: NO_BATCH,
      batchSize: 0,
      cause: null,
    })
    this.endOffset = endOffset
  }

  /** The range that holds `offset`. */
  at(offset: number): InFlightRange {
    const range = this.ranges[this.indexOf(offset)]
    assert(range !== undefined && range.firstOffset <= offset, 'the offset is not in flight')
    return range
  }

  /** The ranges that hold any of the offsets. */
  overlapping(firstOffset: number, lastOffset: number): InFlightRange[] {
    return firstOffset > lastOffset
      ? []
      : this.ranges.slice(this.indexOf(firstOffset), this.indexOf(lastOffset) + 1).filter((range) => range.firstOffset <= lastOffset)
  }

  /** Splits ranges at both bounds and returns the ranges between them. */
  isolate(firstOffset: number, lastOffset: number): InFlightRange[] {
    if (firstOffset > lastOffset) return []
    const from = this.splitAt(firstOffset)
    return this.ranges.slice(from, this.splitAt(lastOffset + 1))
  }

  /** Moves the start offset past the leading ranges that satisfy `isDone`. */
  dropWhile(isDone: (range: InFlightRange) => boolean): void {
    const kept = this.ranges.findIndex((range) => !isDone(range))
    if (kept === 0) return
    this.ranges.splice(0, kept === -1 ? this.ranges.length : kept)
    this.startOffset = this.ranges[0]?.firstOffset ?? this.endOffset
  }

  /** Returns the index of the first range that starts at or after `offset`. */
  private splitAt(offset: number): number {
    const index = this.indexOf(offset)
    const range = this.ranges[index]
    if (range === undefined || range.firstOffset >= offset) return index
    this.ranges.splice(index + 1, 0, { ...range, firstOffset: offset })
    range.lastOffset = offset - 1
    return index + 1
  }

  /** The index of the first range that ends at or after `offset`. */
  private indexOf(offset: number): number {
    return bisect(this.ranges.length, (at) => (this.ranges[at]?.lastOffset ?? offset) < offset)
  }
}

export function sizeOf(range: { readonly firstOffset: number; readonly lastOffset: number }): number {
  return range.lastOffset - range.firstOffset + 1
}

export function isTerminal(range: InFlightRange): boolean {
  return range.state === RecordState.ACKNOWLEDGED || range.state === RecordState.ARCHIVED
}
