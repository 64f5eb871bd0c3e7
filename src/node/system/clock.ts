import type { Clock, Timer } from '../../base/ports.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { monoNow, nextTick, setImmediate, wallNow } from './real-timers.ts'
import { Timers } from './timers.ts'

/** Its `then` queues a microtask for a fraction of the cost of `queueMicrotask`, which creates an AsyncResource. */
const resolved = Promise.resolve()

/**
 * The operating system's clock, and the iterations of the event loop.
 *
 * An iteration reads all ready sockets, running the microtasks of each, and then runs the `endOfIteration` callbacks (setImmediate follows
 * the poll phase). Work that those callbacks start through promises belongs to the same iteration: the queue is drained again after the
 * microtasks, before any further input. Timers that fire together also form one iteration.
 */
export class SystemClock implements Clock {
  private queue: (() => void)[] = []
  private armed = false
  private readonly timers = new Timers(() => this.afterMicrotasks(this.drain))

  mono(): Millis {
    return monoNow()
  }

  wall(): Timestamp {
    return wallNow()
  }

  after(delay: Millis, run: () => void, mayBeLateBy?: Millis): Timer {
    return this.timers.after(delay, run, mayBeLateBy)
  }

  /** Calls `listener` at each timer wake-up, with the milliseconds by which it was late. */
  onLate(listener: (lateness: Millis) => void): void {
    this.timers.onLate = listener
  }

  endOfIteration(run: () => void): void {
    this.queue.push(run)
    if (this.armed) return
    this.armed = true
    setImmediate(this.onImmediate)
  }

  private readonly onImmediate = (): void => {
    this.drain()
  }

  private readonly drain = (): void => {
    if (this.queue.length === 0) {
      this.armed = false
      return
    }
    // Callbacks added before this round's microtasks finish run in the next round, without waiting for another setImmediate.
    this.armed = true
    const runs = this.queue
    this.queue = []
    for (const run of runs) run()
    this.afterMicrotasks(this.drain)
  }

  afterMicrotasks(run: () => void): void {
    // A tick that a microtask schedules runs after all microtasks.
    void resolved.then(() => nextTick(run))
  }
}
