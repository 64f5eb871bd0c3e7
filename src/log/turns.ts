import type { Clock } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'

/** So long may one piece of work keep the thread that nobody waits for. */
const turnMsDefault: Millis = 3

/** Settles when all others that are ready have had the thread. */
export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => void clock.after(0, resolve))
}

/**
 * Takes long work apart: `if (turns.isOver) await turns.next()` between two steps of it lets others have the thread when this work has had it for `turnMs`, and costs
 * next to nothing when it is short.
 */
export class Turns {
  private readonly clock: Clock
  private readonly turnMs: Millis
  private endsAt: Millis

  constructor(clock: Clock, turnMs = turnMsDefault) {
    this.clock = clock
    this.turnMs = turnMs
    this.endsAt = clock.mono() + turnMs
  }

  get isOver(): boolean {
    return this.clock.mono() >= this.endsAt
  }

  async next(): Promise<void> {
    await nextTurn(this.clock)
    this.endsAt = this.clock.mono() + this.turnMs
  }
}
