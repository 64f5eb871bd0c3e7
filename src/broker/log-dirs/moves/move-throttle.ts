import type { Clock } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'

/** Long waits are split into steps of this length, so that a cancelled move ends promptly. */
const waitMsMax: Millis = 200

export interface MoveThrottleSettings {
  /** `num.replica.alter.log.dirs.threads`: the number of copy steps that may run concurrently. */
  readonly concurrency: number
  /** `replica.alter.log.dirs.io.max.bytes.per.second`, shared by all moves. */
  readonly bytesPerSecond: number
}

/** Limits the concurrency and total byte rate of a broker's moves. The settings are dynamic, so every call reads them again. */
export class MoveThrottle {
  private readonly clock: Clock
  private readonly settings: () => MoveThrottleSettings
  private readonly waiting: (() => void)[] = []
  private running = 0
  /** The time at which the bytes copied so far are within the rate limit. */
  private freeAt: Millis = 0
  /** The limit under which `freeAt` was computed. */
  private bytesPerSecond = Infinity

  constructor(clock: Clock, settings: () => MoveThrottleSettings) {
    this.clock = clock
    this.settings = settings
  }

  /** Runs a copy step when a slot is free, in FIFO order. The step returns the number of bytes that it copied. */
  async withSlot(step: () => Promise<number>): Promise<number> {
    if (this.running >= this.settings().concurrency) await new Promise<void>((resolve) => void this.waiting.push(resolve))
    else this.running += 1
    try {
      const bytes = await step()
      const delayMs = this.delayMs()
      this.freeAt = this.clock.mono() + delayMs + (bytes * 1000) / this.bytesPerSecond
      return bytes
    } finally {
      const next = this.waiting.shift()
      if (next === undefined) this.running -= 1
      else next()
    }
  }

  /** Waits until the bytes copied so far are within the rate limit. */
  async waitForQuota(isEnded: () => boolean): Promise<void> {
    do {
      await this.pause(Math.min(waitMsMax, this.delayMs()))
    } while (!isEnded() && this.delayMs() > 0)
  }

  /** The delay that built up under a low limit ends when the limit changes. */
  private delayMs(): Millis {
    const { bytesPerSecond } = this.settings()
    if (bytesPerSecond !== this.bytesPerSecond) this.freeAt = 0
    this.bytesPerSecond = bytesPerSecond
    return Math.max(0, this.freeAt - this.clock.mono())
  }

  pause(ms: Millis): Promise<void> {
    return new Promise((resolve) => void this.clock.after(ms, resolve))
  }
}
