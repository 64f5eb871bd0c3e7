import type { Timestamp } from '../../base/units.ts'
import { assert } from '../../base/assert.ts'
import { type GroupLogRecord, type GroupRecord, groupRecordTypes } from '../../groups/records/group-record.ts'
import { decodeGroupRecord, encodeGroupRecord } from '../../groups/records/record-bytes.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import type { BatchHeader, Codec } from '../../protocol/records/batch-header.ts'
import { readControlRecord } from '../../protocol/records/control-batches.ts'
import { decodeRecords } from '../../protocol/records/records.ts'

/** Encodes the records as one batch without a producer id. Throws if a record cannot be encoded or the codec is unavailable. */
export function encodeGroupBatch(records: readonly GroupLogRecord[], timestamp: Timestamp, codec: Codec): Buffer {
  return buildBatch({ timestamp, codec }, records.map(bytesOf))
}

function bytesOf(record: GroupLogRecord): { readonly key: Buffer; readonly value: Buffer | null } {
  assert(isRecord(record), `the coordinator cannot write a ${record.type} record`)
  return encodeGroupRecord(record)
}

function isRecord(record: GroupLogRecord): record is GroupRecord {
  return record.type !== 'pendingOffset' && record.type !== 'endTransaction'
}

/**
 * Called for unknown record types (share groups, streams groups, newer Kafka versions). They are skipped, as Kafka does after a downgrade.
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
      const { type } = readControlRecord(record)
      return type === 'COMMIT' || type === 'ABORT'
        ? [{ type: 'endTransaction', producerId: header.producerId, committed: type === 'COMMIT' }]
        : []
    })
  }
  const groupRecords: GroupLogRecord[] = []
  for (const { key, value } of records) {
    const record = decodeGroupRecord(key, value !== null && keepsBytes(key) ? Buffer.from(value) : value)
    if (record.type === 'unknown') onUnknown(record.keyType)
    else groupRecords.push(header.isTransactional && record.type === 'offsetCommit' ? pending(header.producerId, record) : record)
  }
  return groupRecords
}

/** These types decode to views of the value. The value is copied first, or a group would keep the whole read buffer in memory. */
const keyTypesWithBytes: ReadonlySet<number> = new Set([
  groupRecordTypes.groupMetadata.key.apiKey,
  groupRecordTypes.consumerGroupMemberMetadata.key.apiKey,
])
const keyTypeBytes = 2

function keepsBytes(key: Buffer | null): boolean {
  return key !== null && key.length >= keyTypeBytes && keyTypesWithBytes.has(key.readInt16BE(0))
}

function pending(producerId: number, { key, value }: Extract<GroupRecord, { readonly type: 'offsetCommit' }>): GroupLogRecord {
  return { type: 'pendingOffset', producerId, key, value }
}
