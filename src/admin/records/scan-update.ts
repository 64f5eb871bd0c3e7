import type { Offset } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import type { RecordExcerpt } from './record-excerpt.ts'
import type { ReadWarning } from './topic-reader.ts'

export const stopReasons = ['end', 'record-limit', 'byte-limit', 'time-limit', 'unavailable'] as const
export type StopReason = (typeof stopReasons)[number]

/** One step of a scan or a live tail. Counts and warnings are totals; the records are new. */
export interface ScanUpdate {
  readonly records: readonly RecordExcerpt[]
  readonly scanned: number
  readonly matched: number
  /** The offsets that a live tail passed over to stay within its rate limits. */
  readonly skipped: number
  readonly bytesRead: number
  readonly offsetsRemaining: number
  /** The offsets behind open transactions, which a `read_committed` read does not reach. */
  readonly offsetsWithheld: number
  readonly warnings: readonly ReadWarning[]
  /** Continues directly after the records of this update. Null if nothing remains. */
  readonly cursor: string | null
  /** Set in the last update. */
  readonly stopReason: StopReason | null
}

/** `PARTITION-OFFSET_…`, which a URL need not escape. A backward scan continues below each offset, and a forward scan or a tail continues at it. */
export function formatCursor(offsets: Iterable<readonly [partition: number, offset: Offset]>): string | null {
  return Array.from(offsets, (it) => it.join('-')).join('_') || null
}

export function parseCursor(cursor: string): Map<number, Offset> {
  return new Map(parsePlaces(cursor, 'The cursor is not valid. Pass it as the previous update returned it.'))
}

/** Parses `PARTITION-OFFSET_…`, in which a partition may repeat. */
export function parsePlaces(text: string, errorMessage: string): [partition: number, offset: Offset][] {
  return text.split('_').map((entry) => {
    const [, partition, offset] = /^(\d{1,9})-(\d{1,15})$/.exec(entry) ?? []
    if (offset === undefined) throw new AdminError('INVALID_ARGUMENT', errorMessage)
    return [Number(partition), Number(offset)]
  })
}
