import type { Int64 } from '../base/int64.ts'
import type { Offset } from '../base/units.ts'
import { type Sliced, WorkBudget } from '../protocol/compression/work-budget.ts'
import type { BatchHeader } from '../protocol/records/batch-header.ts'
import { RecordCursor } from '../protocol/records/record-cursor.ts'
import { recordBytesInSlices } from '../protocol/records/records.ts'
import { readSliceBytes } from './run-in-slices.ts'

export interface RecordTime {
  readonly offset: Offset
  readonly timestamp: Int64
}

/** The first record of a whole batch that `wanted` accepts. Throws MalformedError, DecompressedTooLargeError, CodecUnavailableError. */
export function* findRecord(header: BatchHeader, batch: Buffer, wanted: (record: RecordTime) => boolean): Sliced<RecordTime | null> {
  const budget = new WorkBudget(readSliceBytes)
  const cursor = new RecordCursor(yield* recordBytesInSlices(batch, 0, header, budget))
  for (let i = 0; i < header.recordCount; i++) {
    const recordAt = cursor.position
    cursor.next()
    const timestamp = header.timestampType === 'LogAppendTime' ? header.exactMaxTimestamp : cursor.timestamp(header.exactBaseTimestamp)
    const record = { offset: header.baseOffset + cursor.offsetDelta, timestamp }
    if (wanted(record)) return record
    if (budget.spend(cursor.position - recordAt)) yield
  }
  return null
}
