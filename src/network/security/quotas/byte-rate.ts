import type { Millis } from '../../../base/units.ts'
import { burstMsOf, type QuotaWindow, SampledRate } from './sampled-rate.ts'

interface Backlog {
  bytes: number
  /** From this time, `bytes` falls at the rate of the quota. */
  drainsFrom: Millis
  throttledUntil: Millis
}

/**
 * The use of one byte-rate quota.
 *
 *   sampled → paced   Kafka's sampled rate exceeds the quota. The first delay is the one that Kafka computes.
 *   paced → sampled   a whole window has passed since the last delay ended
 *
 * While paced, old bytes leave the window at the rate of the quota instead of one sample at a time. Otherwise a client's first burst would
 * repeat whenever its sample expires, and a consumer with large responses would stay well below its quota.
 *
 * Invariant: a client that Kafka's sampled rate would never throttle is never throttled.
 */
export class ByteRate {
  /** The most that an idle client can transfer without a delay. */
  readonly burstBytes: number
  private readonly bytesPerSecond: number
  private readonly window: QuotaWindow
  private readonly sampled: SampledRate
  private backlog: Backlog | null = null

  constructor(bytesPerSecond: number, window: QuotaWindow) {
    this.bytesPerSecond = bytesPerSecond
    this.window = window
    this.sampled = new SampledRate(window)
    this.burstBytes = (bytesPerSecond * burstMsOf(window)) / 1000
  }

  record(bytes: number, now: Millis): void {
    this.drain(now)
    this.sampled.record(bytes, now)
    if (this.backlog !== null) this.backlog.bytes += bytes
  }

  /**
   * The delay before `extraBytes` more fit into the quota. An amount above `burstBytes` would never fit, so it waits only until the window
   * is empty.
   */
  throttle(now: Millis, extraBytes = 0): Millis {
    const extra = Math.min(extraBytes, this.burstBytes)
    this.drain(now)
    if (this.backlog === null) {
      if (this.sampled.delayMs(this.bytesPerSecond, now, extra) < 1) return 0
      const drainsFrom = this.sampled.startedAt(now) + burstMsOf(this.window)
      this.backlog = { bytes: this.sampled.total(now), drainsFrom, throttledUntil: now }
    }
    const { backlog } = this
    this.drain(now)
    const delayMs = ((backlog.bytes + extra - this.burstBytes) * 1000) / this.bytesPerSecond
    if (delayMs < 1) return 0
    backlog.throttledUntil = Math.max(backlog.throttledUntil, now + delayMs)
    return delayMs
  }

  private drain(now: Millis): void {
    const { backlog, window } = this
    if (backlog === null || now <= backlog.drainsFrom) return
    backlog.bytes = Math.max(0, backlog.bytes - ((now - backlog.drainsFrom) * this.bytesPerSecond) / 1000)
    backlog.drainsFrom = now
    if (now - backlog.throttledUntil >= window.samples * window.sampleMs) this.backlog = null
  }
}
