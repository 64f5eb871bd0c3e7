import type { Offset } from '../../base/units.ts'
import { batchCrcIsValid, type BatchHeader, batchHeaderBytes } from '../../protocol/records/batch-header.ts'
import { RecordCursor } from '../../protocol/records/record-cursor.ts'
import { recordBytesInSlices } from '../../protocol/records/records.ts'
import { CorruptLogError } from '../outcomes.ts'
import { headerOrProblem } from '../segments/batch.ts'
import { positionOf } from '../segments/lookup.ts'
import type { Segment } from '../segments/segment.ts'
import { segmentsBetween } from './cleaning-plan.ts'
import type { CleaningRun } from './cleaning-run.ts'
import type { OffsetMap } from './offset-map.ts'
import type { TransactionEnds } from './transactions.ts'

/** Records processed between two checks of the time slice. In a new offset map, each can cause two page faults. */
export const recordsPerTimeCheck = 64

export interface BatchInSegment {
  readonly header: BatchHeader
  /** The whole batch. It is valid until the next batch is requested. */
  readonly batch: Buffer
  /** The position after the batch. */
  readonly endPosition: number
}

/** Yields the batches of a segment, starting at the batch boundary `from`. Rejects with DiskError, CorruptLogError, CleaningAborted. */
export async function* readBatches(run: CleaningRun, segment: Segment, from: number): AsyncGenerator<BatchInSegment> {
  let position = from
  let needed = batchHeaderBytes
  while (position < segment.size) {
    const window = await run.read(segment, position, needed)
    needed = batchHeaderBytes
    let at = 0
    while (at < window.length) {
      const header = headerAt(segment, window, position, at)
      if (header === null || at + header.sizeBytes > window.length) {
        needed = header?.sizeBytes ?? batchHeaderBytes
        break
      }
      yield { header, batch: window.subarray(at, at + header.sizeBytes), endPosition: position + at + header.sizeBytes }
      at += header.sizeBytes
    }
    position += at
  }
}

/** Returns null if the window does not hold the whole header. Throws CorruptLogError if the batch extends beyond the segment. */
function headerAt(segment: Segment, window: Buffer, position: number, at: number): BatchHeader | null {
  const left = segment.size - position - at
  if (left < batchHeaderBytes) throw incompleteBatch(segment, position + at)
  if (window.length - at < batchHeaderBytes) return null
  const header = headerOrProblem(window, at)
  if (typeof header === 'string') throw new CorruptLogError(segment.logPath, position + at, segment.baseOffset, header)
  if (header.sizeBytes > left) throw incompleteBatch(segment, position + at)
  return header
}

function incompleteBatch(segment: Segment, position: number): CorruptLogError {
  return new CorruptLogError(segment.logPath, position, segment.baseOffset, 'a batch extends beyond the end of its segment')
}

/**
 * Puts the last offset of each key in [from, until) into the map, and stops early if the map fills up (Cleaner.buildOffsetMap).
 * `map.latestOffset` is the last offset covered. Aborted batches are skipped. Rejects like `readBatches`, and with decompression errors.
 */
export async function buildOffsetMap(run: CleaningRun, map: OffsetMap, ends: TransactionEnds, from: Offset, until: Offset): Promise<void> {
  for (const segment of segmentsBetween(run.log, from, until)) {
    let hasSpace = true
    // The keys of a deleted segment may stay in the map, because they replace no later record.
    await run.unlessDeleted(segment, async () => {
      hasSpace = await addSegment(run, map, ends, segment, from)
    })
    if (!hasSpace) return
  }
  map.advanceTo(until - 1)
}

/** Returns false when the map is full. */
async function addSegment(run: CleaningRun, map: OffsetMap, ends: TransactionEnds, segment: Segment, from: Offset): Promise<boolean> {
  const start = segment.size === 0 || segment.baseOffset >= from ? 0 : positionOf(segment, from)
  for await (const { header, batch } of readBatches(run, segment, start)) {
    if (header.lastOffset < from) continue
    if (!batchCrcIsValid(batch, 0, batch.length)) throw new CorruptLogError(segment.logPath, 0, header.baseOffset, 'CRC-32C does not match')
    if (!header.isControl && !ends.isAborted(header) && !(await addBatch(run, map, header, batch, from))) return false
    map.advanceTo(header.lastOffset)
    if (run.shouldYield()) await run.yieldNow()
  }
  return true
}

/** Returns false when the map is full. */
async function addBatch(run: CleaningRun, map: OffsetMap, header: BatchHeader, batch: Buffer, from: Offset): Promise<boolean> {
  const plain = await run.inSlices((budget) => recordBytesInSlices(batch, 0, header, budget))
  const cursor = new RecordCursor(plain)
  for (let i = 0; i < header.recordCount; i++) {
    cursor.next()
    const offset = header.baseOffset + cursor.offsetDelta
    if (cursor.keyLength >= 0 && offset >= from) {
      if (map.isFull) return false
      map.put(plain, cursor.keyAt, cursor.keyLength, offset)
    }
    if (i % recordsPerTimeCheck === recordsPerTimeCheck - 1 && run.shouldYield()) await run.yieldNow()
  }
  return true
}
