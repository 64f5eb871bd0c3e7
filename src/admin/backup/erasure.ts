// Decides when a partition is copied again, so that the values that compaction has erased leave the backups. Pure.
import type { Millis, Offset, Timestamp } from '../../base/units.ts'
import type { CompactionState } from '../../protocol/compaction-state.ts'
import type { Continuation } from './manifest.ts'

/** A run that starts this long after the leader has erased a value does not keep it. */
export const erasureMsMax: Millis = 7 * 24 * 3_600_000
/** A smaller copy is renewed as soon as the log has removed one of its tombstones. */
const smallCopyBytesMax = 1024 * 1024
/** The age of a copy that is dated further in the future is unknown. */
const clockSkewMsMax: Millis = 3_600_000

export interface EarlierCopy {
  readonly last: Continuation
  readonly baseOffset: Offset
  readonly sizeBytes: number
  /** The topic's present policy. */
  readonly isCompacted: boolean
}

/** `compaction` is null for Kafka, which does not say whether it has cleaned a log. */
export function needsRenewal(copy: EarlierCopy, compaction: CompactionState | null, now: Timestamp): boolean {
  const { origin, compactionId, nextOffset } = copy.last
  const isOld = origin === undefined || now - origin.at >= erasureMsMax || origin.at - now > clockSkewMsMax
  if (compaction === null) return copy.isCompacted && isOld
  // An unchanged offset proves nothing while cleaning goes on: a pass may have been in progress, and each replica has its own.
  const cleanedBefore = copy.isCompacted ? 0 : (origin?.cleanedBelow ?? 0)
  if (compaction.cleanedBelow <= Math.max(copy.baseOffset, cleanedBefore)) return false
  const hasRemovedTombstone = compactionId >= 0 && compactionId !== compaction.id && compaction.removedBelow <= nextOffset
  return isOld || (hasRemovedTombstone && copy.sizeBytes <= smallCopyBytesMax)
}
