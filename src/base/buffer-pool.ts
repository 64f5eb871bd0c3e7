import { markReleased } from './borrowed.ts'

/** Blocks of a size that was not asked for since so many others were make room for those. */
const unusedTakes = 1_000
/** Below this Node's own pool of small buffers is as good, and the collector is not driven by them. */
const smallestBytes = 4 * 1024

/**
 * Blocks of memory that are used again and again. Each new buffer of more than a few KiB drives V8's collector, which counts bytes outside of its
 * heap: a broker that took new memory for all that it receives and sends spent half of its time there.
 *
 * A block is out or kept, never both: whoever gives one back neither reads nor writes it any more. One that never comes back belongs to the collector,
 * as any buffer does.
 */
export class BufferPool {
  private readonly limits: { readonly largestBytes: number; readonly keptBytesMax: number }
  /** By the power of two that their size is. */
  private readonly kept: readonly Buffer[][] = Array.from({ length: 32 }, () => [])
  private keptBytes = 0
  private takes = 0
  /** What `takes` was when a block of that size was taken last. */
  private readonly lastTakes: number[] = Array.from({ length: 32 }, () => 0)

  /** Larger blocks are not kept, nor is more than `keptBytesMax`. */
  constructor(limits: { readonly largestBytes: number; readonly keptBytesMax: number }) {
    this.limits = limits
  }

  /** Whether blocks of this size come out of here. */
  keeps(bytes: number): boolean {
    return bytes >= smallestBytes && bytes <= this.limits.largestBytes
  }

  /** At least so many bytes, of arbitrary content; for sizes that it does not keep, exactly so many. */
  take(bytes: number): Buffer {
    if (!this.keeps(bytes)) return Buffer.allocUnsafe(bytes)
    const power = powerOf(bytes)
    this.takes += 1
    this.lastTakes[power] = this.takes
    const block = this.kept[power]?.pop()
    if (block === undefined) return Buffer.allocUnsafeSlow(2 ** power)
    this.keptBytes -= block.length
    return block
  }

  /** What `take` gave, whole. */
  giveBack(block: Buffer): void {
    markReleased(block)
    const power = powerOf(block.length)
    if (!this.keeps(block.length) || block.length !== 2 ** power || !this.hasRoomFor(block)) return
    this.kept[power]?.push(block)
    this.keptBytes += block.length
  }

  private hasRoomFor(block: Buffer): boolean {
    const most = this.limits.keptBytesMax - block.length
    if (this.keptBytes <= most) return true
    for (const [power, others] of this.kept.entries()) {
      if (this.takes - (this.lastTakes[power] ?? 0) < unusedTakes) continue
      while (this.keptBytes > most && others.length > 0) this.keptBytes -= others.pop()?.length ?? 0
    }
    return this.keptBytes <= most
  }
}

/** The least power of two that is not less. */
function powerOf(bytes: number): number {
  return 32 - Math.clz32(bytes - 1)
}
