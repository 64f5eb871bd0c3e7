import { addTo } from '../../base/grouped.ts'
import type { Offset } from '../../base/units.ts'
import { MalformedError } from '../../protocol/reader.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { type ControlRecord, readControlRecord } from '../../protocol/records/control-batches.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import { CorruptLogError } from '../outcomes.ts'
import { positionOf } from '../segments/lookup.ts'
import { replayWindowBytes, scanBatches, type ScanVerdict } from '../segments/scan.ts'
import { segmentsBetween } from './cleaning-plan.ts'
import type { CleaningRun } from './cleaning-run.ts'

interface AbortedTransaction {
  readonly firstOffset: Offset
  readonly markerOffset: Offset
}

/**
 * The outcomes of the transactions in a range of the log. Kafka reads its aborted transaction index; this class reads the markers, from
 * which that index is derived.
 */
export class TransactionEnds {
  /** The first offset of the earliest transaction without a marker below the high watermark, or Infinity if there is none. */
  undecidedFrom: Offset = Infinity
  private readonly open = new Map<number, Offset>()
  private readonly aborted = new Map<number, AbortedTransaction[]>()

  get anyOpen(): boolean {
    return this.open.size > 0
  }

  onData(header: BatchHeader): void {
    if (header.isTransactional && !this.open.has(header.producerId)) this.open.set(header.producerId, header.baseOffset)
  }

  onMarker(header: BatchHeader, record: ControlRecord | null): void {
    const firstOffset = this.open.get(header.producerId)
    if (firstOffset === undefined || (record?.type !== 'ABORT' && record?.type !== 'COMMIT')) return
    this.open.delete(header.producerId)
    if (record.type === 'COMMIT') return
    addTo(this.aborted, header.producerId, { firstOffset, markerOffset: header.lastOffset })
  }

  /** Call this after the last batch. */
  close(): void {
    this.undecidedFrom = Math.min(Infinity, ...this.open.values())
  }

  /** Whether the data batch belongs to an aborted transaction. */
  isAborted(header: BatchHeader): boolean {
    if (!header.isTransactional) return false
    const ended = this.aborted.get(header.producerId)
    if (ended === undefined) return false
    let low = 0
    let high = ended.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((ended[middle]?.markerOffset ?? Infinity) <= header.lastOffset) low = middle + 1
      else high = middle
    }
    return (ended[low]?.firstOffset ?? Infinity) <= header.baseOffset
  }
}

/**
 * Reads the outcomes of all transactions with data in [from, until). It continues past `until` while a transaction is open, but never past
 * the high watermark. Rejects with DiskError, CorruptLogError, CleaningAborted.
 */
export async function readTransactionEnds(run: CleaningRun, from: Offset, until: Offset, highWatermark: Offset): Promise<TransactionEnds> {
  const ends = new TransactionEnds()
  const visit = (header: BatchHeader, _position: number, batch: Buffer | null): ScanVerdict => {
    if (header.baseOffset >= highWatermark || (header.baseOffset >= until && !ends.anyOpen)) return 'stop'
    if (header.isControl) ends.onMarker(header, batch === null ? null : controlRecordOf(batch))
    else if (header.baseOffset < until) ends.onData(header)
    return 'continue'
  }
  for (const segment of segmentsBetween(run.log, from, Infinity)) {
    if (segment.baseOffset >= until && !ends.anyOpen) break
    const start = segment.baseOffset >= from ? 0 : positionOf(segment, from)
    const options = { from: start, until: segment.size, checkCrc: false, windowBytes: replayWindowBytes }
    const end = segment.size === 0 ? null : await run.scan(segment, scanBatches(options, visit))
    if (end !== null && end.problem !== null) throw new CorruptLogError(segment.logPath, end.position, segment.baseOffset, end.problem)
  }
  ends.close()
  return ends
}

/** The record of a control batch. Null if the cleaner has emptied the batch, or if the record is malformed. */
export function controlRecordOf(batch: Buffer): ControlRecord | null {
  try {
    const [record] = decodeRecords(batch)
    return record === undefined ? null : readControlRecord(record)
  } catch (error) {
    if (error instanceof MalformedError) return null
    throw error
  }
}

/**
 * Finds the markers whose transactions have no batches left, not even empty ones
 * (org.apache.kafka.storage.internals.log.CleanedTransactionMetadata). It must see all batches in log order.
 */
export class MarkerTracker {
  private readonly withBatches = new Set<number>()

  onData(header: BatchHeader): void {
    if (header.isTransactional) this.withBatches.add(header.producerId)
  }

  /** Returns true if no batch of the marker's transaction is left in the log. */
  onControl(header: BatchHeader, record: ControlRecord | null): boolean {
    if (header.recordCount === 0) return true
    if (record?.type !== 'ABORT' && record?.type !== 'COMMIT') return false
    return !this.withBatches.delete(header.producerId)
  }
}
