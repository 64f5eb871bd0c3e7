import { type BorrowedBytes, markReleased, viewBytes } from '../base/borrowed.ts'
import { BufferPool } from '../base/buffer-pool.ts'
import type { Disk } from '../base/ports.ts'
import { hold, largeFrames, letGo } from '../protocol/frame-memory.ts'

const blockBytesMax = 1024 * 1024
const blockBytesMin = 4 * 1024
/** A budget is divided into so many blocks. */
const blocksOfBudget = 32

interface Block {
  readonly memory: Buffer
  /** Gives the memory to whoever needs some. */
  readonly giveBack: (memory: Buffer) => void
  used: number
  /** Appends here that are still remembered. */
  live: number
  /** Parts of it that connections have been given, and have not sent yet. */
  onItsWay: number
}

/** Where an append lies: a copy of it, or what it was received in. */
export interface Place {
  readonly records: BorrowedBytes
  /** Null: no copy, but memory that is lent (`Tail.lend`). */
  readonly block: Block | null
}

/** Where the tails of a process lie: who sends parts of them tells when they have left. */
export type Sender = Pick<Disk, 'watchSent'>

/** Retains `places` until a connection has sent `slices`, one slice of each, and returns the slices as Buffers for that write. */
export function sendAsTheyAre(places: readonly Place[], slices: readonly BorrowedBytes[]): readonly Buffer[] {
  for (const { records, block } of places) {
    if (block === null) largeFrames.retain(records)
    else block.onItsWay += 1
  }
  return viewBytes(slices)
}

/**
 * Where the tails of all logs lie: blocks that are filled one after the other in the order of appends, and used again when nothing in them is
 * remembered any more, nor on its way to somebody. Else nobody sees this memory for longer than a turn. What is never sent (its connection broke) leaves its block
 * to the collector. A large append stays where it was received, if it may (`hold`).
 *
 * A single append that is remembered keeps its whole block: the blocks together are bounded too (`isFull`), at twice the budget.
 */
export class TailMemory {
  private readonly blockBytes: number
  private readonly heldBytesMax: number
  private readonly pool: BufferPool
  private readonly sender: Sender
  private readonly giveToPool = (memory: Buffer): void => this.pool.giveBack(memory)
  private current: Block | null = null
  private heldBytes = 0

  constructor(budgetBytes: number, sender: Sender) {
    this.sender = sender
    this.blockBytes = Math.min(blockBytesMax, Math.max(blockBytesMin, 2 ** Math.floor(Math.log2(budgetBytes / blocksOfBudget))))
    this.heldBytesMax = 2 * budgetBytes
    this.pool = new BufferPool({ largestBytes: 8 * blockBytesMax, keptBytesMax: budgetBytes })
  }

  /** More blocks are held than a budget of this size should need: the oldest appends have to go. */
  get isFull(): boolean {
    return this.heldBytes > this.heldBytesMax
  }

  keep(records: Buffer): Place {
    const frame = hold(records)
    if (frame !== null) return { records, block: this.begin(frame, letGo, 1) }
    const block = this.blockFor(records.length)
    const from = block.used
    block.used += records.length
    block.live += 1
    records.copy(block.memory, from)
    return { records: block.memory.subarray(from, block.used), block }
  }

  /** No copy, however long it is. Where it lies in a large frame, no other is put together there before it has left, and all that was sent of it. */
  borrow(records: Buffer): Place {
    if (largeFrames.retain(records)) this.sender.watchSent(records, () => largeFrames.release(records))
    return { records, block: null }
  }

  leave({ records, block }: Place): void {
    if (block === null) return largeFrames.release(records)
    block.live -= 1
    if (block.live > 0) return
    if (block !== this.current) return this.free(block)
    if (block.onItsWay > 0) return
    markReleased(block.memory, block.used)
    block.used = 0
  }

  /** What would take half of a block or more has one of its own. */
  private blockFor(bytes: number): Block {
    if (bytes * 2 > this.blockBytes) return this.take(bytes)
    const { current } = this
    if (current !== null && current.used + bytes <= current.memory.length) return current
    this.current = this.take(this.blockBytes)
    if (current?.live === 0) this.free(current)
    return this.current
  }

  private take(bytes: number): Block {
    // Smaller ones would be parts of memory that is Node's, and others' too
    return this.begin(this.pool.take(Math.max(bytes, blockBytesMin)), this.giveToPool, 0)
  }

  private begin(memory: Buffer, giveBack: Block['giveBack'], live: number): Block {
    this.heldBytes += memory.length
    const block: Block = { memory, giveBack, used: 0, live, onItsWay: 0 }
    this.sender.watchSent(memory, () => {
      block.onItsWay -= 1
      this.useAgain(block)
    })
    return block
  }

  private free(block: Block): void {
    this.heldBytes -= block.memory.length
    this.useAgain(block)
  }

  private useAgain(block: Block): void {
    if (block !== this.current && block.live === 0 && block.onItsWay === 0) block.giveBack(block.memory)
  }
}
