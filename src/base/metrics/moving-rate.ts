import type { Millis } from '../units.ts'

/**
 * The exponentially weighted rate of a counter, per second. It needs no timer: each reading spreads the increase evenly over the time since
 * the previous one. The time before `startedAt` has no weight, so the rate does not start at zero.
 */
export class MovingRate {
  private readonly windowMs: Millis
  private readAt: Millis
  private count = 0
  private weightedRate = 0
  private weight = 0

  constructor(windowMs: Millis, startedAt: Millis) {
    this.windowMs = windowMs
    this.readAt = startedAt
  }

  read(count: number, now: Millis): number {
    const elapsed = now - this.readAt
    if (elapsed > 0) {
      const share = -Math.expm1(-elapsed / this.windowMs)
      this.weightedRate += share * (((count - this.count) * 1000) / elapsed - this.weightedRate)
      this.weight += share * (1 - this.weight)
      this.count = count
      this.readAt = now
    }
    return this.weight === 0 ? 0 : this.weightedRate / this.weight
  }
}
