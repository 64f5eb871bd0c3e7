import type { Epoch, Millis, Offset, Timestamp, Uuid } from '../../base/units.ts'
import { type ConsumedRecord, contentBytes } from '../records/topic-record.ts'

/** Keeps each record, and those behind it in its partition, from the handler until a time. */
export interface ReleaseGate {
  releaseAt(record: ConsumedRecord): Timestamp
  /** Null releases nothing. */
  now(): Timestamp | null
  onEndOffset(at: { readonly topicId: Uuid; readonly partition: number }, offset: Offset, leaderEpoch: Epoch): void
  /** A waiting partition is fetched again after this time, so that the gate sees its new records. */
  refetchMs(partition: number): Millis
}

/** A call's output cannot be split between transactions. A single record may be larger. */
const callBytesMax = 64 * 1024

/** The end of the next handler call, between `from` and `to`. */
export function releasedEnd(gate: ReleaseGate, records: readonly ConsumedRecord[], from: number, to: number): number {
  const now = gate.now() ?? -Infinity
  let bytes = 0
  for (let at = from; at < to; at += 1) {
    const record = records[at]
    if (record === undefined || gate.releaseAt(record) > now) return at
    bytes += contentBytes(record)
    if (bytes > callBytesMax && at > from) return at
  }
  return to
}
