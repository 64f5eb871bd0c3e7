import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { evictionSize, selectIdle, selectOldest } from './eviction.ts'
import type { ProducerState } from './producer-state.ts'

/** A partition's limit is this many entries, or a tenth of the broker's if that is more. It bounds the pause of an eviction or a snapshot. */
export const partitionEntriesMax = 100_000
/** A partition with fewer entries than this, or than an equal share of the limit, is not affected by the producers of other partitions. */
const fairShareMin = 16
/** Multiples of the limit. */
const refuseNewLoad = 1.5
const refuseAllLoad = 2
const overflowLoad = 3
/** A partition with few idle producers is searched again after this fraction of the retry window. */
const searchIntervalRatio = 1 / 64
/** If no partition had idle producers, the next search follows after this time. */
const searchPauseMs: Millis = 1_000
/** If only open transactions exceed the capacity, the next attempt to evict follows after this many new entries. */
const retryAfterEntries = 256
/** A flood has ended if no producer has reached a crowded partition for this long. */
const floodEndsAfterMs: Millis = 60_000

export interface ProducerBudgetOptions {
  entriesMax(): number
  /** The limit that the heap allows. It is at least `entriesMax`, so that lowering the setting evicts no producer that may retry. */
  capacity(): number
  /** A producer may retry a batch for this long. */
  retryWindowMs(): Millis
  /** Ids from this one on have not been allocated yet. */
  nextProducerId(): number
  readonly clock: Pick<Clock, 'mono' | 'wall'>
  /** `mayRetry`: the producers wrote within the retry window, so their retries are stored twice. */
  onEvicted(partition: string, count: number, mayRetry: boolean): void
}

interface Account {
  readonly state: ProducerState
  readonly partition: string
  entries: number
  /** When a search last found too few idle producers. */
  exhaustedAt: Millis
}

/**
 * Bounds the producer entries of all logs of a broker (decision 0078). The load is the larger of the broker's and the partition's entries,
 * each divided by its limit.
 *
 *   above 1   idle producers are evicted from the largest partitions
 *   from 1.5  leaders refuse the producer ids that were allocated after the load got there
 *   from 2    leaders refuse every producer that the partition does not know
 *   above 3   of the capacity: the oldest producers are evicted. Only replay and replication, which cannot refuse a batch, get there.
 *
 * A producer is idle if this replica has applied no batch of it within the retry window. Followers and restarts apply a batch later than
 * the leader did, so they keep every producer that the leader had to keep.
 */
export class ProducerBudget {
  private readonly options: ProducerBudgetOptions
  private readonly accounts = new Map<ProducerState, Account>()
  private total = 0
  private nextSearchAt: Millis = -Infinity
  private entriesUntilRetry = 0
  private flood: { readonly firstProducerId: number; lastSeenAt: Millis } | null = null

  constructor(options: ProducerBudgetOptions) {
    this.options = options
  }

  get entries(): number {
    return this.total
  }

  /** Monotonic, so that a jump of the wall clock makes no producer idle. */
  now(): Millis {
    return this.options.clock.mono()
  }

  get retryWindowMs(): Millis {
    return this.options.retryWindowMs()
  }

  add(state: ProducerState, partition: string): void {
    this.remove(state)
    this.accounts.set(state, { state, partition, entries: 0, exhaustedAt: -Infinity })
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

  /** Whether a leader may append the first batch of a producer to the partition. */
  admit(state: ProducerState, producerId: number): boolean {
    const max = this.options.entriesMax()
    this.maybeEvictIdle(state, max)
    const load = this.loadOf(state, max)
    if (load < refuseNewLoad || state.size < this.fairShare(max)) return true
    const now = this.now()
    if (this.flood === null || now - this.flood.lastSeenAt > floodEndsAfterMs)
      this.flood = { firstProducerId: this.options.nextProducerId(), lastSeenAt: now }
    this.flood.lastSeenAt = now
    return load < refuseAllLoad && producerId < this.flood.firstProducerId
  }

  /** Evicts from at most one partition, so a lowered limit is reached step by step. */
  onNewEntry(state: ProducerState): void {
    this.recount(state)
    this.maybeEvictIdle(state, this.options.entriesMax())
    if (this.entriesUntilRetry > 0) this.entriesUntilRetry -= 1
    else if (this.loadOf(state, this.options.capacity()) > overflowLoad) this.evictOldest(state)
  }

  private loadOf(state: ProducerState, max: number): number {
    return Math.max(this.total / max, state.evictableCount / Math.max(partitionEntriesMax, max / 10))
  }

  private fairShare(max: number): number {
    return Math.max(fairShareMin, Math.min(partitionEntriesMax, max / this.accounts.size))
  }

  /** The partitions whose eviction would lower the load of `grown`, if the broker may hold `brokerMax` entries. */
  private candidates(grown: ProducerState, brokerMax: number): Iterable<Account> {
    if (this.total > brokerMax) return this.accounts.values()
    const account = this.accounts.get(grown)
    return account === undefined ? [] : [account]
  }

  private maybeEvictIdle(grown: ProducerState, max: number): void {
    if (this.loadOf(grown, max) <= 1) return
    const now = this.now()
    if (now < this.nextSearchAt) return
    const share = this.fairShare(max)
    const dueBefore = now - this.retryWindowMs * searchIntervalRatio
    let largest: Account | undefined
    for (const it of this.candidates(grown, max)) if (it.exhaustedAt <= dueBefore && it.entries > (largest?.entries ?? share)) largest = it
    if (largest === undefined) {
      if (this.total > max) this.nextSearchAt = now + searchPauseMs
      return
    }
    const wanted = evictionSize(largest.state.evictableCount)
    const count = largest.state.evict((entries) => selectIdle(entries, now - this.retryWindowMs))
    if (count < wanted) largest.exhaustedAt = now
    if (count > 0) this.options.onEvicted(largest.partition, count, false)
  }

  /** Prefers producers whose timestamps are older than the retry window. */
  private evictOldest(grown: ProducerState): void {
    const accounts = [...this.candidates(grown, overflowLoad * this.options.capacity())]
    accounts.sort((a, b) => b.state.evictableCount - a.state.evictableCount)
    for (const idleBefore of [this.options.clock.wall() - this.retryWindowMs, Infinity]) {
      for (const { state, partition } of accounts) {
        const count = state.evict((entries) => selectOldest(entries, idleBefore))
        if (count > 0) return this.options.onEvicted(partition, count, idleBefore === Infinity)
      }
    }
    this.entriesUntilRetry = retryAfterEntries
  }
}
