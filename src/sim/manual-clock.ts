import { assert } from '../base/assert.ts'
import { Heap } from '../base/heap.ts'
import type { Clock, Timer } from '../base/ports.ts'
import type { Millis, Timestamp } from '../base/units.ts'

interface Entry {
  readonly at: Millis
  readonly order: number
  run: (() => void) | null
}

/** More timers than this at one instant are a busy loop, which would hang the simulation. */
const eventsPerInstantMax = 200_000

/** A clock that moves only in `advance`. After each timer, it runs all resulting microtasks and end-of-iteration callbacks. */
export class ManualClock implements Clock {
  private now: Millis
  private readonly wallOffset: number
  private readonly timers = new Heap<Entry>((a, b) => a.at - b.at || a.order - b.order)
  private endOfIterationCallbacks: (() => void)[] = []
  private order = 0
  private eventsAtThisInstant = 0
  /** The number of timers that have fired. */
  events = 0

  constructor(now: Millis = 1_000, wallStart: Timestamp = 1_700_000_000_000) {
    this.now = now
    this.wallOffset = wallStart - now
  }

  mono(): Millis {
    return this.now
  }

  wall(): Timestamp {
    return Math.floor(this.now + this.wallOffset)
  }

  after(delay: Millis, run: () => void): Timer {
    assert(!Number.isNaN(delay), 'a timer has a delay of NaN')
    const entry: Entry = { at: this.now + Math.max(0, delay), order: (this.order += 1), run }
    this.timers.push(entry)
    return { cancel: () => void (entry.run = null) }
  }

  endOfIteration(run: () => void): void {
    this.endOfIterationCallbacks.push(run)
  }

  /** Runs everything that is due now. */
  async settle(): Promise<void> {
    await this.advance(0)
  }

  /** Advances time by `delay`, one timer at a time. */
  async advance(delay: Millis): Promise<void> {
    const end = this.now + delay
    await this.finishIteration()
    for (let next = this.timers.peek(); next !== undefined && next.at <= end; next = this.timers.peek()) {
      this.timers.pop()
      if (next.run === null) continue
      this.eventsAtThisInstant = next.at > this.now ? 1 : this.eventsAtThisInstant + 1
      assert(this.eventsAtThisInstant <= eventsPerInstantMax, 'timers keep firing while no time passes')
      this.now = Math.max(this.now, next.at)
      this.events += 1
      next.run()
      await this.finishIteration()
    }
    if (end > this.now) this.eventsAtThisInstant = 0
    this.now = end
    // Node reports unhandled rejections only when the tick queue is empty.
    await new Promise((resolve) => void setImmediate(resolve))
  }

  private async finishIteration(): Promise<void> {
    for (;;) {
      // A tick scheduled from a microtask runs after all microtasks, and is much cheaper than an immediate.
      await new Promise((resolve) => process.nextTick(resolve))
      if (this.endOfIterationCallbacks.length === 0) return
      const runs = this.endOfIterationCallbacks
      this.endOfIterationCallbacks = []
      for (const run of runs) run()
    }
  }
}
