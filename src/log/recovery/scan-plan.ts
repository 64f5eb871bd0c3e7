/**
 * Decides which segments of a log a start scans. A scan verifies every batch from its first segment to the end of the log, and rebuilds
 * their indexes, leader epochs and producer state.
 *
 * Promise: the scan includes every segment that a crash may have left incomplete or that is known to need repair, and begins no earlier,
 * so an intact log is not scanned after a clean shutdown. A crash during the scan makes the next start repeat it. Corruption in the other
 * segments stays unnoticed until a read or the scrubber finds it.
 */
import { assert } from '../../base/assert.ts'
import type { Epoch, Offset } from '../../base/units.ts'
import { NONE_STORED } from '../options.ts'
import type { SegmentEnd } from '../segments/segment.ts'

/** A segment is named by its position in `baseOffsets`. */
export interface ScanFacts {
  /** In ascending order, and not empty. */
  readonly baseOffsets: readonly Offset[]
  /** Batches and indexes are durable below this offset. NONE_STORED if the checkpoint has no entry for the log. */
  readonly recoveryPoint: Offset
  readonly cleanShutdown: boolean
  /** The log is small and critical, so every start scans all of it. */
  readonly verifyAll: boolean
  /** The log has records, and its leader epoch checkpoint is missing, unreadable or wrong. */
  readonly lacksEpochs: boolean
  /** The first segment with a missing or invalid index, or Infinity. */
  readonly firstWithInvalidIndex: number
  /** The first segment that is marked as corrupt, or Infinity. */
  readonly firstMarked: number
}

/** The reason for the first segment of a scan. */
export type ScanSituation =
  /** The log is always scanned from its start. */
  | 'verify-all'
  /** Only a scan from the start can rebuild the leader epochs. */
  | 'lost-epochs'
  /** A flushed segment needs new indexes. */
  | 'invalid-index'
  /** A flushed segment was corrupt. The scan finds its corrupt ranges again, or finds that it was restored. */
  | 'marked-corrupt'
  /** The segment holds the recovery point, so it is the first that a crash can have damaged. */
  | 'unflushed'

export interface ScanPlan {
  readonly situation: ScanSituation
  readonly firstSegment: number
  /** If it is below the stored recovery point, it must be stored before the scan begins. */
  readonly recoveryPoint: Offset
}

/** Whether the log needs no scan, provided that `classifyCleanEnd` confirms its end. */
export function seemsCleanlyClosed(facts: ScanFacts): boolean {
  if (!facts.cleanShutdown) return false
  if (facts.verifyAll || facts.lacksEpochs) return false
  return facts.firstWithInvalidIndex === Infinity && facts.firstMarked === Infinity
}

export type CleanEnd =
  /** The log ends as it was closed. */
  | 'confirmed'
  /** The last batches are invalid, or the log does not end at its recovery point. It needs a scan. */
  | 'unexpected-end'
  /** The epoch checkpoint, which has no checksum, contradicts the last batch. The log needs a scan with `lacksEpochs`. */
  | 'wrong-epoch'

/** `checkpointedEpoch` is the epoch that the checkpoint gives to the last offset. */
export function classifyCleanEnd(end: SegmentEnd, recoveryPoint: Offset, checkpointedEpoch: Epoch): CleanEnd {
  if (end.problem !== null) return 'unexpected-end'
  // No CRC covers a batch's base offset. And a log that failed to open was not closed, even if its directory was.
  if (end.nextOffset !== recoveryPoint) return 'unexpected-end'
  const hasEpoch = end.leaderEpoch >= 0
  return hasEpoch && end.leaderEpoch !== checkpointedEpoch ? 'wrong-epoch' : 'confirmed'
}

export function planScan(facts: ScanFacts): ScanPlan {
  const plan = choosePlan(facts)
  assertPromise(facts, plan)
  return plan
}

function choosePlan(facts: ScanFacts): ScanPlan {
  const { recoveryPoint, firstWithInvalidIndex, firstMarked } = facts
  // The next start scans everything too, so the recovery point can stay.
  if (facts.verifyAll) return { situation: 'verify-all', firstSegment: 0, recoveryPoint }
  if (facts.lacksEpochs) return { situation: 'lost-epochs', firstSegment: 0, recoveryPoint: recoveryPointForRebuild(facts, 0) }

  const unflushed = firstUnflushed(facts)
  const firstSegment = Math.min(unflushed, firstWithInvalidIndex, firstMarked)
  if (firstSegment === unflushed) return { situation: 'unflushed', firstSegment, recoveryPoint }
  // A marker stays until its segment is intact, and so repeats an interrupted scan by itself. A half-written index may look valid.
  const lowered = recoveryPointForRebuild(facts, firstWithInvalidIndex)
  return { situation: firstSegment === firstMarked ? 'marked-corrupt' : 'invalid-index', firstSegment, recoveryPoint: lowered }
}

function firstUnflushed({ baseOffsets, recoveryPoint, cleanShutdown }: ScanFacts): number {
  // A clean shutdown has flushed everything. Without a recovery point to confirm the log's end, the last segment is scanned.
  if (cleanShutdown && recoveryPoint === NONE_STORED) return baseOffsets.length - 1
  const holder = baseOffsets.findLastIndex((it) => it <= recoveryPoint)
  return Math.max(0, holder)
}

/**
 * The recovery point that makes a start after a crash scan `segment` again, because rebuilt indexes are not durable yet. It changes only if
 * it lies in a later segment.
 */
export function recoveryPointForRebuild(log: Pick<ScanFacts, 'baseOffsets' | 'recoveryPoint'>, segment: number): Offset {
  const [baseOffset = Infinity, nextBaseOffset = Infinity] = log.baseOffsets.slice(segment)
  return nextBaseOffset <= log.recoveryPoint ? baseOffset : log.recoveryPoint
}

export function assertPromise(facts: ScanFacts, { firstSegment, recoveryPoint }: ScanPlan): void {
  const baseOffset = facts.baseOffsets[firstSegment]
  assert(baseOffset !== undefined, 'the scan begins at no segment')
  assert(recoveryPoint <= facts.recoveryPoint, 'the scan raises the recovery point')
  if (firstSegment === 0) return
  assert(firstSegment <= Math.min(facts.firstWithInvalidIndex, facts.firstMarked), 'the scan skips a segment that needs repair')
  assert(facts.cleanShutdown || baseOffset <= facts.recoveryPoint, 'the scan skips unflushed batches')
}
