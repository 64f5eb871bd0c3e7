import type { Clock } from './ports.ts'
import type { Millis } from './units.ts'

/** So long may one piece of work keep the thread that nobody waits for. */
const sliceMsDefault: Millis = 3

/** Settles when all others that are ready have had the thread. */
export function yieldToEventLoop(clock: Clock): Promise<void> {
  return new Promise((resolve) => void clock.after(0, resolve))
}

/**
 * Takes long work apart: `if (turns.isOver) await turns.next()` between two steps of it lets others have the thread when this work has had it for `turnMs`, and costs
 * next to nothing when it is short.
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
