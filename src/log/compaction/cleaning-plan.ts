import type { Millis, Offset, Timestamp } from '../../base/units.ts'
import type { LocalLog } from '../local-log.ts'
import type { CompactionLimits } from '../log-config.ts'
import type { Segment } from '../segments/segment.ts'

/** The range of a log that can be cleaned now (LogToClean). */
export interface CleaningPlan {
  /** Below this offset, no two records have the same key. */
  readonly firstDirtyOffset: Offset
  /** The base offset of the first segment that must not be cleaned yet. */
  readonly firstUncleanableOffset: Offset
  /** Bytes of segments below the first dirty offset. */
  readonly cleanBytes: number
  /** Bytes of segments between the two offsets. */
  readonly cleanableBytes: number
  /** cleanable / (clean + cleanable), from 0 to 1. */
  readonly dirtyRatio: number
  /** The value that `firstUncleanableOffset` would have without open transactions and uncommitted records. */
  readonly eligibleEndOffset: Offset
  /** Bytes of segments between `firstUncleanableOffset` and `eligibleEndOffset`. */
  readonly blockedBytes: number
  /** The first batch of a closed, dirty segment is older than max.compaction.lag.ms. */
  readonly isOverdue: boolean
  /** The same for the active segment. */
  readonly isActiveOverdue: boolean
}

/**
 * Computes the cleanable range (LogCleanerManager.cleanableOffsets). The range ends before the active segment, at or below the last stable
 * offset, and before the first segment with a record younger than min.compaction.lag.ms. Throws DiskError.
 */
export function planCleaning(log: LocalLog, highWatermark: Offset, now: Timestamp, limits: CompactionLimits = log.config): CleaningPlan {
  const firstDirtyOffset = firstDirty(log)
  const eligibleEndOffset = Math.min(log.active.baseOffset, tooYoungFrom(log, firstDirtyOffset, now, limits))
  const uncleanableFrom = Math.max(firstDirtyOffset, Math.min(eligibleEndOffset, log.lastStableOffset(highWatermark)))
  const firstUncleanableOffset = segmentStart(log, uncleanableFrom)
  const cleanBytes = bytesBetween(log, 0, firstDirtyOffset)
  const cleanableBytes = bytesBetween(log, Math.min(firstDirtyOffset, firstUncleanableOffset), firstUncleanableOffset)
  const total = cleanBytes + cleanableBytes
  return {
    firstDirtyOffset,
    firstUncleanableOffset,
    cleanBytes,
    cleanableBytes,
    dirtyRatio: total === 0 ? 0 : cleanableBytes / total,
    eligibleEndOffset,
    blockedBytes: bytesBetween(log, firstUncleanableOffset, eligibleEndOffset),
    isOverdue: isOverdue(log, dirtySegments(log, firstDirtyOffset), now),
    isActiveOverdue: firstDirtyOffset < log.logEndOffset && isOverdue(log, [log.active], now),
  }
}

/** A checkpointed offset outside the log's range is ignored. */
function firstDirty(log: LocalLog): Offset {
  const { cleanedOffset } = log
  return cleanedOffset === null || cleanedOffset < log.logStartOffset || cleanedOffset > log.logEndOffset
    ? log.logStartOffset
    : cleanedOffset
}

/** The base offset of the segment that holds `offset`; that of the active segment for offsets beyond the log end. */
export function segmentStart(log: LocalLog, offset: Offset): Offset {
  return log.segments[log.segmentIndexFor(offset)]?.baseOffset ?? 0
}

function tooYoungFrom(log: LocalLog, firstDirtyOffset: Offset, now: Timestamp, limits: CompactionLimits): Offset {
  const lag: Millis = Math.max(limits.minCompactionLagMs, 0)
  if (lag === 0) return Infinity
  const instant = log.instantAt(now)
  return dirtySegments(log, firstDirtyOffset).find((segment) => segment.retentionTimestamp(instant) > now - lag)?.baseOffset ?? Infinity
}

function isOverdue(log: LocalLog, segments: readonly Segment[], now: Timestamp): boolean {
  const lag: Millis = Math.max(log.config.maxCompactionLagMs, 0)
  if (now - lag <= 0) return false
  return segments.some((segment) => {
    const first = segment.size === 0 ? -1 : segment.readFirstTimestamp()
    return first > 0 && first < now - lag
  })
}

function dirtySegments(log: LocalLog, firstDirtyOffset: Offset): readonly Segment[] {
  return log.segments.slice(log.segmentIndexFor(firstDirtyOffset), -1)
}

/** The segments that overlap [from, to). */
export function segmentsBetween(log: LocalLog, from: Offset, to: Offset): readonly Segment[] {
  if (to <= from) return []
  const first = log.segmentIndexFor(from)
  return log.segments.slice(first).filter((segment) => segment.baseOffset < to)
}

function bytesBetween(log: LocalLog, from: Offset, to: Offset): number {
  return segmentsBetween(log, from, to).reduce((sum, segment) => sum + segment.size, 0)
}
