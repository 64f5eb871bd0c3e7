import type { Offset } from '../base/units.ts'
import { type Place, type Sender, TailMemory } from './tail-memory.ts'

/** The approximate overhead of one entry. It bounds the number of tiny batches. */
const chunkOverheadBytes = 256

/** One cached append. The entries of all logs form a linked list in append order. */
export interface Chunk {
  readonly lastOffset: Offset
  readonly place: Place
  /** The total size of the earlier appends to this tail. */
  readonly bytesBefore: number
  readonly owner: Tail
  older: Chunk | null
  newer: Chunk | null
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
  private oldest: Chunk | null = null
  private newest: Chunk | null = null

  constructor(limits: { readonly tailBytesMax: number; readonly tailBytesPerLogMax: number }, sender: Sender) {
    this.tailBytesMax = limits.tailBytesMax
    this.tailBytesPerLogMax = limits.tailBytesPerLogMax
    this.memory = new TailMemory(limits.tailBytesMax, sender)
  }

  get bytes(): number {
    return this.usedBytes
  }

  admit(chunk: Chunk): void {
    chunk.older = this.newest
    if (this.newest === null) this.oldest = chunk
    else this.newest.newer = chunk
    this.newest = chunk
    this.usedBytes += chunkBytes(chunk)
    while ((this.usedBytes > this.tailBytesMax || this.memory.isFull) && this.oldest !== null) this.oldest.owner.dropOldest()
  }

  release(chunk: Chunk): void {
    if (chunk.older === null) this.oldest = chunk.newer
    else chunk.older.newer = chunk.newer
    if (chunk.newer === null) this.newest = chunk.older
    else chunk.newer.older = chunk.older
    chunk.older = null
    chunk.newer = null
    this.usedBytes -= chunkBytes(chunk)
    this.memory.leave(chunk.place)
  }
}

/** A lent buffer counts against its owner, not against the budget. */
function chunkBytes({ place }: Chunk): number {
  return (place.block === null ? 0 : place.records.length) + chunkOverheadBytes
}

/** Consecutive appends, of which the first holds or follows the requested offset. */
export interface Taken {
  readonly appends: readonly Place[]
  /**
   * True for a single lent append, which is not overwritten until it is sent (`retainForSend`). Other appends are valid only until the next
   * append to any log.
   */
  readonly isLent: boolean
}

/** A cache of the most recent appends of one log. It covers everything from `startOffset` to the log end offset. */
export class Tail {
  private readonly budget: TailBudget
  private chunks: Chunk[] = []
  private head = 0
  private bytes = 0
  private bytesEver = 0
  /** The log end offset before the oldest cached append. */
  private from: Offset = Infinity

  constructor(budget: TailBudget) {
    this.budget = budget
  }

  /** Every batch at or above this offset is cached. Infinity if the tail is empty. */
  get startOffset(): Offset {
    return this.from
  }

  /** Caches an append, which must directly follow the previous one. */
  push(baseOffset: Offset, lastOffset: Offset, records: Buffer): void {
    if (records.length + chunkOverheadBytes > this.budget.tailBytesPerLogMax) return this.clear()
    this.add(baseOffset, lastOffset, this.budget.memory.keep(records))
  }

  /** Like `push`, but never copies. The owner must keep the buffer unchanged until `dropBelow`. */
  lend(baseOffset: Offset, lastOffset: Offset, records: Buffer): void {
    this.add(baseOffset, lastOffset, this.budget.memory.borrow(records))
  }

  private add(baseOffset: Offset, lastOffset: Offset, place: Place): void {
    if (this.chunks.length === 0) this.from = baseOffset
    const chunk: Chunk = {
      lastOffset,
      place,
      bytesBefore: this.bytesEver,
      owner: this,
      older: null,
      newer: null,
    }
    this.bytesEver += place.records.length
    this.chunks.push(chunk)
    this.bytes += chunkBytes(chunk)
    this.budget.admit(chunk)
    while (this.bytes > this.budget.tailBytesPerLogMax) this.dropOldest()
  }

  dropOldest(): void {
    const chunk = this.chunks[this.head]
    if (chunk === undefined) return
    this.head += 1
    this.bytes -= chunkBytes(chunk)
    this.budget.release(chunk)
    this.from = this.head === this.chunks.length ? Infinity : chunk.lastOffset + 1
    if (this.head * 2 >= this.chunks.length) {
      this.chunks = this.chunks.slice(this.head)
      this.head = 0
    }
  }

  /** Evicts the appends that lie entirely below `offset`. */
  dropBelow(offset: Offset): void {
    for (let oldest = this.chunks[this.head]; oldest !== undefined && oldest.lastOffset < offset; oldest = this.chunks[this.head])
      this.dropOldest()
  }

  clear(): void {
    while (this.chunks.length > 0) this.dropOldest()
  }

  /** Returns at least one append, and about `bytesMax` bytes, starting with the one that holds or follows `offset`. */
  take(offset: Offset, bytesMax: number): Taken {
    const taken: Place[] = []
    let bytes = 0
    for (let i = this.indexOf(offset); i < this.chunks.length && (taken.length === 0 || bytes < bytesMax); i++) {
      const place = this.chunks[i]?.place
      if (place === undefined) break
      if (place.block === null && taken.length === 0) return { appends: [place], isLent: true }
      if (place.block === null) break
      taken.push(place)
      bytes += place.records.length
    }
    return { appends: taken, isLent: false }
  }

  /** An upper bound on the bytes from `offset` to the log end. */
  bytesFrom(offset: Offset): number {
    const first = this.chunks[this.indexOf(offset)]
    return first === undefined ? 0 : this.bytesEver - first.bytesBefore
  }

  /** The first entry whose last offset is at or above `offset`. */
  private indexOf(offset: Offset): number {
    let low = this.head
    let high = this.chunks.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.chunks[middle]?.lastOffset ?? Infinity) < offset) low = middle + 1
      else high = middle
    }
    return low
  }
}
