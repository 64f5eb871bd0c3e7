import { assert } from '../../base/assert.ts'
import type { Epoch, Offset, Timestamp } from '../../base/units.ts'
import { compress } from '../compression/compression.ts'
import { Writer } from '../writer.ts'
import {
  attributesAtByte,
  baseOffsetAtByte,
  baseSequenceAtByte,
  baseTimestampAtByte,
  batchHeaderBytes,
  type Codec,
  codecBits,
  controlBit,
  lastOffsetDeltaAtByte,
  leaderEpochAtByte,
  lengthAtByte,
  MAGIC,
  magicAtByte,
  maxTimestampAtByte,
  producerEpochAtByte,
  producerIdAtByte,
  recordCountAtByte,
  recordsLogOverhead,
  stampCrc,
  timestampTypeBit,
  transactionalBit,
  writeInt64At,
} from './batch-header.ts'
import { recordBodyBytes } from './record-size.ts'

export interface NewRecord {
  readonly key?: Buffer | null
  readonly value: Buffer | null
  /** Defaults to the batch's timestamp. */
  readonly timestamp?: Timestamp
  readonly headers?: readonly { readonly key: string | Buffer; readonly value: Buffer | null }[]
  /** Further headers, which precede `headers`. Copying them takes no time for each header. */
  readonly encodedHeaders?: EncodedHeaders
}

/** Headers as a record stores them, without their count. */
export interface EncodedHeaders {
  readonly count: number
  readonly bytes: Buffer
}

export interface BatchOptions {
  readonly baseOffset?: Offset
  readonly leaderEpoch?: Epoch
  /** The timestamp of records that have none. */
  readonly timestamp?: Timestamp
  /** The base of the records' timestamp deltas. Defaults to the first record's timestamp. */
  readonly baseTimestamp?: Timestamp | undefined
  readonly codec?: Codec
  readonly compressionLevel?: number
  readonly producerId?: number
  readonly producerEpoch?: number
  readonly baseSequence?: number
  readonly isTransactional?: boolean
  readonly isControl?: boolean
  /** Uses LogAppendTime: `timestamp` applies to all records. */
  readonly logAppendTime?: boolean
}

const NO_TIMESTAMP: Timestamp = -1
/** The maximum size of a record's length varint. */
const varintBytesMax = 5

/** Builds a batch of at least one record. @throws CodecUnavailableError */
export function buildBatch(options: BatchOptions, records: readonly NewRecord[]): Buffer {
  const builder = new BatchBuilder(options)
  for (const record of records) builder.append(record)
  return builder.build()
}

/** A batch that occupies offsets but has no records, as compaction leaves one. */
export function buildEmptyBatch(options: Pick<BatchOptions, 'baseOffset' | 'leaderEpoch'>, offsetCount: number): Buffer {
  const batch = Buffer.alloc(batchHeaderBytes)
  writeBatchHeader(batch, options, offsetCount, NO_TIMESTAMP, NO_TIMESTAMP)
  batch.writeInt32BE(0, recordCountAtByte)
  stampCrc(batch, 0, batch.length)
  return batch
}

/** Collects records into one batch, with consecutive offsets. */
export class BatchBuilder {
  private readonly options: BatchOptions
  private readonly writer = new Writer()
  private count = 0
  private baseTimestamp: Timestamp = NO_TIMESTAMP
  private maxTimestamp: Timestamp = NO_TIMESTAMP

  constructor(options: BatchOptions) {
    this.options = options
  }

  get recordCount(): number {
    return this.count
  }

  /** The current size of the batch, before compression. */
  get sizeBytes(): number {
    return batchHeaderBytes + this.writer.size
  }

  /** An upper bound for the growth of `sizeBytes` when this record is appended. */
  static recordBytesBound(record: NewRecord): number {
    const headers = record.headers ?? []
    const ofHeaders = headers.reduce((sum, { key, value }) => sum + 2 * varintBytesMax + Buffer.byteLength(key) + (value?.length ?? 0), 0)
    const ofEncoded = record.encodedHeaders?.bytes.length ?? 0
    return 6 * varintBytesMax + 1 + (record.key?.length ?? 0) + (record.value?.length ?? 0) + ofHeaders + ofEncoded
  }

