import type { ProducerState } from './producer-state.ts'

/** A partition may hold this many entries, or a tenth of the budget if that is more. It bounds the pause of an eviction or a snapshot. */
export const partitionEntriesMax = 100_000
/** If nothing could be evicted, the next attempt follows after this many new entries. */
const retryAfterEntries = 256

export interface ProducerBudgetOptions {
  entriesMax(): number
  onEvicted(partition: string, count: number): void
}

/**
 * Bounds the producer entries of all logs of a broker, whether an append, a snapshot or recovery creates them. The partition with the most
 * entries loses some, so a flood of producers in one topic does not affect the producers of smaller ones.
 */
export class ProducerBudget {
  private readonly options: ProducerBudgetOptions
  private readonly accounts = new Map<ProducerState, { readonly partition: string; entries: number }>()
  private total = 0
  private entriesUntilRetry = 0

  constructor(options: ProducerBudgetOptions) {
    this.options = options
  }

  get entries(): number {
    return this.total
  }

  add(state: ProducerState, partition: string): void {
    this.remove(state)
    this.accounts.set(state, { partition, entries: 0 })
    this.recount(state)
  }

  remove(state: ProducerState): void {
    this.total -= this.accounts.get(state)?.entries ?? 0
    this.accounts.delete(state)
  }

  recount(state: ProducerState): void {
    const account = this.accounts.get(state)
    if (account === undefined) return
    this.total += state.size - account.entries
    account.entries = state.size
  }

  /** Evicts from at most one partition, so a lowered limit is reached step by step. */
  onNewEntry(state: ProducerState): void {
    this.recount(state)
    const max = this.options.entriesMax()
    if (this.entriesUntilRetry > 0) this.entriesUntilRetry -= 1
    else if (this.total > max || state.evictableCount > Math.max(partitionEntriesMax, max / 10)) this.evictFromLargest(state)
  }

  private evictFromLargest(grown: ProducerState): void {
    let largest = grown
    for (const state of this.accounts.keys()) if (state.evictableCount > largest.evictableCount) largest = state
    const count = largest.evict()
    const account = this.accounts.get(largest)
    if (count === 0) this.entriesUntilRetry = retryAfterEntries
    else if (account !== undefined) this.options.onEvicted(account.partition, count)
  }
}
