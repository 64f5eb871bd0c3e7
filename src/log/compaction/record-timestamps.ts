// Exact int64 arithmetic on the timestamps of a batch that the cleaner rewrites. Producers may send any int64 (nanoseconds, for example), and a
// double holds only 53 bits of it.
import type { Int64 } from '../../base/int64.ts'
import type { Timestamp } from '../../base/units.ts'
import { Writer } from '../../protocol/writer.ts'

/** One record: bytes [from, to) of the uncompressed records of its batch. */
export interface RecordSpan {
  readonly from: number
  readonly to: number
  readonly timestamp: Int64
}

const NO_TIMESTAMP = -1
/** The attributes byte and a varlong of ten bytes. */
const recordHeadBytesMax = 11

/** The max timestamp of a batch header. As in Kafka (MemoryRecordsBuilder), it is never below -1. */
export function maxTimestampOf(spans: readonly RecordSpan[]): Int64 {
  return spans.reduce<Int64>((max, { timestamp }) => (timestamp > max ? timestamp : max), NO_TIMESTAMP)
}

/**
 * False if a delta from the new base would overflow an int64, which takes a timestamp near -2^63. Clients with unbounded integers would read
 * another timestamp from a delta that has wrapped around.
 */
export function canRebase(spans: readonly RecordSpan[], baseTimestamp: Timestamp): boolean {
  const lowest = BigInt(baseTimestamp) - 2n ** 63n
  return spans.every(({ timestamp }) => timestamp >= lowest)
}

/** The records encoded with deltas from a new base timestamp. */
export function rebased(records: Buffer, spans: readonly RecordSpan[], baseTimestamp: Timestamp): Buffer {
  const base = BigInt(baseTimestamp)
  const out = new Writer(records.length)
  const head = Buffer.alloc(recordHeadBytesMax)
  for (const { from, to, timestamp } of spans) {
    const attributesAt = varintEnd(records, from)
    head[0] = records[attributesAt] ?? 0
    const headBytes = putVarlong(head, 1, BigInt(timestamp) - base)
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

/** Returns the position after the last byte written. */
function putVarlong(bytes: Buffer, from: number, value: bigint): number {
  let at = from
  let rest = (value << 1n) ^ (value >> 63n)
  for (; rest > 0x7fn; rest >>= 7n) bytes[at++] = Number(rest & 0x7fn) | 0x80
  bytes[at] = Number(rest)
  return at + 1
}
