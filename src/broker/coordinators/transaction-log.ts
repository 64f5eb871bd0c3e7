import type { Timestamp } from '../../base/units.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import { decodeTransactionRecord, encodeTransactionRecord, type TransactionRecord } from '../../coordinators/transactions/records.ts'

/** Encodes the records as one batch of `__transaction_state`, which Kafka never compresses. */
export function encodeTransactionBatch(records: readonly TransactionRecord[], timestamp: Timestamp): Buffer {
  return buildBatch({ timestamp }, records.map(encodeTransactionRecord))
}

/**
 * Decodes one batch of `__transaction_state`. Records of a newer format are skipped, as Kafka does after a downgrade.
 * @throws MalformedError, DecompressedTooLargeError, CodecUnavailableError
 */
export function decodeTransactionBatch(
  header: BatchHeader,
  bytes: Buffer,
  at: number,
  onUnknown: (reason: string) => void,
): readonly TransactionRecord[] {
  if (header.isControl) return []
  const records: TransactionRecord[] = []
  for (const { key, value } of decodeRecords(bytes, at)) {
    const record = decodeTransactionRecord(key, value)
    if (record.type === 'unknown') onUnknown(record.reason)
    else records.push(record)
  }
  return records
}
