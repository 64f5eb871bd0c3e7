/** Sizes are rounded up to this, so that a request and the answer that takes its records to a follower fit the same block. */
const stepBytes = 4 * 1024 * 1024

/**
 * The memory of frames too large for a pool to keep. Fresh memory costs a third of all that such a frame costs, and each 64 MiB of it have V8 collect the whole heap: so a block
 * that everybody has done with serves the next frame, unless the collector has come for it meanwhile.
 *
 * Invariants:
 *  1. A block is given out again only when `release` was called once for its `take` and once for each `retain`.
 *  2. Who forgets to release, or cannot know when (a connection broke), only leaves the block to the collector.
 */
export class LargeFrames {
  private readonly users = new WeakMap<ArrayBufferLike, number>()
  private unused: WeakRef<ArrayBufferLike>[] = []

  /** At least so many bytes, of arbitrary content. */
  take(bytes: number): Buffer {
    const block = this.takeUnused(bytes) ?? Buffer.allocUnsafeSlow(Math.ceil(bytes / stepBytes) * stepBytes).buffer
    this.users.set(block, 1)
    return Buffer.from(block)
  }

  /** The block in which `part` lies stays as it is until one more `release`. False, and nothing happens: it lies elsewhere. */
  retain({ buffer }: Buffer): boolean {
    const before = this.users.get(buffer)
    if (before !== undefined) this.users.set(buffer, before + 1)
    return before !== undefined
  }

  /** By any part of the block. Nothing happens for what lies elsewhere. */
  release({ buffer }: Buffer): void {
    const before = this.users.get(buffer)
    if (before === undefined) return
    if (before > 1) {
      this.users.set(buffer, before - 1)
    } else {
      this.users.delete(buffer)
      this.unused.push(new WeakRef(buffer))
    }
  }

  /** Not one of more than twice the size: the budget for requests counts frames, not blocks. */
  private takeUnused(bytes: number): ArrayBufferLike | undefined {
    const blocks = this.unused.map((it) => it.deref())
    const found = blocks.find((it) => it !== undefined && it.byteLength >= bytes && it.byteLength <= 2 * bytes)
    this.unused = this.unused.filter((_it, at) => blocks[at] !== undefined && blocks[at] !== found)
    return found
  }
}
