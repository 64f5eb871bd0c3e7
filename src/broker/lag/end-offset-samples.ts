import type { Millis, Offset } from '../../base/units.ts'

/** Bounds the memory per partition. */
export const samplesMax = 32

interface Sample {
  readonly offset: Offset
  readonly firstSeenAt: Millis
  lastSeenAt: Millis
}

/**
 * The end offsets of one partition as scrapes saw them, from which the time of a record's append is interpolated. This needs no disk read
 * and does not depend on the producers' clocks.
 *
 *  1. Samples ascend in offset and in time. An end offset that moves back (truncation) removes the samples above it.
 *  2. The first and the last sample are always kept. Between them, the spacing grows with age, so the relative error stays small.
 */
export class EndOffsetSamples {
  private readonly samples: Sample[] = []

  get latest(): Readonly<Sample> | undefined {
    return this.samples.at(-1)
  }

  get size(): number {
    return this.samples.length
  }

  record(offset: Offset, now: Millis): void {
    const { samples } = this
    while ((samples.at(-1)?.offset ?? -Infinity) > offset) samples.pop()
    const last = samples.at(-1)
    if (last?.offset === offset) last.lastSeenAt = now
    else samples.push({ offset, firstSeenAt: now, lastSeenAt: now })
    if (samples.length > samplesMax) samples.splice(this.leastUseful(now), 1)
  }

  /** The age of the record at `offset`: 0 if it does not exist, and a lower bound if it is older than the first sample. */
  ageOf(offset: Offset, now: Millis): Millis {
    const at = this.samples.findIndex((it) => it.offset > offset)
    const after = this.samples[at]
    if (after === undefined) return 0
    const before = this.samples[at - 1]
    if (before === undefined) return now - after.firstSeenAt
    const fraction = (offset + 1 - before.offset) / (after.offset - before.offset)
    return now - (before.lastSeenAt + fraction * (after.firstSeenAt - before.lastSeenAt))
  }

  /** The inner sample whose removal leaves the smallest gap in relation to its age. */
  private leastUseful(now: Millis): number {
    let least = { at: 1, gap: Infinity }
    for (const [at, before] of this.samples.entries()) {
      const after = this.samples[at + 2]
      if (after === undefined) break
      const gap = (after.firstSeenAt - before.lastSeenAt) / (now - before.lastSeenAt + 1)
      if (gap < least.gap) least = { at: at + 1, gap }
    }
    return least.at
  }
}
