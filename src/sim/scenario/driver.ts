import type { Millis } from '../../base/units.ts'
import type { ManualClock } from '../manual-clock.ts'

const tickMs: Millis = 25

/** Advances time for a scenario that only sleeps and sends requests. Its methods throw the first failure of the run. */
export class Driver {
  private readonly clock: ManualClock
  private readonly onTick: () => void | Promise<void>
  private failure: Error | null = null

  /** No simulated time passes during `onTick`. */
  constructor(clock: ManualClock, onTick: () => void | Promise<void>) {
    this.clock = clock
    this.onTick = onTick
  }

  fail(error: unknown): void {
    this.failure ??= error instanceof Error ? error : new Error(String(error))
  }

  async run(work: Promise<unknown>): Promise<void> {
    const state = { isDone: false }
    work.then(
      () => (state.isDone = true),
      (error: unknown) => this.fail(error),
    )
    while (!state.isDone) {
      await this.clock.advance(tickMs)
      if (this.failure !== null) throw this.failure
      await this.onTick()
    }
  }
}
