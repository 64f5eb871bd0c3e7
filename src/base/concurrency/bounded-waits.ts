import { type Backoff, backoffMs } from '../backoff.ts'
import type { Clock } from '../ports.ts'
import { sleep } from '../time-slices.ts'
import type { Millis } from '../units.ts'

const pollBackoff: Backoff = { firstMs: 1, maxMs: 16 }

/** Resolves when `condition` holds, or after `timeoutMs`. It polls, so it suits only short and rare waits. */
export async function waitUntil(clock: Clock, timeoutMs: Millis, condition: () => boolean): Promise<void> {
  const deadline = clock.mono() + timeoutMs
  for (let polls = 0; !condition() && clock.mono() < deadline; polls += 1) await sleep(clock, backoffMs(pollBackoff, polls))
}

/** Settles like `work`, or resolves after `timeoutMs`. The work continues. */
export function waitAtMost(clock: Clock, timeoutMs: Millis, work: Promise<void>): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(timeoutMs, resolve)
    work.finally(() => timer.cancel()).then(resolve, reject)
  })
}
