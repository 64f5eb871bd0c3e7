import type { Clock } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'

/** Who is woken is read again, up to some hundred KB, before there is a request to be timed. */
const wakingMs: Millis = 0.25

/**
 * The time that a listener gives to clients' requests in one turn of the event loop. Without it a turn is as long as all that all of them have sent, and heartbeats and
 * replication, which need several turns for each step, are too late (decision 0025).
 *
 * Invariants:
 *  1. While it is spent a renewal is due, and comes in another turn. That is asked for when half is spent: under a light load it is there before anybody has to wait.
 *  2. Who waits is served before who comes later.
 */
export class TurnBudget {
  private readonly clock: Pick<Clock, 'after'>
  private readonly turnMsMax: Millis
  private spentMs: Millis = 0
  private isRenewalDue = false
  private readonly waiting = new Set<() => void>()

  constructor(clock: Pick<Clock, 'after'>, turnMsMax: Millis) {
    this.clock = clock
    this.turnMsMax = turnMsMax
  }

  get isSpent(): boolean {
    return this.spentMs >= this.turnMsMax
  }

  spend(ms: Millis): void {
    this.spentMs += ms
    if (this.isRenewalDue || this.spentMs < this.turnMsMax / 2) return
    this.isRenewalDue = true
    this.clock.after(0, () => this.renew())
  }

  /** For who has found it spent: calls `run` once when there is time again. Who waits already keeps its place. */
  onTime(run: () => void): void {
    this.waiting.add(run)
  }

  private renew(): void {
    this.spentMs = 0
    this.isRenewalDue = false
    for (const run of this.waiting) {
      if (this.isSpent) return
      this.waiting.delete(run)
      run()
      this.spend(wakingMs)
    }
  }
}
