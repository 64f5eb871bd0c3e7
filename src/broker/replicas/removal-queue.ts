import { assert } from '../../base/assert.ts'
import { type BackgroundBudget, budgetOf } from '../../base/concurrency/background-budget.ts'
import type { Clock } from '../../base/ports.ts'

/** Maximum removals per time slice, however fast they are. */
const perSliceDefault = 32

/**
 * Deletes the logs of removed replicas as background work, because a deleted topic may have thousands. Logs that remain after
 * a crash are deleted at the next start.
 */
export class RemovalQueue {
  private readonly budget: BackgroundBudget
  private readonly perSlice: number
  private readonly waiting = new Map<string, () => void>()
  private isRunning = false
  private lastRun = Promise.resolve()

  constructor(clock: Clock, perSlice = perSliceDefault) {
    this.budget = budgetOf(clock)
    this.perSlice = perSlice
  }

  /** `name` is the partition name. Call `start` after the last one. */
  add(name: string, remove: () => void): void {
    assert(!this.waiting.has(name), `${name} is removed twice`)
    this.waiting.set(name, remove)
  }

  start(): void {
    if (!this.isRunning) this.lastRun = this.removeAll()
  }

  /** Resolves when the queue is empty. The removals are urgent until then. */
  drain(): Promise<void> {
    this.budget.setUrgent(this, this.isRunning)
    return this.lastRun
  }

  /** Runs the pending removal of a partition now, because a new replica needs its name. */
  finishOne(name: string): void {
    const remove = this.waiting.get(name)
    this.waiting.delete(name)
    remove?.()
  }

  finish(): void {
    for (const name of this.waiting.keys()) this.finishOne(name)
  }

  private async removeAll(): Promise<void> {
    this.isRunning = true
    let removed = 0
    for (const name of this.waiting.keys()) {
      if (removed === this.perSlice || this.budget.mustWait('partitions')) {
        await this.budget.nextSlice('partitions')
        removed = 0
      }
      this.finishOne(name)
      removed += 1
    }
    this.isRunning = false
    this.budget.setUrgent(this, false)
  }
}
