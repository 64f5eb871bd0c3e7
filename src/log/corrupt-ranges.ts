import { type Disk, DiskError } from '../base/ports.ts'
import type { Offset } from '../base/units.ts'
import type { CorruptLogError } from './outcomes.ts'
import { segmentSuffix } from './segments/segment.ts'

/** Unreadable records that loading has left in place. They begin at `error.validUntil`, and at `error.position` in their file. */
export interface CorruptRange {
  readonly error: CorruptLogError
  /** The offset of the next valid batch. */
  readonly endOffset: Offset
}

/** The corruption that affects a log's retained records. */
export interface Corruption {
  readonly path: string
  readonly startOffset: Offset
  /** All records from this offset on are readable. Null if a read has found the corruption, because a read stops at its beginning. */
  readonly endOffset: Offset | null
}

/**
 * An empty file beside a corrupt segment. It makes each startup verify the segment, and keeps recovery from truncating the segment's invalid
 * bytes as a torn write. Kafka ignores it.
 */
export function corruptMarkerOf(logPath: string): string {
  return `${logPath.slice(0, -segmentSuffix.log.length)}.corrupt`
}

/** Throws DiskError. */
export function markCorrupt(disk: Disk, logPath: string): void {
  if (!disk.exists(corruptMarkerOf(logPath))) disk.replaceSmallSync(corruptMarkerOf(logPath), Buffer.alloc(0))
}

/** The known corruption of one log. A finding stops counting when the log start offset passes it. */
export class CorruptRanges {
  private ranges: readonly CorruptRange[]
  /** The highest offset at which a read has failed outside `ranges`. */
  private failedRead: { readonly path: string; readonly offset: Offset } | null = null

  /** `ranges` are in offset order. */
  constructor(ranges: readonly CorruptRange[]) {
    this.ranges = ranges
  }

  /** Records a finding of a read or scrub. The marker is best effort: without it, the next read finds the corruption again. */
  add(disk: Disk, error: CorruptLogError, logStartOffset: Offset): void {
    if (this.ranges.some((it) => it.error.path === error.path && it.error.position === error.position)) return
    const offset = Math.max(error.validUntil, logStartOffset)
    if (offset > (this.failedRead?.offset ?? -1)) this.failedRead = { path: error.path, offset }
    try {
      if (error.path.endsWith(segmentSuffix.log)) markCorrupt(disk, error.path)
    } catch (failure) {
      if (!(failure instanceof DiskError)) throw failure
    }
  }

  truncateTo(offset: Offset): void {
    this.ranges = this.ranges.filter((it) => it.error.validUntil < offset)
  }

  /** The range that holds `offset`, or else the next one. */
  atOrAfter(offset: Offset): CorruptRange | undefined {
    return this.ranges.find((it) => it.endOffset > offset)
  }

  has(logPath: string): boolean {
    return this.failedRead?.path === logPath || this.ranges.some((it) => it.error.path === logPath)
  }

  from(logStartOffset: Offset): Corruption | null {
    const ranges = this.ranges.filter((it) => it.endOffset > logStartOffset)
    const endOffset = ranges.at(-1)?.endOffset ?? logStartOffset
    const read = this.failedRead !== null && this.failedRead.offset >= endOffset ? this.failedRead : null
    const first = ranges[0]?.error
    if (first === undefined) return read === null ? null : { path: read.path, startOffset: read.offset, endOffset: null }
    return { path: first.path, startOffset: Math.max(first.validUntil, logStartOffset), endOffset: read === null ? endOffset : null }
  }

  /** The offset after the last valid batch of a log that ends at `logEndOffset`. */
  validEnd(logEndOffset: Offset): Offset {
    return this.ranges.reduceRight((end, it) => (it.endOffset === end ? it.error.validUntil : end), logEndOffset)
  }
}
