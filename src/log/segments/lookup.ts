import { exactInt64At, type Int64, toInt64 } from '../../base/int64.ts'
import type { Offset } from '../../base/units.ts'
import { batchHeaderBytes, maxTimestampAtByte } from '../../protocol/records/batch-header.ts'
import { CorruptLogError } from '../outcomes.ts'
import { lookupWindowBytes, runNow, scanBatches } from './scan.ts'
import type { Segment } from './segment.ts'
import { readable } from './segment-parts.ts'
import type { TimeIndexEntry } from './time-index.ts'

/** Where things are in a segment. Its indexes say so, and are believed only where the log bears them out: else it is walked from its beginning. */

export const ledAstray = 'an index leads to where its log has something else'

/** Byte at which the first batch begins that holds `offset` or comes after it; `size` when there is none. Throws DiskError, CorruptLogError. */
export function positionOf(segment: Segment, offset: Offset): number {
  if (segment.size === 0) return 0
  const { position } = indexedPlace(segment, offset)
  const found = position > 0 ? walkTo(segment, offset, position) : null
  return found !== null && found.problem === null ? found.position : walkFromStart(segment, offset).position
}

/** Where the log ends when it is cut at `offset` within this segment: behind the last batch that lies wholly below. Throws DiskError, CorruptLogError. */
export function endBelow(segment: Segment, offset: Offset): Offset {
  const { position } = indexedPlace(segment, offset - 1)
  const found = position > 0 ? walkTo(segment, offset, position) : null
  return found !== null && found.problem === null && found.end > segment.baseOffset ? found.end : walkFromStart(segment, offset).end
}

/** `end`: behind the last batch that was passed; the base offset when there was none. */
interface Walked {
  readonly position: number
  readonly problem: string | null
  readonly end: Offset
}

function walkFromStart(segment: Segment, offset: Offset): Walked {
  const walked = walkTo(segment, offset, 0)
  if (walked.problem !== null) throw new CorruptLogError(segment.logPath, walked.position, segment.baseOffset, walked.problem)
  return walked
}

function walkTo(segment: Segment, offset: Offset, from: number): Walked {
  let end = segment.baseOffset
  const scan = scanBatches({ from, until: segment.size, checkCrc: false, windowBytes: lookupWindowBytes }, (header, position) => {
    if (header.lastOffset >= offset) return position === from && from > 0 && header.baseOffset > offset ? { problem: ledAstray } : 'stop'
    end = header.lastOffset + 1
    return 'continue'
  })
  const { position, problem } = from < segment.size ? runNow(scan, segment.file()) : { position: from, problem: null }
  return { position, problem, end }
}

/** What the index has for an offset; the beginning where it leads out of the segment. Throws DiskError. */
export function indexedPlace(
  segment: Segment,
  offset: Offset,
): { readonly offset: Offset; readonly position: number; readonly isAstray: boolean } {
  const entry = readable(() => segment.index.lookup(offset))
  const isAstray = entry === null || (entry.position > 0 && entry.position >= segment.size)
  return isAstray ? { offset: segment.baseOffset, position: 0, isAstray } : { ...entry, isAstray }
}

/** From where on to look for what is newer than a timestamp: an entry of the time index, if the log has what it says. Throws DiskError, CorruptLogError. */
export function offsetBefore(segment: Segment, timestamp: Int64): Offset {
  return (
    confirmed(
      segment,
      readable(() => segment.timeIndex.lookup(toInt64(BigInt(timestamp) - 1n))),
    )?.offset ?? segment.baseOffset
  )
}

/** Null: the batch that the entry names has another timestamp, or is not there. */
export function confirmed(segment: Segment, entry: TimeIndexEntry | null): TimeIndexEntry | null {
  if (entry === null || (entry.timestamp < 0 && entry.offset === segment.baseOffset)) return entry
  const header = Buffer.allocUnsafe(batchHeaderBytes)
  const place = readable(() => positionOf(segment, entry.offset))
  const read = place === null ? 0 : segment.file().read(place, header)
  return read === header.length && exactInt64At(header, maxTimestampAtByte) === entry.timestamp ? entry : null
}
