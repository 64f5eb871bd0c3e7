import { BufferPool } from '../../base/buffer-pool.ts'
import { putExactInt64 } from '../../base/int64.ts'
import { CodecUnavailableError, DecompressedTooLargeError } from '../compression/outcomes.ts'
import { compressInSlices, decompressInSlices } from '../compression/compression.ts'
import { runToEnd, type Sliced, unlimitedBudget, WorkBudget } from '../compression/work-budget.ts'
import { ErrorCode } from '../errors.ts'
import { MalformedError, Reader } from '../reader.ts'
import {
  attributesAtByte,
  batchHeaderBytes,
  type BatchHeader,
  batchSizeAt,
  type Codec,
  codecBits,
  codecMask,
  deleteHorizonBit,
  lengthAtByte,
  MAGIC,
  magicAtByte,
  maxTimestampAtByte,
  readBatchHeader,
  recordsLogOverhead,
  stampCrc,
  timestampTypeBit,
} from './batch-header.ts'
import { IncrementalCrcCheck } from './incremental-crc.ts'
import { checkRecords, type RecordError, type RecordRules, type ValidRecords } from './record-checks.ts'
import { renumberRecords } from './renumber-records.ts'

export interface ProduceRules extends RecordRules {
  /** The version of the Produce request. */
  readonly apiVersion: number
  readonly maxMessageBytes: number
  /** Limits each record of a compressed batch, without its length prefix. */
  readonly maxDecompressedMessageBytes: number
  /** The broker's memory for the records of one compressed batch. */
  readonly decompressedBatchBytes?: number | undefined
  readonly segmentBytes: number
  readonly compressionType: 'producer' | 'uncompressed' | Exclude<Codec, 'none'>
  /** For gzip or zstd, where the topic's compression type makes the broker compress. */
  readonly compressionLevel?: number | undefined
}

export interface BatchRefused {
  readonly error: ErrorCode
  readonly message: string
  readonly recordErrors?: readonly RecordError[]
  /** The bytes are not exactly one batch that this request version allows. Kafka finds that before it looks at the log. */
  readonly isFramingError?: true
}

export interface BatchAccepted {
  /** The input batch, or a new one if it had to be rewritten. Its offset and leader epoch are not stamped yet. */
  readonly records: Buffer
  readonly header: BatchHeader
}

const NO_PRODUCER_EPOCH = -1
/** Attributes that only a broker may set. A tool that copies stored batches sends them along. */
const brokerAttributeBits = timestampTypeBit | deleteHorizonBit
/** The first version of Produce in which a batch may be compressed with zstd (KIP-110). */
const zstdVersionMin = 7
/** Bounds the memory and CPU time of one batch. Kafka has no such limit; the largest batches reported in real use are half this size. */
const decompressedBytesMax = 268_435_456
const varintBytesMax = 5

/** Decompressed records are only validated, so the next batch can reuse their memory. */
const decompressionPool = new BufferPool({ largestBytes: 4_194_304, keptBytesMax: 8_388_608 })

/** The limit on a batch's decompressed size, for a topic with this `max.message.bytes`. */
export function decompressedBytesMaxOf(maxMessageBytes: number, budgetBytes = decompressedBytesMax): number {
  return Math.max(budgetBytes, maxMessageBytes)
}

/**
 * Validates the records that a producer sent for one partition, cheapest check first (ProduceRequest.validateRecords,
 * UnifiedLog.analyzeAndValidateRecords, LogValidator). Nothing of a rejected batch is appended. As in Kafka, harmless errors are corrected:
 * a wrong max timestamp in place, and non-consecutive offsets by building a new batch. The log stamps the offset, leader epoch and append
 * time.
 */
export function checkProducedBatch(records: Buffer, rules: ProduceRules): BatchRefused | BatchAccepted {
  return runToEnd(checkInPieces(records, rules, Infinity, unlimitedBudget))
}

/**
 * As `checkProducedBatch`, but yields after each `pieceBytes` of checksummed or validated bytes, and whenever decompressing or compressing
 * uses up `budget`.
 */
export function* checkInPieces(
  records: Buffer,
  rules: ProduceRules,
  pieceBytes: number,
  budget = new WorkBudget(pieceBytes),
): Sliced<BatchRefused | BatchAccepted> {
  try {
    const header = oneBatch(records, rules.apiVersion)
    if ('error' in header) return { ...header, isFramingError: true }
    const refusal = checkSizes(header, rules)
    if (refusal !== null) return refusal
    const sums = new IncrementalCrcCheck(records)
    for (let until = pieceBytes; until < records.length && sums.upTo(until); until += pieceBytes) yield
    if (!sums.upTo(records.length)) return refuse('CORRUPT_MESSAGE', 'Record batch is corrupt: its CRC-32C does not match its bytes')
    return checkHeader(header) ?? (yield* checkContent(records, header, rules, pieceBytes, budget))
  } catch (error) {
    if (error instanceof MalformedError) return refuse('INVALID_RECORD', `The batch cannot be read: ${error.message}`)
    if (error instanceof CodecUnavailableError) return refuse('UNSUPPORTED_COMPRESSION_TYPE', error.message)
    if (error instanceof DecompressedTooLargeError) return refuse('MESSAGE_TOO_LARGE', error.message)
    throw error
  }
}

