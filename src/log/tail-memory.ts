import { type BorrowedBytes, markReleased, viewBytes } from '../base/borrowed.ts'
import { BufferPool } from '../base/buffer-pool.ts'
import type { Disk } from '../base/ports.ts'
import { retainFrameBlock, largeFrames, releaseFrameBlock } from '../protocol/frame-memory.ts'

const blockBytesMax = 1024 * 1024
const blockBytesMin = 4 * 1024
/** The number of blocks into which the budget is divided. */
const blocksOfBudget = 32
/** From this size, sending a slice as its own buffer costs less than copying it. */
const inPlaceBytesMin = 8 * 1024

interface Block {
  readonly memory: Buffer
  /** Returns the memory to its pool. */
  readonly recycle: (memory: Buffer) => void
  used: number
  /** The number of cached appends in this block. */
  live: number
  /** The number of slices that connections have not finished sending. */
  unsent: number
}

/** The location of a cached append: a copy, or the frame in which it arrived. */
export interface TailLocation {
  readonly records: BorrowedBytes
  /** Null for a lent buffer (`Tail.lend`). */
  readonly block: Block | null
  /** The bytes that count against the budget. A lent buffer counts against its owner. */
  readonly chargedBytes: number
}

/** Reports when a connection has sent a slice of the tail's memory. */
export type Sender = Pick<Disk, 'watchSent'>

/**
 * An unsent slice keeps its whole block alive. If it fills half of the block, a stalled reader holds no more than with a copy in a pooled
 * buffer, so the limit on response memory covers both.
 */
export function maySendInPlace({ block }: TailLocation, slice: BorrowedBytes): boolean {
  return block !== null && slice.length >= inPlaceBytesMin && slice.length * 2 >= block.memory.length
}

/** Retains the location until a connection has sent `slice`, and returns the slice as a Buffer for that write. */
export function retainForSend({ records, block }: TailLocation, slice: BorrowedBytes): Buffer {
  if (block === null) largeFrames.retain(records)
  else block.unsent += 1
  return viewBytes(slice)
}

/**
 * The memory of all tails of a process. Small appends share blocks, in append order. A larger one gets its own block, so that it can be sent
 * in place, or stays in the frame in which it arrived. A block is reused once it holds no cached append and no unsent slice. Any other
 * reference is valid only within the current event-loop iteration. If a slice is never sent, its block is left to the garbage collector.
 *
 * One cached append keeps its whole block alive, so the total size of the blocks is limited too, to twice the budget (`isFull`).
 */
export class TailMemory {
  private readonly blockBytes: number
  private readonly heldBytesMax: number
  private readonly pool: BufferPool
  private readonly sender: Sender
  private readonly giveToPool = (memory: Buffer): void => this.pool.release(memory)
  private current: Block | null = null
  private heldBytes = 0

  constructor(budgetBytes: number, sender: Sender) {
    this.sender = sender
    this.blockBytes = Math.min(blockBytesMax, Math.max(blockBytesMin, 2 ** Math.floor(Math.log2(budgetBytes / blocksOfBudget))))
    this.heldBytesMax = 2 * budgetBytes
    this.pool = new BufferPool({ largestBytes: 8 * blockBytesMax, keptBytesMax: budgetBytes })
  }

  /** The blocks exceed their limit, so the oldest appends must be evicted. */
  get isFull(): boolean {
    return this.heldBytes > this.heldBytesMax
  }

  keep(records: Buffer): TailLocation {
    const frame = retainFrameBlock(records)
    if (frame !== null) return { records, block: this.begin(frame, releaseFrameBlock, 1), chargedBytes: records.length }
    const block = this.blockFor(records.length)
    const from = block.used
    block.used += records.length
    block.live += 1
    records.copy(block.memory, from)
    const chargedBytes = block === this.current ? records.length : block.memory.length
    return { records: block.memory.subarray(from, block.used), block, chargedBytes }
  }

  /**
   * Uses the buffer without copying it. If it lies in a large frame, that frame is not reused until the append is evicted and all its
   * slices are sent.
   */
  borrow(records: Buffer): TailLocation {
    if (largeFrames.retain(records)) this.sender.watchSent(records, () => largeFrames.release(records))
    return { records, block: null, chargedBytes: 0 }
  }

  release({ records, block }: TailLocation): void {
    if (block === null) return largeFrames.release(records)
    block.live -= 1
    if (block.live > 0) return
    if (block !== this.current) return this.free(block)
    if (block.unsent > 0) return
    markReleased(block.memory, block.used)
    block.used = 0
  }

  private blockFor(bytes: number): Block {
    if (bytes >= inPlaceBytesMin || bytes * 2 > this.blockBytes) return this.take(bytes)
    const { current } = this
    if (current !== null && current.used + bytes <= current.memory.length) return current
    this.current = this.take(this.blockBytes)
    if (current?.live === 0) this.free(current)
    return this.current
  }

  private take(bytes: number): Block {
    // Node allocates smaller buffers from a shared pool.
    return this.begin(this.pool.take(Math.max(bytes, blockBytesMin)), this.giveToPool, 0)
  }

  private begin(memory: Buffer, recycle: Block['recycle'], live: number): Block {
    this.heldBytes += memory.length
    const block: Block = { memory, recycle, used: 0, live, unsent: 0 }
    this.sender.watchSent(memory, () => {
      block.unsent -= 1
      this.maybeReuse(block)
    })
    return block
  }

  private free(block: Block): void {
    this.heldBytes -= block.memory.length
    this.maybeReuse(block)
  }

  private maybeReuse(block: Block): void {
    if (block !== this.current && block.live === 0 && block.unsent === 0) block.recycle(block.memory)
  }
}
