import { assert } from '../../base/assert.ts'
import { int16At, int32At, int64At, putInt64 } from '../../base/big-endian.ts'
import { exactInt64At, type Int64 } from '../../base/int64.ts'
import type { Epoch, Offset, Timestamp } from '../../base/units.ts'
import { MalformedError } from '../reader.ts'
import { crc32c } from './crc32c.ts'

/**
 * The header of a record batch of magic 2 (org.apache.kafka.common.record.internal.DefaultRecordBatch):
 *
 *      0           8        12       16    17    21           23            27         35        43       51     53        57       61
 *      | baseOffset| length | leader | ma- | crc | attributes | last offset | base     | max     | prod.  | its  | base    | record |records
 *      | int64     | int32  | epoch  | gic |     | int16      | delta       | timestamp| timest. | id     | epoch| sequence| count  |
 *                            `- the length counts from here         `- the checksum covers from 21 to the end
 *
 * Offset, length, leader epoch, magic and checksum itself are not covered by the checksum, so that a broker can write the offset and the
 * epoch into a batch that it does not otherwise touch.
 */
export const baseOffsetAtByte = 0
export const lengthAtByte = 8
export const leaderEpochAtByte = 12
export const magicAtByte = 16
export const crcAtByte = 17
export const attributesAtByte = 21
export const lastOffsetDeltaAtByte = 23
export const baseTimestampAtByte = 27
export const maxTimestampAtByte = 35
export const producerIdAtByte = 43
export const producerEpochAtByte = 51
export const baseSequenceAtByte = 53
export const recordCountAtByte = 57

export const batchHeaderBytes = 61
/** The bytes that the length field does not count: the base offset and the length itself (Records.LOG_OVERHEAD). */
export const recordsLogOverhead = 12
export const MAGIC = 2

export const codecMask = 0x07
export const timestampTypeBit = 0x08
export const transactionalBit = 0x10
export const controlBit = 0x20
export const deleteHorizonBit = 0x40

const INT32_MAX = 0x7fff_ffff
/** By id. */
export const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const

export type Codec = (typeof CODECS)[number]
export type TimestampType = 'CreateTime' | 'LogAppendTime'

export interface BatchHeader {
  readonly baseOffset: Offset
  /** The size of the whole batch: its length field plus `recordsLogOverhead`. */
  readonly sizeBytes: number
  readonly leaderEpoch: Epoch
  readonly magic: number
  readonly crc: number
  readonly attributes: number
  readonly lastOffsetDelta: number
  readonly lastOffset: Offset
  /** The timestamp of the first record, or the delete horizon if `hasDeleteHorizon`. */
  readonly baseTimestamp: Timestamp
  readonly maxTimestamp: Timestamp
  /** The two timestamps above are rounded beyond 2^53, which suits age calculations. Use these to store, return or search a timestamp. */
  readonly exactBaseTimestamp: Int64
  readonly exactMaxTimestamp: Int64
  /** -1 if there is no producer id. */
  readonly producerId: number
  readonly producerEpoch: number
  /** -1 if there is no sequence number. */
  readonly baseSequence: number
  /** The sequence number of the last record, or -1. Sequence numbers wrap to 0 after 2^31-1. */
  readonly lastSequence: number
  readonly recordCount: number
  readonly codec: Codec
  readonly timestampType: TimestampType
  readonly isTransactional: boolean
  readonly isControl: boolean
  readonly hasDeleteHorizon: boolean
}

/** The codec in the attributes. @throws MalformedError for an unknown codec id */
export function codecOf(attributes: number): Codec {
  const codec = CODECS[attributes & codecMask]
  if (codec === undefined) throw new MalformedError(`unknown compression codec ${attributes & codecMask}`)
  return codec
}

/** The attribute bits of a codec. */
export function codecBits(codec: Codec): number {
  return CODECS.indexOf(codec)
}

/** The sequence that follows `sequence` after `by` records (DefaultRecordBatch.incrementSequence). */
export function addToSequence(sequence: number, by: number): number {
  return sequence > INT32_MAX - by ? by - (INT32_MAX - sequence) - 1 : sequence + by
}

/** The declared size of the batch at `at`, or null if its length field is incomplete. @throws MalformedError if it is less than a header */
export function batchSizeAt(bytes: Buffer, at: number): number | null {
  if (bytes.length - at < recordsLogOverhead) return null
  const sizeBytes = recordsLogOverhead + int32At(bytes, at + lengthAtByte)
  if (sizeBytes < batchHeaderBytes)
    throw new MalformedError(`the batch at position ${at} declares ${sizeBytes} bytes, less than its header`)
  return sizeBytes
}

/** Needs 8 bytes. */
export function baseOffsetAt(bytes: Buffer, at: number): Offset {
  return int64At(bytes, at + baseOffsetAtByte)
}

/** Needs the batch's first 27 bytes. */
export function lastOffsetAt(bytes: Buffer, at: number): Offset {
  return baseOffsetAt(bytes, at) + bytes.readInt32BE(at + lastOffsetDeltaAtByte)
}

/**
 * Reads a header and checks it for consistency. The batch's records need not be present.
 * @throws MalformedError for fewer than `batchHeaderBytes` bytes, a magic other than 2, an impossible length, count or offset, or an
 * unknown codec
 */
