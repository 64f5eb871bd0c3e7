/**
 * Decides what a worker does with an offset that a fetch has acquired for it.
 *
 * Promise:
 * 1. An offset is acknowledged as a gap only if the response shows that it holds no record. The broker archives a gap for good.
 * 2. A job does not start after the broker has confirmed to this session that it is finished.
 * 3. A job that has started in an earlier session takes over the new lock only if it is the same attempt of the same record. Its outcome
 *    therefore finishes no other record, also after an unclean election has reused the offset.
 *
 * That holds for late responses, leader changes, overlapping ranges, and corrupt or missing batches. It does not prevent every repeat: a
 * job whose outcome was not confirmed may run again.
 */
import { assert } from '../../base/assert.ts'
import type { OffsetRange } from '../../base/offset-ranges.ts'
import type { Epoch } from '../../base/units.ts'

/** With the offset, the leader epoch of its batch identifies a record on every replica. */
interface RecordIdentity {
  readonly leaderEpoch: Epoch
}

export interface DeliveryFacts {
  /** The broker has confirmed a final outcome of this offset while the fetch was in flight. */
  readonly isConfirmed: boolean
  /** The broker's count, which includes this delivery. */
  readonly deliveryCount: number
  /** Null for a transaction marker or a compacted record. An error if the batch is corrupt or missing. */
  readonly found: RecordIdentity | Error | null
  /** The job at this offset that has lost its session and awaits a claim. Its record is null once it is over. */
  readonly detached: { readonly deliveryCount: number; readonly record: RecordIdentity | null } | undefined
}

/** In the last three situations the detached job, if there is one, has lost its lock. */
export type DeliverySituation =
  /** The response is older than the confirmation, so the broker holds no lock any more. The worker ignores the offset. */
  | 'already-finished'
  /** The broker has forgotten the detached job's delivery, and repeats it. That job gets the lock, and no handler starts. */
  | 'same-attempt'
  /** The record goes to the handler. */
  | 'new-attempt'
  /** The worker acknowledges a gap. */
  | 'no-record'
  /** A job may exist, so the worker releases the offset as a failed attempt. */
  | 'unreadable'

/**
 * The acquired ranges of a response, ascending and with each offset once. The batches are read in one pass, so a repeated offset would
 * seem to have no record.
 */
export function distinctRanges<Range extends OffsetRange>(ranges: readonly Range[]): Range[] {
  const distinct: Range[] = []
  let next = 0
  for (const range of ranges.toSorted((a, b) => a.firstOffset - b.firstOffset)) {
    const firstOffset = Math.max(range.firstOffset, next)
    if (firstOffset > range.lastOffset) continue
    distinct.push({ ...range, firstOffset })
    next = range.lastOffset + 1
  }
  return distinct
}

export function classifyDelivery({ isConfirmed, deliveryCount, found, detached }: DeliveryFacts): DeliverySituation {
  if (isConfirmed) return 'already-finished'
  if (found === null) return 'no-record'
  if (found instanceof Error) return 'unreadable'
  if (detached === undefined) return 'new-attempt'
  // With another count, the detached job's attempt has ended on the broker, or the broker has lost earlier ones.
  if (detached.deliveryCount !== deliveryCount) return 'new-attempt'
  if (detached.record?.leaderEpoch !== found.leaderEpoch) return 'new-attempt'
  return 'same-attempt'
}

/** Checks the job that holds the offset's lock after the worker has acted. */
export function assertMayHold(
  { isConfirmed, deliveryCount, found }: DeliveryFacts,
  job: { readonly deliveryCount: number; readonly state: string; readonly outcome: string },
): void {
  assert(!isConfirmed, 'a job is held again after its confirmation')
  assert(job.deliveryCount === deliveryCount, 'a job holds the lock of another attempt')
  if (job.state === 'finished' && job.outcome === 'gap') assert(found === null, 'a job is acknowledged as a gap')
}
