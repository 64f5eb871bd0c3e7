import { bisect } from '../../base/lists.ts'
import type { Offset } from '../../base/units.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { type AbortedTransaction, CorruptLogError } from '../outcomes.ts'
import { producerAppendOf } from '../producers/producer-append.ts'
import { positionOf } from '../segments/lookup.ts'
import { replayWindowBytes, scanBatches, type ScanVerdict } from '../segments/scan.ts'
import { OpenTransactions } from '../transactions/open-transactions.ts'
import { segmentsBetween } from './cleaning-plan.ts'
import type { CleaningRun } from './cleaning-run.ts'

/**
 * The outcomes of the transactions in a range of the log. Kafka reads its transaction index; this class reads the markers, so that the
 * deletion of records never depends on a derived file.
 */
export class TransactionEnds {
  private readonly open = new OpenTransactions()
  private readonly aborted = new Map<number, AbortedTransaction[]>()

  /** The first offset of the earliest transaction whose marker was not seen, or Infinity if there is none. */
  get undecidedFrom(): Offset {
    return this.open.firstOffset
  }

  get anyOpen(): boolean {
    return this.open.firstOffset !== Infinity
  }

  onBatch(header: BatchHeader, batch: Buffer | null): void {
    const append = header.isTransactional ? producerAppendOf(header, batch) : null
    const completed = append === null ? null : this.open.apply(append)
    if (completed?.isAborted === true) this.aborted.getOrInsert(completed.producerId, []).push(completed)
  }

  /** Whether the data batch belongs to an aborted transaction. */
  isAborted(header: BatchHeader): boolean {
    if (!header.isTransactional) return false
    const ended = this.aborted.get(header.producerId)
    if (ended === undefined) return false
    const index = bisect(ended.length, (at) => (ended[at]?.lastOffset ?? Infinity) <= header.lastOffset)
    return (ended[index]?.firstOffset ?? Infinity) <= header.baseOffset
  }
}

/**
 * Reads the outcomes of all transactions with data in [from, until). It continues past `until` while a transaction is open, but never past
 * the high watermark. Rejects with DiskError, CorruptLogError, CleaningAborted.
 */
export async function readTransactionEnds(run: CleaningRun, from: Offset, until: Offset, highWatermark: Offset): Promise<TransactionEnds> {
  let ends = new TransactionEnds()
  const visit = (header: BatchHeader, _position: number, batch: Buffer | null): ScanVerdict => {
    if (header.baseOffset >= highWatermark || (header.baseOffset >= until && !ends.anyOpen)) return 'stop'
    if (header.isControl || header.baseOffset < until) ends.onBatch(header, batch)
    return 'continue'
  }
  for (const segment of segmentsBetween(run.log, from, Infinity)) {
    if (segment.baseOffset >= until && !ends.anyOpen) break
    const isRead = await run.unlessDeleted(segment, async () => {
      const start = segment.baseOffset >= from ? 0 : positionOf(segment, from)
      const options = { from: start, until: segment.size, checkCrc: false, windowBytes: replayWindowBytes }
      const end = segment.size === 0 ? null : await run.scan(segment, scanBatches(options, visit))
      if (end !== null && end.problem !== null) throw new CorruptLogError(segment.logPath, end.position, segment.baseOffset, end.problem)
    })
    // The unread batches may have ended a transaction.
    if (!isRead) ends = new TransactionEnds()
  }
  return ends
}
