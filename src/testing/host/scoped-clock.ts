import type { Clock, Timer } from '../../base/ports.ts'
import type { Millis, Timestamp } from '../../base/units.ts'

/** A clock whose timers can be cancelled together. A pending timer would keep a dead broker and its caches in memory. */
export class ScopedClock implements Clock {
  private readonly inner: Clock
  private readonly timers = new Set<Timer>()

  constructor(inner: Clock) {
    this.inner = inner
  }

  cancelAll(): void {
    for (const timer of this.timers) timer.cancel()
    this.timers.clear()
  }

  mono(): Millis {
    return this.inner.mono()
  }

  wall(): Timestamp {
    return this.inner.wall()
  }

  skippedMs(): Millis {
    return this.inner.skippedMs?.() ?? 0
  }

  after(delay: Millis, run: () => void): Timer {
    const timer = this.inner.after(delay, () => {
      this.timers.delete(timer)
      run()
    })
    this.timers.add(timer)
    return {
      cancel: () => {
        this.timers.delete(timer)
        timer.cancel()
      },
    }
  }

  endOfIteration(run: () => void): void {
    this.inner.endOfIteration(run)
  }
}