function refuse(error: keyof typeof ErrorCode, message: string): BatchRefused {
  return { error: ErrorCode[error], message }
}

/** Requires exactly one complete batch of the current format. */
function oneBatch(records: Buffer, apiVersion: number): BatchRefused | BatchHeader {
  const one = `Produce requests with version ${apiVersion} must have exactly one record batch per partition`
  if (records.length < recordsLogOverhead) return refuse('INVALID_RECORD', one)
  const length = records.readInt32BE(lengthAtByte)
  if (records.length > magicAtByte) {
    const magic = records.readInt8(magicAtByte)
    // An unknown magic means corruption (ByteBufferLogInputStream). An older format is a client error.
    if (magic < 0 || magic > MAGIC) return refuse('CORRUPT_MESSAGE', `Invalid magic found in record: ${magic}`)
    if (magic !== MAGIC)
      return refuse(
        'INVALID_RECORD',
        `Produce requests with version ${apiVersion} are only allowed to contain record batches with magic version 2, not ${magic}`,
      )
  }
  if (length < batchHeaderBytes - recordsLogOverhead)
    return refuse('CORRUPT_MESSAGE', `The batch declares ${length} bytes, less than its header`)
  const sizeBytes = batchSizeAt(records, 0)
  if (sizeBytes === null || sizeBytes !== records.length) {
    return refuse('INVALID_RECORD', `${one}: the first has ${sizeBytes ?? 'unknown'} bytes, but ${records.length} were sent`)
  }
  const codec = records.readInt16BE(attributesAtByte) & codecMask
  if (codec > codecBits('zstd')) return refuse('UNSUPPORTED_COMPRESSION_TYPE', 'The batch uses an unknown compression codec')
  if (codec === codecBits('zstd') && apiVersion < zstdVersionMin) {
    return refuse(
      'UNSUPPORTED_COMPRESSION_TYPE',
      `Produce requests with version ${apiVersion} are not allowed to use ZStandard compression`,
    )
  }
  return readBatchHeader(records, 0)
}

function checkSizes({ sizeBytes, baseOffset }: BatchHeader, rules: ProduceRules): BatchRefused | null {
  if (baseOffset !== 0)
    return refuse('INVALID_RECORD', `The baseOffset of the record batch in the append should be 0, but it is ${baseOffset}`)
  if (sizeBytes > rules.maxMessageBytes) {
    return refuse(
      'MESSAGE_TOO_LARGE',
      `The record batch size is ${sizeBytes} bytes which exceeds the maximum configured value of ${rules.maxMessageBytes}`,
    )
  }
  if (sizeBytes > rules.segmentBytes) {
    return refuse(
      'RECORD_LIST_TOO_LARGE',
      `The record batch size is ${sizeBytes} bytes which exceeds the maximum segment size of ${rules.segmentBytes}`,
    )
  }
  return null
}

function checkHeader(header: BatchHeader): BatchRefused | null {
  const { recordCount, lastOffsetDelta } = header
  if (recordCount <= 0) return refuse('INVALID_RECORD', `Invalid reported count for record batch: ${recordCount}`)
  if (recordCount !== lastOffsetDelta + 1) {
    return refuse('INVALID_RECORD', `Inconsistent batch offset range [0, ${lastOffsetDelta}] and count of records ${recordCount}`)
  }
  return checkAttributes(header)
}

function checkAttributes(header: BatchHeader): BatchRefused | null {
  const { producerId, producerEpoch, baseSequence } = header
  if (header.isControl) return refuse('INVALID_RECORD', 'Clients are not allowed to write control records')
  if (header.isTransactional && producerId < 0) return refuse('INVALID_RECORD', 'A transactional record batch needs a producer id')
  // Any negative id means that the producer is not idempotent.
  if (producerId < 0) return null
  if (!Number.isSafeInteger(producerId)) return refuse('INVALID_RECORD', `Invalid producerId ${producerId} in record batch`)
  if (baseSequence < 0) {
    return refuse('INVALID_RECORD', `Invalid sequence number ${baseSequence} in record batch with producerId ${producerId}`)
  }
  if (producerEpoch < NO_PRODUCER_EPOCH) {
    return refuse('INVALID_PRODUCER_EPOCH', `Invalid producer epoch ${producerEpoch} in record batch with producerId ${producerId}`)
  }
  return null
}

/**
 * Like Kafka, checks the records of every batch, compressed or not. The producer computed the checksum, so it proves nothing about the
 * content, and a wrong count, length or stream would permanently stop every consumer of the partition. No record objects are created.
 */
