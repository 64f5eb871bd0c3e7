// The retries of a failed record, which the leader and the worker calculate alike.
import type { Millis } from '../base/units.ts'

export interface RetryBackoff {
  readonly retryBackoffMs: Millis
  readonly retryBackoffMaxMs: Millis
}

/** The stored delivery count is an int16. It stops rising here, which leaves values for the further deliveries of any later leader. */
export const storedDeliveryCountMax = 32_000

/** A retry waits up to this fraction longer, so that records which failed together do not return together. */
const JITTER = 0.2

/** `jitter` is from 0 to 1. At the maximum, the waits spread downwards, but none is shorter than the first back-off. */
export function backoffOf(attempt: number, { retryBackoffMs, retryBackoffMaxMs }: RetryBackoff, jitter: number): Millis {
  const doubled = retryBackoffMs * 2 ** Math.min(attempt - 1, 64) * (1 + JITTER)
  const longestMs = Math.min(doubled, Math.max(retryBackoffMs, retryBackoffMaxMs))
  const shortestMs = Math.max(retryBackoffMs, longestMs / (1 + JITTER))
  return shortestMs + (longestMs - shortestMs) * jitter
}
