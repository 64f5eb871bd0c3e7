import { bisect } from '../../base/lists.ts'
import type { Offset } from '../../base/units.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'

/** Entries per block: 8.5 KiB in the file. */
export const entriesPerBlock = 256

/**
 * The CRC and the last marker offset of each block of a transaction index, kept in memory. The file can be corrupted while it is in use, so
 * a lookup chooses its block from these offsets and checks the bytes that it reads.
 */
export class IndexBlocks {
  private readonly blocks: { readonly crc: number; readonly lastOffset: Offset }[] = []

  /** Adds entries that start at entry number `first` and end within its block. `lastOffset` is the marker offset of the last one. */
  append(first: number, entries: Buffer, lastOffset: Offset): void {
    const block = Math.floor(first / entriesPerBlock)
    this.blocks[block] = { crc: crc32c(entries, this.blocks[block]?.crc ?? 0), lastOffset }
  }

  /** Keeps the first `count` blocks. */
  truncate(count: number): void {
    this.blocks.splice(count)
  }

  /** The first block with a marker at or above `offset`, or null if there is none. */
  find(offset: Offset): number | null {
    const index = bisect(this.blocks.length, (at) => (this.blocks[at]?.lastOffset ?? Infinity) < offset)
    return index < this.blocks.length ? index : null
  }

  matches(block: number, entries: Buffer): boolean {
    return this.blocks[block]?.crc === crc32c(entries)
  }
}
