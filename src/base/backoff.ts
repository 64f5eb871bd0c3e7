import type { Millis } from './units.ts'

export interface Backoff {
  readonly firstMs: Millis
  readonly maxMs: Millis
}

/** Keeps the factor finite, because `firstMs` may be 0. */
const doublingsMax = 30

/** The delay before a retry: `firstMs`, doubled for each earlier retry, up to `maxMs`. */
export function backoffMs({ firstMs, maxMs }: Backoff, retries: number): Millis {
  return Math.min(maxMs, firstMs * 2 ** Math.min(retries, doublingsMax))
}
