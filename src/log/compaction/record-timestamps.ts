// Exact int64 arithmetic on the timestamps of a batch that the cleaner rewrites. Producers may send any int64 (nanoseconds, for example), and a
// double holds only 53 bits of it.
import type { Timestamp } from '../../base/units.ts'
import { Writer } from '../../protocol/writer.ts'

/** One record: bytes [from, to) of the uncompressed records of its batch. */
export interface RecordSpan {
  readonly from: number
  readonly to: number
  /** As `RecordCursor` reads it: rounded beyond 2^53. */
  readonly timestampDelta: number
}

const NO_TIMESTAMP = -1n
/** The attributes byte and a varlong of ten bytes. */
const recordHeadBytesMax = 11

/** The timestamp of each record. The sum of base and delta wraps around, as it does in Java. */
export function timestampsOf(records: Buffer, spans: readonly RecordSpan[], baseTimestamp: bigint): readonly bigint[] {
  return spans.map(({ from, timestampDelta }) => {
    const delta = Number.isSafeInteger(timestampDelta) ? BigInt(timestampDelta) : varlongAt(records, varintEnd(records, from) + 1)
    return BigInt.asIntN(64, baseTimestamp + delta)
  })
}

/** The max timestamp of a batch header. As in Kafka (MemoryRecordsBuilder), it is never below -1. */
export function maxTimestampOf(timestamps: readonly bigint[]): bigint {
  return timestamps.reduce((max, timestamp) => (timestamp > max ? timestamp : max), NO_TIMESTAMP)
}

/**
 * False if a delta from the new base would overflow an int64, which takes a timestamp near -2^63. Clients with unbounded integers would read
 * another timestamp from a delta that has wrapped around.
 */
export function canRebase(timestamps: readonly bigint[], baseTimestamp: Timestamp): boolean {
  const base = BigInt(baseTimestamp)
  return timestamps.every((timestamp) => BigInt.asIntN(64, timestamp - base) === timestamp - base)
}

/** The records encoded with deltas from a new base timestamp. `timestamps` has one entry per span. */
export function rebased(records: Buffer, spans: readonly RecordSpan[], timestamps: readonly bigint[], baseTimestamp: Timestamp): Buffer {
  const base = BigInt(baseTimestamp)
  const out = new Writer(records.length)
  const head = Buffer.alloc(recordHeadBytesMax)
  for (const [i, { from, to }] of spans.entries()) {
    const attributesAt = varintEnd(records, from)
    head[0] = records[attributesAt] ?? 0
    const headBytes = putVarlong(head, 1, (timestamps[i] ?? NO_TIMESTAMP) - base)
    const rest = records.subarray(varintEnd(records, attributesAt + 1), to)
    out.varint(headBytes + rest.length)
    for (const byte of head.subarray(0, headBytes)) out.uint8(byte)
    out.raw(rest)
  }
  return out.toBuffer()
}

function varintEnd(bytes: Buffer, from: number): number {
  let at = from
  while ((bytes[at] ?? 0) >= 0x80) at += 1
  return at + 1
}

function varlongAt(bytes: Buffer, from: number): bigint {
  const digits = bytes.subarray(from, varintEnd(bytes, from))
  const zigZag = BigInt.asUintN(
    64,
    digits.reduceRight((sum, byte) => (sum << 7n) | BigInt(byte & 0x7f), 0n),
  )
  return (zigZag >> 1n) ^ -(zigZag & 1n)
}

/** Returns the position after the last byte written. */
function putVarlong(bytes: Buffer, from: number, value: bigint): number {
  let at = from
  let rest = (value << 1n) ^ (value >> 63n)
  for (; rest > 0x7fn; rest >>= 7n) bytes[at++] = Number(rest & 0x7fn) | 0x80
  bytes[at] = Number(rest)
  return at + 1
}
