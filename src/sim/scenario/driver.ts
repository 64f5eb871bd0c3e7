import type { Millis } from '../../base/units.ts'
import type { RunTracker } from './run-tracker.ts'

const tickMs: Millis = 25

/** Advances time for a scenario that only sleeps and sends requests. */
export class Driver {
  private readonly tracker: RunTracker
  private readonly onTick: () => void | Promise<void>

  /** No simulated time passes during `onTick`. */
  constructor(tracker: RunTracker, onTick: () => void | Promise<void>) {
    this.tracker = tracker
    this.onTick = onTick
  }

  /** @throws the first failure of the run */
  async run(work: Promise<unknown>): Promise<void> {
    const state = { isDone: false }
    work.then(() => (state.isDone = true), this.tracker.fail)
    while (!state.isDone) {
      await this.tracker.clock.advance(tickMs)
      this.tracker.throwIfFailed()
      await this.onTick()
    }
  }
}
