import { compress } from '../compression/compression.ts'
import { Writer } from '../writer.ts'
import { type BatchOptions, buildBatch } from './batch-builder.ts'
import {
  baseTimestampAtByte,
  batchHeaderBytes,
  lengthAtByte,
  maxTimestampAtByte,
  readBatchHeader,
  recordsLogOverhead,
  stampCrc,
} from './batch-header.ts'
import { RecordCursor } from './record-cursor.ts'
import { recordBytes } from './records.ts'

export const int64Min = -(2n ** 63n)
export const int64Max = 2n ** 63n - 1n

/** A batch with one record per timestamp, encoded as the Java producer would. `offsetStep` other than 1 gives wrong offset deltas. */
export function batchWithTimestamps(timestamps: readonly bigint[], options: BatchOptions = {}, offsetStep = 1): Buffer {
  const [base = -1n] = timestamps
  const plain = new Writer()
  for (const [index, timestamp] of timestamps.entries()) {
    const body = new Writer()
    body.int8(0)
    writeVarlong(body, BigInt.asIntN(64, timestamp - base))
    // Offset delta, empty key, empty value, no headers
    for (const field of [index * offsetStep, 0, 0, 0]) body.varint(field)
    plain.varint(body.size)
    plain.raw(body.toBuffer())
  }
  const template = buildBatch(
    options,
    timestamps.map(() => ({ value: null })),
  )
  const batch = Buffer.concat([template.subarray(0, batchHeaderBytes), compress(options.codec ?? 'none', plain.toBuffer())])
  batch.writeInt32BE(batch.length - recordsLogOverhead, lengthAtByte)
  batch.writeBigInt64BE(base, baseTimestampAtByte)
  batch.writeBigInt64BE(largest(timestamps), maxTimestampAtByte)
  stampCrc(batch, 0, batch.length)
  return batch
}

/** At least -1, like a batch's max timestamp. */
export function largest(timestamps: readonly bigint[]): bigint {
  return timestamps.reduce((max, timestamp) => (timestamp > max ? timestamp : max), -1n)
}

export function timestampsOf(batch: Buffer): bigint[] {
  const header = readBatchHeader(batch, 0)
  const cursor = new RecordCursor(recordBytes(batch, 0, header))
  return Array.from({ length: header.recordCount }, () => {
    cursor.next()
    return BigInt(cursor.timestamp(header.exactBaseTimestamp))
  })
}

function writeVarlong(writer: Writer, value: bigint): void {
  let rest = BigInt.asUintN(64, (value << 1n) ^ (value >> 63n))
  for (; rest > 0x7fn; rest >>= 7n) writer.uint8(Number(rest & 0x7fn) | 0x80)
  writer.uint8(Number(rest))
}
