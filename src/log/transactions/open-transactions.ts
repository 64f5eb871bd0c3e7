import type { Offset } from '../../base/units.ts'
import type { ProducerAppend } from '../producers/producer-append.ts'

/** A transaction that has data in the partition and has ended (CompletedTxn). */
export interface CompletedTransaction {
  readonly producerId: number
  readonly firstOffset: Offset
  /** The offset of the marker. */
  readonly lastOffset: Offset
  /** Every transaction that ends later starts at or above this offset. */
  readonly lastStableOffset: Offset
  readonly isAborted: boolean
}

/** The part of a producer's state that describes its open transaction. */
interface TransactionOwner {
  readonly producerId: number
  /** -1: no transaction is open */
  readonly currentTxnFirstOffset: Offset
}

/**
 * Matches transactional batches with their markers. It must see the batches in log order. Appends, recovery, index rebuilds and the cleaner
 * all find the ends of transactions with this class.
 */
export class OpenTransactions {
  /** The first offset by producer id. The insertion order is the offset order. */
  private readonly firstOffsets = new Map<number, Offset>()
  private earliest: Offset = Infinity

  constructor(producers: Iterable<TransactionOwner> = []) {
    const open: TransactionOwner[] = []
    for (const producer of producers) if (producer.currentTxnFirstOffset >= 0) open.push(producer)
    open.sort((a, b) => a.currentTxnFirstOffset - b.currentTxnFirstOffset)
    for (const { producerId, currentTxnFirstOffset } of open) this.begin(producerId, currentTxnFirstOffset)
  }

  get size(): number {
    return this.firstOffsets.size
  }

  /** The first offset of the earliest open transaction, or Infinity. */
  get firstOffset(): Offset {
    return this.earliest
  }

  get firstProducerId(): number | undefined {
    return this.firstOffsets.keys().next().value
  }

  /** Returns the transaction that the batch ends. A marker without preceding data ends none. */
  apply({ producerId, baseOffset, transactional, control }: ProducerAppend): CompletedTransaction | null {
    if (control === null) {
      if (transactional && !this.firstOffsets.has(producerId)) this.begin(producerId, baseOffset)
      return null
    }
    const firstOffset = this.firstOffsets.get(producerId)
    if (firstOffset === undefined || control.type === 'other') return null
    this.firstOffsets.delete(producerId)
    if (firstOffset === this.earliest) this.earliest = this.firstOffsets.values().next().value ?? Infinity
    const lastStableOffset = Math.min(this.earliest, baseOffset + 1)
    return { producerId, firstOffset, lastOffset: baseOffset, lastStableOffset, isAborted: control.type === 'ABORT' }
  }

  private begin(producerId: number, firstOffset: Offset): void {
    this.firstOffsets.set(producerId, firstOffset)
    this.earliest = Math.min(this.earliest, firstOffset)
  }
}
