import type { Offset } from '../base/units.ts'
import { type Place, type Sender, TailMemory } from './tail-memory.ts'

/** Bytes that a chunk costs besides its records, roughly: it keeps many tiny batches from being many without bound. */
const chunkOverheadBytes = 256

/** One append, as it was written. Linked to its neighbours in the order of appends over all logs. */
export interface Chunk {
  readonly lastOffset: Offset
  readonly place: Place
  /** Bytes of all appends to its log before it, since the log was opened. */
  readonly bytesBefore: number
  readonly owner: Tail
  older: Chunk | null
  newer: Chunk | null
}

/**
 * How many bytes of recent batches all the logs of a process keep in memory together. The oldest append of all goes first, which is
 * always the oldest of its log.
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

/** What is lent is on the account of whoever lends it. */
function chunkBytes({ place }: Chunk): number {
  return (place.block === null ? 0 : place.records.length) + chunkOverheadBytes
}

/** Appends one after the other, of which the first holds an offset or is the first after it. */
export interface Taken {
  readonly appends: readonly Place[]
  /** It is a single one, and what it lies in is not written again until it was sent (`sendAsTheyAre`): it may be kept. All others are good in this turn only, until the next append to any log. */
  readonly isLent: boolean
}

/** Copies of the most recent appends of one log: all there is from `startOffset` to the log end. */
export class Tail {
  private readonly budget: TailBudget
  private chunks: Chunk[] = []
  private head = 0
  private bytes = 0
  private bytesEver = 0
  /** The log end before the first chunk that is still here: no batch lies between it and that chunk. */
  private from: Offset = Infinity

  constructor(budget: TailBudget) {
    this.budget = budget
  }

  /** Every batch that holds an offset at or above this is in memory; Infinity when none is. */
  get startOffset(): Offset {
    return this.from
  }

  /** What was appended at the end of the log, without a gap. */
  push(baseOffset: Offset, lastOffset: Offset, records: Buffer): void {
    if (records.length + chunkOverheadBytes > this.budget.tailBytesPerLogMax) return this.clear()
    this.add(baseOffset, lastOffset, this.budget.memory.keep(records))
  }

  /** As `push`, of an append whose memory nobody writes any more, and which its owner holds until `dropBelow`: nothing is copied, however long it is. */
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

  /** Appends that lie wholly below `offset` go: they are not what the files hold any more. */
  dropBelow(offset: Offset): void {
    for (let oldest = this.chunks[this.head]; oldest !== undefined && oldest.lastOffset < offset; oldest = this.chunks[this.head])
      this.dropOldest()
  }

  clear(): void {
    while (this.chunks.length > 0) this.dropOldest()
  }

  /** The appends from the one that holds `offset` or is the first after it, up to `bytesMax` bytes and at least one. */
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

  /** What a read from there to the end of the log could give, at most. */
  bytesFrom(offset: Offset): number {
    const first = this.chunks[this.indexOf(offset)]
    return first === undefined ? 0 : this.bytesEver - first.bytesBefore
  }

  /** The first chunk whose last offset is at or above `offset`. */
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
