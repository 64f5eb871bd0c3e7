import type { Millis } from '../../../base/units.ts'
import type { QuotaWindow } from './sampled-rate.ts'

/** The bucket of `controller_mutation_rate` (KIP-599). It starts full, holds one window of tokens, and can be overdrawn. */
export class TokenBucket {
  private readonly tokensPerSecond: number
  private readonly capacity: number
  private tokens: number
  private refilledAt: Millis = -Infinity

  constructor(tokensPerSecond: number, { samples, sampleMs }: QuotaWindow) {
    this.tokensPerSecond = tokensPerSecond
    this.capacity = (tokensPerSecond * samples * sampleMs) / 1000
    this.tokens = this.capacity
  }

  take(tokens: number, now: Millis): void {
    this.refill(now)
    this.tokens -= tokens
  }

  /** The time until the bucket is not overdrawn. */
  delayMs(now: Millis): Millis {
    this.refill(now)
    return Math.max(0, (-this.tokens * 1000) / this.tokensPerSecond)
  }

  private refill(now: Millis): void {
    this.tokens = Math.min(this.capacity, this.tokens + ((now - this.refilledAt) * this.tokensPerSecond) / 1000)
    this.refilledAt = now
  }
}
