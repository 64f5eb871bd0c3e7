import type { Millis, Offset, Timestamp } from '../../base/units.ts'
import type { LocalLog } from '../local-log.ts'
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
  /** A dirty segment is older than max.compaction.lag.ms. */
  readonly isOverdue: boolean
}

/** Whether the log qualifies for cleaning (LogCleanerManager.grabFilthiestCompactedLog). */
export function isDueForCleaning(plan: CleaningPlan, minCleanableDirtyRatio: number): boolean {
  if (plan.cleanableBytes === 0) return false
  return plan.isOverdue || plan.dirtyRatio > minCleanableDirtyRatio
}

/**
 * Computes the cleanable range (LogCleanerManager.cleanableOffsets). The range ends before the active segment, at or below the last stable
 * offset, and before the first segment with a record younger than min.compaction.lag.ms. Throws DiskError.
 */
export function planCleaning(log: LocalLog, highWatermark: Offset, now: Timestamp): CleaningPlan {
  const firstDirtyOffset = firstDirty(log)
  const uncleanableFrom = Math.max(
    firstDirtyOffset,
    Math.min(log.active.baseOffset, log.lastStableOffset(highWatermark), tooYoungFrom(log, firstDirtyOffset, now)),
  )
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
    isOverdue: isOverdue(log, firstDirtyOffset, now),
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

function tooYoungFrom(log: LocalLog, firstDirtyOffset: Offset, now: Timestamp): Offset {
  const lag: Millis = Math.max(log.config.minCompactionLagMs, 0)
  if (lag === 0) return Infinity
  return dirtySegments(log, firstDirtyOffset).find((segment) => segment.retentionTimestamp() > now - lag)?.baseOffset ?? Infinity
}

function isOverdue(log: LocalLog, firstDirtyOffset: Offset, now: Timestamp): boolean {
  const lag: Millis = Math.max(log.config.maxCompactionLagMs, 0)
  if (now - lag <= 0) return false
  return dirtySegments(log, firstDirtyOffset).some((segment) => {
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