  append(record: NewRecord): void {
    const timestamp = record.timestamp ?? this.options.timestamp ?? NO_TIMESTAMP
    if (this.count === 0) this.baseTimestamp = this.options.baseTimestamp ?? timestamp
    this.maxTimestamp = Math.max(this.maxTimestamp, timestamp)
    const timestampDelta = timestamp - this.baseTimestamp
    if (timestampDelta === 0 && record.headers === undefined && record.encodedHeaders === undefined) {
      // The length is known in advance, which saves a buffer for each record of a large metadata batch.
      this.writer.varint(recordBodyBytes(this.count, record.key ?? null, record.value))
      writeBody(this.writer, record, 0, this.count)
    } else {
      const body = new Writer(Math.min(4_096, BatchBuilder.recordBytesBound(record)))
      writeBody(body, record, timestampDelta, this.count)
      this.writer.varint(body.size)
      for (const part of body.finish()) this.writer.raw(part)
    }
    this.count += 1
  }

  /** Call it once. @throws CodecUnavailableError */
  build(): Buffer {
    assert(this.count > 0, 'a batch holds at least one record')
    const { codec = 'none', compressionLevel } = this.options
    const parts = codec === 'none' ? this.writer.finish() : [compress(codec, this.writer.toBuffer(), compressionLevel)]
    const header = Buffer.alloc(batchHeaderBytes)
    const batch = Buffer.concat([header, ...parts])
    writeBatchHeader(batch, this.options, this.count, this.baseTimestamp, this.maxTimestamp)
    return batch
  }
}

/** Fills in the header of a batch whose records are in place. */
export function writeBatchHeader(
  batch: Buffer,
  options: BatchOptions,
  count: number,
  baseTimestamp: Timestamp,
  maxTimestamp: Timestamp,
): void {
  const logAppendTime = options.logAppendTime === true
  writeInt64At(batch, baseOffsetAtByte, options.baseOffset ?? 0)
  batch.writeInt32BE(batch.length - recordsLogOverhead, lengthAtByte)
  batch.writeInt32BE(options.leaderEpoch ?? -1, leaderEpochAtByte)
  batch.writeInt8(MAGIC, magicAtByte)
  batch.writeInt16BE(attributesOf(options), attributesAtByte)
  batch.writeInt32BE(count - 1, lastOffsetDeltaAtByte)
  writeInt64At(batch, baseTimestampAtByte, baseTimestamp)
  writeInt64At(batch, maxTimestampAtByte, logAppendTime ? (options.timestamp ?? NO_TIMESTAMP) : maxTimestamp)
  writeInt64At(batch, producerIdAtByte, options.producerId ?? -1)
  batch.writeInt16BE(options.producerEpoch ?? -1, producerEpochAtByte)
  batch.writeInt32BE(options.baseSequence ?? -1, baseSequenceAtByte)
  batch.writeInt32BE(count, recordCountAtByte)
  stampCrc(batch, 0, batch.length)
}

function attributesOf(options: BatchOptions): number {
  const { codec = 'none', logAppendTime, isTransactional, isControl } = options
  return (
    codecBits(codec) |
    (logAppendTime === true ? timestampTypeBit : 0) |
    (isTransactional === true ? transactionalBit : 0) |
    (isControl === true ? controlBit : 0)
  )
}

function writeBody(writer: Writer, record: NewRecord, timestampDelta: number, offsetDelta: number): void {
  writer.int8(0)
  writer.varlong(timestampDelta)
  writer.varint(offsetDelta)
  writeNullable(writer, record.key ?? null)
  writeNullable(writer, record.value)
  writeHeaders(writer, record)
}

function writeNullable(writer: Writer, bytes: Buffer | null): void {
  writer.varint(bytes === null ? -1 : bytes.length)
  if (bytes !== null) writer.raw(bytes)
}

function writeHeaders(writer: Writer, { headers = [], encodedHeaders }: NewRecord): void {
  writer.varint((encodedHeaders?.count ?? 0) + headers.length)
  if (encodedHeaders !== undefined) writer.raw(encodedHeaders.bytes)
  for (const { key, value } of headers) {
    const name = Buffer.from(key)
    writer.varint(name.length)
    writer.raw(name)
    writeNullable(writer, value)
  }
}
