import { type BorrowedBytes, markReleased, viewBytes } from '../base/borrowed.ts'

/** Sizes are rounded up to this, so that a Produce request and the Fetch response with its records fit the same block. */
const stepBytes = 4 * 1024 * 1024
/** Four frames of the default maximum size: two from producers, and one from each of two leaders. */
const uncountedBytesMax = 400 * 1024 * 1024

/**
 * Reference-counted blocks for frames that are too large for the pool. Fresh memory accounts for a third of the cost of such a frame, so a
 * released block is reused unless it has been garbage-collected first.
 *
 * Invariants:
 *  1. A block is reused only after one `release` for its `take` and one for each `retain`.
 *  2. A missing release, as after a broken connection, only leaves the block to the garbage collector.
 *  3. Blocks that V8 does not count (see `allocate`) total at most `uncountedBytesMax`.
 */
export class LargeFrames {
  /** Allocates only blocks that V8 counts. */
  countsAll = false
  private readonly users = new WeakMap<ArrayBufferLike, number>()
  private unused: WeakRef<ArrayBufferLike>[] = []
  private uncountedBytes = 0
  private readonly collected = new FinalizationRegistry<number>((bytes) => (this.uncountedBytes -= bytes))

  /** Whether there are blocks that would never trigger a garbage collection by themselves. */
  get hasUncounted(): boolean {
    return this.uncountedBytes > 0
  }

  /** Returns at least `bytes` uninitialized bytes. */
  take(bytes: number): Buffer {
    const block = this.takeUnused(bytes) ?? this.allocate(Math.ceil(bytes / stepBytes) * stepBytes)
    this.users.set(block, 1)
    return Buffer.from(block)
  }

  /** Keeps the block that contains `part` valid until one more `release`. Returns false, doing nothing, if `part` is not in a block. */
  retain(part: BorrowedBytes): boolean {
    const { buffer } = viewBytes(part)
    const before = this.users.get(buffer)
    if (before !== undefined) this.users.set(buffer, before + 1)
    return before !== undefined
  }

  /** Accepts any part of the block. Does nothing for other memory. */
  release(part: BorrowedBytes): void {
    const { buffer } = viewBytes(part)
    const before = this.users.get(buffer)
    if (before === undefined) return
    if (before > 1) {
      this.users.set(buffer, before - 1)
    } else {
      this.users.delete(buffer)
      markReleased(Buffer.from(buffer))
      this.unused.push(new WeakRef(buffer))
    }
  }

  /**
   * Every 64 MiB of ordinary buffers trigger a full collection, which pauses other work for 50 ms just when the CPUs are busy. V8 does not
   * count SharedArrayBuffers. Beyond a few blocks the collection is useful, because it frees those that were never released.
   */
  private allocate(bytes: number): ArrayBufferLike {
    if (this.countsAll || this.uncountedBytes + bytes > uncountedBytesMax) return Buffer.allocUnsafeSlow(bytes).buffer
    const block = new SharedArrayBuffer(bytes)
    this.uncountedBytes += bytes
    this.collected.register(block, bytes)
    return block
  }

  /** Skips blocks of more than twice the size, because the request memory budget counts frame sizes, not block sizes. */
  private takeUnused(bytes: number): ArrayBufferLike | undefined {
    const blocks = this.unused.map((it) => it.deref())
    const found = blocks.find((it) => it !== undefined && it.byteLength >= bytes && it.byteLength <= 2 * bytes)
    this.unused = this.unused.filter((_it, at) => blocks[at] !== undefined && blocks[at] !== found)
    return found
  }
}
