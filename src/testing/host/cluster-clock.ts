import type { Clock, Timer } from '../../base/ports.ts'
import type { Millis, Timestamp } from '../../base/units.ts'

const tickMs: Millis = 25
/** The most monotonic time that passes between two ticks. */
const stepMsMax: Millis = 100

/**
 * The clock of all nodes in a test cluster.
 *
 * Its monotonic time leaves out stalls of the event loop. The nodes share that loop, so a stall (an overloaded machine, a debugger) stops
 * all of them, and must not expire sessions or shrink ISRs. Its wall time is the real one plus the sum of all `advance` calls.
 */
export class ClusterClock implements Clock {
  private readonly real: Clock
  private readonly ticker: NodeJS.Timeout
  private tickedAt: Millis
  private stalledMs: Millis = 0
  private advancedMs: Millis = 0

  /** Keeps the thread alive until `close`. */
  constructor(real: Clock) {
    this.real = real
    this.tickedAt = real.mono()
    this.ticker = setInterval(() => this.tick(), tickMs)
  }

  close(): void {
    clearInterval(this.ticker)
  }

  advance(ms: Millis): void {
    this.advancedMs += ms
  }

  mono(): Millis {
    return Math.min(this.real.mono(), this.tickedAt + stepMsMax) - this.stalledMs
  }

  wall(): Timestamp {
    return this.real.wall() + this.advancedMs
  }

  skippedMs(): Millis {
    return this.advancedMs
  }

  after(delay: Millis, run: () => void, mayBeLateBy?: Millis): Timer {
    const due = this.mono() + delay
    const runIfDue = (): void => {
      const remaining = due - this.mono()
      if (remaining > 0) timer = this.real.after(remaining, runIfDue, mayBeLateBy)
      else run()
    }
    let timer = this.real.after(delay, runIfDue, mayBeLateBy)
    return { cancel: () => timer.cancel() }
  }

  endOfIteration(run: () => void): void {
    this.real.endOfIteration(run)
  }

  private tick(): void {
    const now = this.real.mono()
    this.stalledMs += Math.max(0, now - this.tickedAt - stepMsMax)
    this.tickedAt = now
  }
}
