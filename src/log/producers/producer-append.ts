import type { Int64 } from '../../base/int64.ts'
import type { Offset } from '../../base/units.ts'
import { MalformedError } from '../../protocol/reader.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { readControlRecord, transactionNumberOf } from '../../protocol/records/control-batches.ts'
import { decodeRecords } from '../../protocol/records/records.ts'

/** The content of a control batch: a transaction marker (EndTransactionMarker), or `other`, which includes a batch that the cleaner has emptied. */
export type Control =
  { readonly type: 'ABORT' | 'COMMIT'; readonly coordinatorEpoch: number; readonly transactionNumber?: number } | { readonly type: 'other' }

const other: Control = { type: 'other' }

/** The fields of a batch that affect producer state. */
export interface ProducerAppend {
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly lastOffsetDelta: number
  readonly baseOffset: Offset
  readonly maxTimestamp: Int64
  readonly transactional: boolean
  /** Null for data batches. */
  readonly control: Control | null
}

/**
 * Extracts the fields of a batch that affect producer state. Returns null if the batch has no producer id. `batch` is needed only for
 * control batches, and `baseOffset` only if offsets have not been assigned yet.
 */
export function producerAppendOf(header: BatchHeader, batch: Buffer | null, baseOffset = header.baseOffset): ProducerAppend | null {
  if (header.producerId < 0) return null
  return {
    producerId: header.producerId,
    producerEpoch: header.producerEpoch,
    baseSequence: header.baseSequence,
    lastOffsetDelta: header.lastOffsetDelta,
    baseOffset,
    maxTimestamp: header.exactMaxTimestamp,
    transactional: header.isTransactional,
    control: header.isControl ? controlOf(header, batch) : null,
  }
}

function controlOf(header: BatchHeader, batch: Buffer | null): Control {
  if (batch === null) return other
  try {
    const [record] = decodeRecords(batch)
    const control = record === undefined ? null : readControlRecord(record)
    if (control?.type !== 'ABORT' && control?.type !== 'COMMIT') return other
    const transactionNumber = transactionNumberOf(batch, { at: 0, header })
    return transactionNumber === null ? control : { ...control, transactionNumber }
  } catch (error) {
    if (error instanceof MalformedError) return other
    throw error
  }
}
