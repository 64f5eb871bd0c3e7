import { exactInt64At, type Int64, toInt64 } from '../../base/int64.ts'
import type { Offset } from '../../base/units.ts'
import { batchHeaderBytes, maxTimestampAtByte } from '../../protocol/records/batch-header.ts'
import { CorruptLogError, nullIfCorrupt } from '../outcomes.ts'
import { lookupWindowBytes, runNow, scanBatches } from './scan.ts'
import type { Segment } from './segment.ts'
import type { TimeIndexEntry } from './time-index.ts'

// Lookups use an index entry only if the segment confirms it. Otherwise they scan the segment from its start.

export const indexMismatch = 'an index entry does not match the segment'

/**
 * The position of the first batch that holds or follows `offset`, or the segment's size if there is none. Throws DiskError,
 * CorruptLogError.
 */
export function positionOf(segment: Segment, offset: Offset): number {
  if (segment.size === 0) return 0
  const { position } = lookupOffset(segment, offset)
  const found = position > 0 ? walkTo(segment, offset, position) : null
  return found !== null && found.problem === null ? found.position : walkFromStart(segment, offset).position
}

/**
 * The log end offset after truncating this segment to `offset`: the end of the last batch that lies entirely below it. Throws DiskError,
 * CorruptLogError.
 */
export function endBelow(segment: Segment, offset: Offset): Offset {
  const { position } = lookupOffset(segment, offset - 1)
  const found = position > 0 ? walkTo(segment, offset, position) : null
  return found !== null && found.problem === null && found.end > segment.baseOffset ? found.end : walkFromStart(segment, offset).end
}

/** `end` is the offset after the last batch that was skipped, or the segment's base offset if there was none. */
interface Walked {
  readonly position: number
  readonly problem: string | null
  readonly end: Offset
}

function walkFromStart(segment: Segment, offset: Offset): Walked {
  const walked = walkTo(segment, offset, 0)
  // The position of `offset` is known even if its own batch is unreadable.
  if (walked.problem !== null && walked.end !== offset)
    throw new CorruptLogError(segment.logPath, walked.position, segment.baseOffset, walked.problem)
  return walked
}

function walkTo(segment: Segment, offset: Offset, from: number): Walked {
  let end = segment.baseOffset
  const scan = scanBatches({ from, until: segment.size, checkCrc: false, windowBytes: lookupWindowBytes }, (header, position) => {
    if (header.lastOffset >= offset)
      return position === from && from > 0 && header.baseOffset > offset ? { problem: indexMismatch } : 'stop'
    end = header.lastOffset + 1
    return 'continue'
  })
  const { position, problem } = from < segment.size ? runNow(scan, segment.file()) : { position: from, problem: null }
  return { position, problem, end }
}

/**
 * Looks up `offset` in the offset index. Returns the segment's start if the entry is unreadable or points outside the segment. Throws
 * DiskError.
 */
export function lookupOffset(
  segment: Segment,
  offset: Offset,
): { readonly offset: Offset; readonly position: number; readonly isInvalid: boolean } {
  const entry = nullIfCorrupt(() => segment.index.lookup(offset))
  const isInvalid = entry === null || (entry.position > 0 && entry.position >= segment.size)
  return isInvalid ? { offset: segment.baseOffset, position: 0, isInvalid } : { ...entry, isInvalid }
}

/**
 * The offset at which a search for `timestamp` starts: a verified time index entry, or the base offset. Throws DiskError, CorruptLogError.
 */
export function offsetBefore(segment: Segment, timestamp: Int64): Offset {
  return (
    verifiedTimeEntry(
      segment,
      nullIfCorrupt(() => segment.timeIndex.lookup(toInt64(BigInt(timestamp) - 1n))),
    )?.offset ?? segment.baseOffset
  )
}

/** Returns the entry, or null if its batch is missing or has a different max timestamp. */
export function verifiedTimeEntry(segment: Segment, entry: TimeIndexEntry | null): TimeIndexEntry | null {
  if (entry === null || (entry.timestamp < 0 && entry.offset === segment.baseOffset)) return entry
  const header = Buffer.allocUnsafe(batchHeaderBytes)
  const position = nullIfCorrupt(() => positionOf(segment, entry.offset))
  const read = position === null ? 0 : segment.file().read(position, header)
  return read === header.length && exactInt64At(header, maxTimestampAtByte) === entry.timestamp ? entry : null
}
