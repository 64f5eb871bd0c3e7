import { assert } from '../../../base/assert.ts'
import { type InFlightRecords, sizeOf } from './in-flight-records.ts'
import { RecordState } from './types.ts'
import type { WaitingRecords } from './waiting-records.ts'

export interface CheckedState {
  readonly records: InFlightRecords
  readonly waiting: WaitingRecords
  /** The loaded start offset, plus the number of later offsets that are stored as complete. */
  readonly completeCount: number
  readonly lockDeadline: number
  readonly committedWriteId: number
}

/** Runs before each state write, so a bug cannot store an unfinished record as complete. It costs one pass over the ranges in flight. */
export function assertInvariants({ records, waiting, completeCount, lockDeadline, committedWriteId }: CheckedState): void {
  let end = 0
  let size = 0
  for (const range of records.ranges) {
    assert(end <= range.firstOffset && range.firstOffset <= range.lastOffset, 'the ranges in flight overlap or are out of order')
    end = range.lastOffset + 1
    size += sizeOf(range)
    if (range.state !== RecordState.ACQUIRED) continue
    assert(range.lockDeadline >= lockDeadline, 'an acquisition lock has no timer')
    assert(range.writeId <= committedWriteId, 'a record was acquired before its release was stored')
  }
  assert(end <= records.endOffset && size === records.size, 'the ranges in flight do not match their end offset or size')
  assert(completeCount + size + waiting.size === records.endOffset, 'an offset is not exactly one of complete, in flight and waiting')
  assert((waiting.size === 0) === (waiting.firstOffset === Infinity), 'the waiting records do not match their first offset')
  assert(
    Math.min(records.ranges[0]?.firstOffset ?? records.endOffset, waiting.firstOffset) <= completeCount,
    'the start offset has passed an incomplete record',
  )
}
