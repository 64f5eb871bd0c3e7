import type { Millis } from './units.ts'

export const adaptiveTimeoutMaxMsDefault: Millis = 30_000
/** Shorter delays fit every default timeout, and are not recorded. */
export const notableDelayMs: Millis = 100
/** A timeout is at least this many times the delay that it must tolerate. */
const delayFactor = 4
/** A delay counts for this long, plus twice the timeout that it calls for. */
const delayRetentionMs: Millis = 20_000
/** After a missed deadline, the floor can rise for this long, plus the floor itself. */
const riseWindowMs: Millis = 10_000

interface Delay {
  readonly endedAt: Millis
  floorMs: Millis
}

/**
 * A floor under configured timeouts, derived from measured delays (decision 0120).
 *
 * 1. The floor rises only shortly after a missed deadline, so a peer that slows down gradually is still replaced.
 * 2. It rises only to what two separate delays call for. Silence or a single pause, however long, changes nothing.
 * 3. It never exceeds what the longest recent delay calls for, so it returns to 0 when the delays end.
 */
export class AdaptiveTimeout {
  private readonly maxMs: Millis
  private delays: Delay[] = []
  private missedAt: Millis = -Infinity
  private current: Millis = 0

  constructor(maxMs: Millis) {
    this.maxMs = maxMs
  }

  onDeadlineMissed(now: Millis): void {
    this.missedAt = now
  }

  /** A response has arrived `delayMs` later than it would on sound hardware. Overlapping delays count as one. */
  onDelay(now: Millis, delayMs: Millis): void {
    if (delayMs < notableDelayMs) return
    const floorMs = this.limited(delayFactor * delayMs)
    const last = this.delays.at(-1)
    if (last !== undefined && now - delayMs < last.endedAt - 1) last.floorMs = Math.max(last.floorMs, floorMs)
    else this.delays.push({ endedAt: now, floorMs })
  }

  /** Raises the floor at once, for a delay that is certain to recur. */
  raise(now: Millis, floorMs: Millis): void {
    this.delays.push({ endedAt: now, floorMs: this.limited(floorMs) })
    this.current = Math.max(this.current, this.limited(floorMs))
  }

  floorMs(now: Millis): Millis {
    if (this.delays.length === 0) return 0
    this.delays = this.delays.filter((it) => now < it.endedAt + delayRetentionMs + 2 * it.floorMs)
    const [longest = 0, second = 0] = this.delays.map((it) => it.floorMs).sort((a, b) => b - a)
    const mayRise = now < this.missedAt + riseWindowMs + this.current
    this.current = Math.min(longest, Math.max(this.current, mayRise ? second : 0))
    return this.current
  }

  /** The timeout that the longest recent delay calls for, even if it occurred only once. */
  get peakMs(): Millis {
    return Math.max(0, ...this.delays.map((it) => it.floorMs))
  }

  private limited(floorMs: Millis): Millis {
    return Math.min(this.maxMs, Math.ceil(floorMs))
  }
}
