import type { Millis } from '../base/units.ts'

/** Bucket 0 holds durations up to 1/64 ms, and each later bucket is 19 % wider than the one before. The last one starts at 59 minutes. */
const bucketsPerDoubling = 4
const firstBoundMs: Millis = 1 / 64
const buckets = 28 * bucketsPerDoubling + 1
/** Quantiles cover the current and the previous window. */
const windowMs: Millis = 60_000

/** Counts durations. `count` covers the life of the process; quantiles cover the last one to two minutes, so that they follow the load. */
export class Histogram {
  count = 0
  private current = new Uint32Array(buckets)
  private previous = new Uint32Array(buckets)
  private windowEndsAt: Millis = -Infinity

  /** `now` is on the monotonic clock. */
  record(elapsed: Millis, now: Millis): void {
    if (now >= this.windowEndsAt) this.rotate(now)
    const bucket = elapsed > firstBoundMs ? Math.min(buckets - 1, Math.ceil(Math.log2(elapsed / firstBoundMs) * bucketsPerDoubling)) : 0
    this.current[bucket] = (this.current[bucket] ?? 0) + 1
    this.count += 1
  }

  /** An upper bound for each of the ascending `fractions` (0..1), or 0 if there is no recent sample. */
  quantiles(fractions: readonly number[], now: Millis): Millis[] {
    if (now >= this.windowEndsAt) this.rotate(now)
    const samplesIn = (bucket: number): number => (this.current[bucket] ?? 0) + (this.previous[bucket] ?? 0)
    let total = 0
    for (let bucket = 0; bucket < buckets; bucket += 1) total += samplesIn(bucket)
    let bucket = 0
    let seen = samplesIn(0)
    return fractions.map((fraction) => {
      while (seen < total * fraction && bucket < buckets - 1) {
        bucket += 1
        seen += samplesIn(bucket)
      }
      return total === 0 ? 0 : firstBoundMs * 2 ** (bucket / bucketsPerDoubling)
    })
  }

  private rotate(now: Millis): void {
    const followsDirectly = now < this.windowEndsAt + windowMs
    const ended = this.current
    this.current = this.previous.fill(0)
    this.previous = followsDirectly ? ended : ended.fill(0)
    this.windowEndsAt = (followsDirectly ? this.windowEndsAt : now) + windowMs
  }
}

/** The quantiles of Kafka's histograms, spelled as the JMX exporter spells them. */
export const quantileLabels = ['0.50', '0.75', '0.95', '0.98', '0.99', '0.999'] as const

/** A histogram's state as plain data, which can cross threads. `values` has one entry per `quantileLabels`. */
export interface Distribution {
  readonly count: number
  readonly values: readonly Millis[]
}

export function distributionOf(histogram: Histogram, now: Millis): Distribution {
  return { count: histogram.count, values: histogram.quantiles(quantileLabels.map(Number), now) }
}
