import type { Millis } from '../units.ts'

/** Limits the total byte rate of the transfers that share it. It sets no timer, because each caller cancels a wait in its own way. */
export class BytePacer {
  private readonly bytesPerSecond: number
  private readonly burstMs: Millis
  private chargedUntil: Millis = -Infinity

  /** A rate of 0 or Infinity means no limit. Unused rate is kept for `burstMs`, so pauses up to that length cost no throughput. */
  constructor(bytesPerSecond: number, burstMs: Millis = 0) {
    this.bytesPerSecond = bytesPerSecond > 0 ? bytesPerSecond : Infinity
    this.burstMs = burstMs
  }

  /** The bytes that may pass at once after an idle time. */
  get burstBytes(): number {
    return this.bytesPerSecond === Infinity ? Infinity : (this.bytesPerSecond * this.burstMs) / 1000
  }

  /** Returns the time from which all bytes so far are within the limit. It may be in the past. */
  charge(now: Millis, bytes: number): Millis {
    this.chargedUntil = Math.max(this.chargedUntil, now - this.burstMs) + (1000 * bytes) / this.bytesPerSecond
    return this.chargedUntil
  }

  /** The remaining wait for the bytes so far, or 0. */
  delayMs(now: Millis): Millis {
    return Math.max(0, this.chargedUntil - now)
  }
}
