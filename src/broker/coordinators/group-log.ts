import type { Timestamp } from '../../base/units.ts'
import { assert } from '../../base/assert.ts'
import { type GroupLogRecord, type GroupRecord } from '../../coordinators/groups/records/group-record.ts'
import { decodeGroupRecord, encodeGroupRecord } from '../../coordinators/groups/records/record-bytes.ts'
import { buildBatch, type NewRecord } from '../../protocol/records/batch-builder.ts'
import type { BatchHeader, Codec } from '../../protocol/records/batch-header.ts'
import { endTransactionBatch, readControlRecord } from '../../protocol/records/control-batches.ts'
import { decodeRecords } from '../../protocol/records/records.ts'

/**
 * Encodes the records of one decision as one batch. Pending offsets form a transactional batch of their producer, whose sequence is always
 * 0, as in Kafka. Throws if a record cannot be encoded or the codec is unavailable.
 */
export function encodeGroupBatch(records: readonly GroupLogRecord[], timestamp: Timestamp, codec: Codec): Buffer {
  const [first] = records
  if (first?.type === 'endTransaction' && records.length === 1) return endTransactionBatch(first, timestamp)
  if (first?.type !== 'pendingOffset') return buildBatch({ timestamp, codec }, records.map(plainBytesOf))
  const { producerId, producerEpoch } = first
  const options = { timestamp, codec, producerId, producerEpoch, baseSequence: 0, isTransactional: true }
  return buildBatch(options, records.map(pendingBytesOf))
}

function plainBytesOf(record: GroupLogRecord): NewRecord {
  assert(record.type !== 'pendingOffset' && record.type !== 'endTransaction', `a ${record.type} record in a plain batch`)
  return encodeGroupRecord(record)
}

function pendingBytesOf(record: GroupLogRecord): NewRecord {
  assert(record.type === 'pendingOffset', `a ${record.type} record in a transactional batch`)
  return encodeGroupRecord({ type: 'offsetCommit', key: record.key, value: record.value })
}

/**
 * Called for unknown record types, such as those of a newer Kafka. They are skipped, as Kafka does after a downgrade.
 */
export type OnUnknown = (keyType: number) => void

/**
 * Decodes one batch of `__consumer_offsets`. Offsets in a transactional batch stay pending until the producer's transaction marker.
 * @throws MalformedError, DecompressedTooLargeError, CodecUnavailableError
 */
export function decodeGroupBatch(header: BatchHeader, bytes: Buffer, at: number, onUnknown: OnUnknown): readonly GroupLogRecord[] {
  const records = decodeRecords(bytes, at)
  if (header.isControl) {
    return records.flatMap((record) => {
      const control = readControlRecord(record)
      if (control.type !== 'COMMIT' && control.type !== 'ABORT') return []
      const { producerId, producerEpoch } = header
      const { type, coordinatorEpoch } = control
      return [{ type: 'endTransaction', producerId, producerEpoch, coordinatorEpoch, committed: type === 'COMMIT', transactionVersion: 0 }]
    })
  }
  const groupRecords: GroupLogRecord[] = []
  for (const { key, value } of records) {
    const record = decodeGroupRecord(key, value)
    if (record.type === 'unknown') onUnknown(record.keyType)
    else groupRecords.push(header.isTransactional && record.type === 'offsetCommit' ? pending(header, record) : record)
  }
  return groupRecords
}

function pending(
  { producerId, producerEpoch }: BatchHeader,
  { key, value }: Extract<GroupRecord, { readonly type: 'offsetCommit' }>,
): GroupLogRecord {
  return { type: 'pendingOffset', producerId, producerEpoch, key, value }
}
