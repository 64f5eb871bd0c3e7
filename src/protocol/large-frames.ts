import { type BorrowedBytes, markReleased, viewBytes } from '../base/borrowed.ts'

/** Sizes are rounded up to this, so that a request and the answer that takes its records to a follower fit the same block. */
const stepBytes = 4 * 1024 * 1024
/** Four frames of the largest size that a broker takes by default: two of producers, and one from each of two leaders. */
const uncountedBytesMax = 400 * 1024 * 1024

/**
 * The memory of frames too large for a pool to keep. Fresh memory costs a third of all that such a frame costs: so a block that everybody has done with serves the next frame,
 * unless the collector has come for it meanwhile.
 *
 * Invariants:
 *  1. A block is given out again only when `release` was called once for its `take` and once for each `retain`.
 *  2. Who forgets to release, or cannot know when (a connection broke), only leaves the block to the collector.
 *  3. No more than `uncountedBytesMax` are in blocks that V8 does not count (`allocate`).
 */
export class LargeFrames {
  private readonly users = new WeakMap<ArrayBufferLike, number>()
  private unused: WeakRef<ArrayBufferLike>[] = []
  private uncountedBytes = 0
  private readonly collected = new FinalizationRegistry<number>((bytes) => (this.uncountedBytes -= bytes))

  /** Whether there are blocks for whose sake V8 would never collect by itself. */
  get hasUncounted(): boolean {
    return this.uncountedBytes > 0
  }

  /** At least so many bytes, of arbitrary content. */
  take(bytes: number): Buffer {
    const block = this.takeUnused(bytes) ?? this.allocate(Math.ceil(bytes / stepBytes) * stepBytes)
    this.users.set(block, 1)
    return Buffer.from(block)
  }

  /** The block in which `part` lies stays as it is until one more `release`. False, and nothing happens: it lies elsewhere. */
  retain(part: BorrowedBytes): boolean {
    const { buffer } = viewBytes(part)
    const before = this.users.get(buffer)
    if (before !== undefined) this.users.set(buffer, before + 1)
    return before !== undefined
  }

  /** By any part of the block. Nothing happens for what lies elsewhere. */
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
   * Each 64 MiB of ordinary buffers have V8 collect the whole heap in a hurry, just when the processors are full: others wait for 50 ms. Memory that could be shared with
   * other threads it does not count. Beyond a few blocks that collection is wanted: it takes those which were never released.
   */
  private allocate(bytes: number): ArrayBufferLike {
    if (this.uncountedBytes + bytes > uncountedBytesMax) return Buffer.allocUnsafeSlow(bytes).buffer
    const block = new SharedArrayBuffer(bytes)
    this.uncountedBytes += bytes
    this.collected.register(block, bytes)
    return block
  }

  /** Not one of more than twice the size: the budget for requests counts frames, not blocks. */
  private takeUnused(bytes: number): ArrayBufferLike | undefined {
    const blocks = this.unused.map((it) => it.deref())
    const found = blocks.find((it) => it !== undefined && it.byteLength >= bytes && it.byteLength <= 2 * bytes)
    this.unused = this.unused.filter((_it, at) => blocks[at] !== undefined && blocks[at] !== found)
    return found
  }
}
