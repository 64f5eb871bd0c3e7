import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

/** The charge for waking a connection, which may read a few hundred KB before it has a request to time. */
const wakeUpMs: Millis = 0.25

/**
 * Limits the time that a listener spends on client requests in one event-loop iteration. Without it, an iteration lasts as long as all
 * received requests take, which delays heartbeats and replication: each of their steps needs several iterations (decision 0025).
 *
 * Invariants:
 *  1. While the budget is spent, a renewal is scheduled for a later iteration. It is scheduled when half is spent, so under light load
 *     no connection has to wait.
 *  2. Waiting connections are served before newly arriving ones.
 */
export class TimeBudget {
  private readonly clock: Pick<Clock, 'after'>
  private readonly iterationMsMax: Millis
  private spentMs: Millis = 0
  private isRenewalDue = false
  private readonly waiting = new Set<() => void>()

  constructor(clock: Pick<Clock, 'after'>, iterationMsMax: Millis) {
    this.clock = clock
    this.iterationMsMax = iterationMsMax
  }

  get isSpent(): boolean {
    return this.spentMs >= this.iterationMsMax
  }

  spend(ms: Millis): void {
    this.spentMs += ms
    if (this.isRenewalDue || this.spentMs < this.iterationMsMax / 2) return
    this.isRenewalDue = true
    this.clock.after(0, () => this.renew())
  }

  /** Calls `run` once when the budget has been renewed. A callback that is already waiting keeps its position. */
  onRenewed(run: () => void): void {
    this.waiting.add(run)
  }

  private renew(): void {
    this.spentMs = 0
    this.isRenewalDue = false
    for (const run of this.waiting) {
      if (this.isSpent) return
      this.waiting.delete(run)
      run()
      this.spend(wakeUpMs)
    }
  }
}
