import type { Offset } from '../base/units.ts'
import { type TailLocation, type Sender, TailMemory } from './tail-memory.ts'

/** The approximate overhead of one entry. It bounds the number of tiny batches. */
const entryOverheadBytes = 256

/** The batches of one append, which have no offset gaps. */
export interface CachedAppend {
  readonly baseOffset: Offset
  readonly lastOffset: Offset
  readonly location: TailLocation
}

/** The entries of all logs form a linked list in append order. */
export interface TailEntry extends CachedAppend {
  /** The total size of the earlier appends to this tail. */
  readonly bytesBefore: number
  readonly owner: Tail
  older: TailEntry | null
  newer: TailEntry | null
}

/**
 * Limits the bytes that the tails of all logs hold together. It evicts the oldest append of the process, which is also the oldest of its
 * log.
 */
export class TailBudget {
  readonly tailBytesMax: number
  readonly tailBytesPerLogMax: number
  readonly memory: TailMemory
  private usedBytes = 0
  private oldest: TailEntry | null = null
  private newest: TailEntry | null = null

  constructor(limits: { readonly tailBytesMax: number; readonly tailBytesPerLogMax: number }, sender: Sender) {
    this.tailBytesMax = limits.tailBytesMax
    this.tailBytesPerLogMax = limits.tailBytesPerLogMax
    this.memory = new TailMemory(limits.tailBytesMax, sender)
  }

  get bytes(): number {
    return this.usedBytes
  }

  admit(entry: TailEntry): void {
    entry.older = this.newest
    if (this.newest === null) this.oldest = entry
    else this.newest.newer = entry
    this.newest = entry
    this.usedBytes += entryBytes(entry)
    while ((this.usedBytes > this.tailBytesMax || this.memory.isFull) && this.oldest !== null) this.oldest.owner.dropOldest()
  }

  release(entry: TailEntry): void {
    if (entry.older === null) this.oldest = entry.newer
    else entry.older.newer = entry.newer
    if (entry.newer === null) this.newest = entry.older
    else entry.newer.older = entry.older
    entry.older = null
    entry.newer = null
    this.usedBytes -= entryBytes(entry)
    this.memory.release(entry.location)
  }
}

function entryBytes({ location }: TailEntry): number {
  return location.chargedBytes + entryOverheadBytes
}

/** Consecutive appends, of which the first holds or follows the requested offset. */
export interface TailRange {
  readonly appends: readonly CachedAppend[]
  /**
   * True for a single lent append, which is not overwritten until it is sent (`retainForSend`). Other appends are valid only until the next
   * append to any log.
   */
  readonly isLent: boolean
}

/** A cache of the most recent appends of one log. It covers everything from `startOffset` to the log end offset. */
export class Tail {
  private readonly budget: TailBudget
  private entries: TailEntry[] = []
  private head = 0
  private bytes = 0
  private totalBytes = 0
  private totalBytesAtLastFetch = -Infinity
  /** The log end offset before the oldest cached append. */
  private from: Offset = Infinity

  constructor(budget: TailBudget) {
    this.budget = budget
  }

  /** Every batch at or above this offset is cached. Infinity if the tail is empty. */
  get startOffset(): Offset {
    return this.from
  }

  /** False once the log has grown by a whole tail without a fetch. */
  get hasReaders(): boolean {
    return this.totalBytes - this.totalBytesAtLastFetch < this.budget.tailBytesPerLogMax
  }

  onFetch(): void {
    this.totalBytesAtLastFetch = this.totalBytes
  }

  /** Caches an append, which must directly follow the previous one. */
  push(baseOffset: Offset, lastOffset: Offset, records: Buffer): void {
    if (records.length + entryOverheadBytes > this.budget.tailBytesPerLogMax) return this.clear()
    this.add(baseOffset, lastOffset, this.budget.memory.keep(records))
  }

  /** Like `push`, but never copies. The owner must keep the buffer unchanged until `dropBelow`. */
  lend(baseOffset: Offset, lastOffset: Offset, records: Buffer): void {
    this.add(baseOffset, lastOffset, this.budget.memory.borrow(records))
  }

  private add(baseOffset: Offset, lastOffset: Offset, location: TailLocation): void {
    if (this.entries.length === 0) this.from = baseOffset
    const entry: TailEntry = {
      baseOffset,
      lastOffset,
      location,
      bytesBefore: this.totalBytes,
      owner: this,
      older: null,
      newer: null,
    }
    this.totalBytes += location.records.length
    this.entries.push(entry)
    this.bytes += entryBytes(entry)
    this.budget.admit(entry)
    // The newest append fits, although its block may be larger than the limit.
    while (this.bytes > this.budget.tailBytesPerLogMax && this.entries[this.head] !== entry) this.dropOldest()
  }

  dropOldest(): void {
    const entry = this.entries[this.head]
    if (entry === undefined) return
    this.head += 1
    this.bytes -= entryBytes(entry)
    this.budget.release(entry)
    this.from = this.head === this.entries.length ? Infinity : entry.lastOffset + 1
    if (this.head * 2 >= this.entries.length) {
      this.entries = this.entries.slice(this.head)
      this.head = 0
    }
  }

  /** Evicts the appends that lie entirely below `offset`. */
  dropBelow(offset: Offset): void {
    for (let oldest = this.entries[this.head]; oldest !== undefined && oldest.lastOffset < offset; oldest = this.entries[this.head])
      this.dropOldest()
  }

  clear(): void {
    while (this.entries.length > 0) this.dropOldest()
  }

  /** Returns at least one append, and about `bytesMax` bytes, starting with the one that holds or follows `offset`. */
  take(offset: Offset, bytesMax: number): TailRange {
    const taken: CachedAppend[] = []
    let bytes = 0
    for (let i = this.indexOf(offset); i < this.entries.length && (taken.length === 0 || bytes < bytesMax); i++) {
      const entry = this.entries[i]
      if (entry === undefined) break
      const { location } = entry
      if (location.block === null && taken.length === 0) return { appends: [entry], isLent: true }
      if (location.block === null) break
      taken.push(entry)
      bytes += location.records.length
    }
    return { appends: taken, isLent: false }
  }

  /** An upper bound on the bytes from `offset` to the log end. */
  bytesFrom(offset: Offset): number {
    const first = this.entries[this.indexOf(offset)]
    return first === undefined ? 0 : this.totalBytes - first.bytesBefore
  }

  /** The first entry whose last offset is at or above `offset`. */
  private indexOf(offset: Offset): number {
    let low = this.head
    let high = this.entries.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.entries[middle]?.lastOffset ?? Infinity) < offset) low = middle + 1
      else high = middle
    }
    return low
  }
}
