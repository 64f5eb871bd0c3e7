// A job that runs again much later leaves the share group's state, and waits as a copy in the timer topic (decision 0188).
import type { Millis } from '../../base/units.ts'
import { backoffOf, type RetryBackoff } from '../../protocol/retry-backoff.ts'

/** Longer back-offs would fill the share-partition's limit of incomplete records, and stall the other jobs. */
const brokerBackoffMsMax: Millis = 60_000

/** Null leaves the back-off to the broker. The broker does not know the attempts of earlier copies, so a copy never waits there. */
export function timerBackoffMs(
  job: { readonly attempt: number; readonly deliveryCount: number },
  backoff: RetryBackoff,
  jitter: number,
): Millis | null {
  const limitMs = job.attempt > job.deliveryCount ? 0 : brokerBackoffMsMax
  return backoffOf(job.attempt, backoff, 0) > limitMs ? backoffOf(job.attempt, backoff, jitter) : null
}
