import type { Offset, Timestamp } from '../../base/units.ts'
import { decompressInSlices } from '../compression/compression.ts'
import { runToEnd, type Sliced, unlimitedBudget, type WorkBudget } from '../compression/work-budget.ts'
import { MalformedError, Reader } from '../reader.ts'
import { batchHeaderBytes, type BatchHeader, readBatchHeader } from './batch-header.ts'
import { RecordCursor } from './record-cursor.ts'

export interface RecordHeader {
  readonly key: string
  readonly value: Buffer | null
}

/** Keys and values are views, so keeping one keeps the whole decoded buffer alive. */
export interface DecodedRecord {
  readonly offset: Offset
  /** With LogAppendTime, the batch's timestamp. */
  readonly timestamp: Timestamp
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly RecordHeader[]
}

/** The limit for stored batches. No leader accepts more, whatever `max.message.bytes` was when the batch was produced. */
const decompressedBytesMax = 2 ** 31 - 1

/**
 * Decodes the complete batch at `at`. The caller verifies the checksum.
 * @throws MalformedError if the records do not match the header, DecompressedTooLargeError, CodecUnavailableError
 */
export function decodeRecords(bytes: Buffer, at = 0, maxBytes: number = decompressedBytesMax): DecodedRecord[] {
  const header = readBatchHeader(bytes, at)
  return recordsOf(header, recordBytes(bytes, at, header, maxBytes))
}

/** The decompressed records of a stored batch. Throws as `decodeRecords`. */
export function recordBytes(bytes: Buffer, at: number, header: BatchHeader, maxBytes: number = decompressedBytesMax): Buffer {
  return runToEnd(recordBytesInSlices(bytes, at, header, unlimitedBudget, maxBytes))
}

/** As `recordBytes`, for callers that can pause. */
export function recordBytesInSlices(
  bytes: Buffer,
  at: number,
  header: BatchHeader,
  budget: WorkBudget,
  maxBytes: number = decompressedBytesMax,
): Sliced<Buffer> {
  const end = at + header.sizeBytes
  if (end > bytes.length) throw new MalformedError(`the batch declares ${header.sizeBytes} bytes, but ${bytes.length - at} remain`)
  return decompressInSlices(header.codec, bytes.subarray(at + batchHeaderBytes, end), { maxBytes, strict: false }, budget)
}

/** Like `decodeRecords`, for records that are already decompressed. */
export function recordsOf(header: BatchHeader, plain: Buffer): DecodedRecord[] {
  const cursor = new RecordCursor(plain)
  const out: DecodedRecord[] = []
  for (let i = 0; i < header.recordCount; i += 1) {
    cursor.next()
    out.push({
      offset: header.baseOffset + cursor.offsetDelta,
      timestamp: header.timestampType === 'LogAppendTime' ? header.maxTimestamp : header.baseTimestamp + cursor.timestampDelta,
      key: part(plain, cursor.keyAt, cursor.keyLength),
      value: part(plain, cursor.valueAt, cursor.valueLength),
      headers: headersAt(plain, cursor.headersAt, cursor.headerCount),
    })
  }
  if (!cursor.atEnd) throw new MalformedError(`${plain.length - cursor.position} bytes after the last of ${header.recordCount} records`)
  return out
}

function part(bytes: Buffer, at: number, length: number): Buffer | null {
  return length < 0 ? null : bytes.subarray(at, at + length)
}

const NO_HEADERS: readonly RecordHeader[] = Object.freeze([])

export function headersAt(bytes: Buffer, at: number, count: number): readonly RecordHeader[] {
  if (count === 0) return NO_HEADERS
  const reader = new Reader(bytes, at)
  const out: RecordHeader[] = []
  for (let i = 0; i < count; i += 1) {
    const key = reader.text(reader.varint())
    const length = reader.varint()
    out.push({ key, value: length < 0 ? null : reader.slice(length) })
  }
  return out
}