function* checkContent(
  records: Buffer,
  header: BatchHeader,
  rules: ProduceRules,
  pieceBytes: number,
  budget: WorkBudget,
): Sliced<BatchRefused | BatchAccepted> {
  const taken: Buffer[] = []
  const allocate = (bytes: number): Buffer => {
    const block = decompressionPool.take(bytes)
    taken.push(block)
    return block
  }
  try {
    let plain = records.subarray(batchHeaderBytes)
    if (header.codec !== 'none') {
      const maxBytes = decompressedBytesMaxOf(rules.maxMessageBytes, rules.decompressedBatchBytes)
      const checkPrefix = (prefix: Buffer): void => checkFirstRecordLength(prefix, header.codec, maxBytes)
      plain = yield* decompressInSlices(header.codec, plain, { maxBytes, strict: true, allocate, checkPrefix }, budget)
    }
    const found = yield* checkRecords(header, plain, rules, pieceBytes)
    if ('error' in found) return found
    if (header.codec !== 'none' && plain.length > rules.maxDecompressedMessageBytes) {
      const refusal = yield* checkRecordSizes(plain, rules.maxDecompressedMessageBytes, pieceBytes)
      if (refusal !== null) return refusal
    }
    const codec = wantedCodec(header, rules)
    if (found.offsetsAreConsecutive && codec === header.codec) return { records, header: correctHeader(records, header, found, rules) }
    return yield* rewrite(records, plain, found, codec, rules, budget)
  } finally {
    for (const block of taken) decompressionPool.release(block)
  }
}

/** Refuses a decompression bomb early if it does not start with a record, or starts with a record that exceeds the limit. */
function checkFirstRecordLength(prefix: Buffer, codec: Codec, maxBytes: number): void {
  if (prefix.length < varintBytesMax) return
  const length = new Reader(prefix).varint()
  if (length <= 0) throw new MalformedError(`the first record has a length of ${length} bytes`)
  if (length > maxBytes) throw new DecompressedTooLargeError(codec, maxBytes)
}

/** Applies `max.decompressed.message.bytes` to well-formed records. It is a pass of its own, so batches below the limit pay nothing. */
function* checkRecordSizes(plain: Buffer, maxBytes: number, pieceBytes: number): Sliced<BatchRefused | null> {
  const reader = new Reader(plain)
  let until = pieceBytes
  for (let batchIndex = 0; reader.remaining > maxBytes; batchIndex += 1) {
    const length = reader.varint()
    if (length > maxBytes) {
      const message = `Record ${batchIndex} has ${length} bytes after decompression, which exceeds max.decompressed.message.bytes (${maxBytes})`
      return { ...refuse('INVALID_RECORD', message), recordErrors: [{ batchIndex, batchIndexErrorMessage: message }] }
    }
    reader.skip(length)
    if (reader.position >= until) {
      until = reader.position + pieceBytes
      yield
    }
  }
  return null
}

function wantedCodec(header: BatchHeader, rules: ProduceRules): Codec {
  if (rules.compressionType === 'producer') return header.codec
  return rules.compressionType === 'uncompressed' ? 'none' : rules.compressionType
}

/** Builds a new batch, for a topic that uses another codec or for records whose offset deltas are not consecutive. */
function* rewrite(
  records: Buffer,
  plain: Buffer,
  found: ValidRecords,
  codec: Codec,
  rules: ProduceRules,
  budget: WorkBudget,
): Sliced<BatchRefused | BatchAccepted> {
  const numbered = found.offsetsAreConsecutive ? plain : yield* renumberRecords(plain, budget)
  const compressed = yield* compressInSlices(codec, numbered, budget, rules.compressionLevel)
  const sizeBytes = batchHeaderBytes + compressed.length
  if (sizeBytes > rules.maxMessageBytes) {
    return refuse(
      'MESSAGE_TOO_LARGE',
      `The record batch size is ${sizeBytes} bytes after recompression, which exceeds the maximum configured value of ${rules.maxMessageBytes}`,
    )
  }
  if (sizeBytes > rules.segmentBytes) {
    return refuse(
      'RECORD_LIST_TOO_LARGE',
      `The record batch size is ${sizeBytes} bytes after recompression, which exceeds the maximum segment size of ${rules.segmentBytes}`,
    )
  }
  const batch = Buffer.concat([records.subarray(0, batchHeaderBytes), compressed])
  batch.writeInt32BE(sizeBytes - recordsLogOverhead, lengthAtByte)
  batch.writeInt16BE((batch.readInt16BE(attributesAtByte) & ~codecMask) | codecBits(codec), attributesAtByte)
  stampCrc(batch, 0, sizeBytes)
  return { records: batch, header: correctHeader(batch, readBatchHeader(batch, 0), found, rules) }
}

/** Corrects the max timestamp, on which lookups by time depend, and clears the attributes that only a broker may set. */
function correctHeader(records: Buffer, header: BatchHeader, found: ValidRecords, rules: ProduceRules): BatchHeader {
  const isMaxTimestampValid = rules.timestampType === 'LogAppendTime' || header.exactMaxTimestamp === found.maxTimestamp
  if (isMaxTimestampValid && (header.attributes & brokerAttributeBits) === 0) return header
  records.writeInt16BE(records.readInt16BE(attributesAtByte) & ~brokerAttributeBits, attributesAtByte)
  putExactInt64(records, maxTimestampAtByte, found.maxTimestamp)
  stampCrc(records, 0, header.sizeBytes)
  return readBatchHeader(records, 0)
}