export function readBatchHeader(bytes: Buffer, at: number): BatchHeader {
  const sizeBytes = batchSizeAt(bytes, at)
  if (sizeBytes === null || bytes.length - at < batchHeaderBytes) {
    throw new MalformedError(`${bytes.length - at} bytes at position ${at} are too few for a batch header`)
  }
  const magic = bytes.readInt8(at + magicAtByte)
  if (magic !== MAGIC) throw new MalformedError(`the batch at position ${at} has magic ${magic}`)
  const header = headerOf(bytes, at, sizeBytes)
  if (header.baseOffset < 0 || header.lastOffsetDelta < 0 || header.recordCount < 0 || !Number.isSafeInteger(header.lastOffset)) {
    throw new MalformedError(
      `the batch at position ${at} is invalid: base offset ${header.baseOffset}, last offset delta ${header.lastOffsetDelta}, ${header.recordCount} records`,
    )
  }
  return header
}

function headerOf(bytes: Buffer, at: number, sizeBytes: number): BatchHeader {
  const baseOffset = baseOffsetAt(bytes, at)
  const attributes = int16At(bytes, at + attributesAtByte)
  const lastOffsetDelta = int32At(bytes, at + lastOffsetDeltaAtByte)
  const baseSequence = int32At(bytes, at + baseSequenceAtByte)
  const exactBaseTimestamp = exactInt64At(bytes, at + baseTimestampAtByte)
  const exactMaxTimestamp = exactInt64At(bytes, at + maxTimestampAtByte)
  return {
    baseOffset,
    sizeBytes,
    leaderEpoch: int32At(bytes, at + leaderEpochAtByte),
    magic: MAGIC,
    crc: int32At(bytes, at + crcAtByte) >>> 0,
    attributes,
    lastOffsetDelta,
    lastOffset: baseOffset + lastOffsetDelta,
    baseTimestamp: Number(exactBaseTimestamp),
    maxTimestamp: Number(exactMaxTimestamp),
    exactBaseTimestamp,
    exactMaxTimestamp,
    producerId: int64At(bytes, at + producerIdAtByte),
    producerEpoch: int16At(bytes, at + producerEpochAtByte),
    baseSequence,
    lastSequence: baseSequence < 0 ? -1 : addToSequence(baseSequence, lastOffsetDelta),
    recordCount: int32At(bytes, at + recordCountAtByte),
    codec: codecOf(attributes),
    timestampType: (attributes & timestampTypeBit) === 0 ? 'CreateTime' : 'LogAppendTime',
    isTransactional: (attributes & transactionalBit) !== 0,
    isControl: (attributes & controlBit) !== 0,
    hasDeleteHorizon: (attributes & deleteHorizonBit) !== 0,
  }
}

/** Writes the base offset and leader epoch in place. The checksum does not cover these fields. */
export function stampBatch(bytes: Buffer, at: number, baseOffset: Offset, leaderEpoch: Epoch): void {
  assert(baseOffset >= 0 && Number.isSafeInteger(baseOffset), `base offset ${baseOffset}`)
  writeInt64At(bytes, at + baseOffsetAtByte, baseOffset)
  bytes.writeInt32BE(leaderEpoch, at + leaderEpochAtByte)
}

/** Applies LogAppendTime in place, by updating the attributes, max timestamp and checksum. The batch must be complete. */
export function stampLogAppendTime(bytes: Buffer, at: number, timestamp: Timestamp): void {
  const sizeBytes = batchSizeAt(bytes, at)
  assert(sizeBytes !== null && bytes.length - at >= sizeBytes, 'a batch must be complete to be stamped')
  bytes.writeInt16BE(bytes.readInt16BE(at + attributesAtByte) | timestampTypeBit, at + attributesAtByte)
  writeInt64At(bytes, at + maxTimestampAtByte, timestamp)
  stampCrc(bytes, at, sizeBytes)
}

/** Computes the checksum of a whole batch and writes it into its header. */
export function stampCrc(bytes: Buffer, at: number, sizeBytes: number): void {
  bytes.writeUInt32BE(crc32c(bytes.subarray(at + attributesAtByte, at + sizeBytes)), at + crcAtByte)
}

/** The batch must be complete. */
export function batchCrcIsValid(bytes: Buffer, at: number, sizeBytes: number): boolean {
  return crc32c(bytes.subarray(at + attributesAtByte, at + sizeBytes)) === bytes.readUInt32BE(at + crcAtByte)
}

export interface BatchAt {
  readonly at: number
  readonly header: BatchHeader
}

/**
 * Iterates over the consecutive batches in `bytes`, without a truncated last one. Like `wholeBatchesEnd`, it returns the position after the
 * last complete batch. @throws MalformedError
 */
export function* batchHeaders(bytes: Buffer, from = 0): Generator<BatchAt, number> {
  let at = from
  for (;;) {
    const sizeBytes = batchSizeAt(bytes, at)
    if (sizeBytes === null || sizeBytes > bytes.length - at) return at
    yield { at, header: readBatchHeader(bytes, at) }
    at += sizeBytes
  }
}

/** The position after the last complete batch. @throws MalformedError for an impossible length */
export function wholeBatchesEnd(bytes: Buffer, from = 0): number {
  let at = from
  for (let size = batchSizeAt(bytes, at); size !== null && size <= bytes.length - at; size = batchSizeAt(bytes, at)) at += size
  return at
}

/** `value` must be a safe integer. */
export function writeInt64At(bytes: Buffer, at: number, value: number): void {
  assert(Number.isSafeInteger(value), `int64 from ${value}`)
  putInt64(bytes, at, value)
}
