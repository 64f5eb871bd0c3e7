import type { Offset } from '../../base/units.ts'
import type { LogConfig } from '../log-config.ts'
import type { Instant } from '../segments/arrival-times.ts'
import { relativeOffsetMax, type Segment } from '../segments/segment.ts'
import { offsetIndexEntryBytes } from '../segments/offset-index.ts'
import { timeIndexEntryBytes } from '../segments/time-index.ts'

/**
 * Groups adjacent segments for merging (Cleaner.groupSegmentsBySize). A group must fit within segment.bytes, segment.index.bytes and the
 * relative offset range of an index. `end` is the offset after the last segment. Throws DiskError.
 */
export function groupSegments(segments: readonly Segment[], end: Offset, config: LogConfig, now: Instant): readonly (readonly Segment[])[] {
  const groups: Segment[][] = []
  let sizes = { log: 0, index: 0, timeIndex: 0 }
  for (const [i, segment] of segments.entries()) {
    const group = groups.at(-1)
    const first = group?.[0]
    const joined = {
      log: sizes.log + segment.size,
      index: sizes.index + segment.index.file.entries * offsetIndexEntryBytes,
      timeIndex: sizes.timeIndex + segment.timeIndex.file.entries * timeIndexEntryBytes,
    }
    const lastOffset = (segments[i + 1]?.baseOffset ?? end) - 1
    const fits =
      joined.log <= config.segmentBytes && joined.index <= config.segmentIndexBytes && joined.timeIndex <= config.segmentIndexBytes
    const inRange = first !== undefined && (segment.size === 0 || lastOffset - first.baseOffset <= relativeOffsetMax)
    if (group !== undefined && fits && inRange && !delaysRetention(group, segment, config, now)) {
      group.push(segment)
      sizes = joined
      continue
    }
    groups.push([segment])
    sizes = {
      log: segment.size,
      index: segment.index.file.entries * offsetIndexEntryBytes,
      timeIndex: segment.timeIndex.file.entries * timeIndexEntryBytes,
    }
  }
  return groups
}

/**
 * A segment expires with its newest record. If every pass merged the oldest segment with new ones, retention.ms would never delete it.
 * A merged segment therefore spans no more time than segment.ms and retention.ms.
 */
function delaysRetention(
  group: readonly Segment[],
  next: Segment,
  { cleanupDelete, retentionMs, segmentMs }: LogConfig,
  now: Instant,
): boolean {
  if (!cleanupDelete || retentionMs < 0 || next.size === 0) return false
  const oldest = group.find((it) => it.size > 0)
  if (oldest === undefined) return false
  // Unlike the first arrival, a timestamp survives a restart exactly, so repeated passes cannot extend the span.
  const timestamp = oldest.readFirstTimestamp()
  return next.retentionTimestamp(now) - (timestamp >= 0 ? timestamp : oldest.arrival.first) > Math.min(segmentMs, retentionMs)
}
