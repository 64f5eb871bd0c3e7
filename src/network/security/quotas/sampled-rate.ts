import type { Millis } from '../../../base/units.ts'

/** A pair of settings such as `quota.window.num` and `quota.window.size.seconds`. */
export interface QuotaWindow {
  readonly samples: number
  readonly sampleMs: Millis
}

interface Sample {
  readonly startedAt: Millis
  lastEventAt: Millis
  amount: number
}

/** The shortest time over which a rate is measured. A client that was idle may use its quota for this time in one burst. */
export function burstMsOf({ samples, sampleMs }: QuotaWindow): Millis {
  return Math.max(1, (samples - 1) * sampleMs)
}

/** Measures a rate over the latest samples, as Kafka's Rate and SampledStat do. */
export class SampledRate {
  private readonly window: QuotaWindow
  /** Oldest first. */
  private readonly samples: Sample[] = []

  constructor(window: QuotaWindow) {
    this.window = window
  }

  record(amount: number, now: Millis): void {
    const last = this.samples.at(-1)
    if (last === undefined || now - last.startedAt >= this.window.sampleMs) {
      this.expire(now)
      this.samples.push({ startedAt: now, lastEventAt: now, amount })
    } else {
      last.amount += amount
      last.lastEventAt = now
    }
  }

  total(now: Millis): number {
    this.expire(now)
    let total = 0
    for (const { amount } of this.samples) total += amount
    return total
  }

  /** The start of the oldest sample that has not expired. */
  startedAt(now: Millis): Millis {
    this.expire(now)
    return this.samples[0]?.startedAt ?? now
  }

  /** The pause that brings the rate, with `extra` added, down to `bound` per second (QuotaUtils.throttleTime). 0 within the bound. */
  delayMs(bound: number, now: Millis, extra = 0): Millis {
    const total = this.total(now) + extra
    const measuredMs = Math.max(now - this.startedAt(now), burstMsOf(this.window))
    return total <= 0 ? 0 : Math.max(0, (total * 1000) / bound - measuredMs)
  }

  private expire(now: Millis): void {
    const oldest = now - this.window.samples * this.window.sampleMs
    while ((this.samples[0]?.lastEventAt ?? Infinity) <= oldest) this.samples.shift()
  }
}
