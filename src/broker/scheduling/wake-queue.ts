import { Heap } from '../../base/heap.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { TurnoverMap } from '../../base/turnover-map.ts'
import { type Millis, NEVER } from '../../base/units.ts'

/** An object with deadlines. `wakeAt` returns the next one, and `wake` is called when it has passed. */
export interface Sleeper {
  wakeAt(): Millis
  wake(now: Millis): void
}

/** Minimum delay before a sleeper wakes again, so that the wake loop terminates. */
const rewakePauseMs: Millis = 1

interface Entry {
  readonly at: Millis
  readonly order: number
  readonly sleeper: Sleeper
  /** In the heap. */
  position: number
}

/**
 * Serves any number of sleepers with one timer. `schedule` is cheap enough for hot paths: it adds an entry only if the deadline has moved
 * earlier. If the deadline has moved later, the old entry is rescheduled when it fires.
 */
export class WakeQueue {
  private readonly clock: Clock
  private readonly heap = new Heap<Entry>(
    (a, b) => a.at - b.at || a.order - b.order,
    (entry, position) => (entry.position = position),
  )
  private readonly entries = new TurnoverMap<Sleeper, Entry>()
  private timer: Timer | null = null
  private timerAt: Millis = NEVER
  private order = 0
  private stopped = false

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** The number of scheduled sleepers. */
  get size(): number {
    return this.entries.size
  }

  /** Must be called whenever the sleeper's `wakeAt` may have moved earlier. */
  schedule(sleeper: Sleeper): void {
    this.addEntry(sleeper, sleeper.wakeAt())
  }

  private addEntry(sleeper: Sleeper, at: Millis): void {
    if (at === NEVER) return
    const before = this.entries.get(sleeper)
    if (before !== undefined && at >= before.at) return
    if (before !== undefined) this.heap.removeAt(before.position)
    this.order += 1
    const entry: Entry = { at, order: this.order, sleeper, position: 0 }
    this.entries.set(sleeper, entry)
    this.heap.push(entry)
    this.arm()
  }

  /** The sleeper will not wake until the next `schedule`. */
  cancel(sleeper: Sleeper): void {
    const entry = this.entries.get(sleeper)
    if (entry === undefined) return
    this.heap.removeAt(entry.position)
    this.entries.delete(sleeper)
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
    this.entries.clear()
  }

  private arm(): void {
    const next = this.heap.peek()
    if (this.stopped || next === undefined || next.at >= this.timerAt) return
    this.timer?.cancel()
    this.timerAt = next.at
    this.timer = this.clock.after(Math.max(0, next.at - this.clock.mono()), () => this.onTimer())
  }

  private onTimer(): void {
    this.timer = null
    this.timerAt = NEVER
    const now = this.clock.mono()
    for (let due = this.heap.peek(); due !== undefined && due.at <= now; due = this.heap.peek()) {
      this.heap.pop()
      this.fire(due.sleeper, now)
    }
    this.arm()
  }

  private fire(sleeper: Sleeper, now: Millis): void {
    this.entries.delete(sleeper)
    if (sleeper.wakeAt() <= now) sleeper.wake(now)
    this.addEntry(sleeper, Math.max(sleeper.wakeAt(), now + rewakePauseMs))
  }
}
