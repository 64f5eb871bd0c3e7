import type { Offset, Timestamp } from '../../../base/units.ts'
import { BatchBuilder, type NewRecord } from '../../../protocol/records/batch-builder.ts'
import { type DeadLetter, deadLetterRecord } from './dead-letter.ts'
import type { SourceRecords } from './source-records.ts'

/** A range of dead letters, of which those before `nextOffset` are written. */
export interface PendingRange {
  readonly letter: DeadLetter
  readonly nextOffset: Offset
}

export interface DeadLetterBatch<Range> {
  readonly records: Buffer
  /** The number of records of each range in the batch. */
  readonly counts: ReadonlyMap<Range, number>
  /** The records without a copy, because their source is deleted. */
  readonly missingCount: number
}

/** A batch takes no further record beyond this size. Its first record may be larger. */
const batchBytesTarget = 1_048_576

/**
 * Builds one batch from the start of `ranges`, which is not empty. The batch exceeds `bytesMax` only if it has a single record. Without
 * `source`, the records have only headers. Rejects as `SourceRecords.at`.
 */
export async function buildDeadLetterBatch<Range extends PendingRange>(
  ranges: readonly Range[],
  source: Pick<SourceRecords, 'at'> | null,
  { bytesMax, timestamp }: { readonly bytesMax: number; readonly timestamp: Timestamp },
): Promise<DeadLetterBatch<Range>> {
  const builder = new BatchBuilder({ timestamp })
  const limit = Math.min(bytesMax, batchBytesTarget)
  const recordBytesMax = bytesMax - builder.sizeBytes
  const fitsAlone = (record: NewRecord): boolean => BatchBuilder.recordBytesBound(record) <= recordBytesMax
  const counts = new Map<Range, number>()
  let missingCount = 0
  for (const [range, offset] of offsetsOf(ranges)) {
    const copy = await source?.at(offset)
    const error = range.letter.errorAt?.(offset) ?? null
    let record = deadLetterRecord(range.letter, offset, copy, error)
    // The error must never be the reason why a dead letter is held.
    for (const shorter of error === null ? [] : [{ ...error, stack: '' }, null])
      if (!fitsAlone(record)) record = deadLetterRecord(range.letter, offset, copy, shorter)
    if (builder.recordCount > 0 && builder.sizeBytes + BatchBuilder.recordBytesBound(record) > limit) break
    builder.append(record)
    counts.set(range, (counts.get(range) ?? 0) + 1)
    if (source !== null && copy === undefined) missingCount += 1
  }
  return { records: builder.build(), counts, missingCount }
}

function* offsetsOf<Range extends PendingRange>(ranges: readonly Range[]): Iterable<readonly [Range, Offset]> {
  for (const range of ranges) for (let offset = range.nextOffset; offset <= range.letter.lastOffset; offset += 1) yield [range, offset]
}
