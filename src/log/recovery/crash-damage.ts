/**
 * Decides whether the damage that a scan finds in a log is the result of a crash, and may be removed, or is corruption. There are three
 * kinds of damage: invalid bytes in a segment, an offset gap between two segments, and a log that ends too early.
 *
 * Promise: no retained record below the recovery point is removed, and no offset below it is assigned again. Above it, the log ends at the
 * damage only if the crash explains it: a power loss explains any damage, and a process crash only an incomplete last write. Any other
 * loss of records is corruption: the files stay, and the log reports it or refuses to open.
 *
 * Above the recovery point, three faults pass for a crash, and the log ends before them: corruption together with a power loss, the loss of
 * whole batches at the end of the log, and a gap in a compacted log that the cleaner cannot have left. Below it, a gap passes for compaction
 * until a read reaches it.
 */
import { assert } from '../../base/assert.ts'
import type { Offset } from '../../base/units.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { relativeOffsetMax } from '../segments/segment.ts'

export interface DamageFacts {
  /** The offset after the last valid batch or corrupt range before the damage. */
  readonly logEndOffset: Offset
  /** The base offset of the first segment after the damage, or Infinity. */
  readonly nextBaseOffset: Offset
  /** The records below this offset were fsynced, so no crash can have damaged them. */
  readonly recoveryPoint: Offset
  /** Odradek wrote the log last, and the machine has not rebooted since. The page cache then has every completed write. */
  readonly hasAllWrites: boolean
}

export interface InvalidBytesFacts extends DamageFacts {
  /** An earlier process found the segment corrupt. */
  readonly isMarkedCorrupt: boolean
}

export type InvalidBytes =
  /** The next segment continues the log, so the bytes are remains of a truncation. Only they are removed. */
  | 'superseded'
  /** The bytes were fsynced, so they are corrupt. */
  | 'below-recovery-point'
  /** No power loss explains the bytes. They are removed if they are an incomplete last write (`isTornWrite`), and are otherwise corrupt. */
  | 'torn-or-corrupt'
  /** A power loss can leave anything in place of unflushed bytes. The log ends before them. */
  | 'unflushed'

export function classifyInvalidBytes(facts: InvalidBytesFacts): InvalidBytes {
  if (facts.logEndOffset === facts.nextBaseOffset) return 'superseded'
  if (facts.logEndOffset < facts.recoveryPoint) return 'below-recovery-point'
  if (facts.hasAllWrites) return 'torn-or-corrupt'
  // A later power loss must not turn known corruption into a reason to truncate the valid batches after it.
  if (facts.isMarkedCorrupt) return 'torn-or-corrupt'
  return 'unflushed'
}

/** The valid batches of a segment end at `logEndOffset`, below `nextBaseOffset`. */
export interface GapFacts extends DamageFacts {
  /** The segment before the gap is marked as corrupt, or the scan has found it so. */
  readonly followsCorruption: boolean
  /** The log is not known to be compacted. */
  readonly isContiguous: boolean
  /** The cleaner has compacted the log below this offset. Null if it has no checkpoint for the log. */
  readonly cleanedOffset: Offset | null
}

export type SegmentGap =
  /** Records are lost, and no crash explains that. The gap is treated like corrupt bytes. */
  | 'corrupt'
  /** No crash has caused the gap, and compaction may have. The log continues. If records are lost, a read of them reports that. */
  | 'not-from-crash'
  /**
   * The segment has lost unflushed batches, although a later one reached the disk. The log ends before the gap. If that end is below the
   * recovery point, `hasLostDurableEnd` then reports corruption.
   */
  | 'unflushed'

export function classifyGap(facts: GapFacts): SegmentGap {
  const { logEndOffset, nextBaseOffset } = facts
  if (facts.followsCorruption) return facts.isContiguous ? 'corrupt' : 'not-from-crash'
  if (nextBaseOffset <= facts.recoveryPoint) return 'not-from-crash'
  // Apache Kafka's cleaner leaves gaps between segments.
  if (nextBaseOffset <= (facts.cleanedOffset ?? 0)) return 'not-from-crash'
  // One segment cannot have held that many offsets. A follower has rolled it to copy a compacted log.
  if (nextBaseOffset - logEndOffset > relativeOffsetMax) return 'not-from-crash'
  // A process crash loses no completed write. In a compacted log, the next start could not distinguish this gap from the cleaner's.
  if (facts.hasAllWrites && facts.isContiguous) return 'corrupt'
  return 'unflushed'
}

/** Whether the log lacks fsynced records at its end, which is corruption. Records below the checkpointed `logStartOffset` were deleted. */
export function hasLostDurableEnd(logEndOffset: Offset, recoveryPoint: Offset, logStartOffset: Offset): boolean {
  return Math.max(logEndOffset, logStartOffset) < recoveryPoint
}

export interface CorruptTailFacts extends Pick<DamageFacts, 'logEndOffset' | 'recoveryPoint'> {
  readonly cleanShutdown: boolean
  /** The size of the corrupt bytes at the end of the last segment. */
  readonly bytes: number
  /** The header with which they begin, if they have one. Its CRC does not match. */
  readonly header: Pick<BatchHeader, 'sizeBytes' | 'recordCount' | 'lastOffsetDelta'> | null
}

/** The offset at which a log continues after a corrupt tail. Consumers may have read the tail, and would skip new records at its offsets. */
export function endOfCorruptTail(facts: CorruptTailFacts): Offset {
  const { logEndOffset, recoveryPoint } = facts
  // A cleanly closed log ended exactly at its recovery point.
  if (facts.cleanShutdown && recoveryPoint > logEndOffset) return recoveryPoint
  return Math.max(recoveryPoint, logEndOffset + recordsAtMost(facts))
}

/** The header counts only if three of its fields agree with each other and with the file. Otherwise each byte counts as a record. */
function recordsAtMost({ header, bytes }: CorruptTailFacts): number {
  if (header?.sizeBytes !== bytes) return bytes
  return header.recordCount === header.lastOffsetDelta + 1 ? header.recordCount : bytes
}

/** Call it before a crash's damage is removed, with the first offset that the removed bytes could hold. */
export function assertUnflushed(offset: Offset, recoveryPoint: Offset): void {
  assert(offset >= recoveryPoint, 'recovery removes records below the recovery point')
}

/** Call it with the end of the loaded log. */
export function assertNoOffsetReused(logEndOffset: Offset, recoveryPoint: Offset): void {
  assert(logEndOffset >= recoveryPoint, 'the log would assign offsets below its recovery point again')
}
