import { type BackgroundBudget, budgetOf } from '../../base/concurrency/background-budget.ts'
import type { Clock } from '../../base/ports.ts'

/** Maximum partitions opened per time slice, however fast they open. */
const perSliceMax = 32
/** A longer queue is urgent, because the rejected requests for its partitions are a load of their own. */
const longQueueMin = 1_000

/** Opens partitions one at a time, in FIFO order. A large topic takes many time slices, and requests are served between them. */
export class OpenQueue {
  private readonly budget: BackgroundBudget
  /** A set, because `shift` copies an array of tens of thousands of entries. */
  private readonly waiting = new Set<{ readonly open: () => Promise<void> }>()
  private running: Promise<void> | null = null

  constructor(clock: Clock) {
    this.budget = budgetOf(clock)
  }

  /** More partitions are queued than one time slice can open. */
  get hasBacklog(): boolean {
    return this.waiting.size > perSliceMax
  }

  get isEmpty(): boolean {
    return this.running === null
  }

  add(open: () => Promise<void>): void {
    this.waiting.add({ open })
    if (this.waiting.size > longQueueMin) this.budget.setUrgent(this, true)
    this.running ??= this.openAll()
  }

  /** Resolves when the queue is empty, using the longest time slices until then. Meant for startup, when no client is being served. */
  async drain(): Promise<void> {
    while (this.running !== null) {
      this.budget.setUrgent(this, true)
      await this.running
    }
  }

  private async openAll(): Promise<void> {
    let opened = 0
    for (const next of this.waiting) {
      this.waiting.delete(next)
      await next.open()
      opened += 1
      if (this.waiting.size === 0 || (opened < perSliceMax && !this.budget.mustWait('partitions'))) continue
      await this.budget.nextSlice('partitions')
      opened = 0
    }
    this.budget.setUrgent(this, false)
    this.running = null
  }
}
