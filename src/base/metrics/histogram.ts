import type { Millis } from '../units.ts'

/**
 * Durations are counted in units of 1/256 ms, up to 70 minutes. Each power of two has four buckets, so a bucket's upper bound overstates a
 * duration by at most a quarter. Bucket 0 holds durations below four units, and reads as 0.
 */
const unitsPerMs = 256
const unitsMax = 2 ** 30 - 1
const buckets = 28 * 4 + 1

function bucketOf(elapsed: Millis): number {
  const units = Math.min(elapsed * unitsPerMs, unitsMax) | 0
  if (units < 4) return 0
  const shift = 29 - Math.clz32(units)
  return shift * 4 + (units >> shift) - 3
}

function upperBoundOf(bucket: number): Millis {
  return bucket === 0 ? 0 : ((((bucket - 1) % 4) + 5) * 2 ** ((bucket - 1) >> 2)) / unitsPerMs
}

/** Quantiles cover the current and the previous window. */
const windowMs: Millis = 60_000

/** Counts durations. `count` covers the life of the process; quantiles cover the last one to two minutes, so that they follow the load. */
export class Histogram {
  count = 0
  private current = new Uint32Array(buckets)
  private previous = new Uint32Array(buckets)
  private windowEndsAt: Millis = -Infinity

  /** A snapshot of the samples of all `parts`, to be read at `now`. */
  static merge(parts: readonly Histogram[], now: Millis): Histogram {
    const merged = new Histogram()
    merged.rotate(now)
    for (const part of parts) {
      if (now >= part.windowEndsAt) part.rotate(now)
      merged.count += part.count
      for (let bucket = 0; bucket < buckets; bucket += 1) merged.current[bucket] = merged.samplesIn(bucket) + part.samplesIn(bucket)
    }
    return merged
  }

  /** `now` is on the monotonic clock. */
  record(elapsed: Millis, now: Millis): void {
    if (now >= this.windowEndsAt) this.rotate(now)
    const bucket = bucketOf(elapsed)
    this.current[bucket] = (this.current[bucket] ?? 0) + 1
    this.count += 1
  }

  /** An upper bound for each of the ascending `fractions` (0..1), or 0 if there is no recent sample. */
  quantiles(fractions: readonly number[], now: Millis): Millis[] {
    if (now >= this.windowEndsAt) this.rotate(now)
    let total = 0
    for (let bucket = 0; bucket < buckets; bucket += 1) total += this.samplesIn(bucket)
    let bucket = 0
    let seen = this.samplesIn(0)
    return fractions.map((fraction) => {
      while (seen < total * fraction && bucket < buckets - 1) {
        bucket += 1
        seen += this.samplesIn(bucket)
      }
      return upperBoundOf(bucket)
    })
  }

  private samplesIn(bucket: number): number {
    return (this.current[bucket] ?? 0) + (this.previous[bucket] ?? 0)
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
