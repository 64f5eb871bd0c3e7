// Decides when a released record is due, and whether it waits in memory or in its queue's timer topic.
import type { Millis } from '../../../base/units.ts'
import { backoffOf } from '../../../protocol/retry-backoff.ts'
import { attemptsOf, hasFailed, type InFlightRange } from './in-flight-records.ts'
import type { JobCopy, SharePartitionSettings } from './types.ts'
import { dueTimeOf, restartTimeOf } from './waiting-records.ts'

/** A longer back-off is worth a copy, which keeps its due time through a leader change. */
const MEMORY_BACKOFF_MS_MAX: Millis = 60_000

/** Whether the range may wait in the timer topic. A suspect may not, because its copy would return as an ordinary job. */
export function mayCopy({ retry }: InFlightRange, settings: SharePartitionSettings): boolean {
  if (retry === null || retry.isUncopyable === true || retry.cause === 'lost') return false
  return retry.cause === 'requested' || settings.copiesBackoffs === true
}

/** Whether it should do so although memory is free. A restarted back-off stays, because a worker may still run and claim the record. */
export function needsCopy(range: InFlightRange, settings: SharePartitionSettings): boolean {
  if (!mayCopy(range, settings) || range.retry?.cause === 'restarted') return false
  if (range.retry?.cause === 'requested') return true
  // A copy would return behind the records that wait for the topic's delay, and the leader reads past only some of those.
  return settings.deliveryDelayMs === 0 && backoffOf(attemptsOf(range), settings, 0) > MEMORY_BACKOFF_MS_MAX
}

/** The value of `waitingSince` for the range's current number of attempts. */
export function waitStartOf(range: InFlightRange, settings: SharePartitionSettings): Millis {
  const { retry } = range
  return retry?.cause === 'restarted' ? restartTimeOf(range, settings, retry.since) : (retry?.since ?? range.waitingSince)
}

/** Unlike `dueTimeOf`, it is also valid after the wait, and adds no time for the copy of a requested retry. */
export function retryTimeOf(range: InFlightRange, settings: SharePartitionSettings): Millis {
  const { retry } = range
  if (retry?.cause === 'requested') return retry.since + retry.delayMs
  return dueTimeOf({ ...range, waitingSince: waitStartOf(range, settings) }, settings)
}

/** The ready range that has failed first. A loaded one without a time has failed before all others. */
export function oldestRetry(ranges: readonly InFlightRange[], isReady: (range: InFlightRange) => boolean): InFlightRange | undefined {
  const failedAt = ({ retry }: InFlightRange): Millis => retry?.since ?? -Infinity
  let oldest: InFlightRange | undefined
  for (const range of ranges) {
    if (range.deliveryCount === 0 || !isReady(range)) continue
    if (oldest === undefined || failedAt(range) < failedAt(oldest)) oldest = range
  }
  return oldest
}

export function copyOf(range: InFlightRange, settings: SharePartitionSettings): JobCopy {
  return {
    offset: range.firstOffset,
    deliveryCount: range.deliveryCount,
    isRequested: range.retry?.cause === 'requested',
    failure: range.retry !== null && hasFailed(range) ? { at: range.retry.since, error: range.retry.error ?? null } : null,
    dueAt: (usedAttempts) => retryTimeOf({ ...range, usedAttempts }, settings),
  }
}
