import type { Clock } from '../ports.ts'
import type { Millis } from '../units.ts'

/** A condition variable. */
export class Wakeup {
  private readonly clock: Clock
  private readonly waiters = new Set<() => void>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  notify(): void {
    for (const check of this.waiters) check()
  }

  /** Resolves when the condition holds after a `notify`, or after the timeout. */
  until(condition: () => boolean, timeoutMs: Millis = Infinity): Promise<void> {
    if (condition()) return Promise.resolve()
    return new Promise((resolve) => {
      const end = (): void => {
        timer?.cancel()
        this.waiters.delete(check)
        resolve()
      }
      const check = (): void => (condition() ? end() : undefined)
      const timer = timeoutMs === Infinity ? null : this.clock.after(Math.max(0, timeoutMs), end)
      this.waiters.add(check)
    })
  }
}
