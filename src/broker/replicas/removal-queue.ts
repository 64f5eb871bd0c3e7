import { assert } from '../../base/assert.ts'
import type { Clock, Timer } from '../../base/ports.ts'

/** Renaming a directory takes 50 to 100 µs. */
const perSliceDefault = 32

/**
 * Deletes the logs of removed replicas, a limited number per time slice, because a deleted topic may have thousands. Logs that remain after
 * a crash are deleted at the next start.
 */
export class RemovalQueue {
  private readonly clock: Clock
  private readonly perSlice: number
  private readonly waiting = new Map<string, () => void>()
  private timer: Timer | null = null

  constructor(clock: Clock, perSlice = perSliceDefault) {
    this.clock = clock
    this.perSlice = perSlice
  }

  /** `name` is the partition name. Nothing is removed before the next `runSlice`. */
  add(name: string, remove: () => void): void {
    assert(!this.waiting.has(name), `${name} is removed twice`)
    this.waiting.set(name, remove)
  }

  runSlice(): void {
    this.timer?.cancel()
    this.timer = null
    this.removeUpTo(this.perSlice)
    if (this.waiting.size > 0) this.timer = this.clock.after(0, () => this.runSlice())
  }

  /** Runs the pending removal of a partition now, because a new replica needs its name. */
  finishOne(name: string): void {
    const remove = this.waiting.get(name)
    this.waiting.delete(name)
    remove?.()
  }

  finish(): void {
    this.removeUpTo(Infinity)
    this.timer?.cancel()
    this.timer = null
  }

  private removeUpTo(count: number): void {
    let left = count
    for (const name of this.waiting.keys()) {
      if (left === 0) return
      left -= 1
      this.finishOne(name)
    }
  }
}
