import { recordBytes } from '../../../protocol/records/record-size.ts'
import type { GroupRecord } from '../records/group-record.ts'
import { encodeGroupRecord } from '../records/record-bytes.ts'

/** The header size of a v2 record batch. */
const batchHeaderBytes = 61
/** Upper bound on an offset record's size without its strings: framing, lengths, numbers and the topic id. */
const offsetRecordOverheadBytes = 100
const utf8BytesPerCharMax = 3

/** The record's size at `offsetDelta` in an uncompressed batch. */
function bytesOf(record: GroupRecord, offsetDelta: number): number {
  const { key, value } = encodeGroupRecord(record)
  return recordBytes(offsetDelta, key, value)
}

function recordBytesMax(record: GroupRecord): number {
  if (record.type !== 'offsetCommit') return Infinity
  const chars = record.key.group.length + record.key.topic.length + (record.value?.metadata.length ?? 0)
  return offsetRecordOverheadBytes + utf8BytesPerCharMax * chars
}

/** Whether the records fit in one batch, even uncompressed. A bound from the string lengths usually avoids encoding them. */
export function fitInOneBatch(records: readonly GroupRecord[], recordBatchBytesMax: number): boolean {
  const bound = records.reduce((sum, record) => sum + recordBytesMax(record), batchHeaderBytes)
  return bound <= recordBatchBytesMax || new BatchSpace(recordBatchBytesMax).take(records)
}

/** Tracks the free space in the single batch that an operation may write. */
export class BatchSpace {
  private leftBytes: number
  private records = 0

  constructor(recordBatchBytesMax: number) {
    this.leftBytes = recordBatchBytesMax - batchHeaderBytes
  }

  /** Reserves space for all the records. Returns false, and reserves nothing, if they do not fit. */
  take(records: readonly GroupRecord[]): boolean {
    const bytes = records.reduce((sum, record, i) => sum + bytesOf(record, this.records + i), 0)
    if (bytes > this.leftBytes) return false
    this.leftBytes -= bytes
    this.records += records.length
    return true
  }
}
