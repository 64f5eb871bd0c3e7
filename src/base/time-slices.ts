import type { Clock } from './ports.ts'
import type { Millis } from './units.ts'

/** The time for which one piece of work may block the thread. */
const sliceMsDefault: Millis = 3

/** Resolves after all other ready work has run. */
export function yieldToEventLoop(clock: Clock): Promise<void> {
  return new Promise((resolve) => void clock.after(0, resolve))
}

/** Resolves after `delayMs` on the given clock. Like the clock's timers, it does not keep the process alive. */
export function sleep(clock: Pick<Clock, 'after'>, delayMs: Millis): Promise<void> {
  return new Promise((resolve) => void clock.after(delayMs, resolve))
}

/**
 * Divides long work into time slices. `if (slices.isOver) await slices.next()` between two steps yields to the event loop once the work has
 * run for `sliceMs`, and costs almost nothing otherwise. It suits work that a request or a failover waits for. The logs' background work
 * uses `BackgroundBudget`.
 */
export class TimeSlices {
  private readonly clock: Clock
  private readonly sliceMs: Millis
  private endsAt: Millis

  constructor(clock: Clock, sliceMs = sliceMsDefault) {
    this.clock = clock
    this.sliceMs = sliceMs
    this.endsAt = clock.mono() + sliceMs
  }

  get isOver(): boolean {
    return this.clock.mono() >= this.endsAt
  }

  async next(): Promise<void> {
    await yieldToEventLoop(this.clock)
    this.endsAt = this.clock.mono() + this.sliceMs
  }
}
