import { exactInt64At, type Int64 } from '../../base/int64.ts'
import type { Offset } from '../../base/units.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { offsetIndexEntryBytes } from '../segments/offset-index.ts'
import { timeIndexEntryBytes } from '../segments/time-index.ts'

/** Kafka before 4.0 writes at most one index entry per append, however many batches the append holds. */
const appendBytesMax = 1024 * 1024

/**
 * Verifies the indexes of a rolled segment against its batches, which the caller passes in order. Every entry must be correct, and no
 * required entry may be missing: without the last time index entries, retention would delete the segment too early.
 */
export class IndexCheck {
  private readonly baseOffset: Offset
  private readonly offsets: Buffer
  private readonly times: Buffer
  private readonly gapBytesMax: number
  private fits = true
  private offsetsAt = 0
  private timesAt = 0
  private lastIndexed = 0
  /** The relative offset of an index entry that no batch has matched yet. Kafka's entries may name a later batch of the same append. */
  private awaited: number | null = null
  private greatest: Int64 = -1
  private lastTime: Int64 = -1

  /** `files` holds the content of both index files. */
  constructor(baseOffset: Offset, files: { readonly offsets: Buffer; readonly times: Buffer }, indexIntervalBytes: number) {
    this.baseOffset = baseOffset
    this.offsets = files.offsets
    this.times = files.times
    this.gapBytesMax = indexIntervalBytes + appendBytesMax
  }

  onBatch(header: BatchHeader, position: number): void {
    if (!this.fits) return
    const last = header.lastOffset - this.baseOffset
    if (header.recordCount > 0 && header.exactMaxTimestamp > this.greatest) this.greatest = header.exactMaxTimestamp
    this.fits = this.checkOffsetIndex(last, position) && this.checkTimeIndex(header, last)
  }

  /** Read this after the last batch. */
  get isValid(): boolean {
    const isAtEnd = this.offsetsAt === this.offsets.length && this.timesAt === this.times.length
    return this.fits && isAtEnd && this.awaited === null && this.lastTime === this.greatest
  }

  private checkOffsetIndex(last: number, position: number): boolean {
    if (this.awaited !== null && last >= this.awaited) {
      if (last > this.awaited) return false
      this.awaited = null
    }
    if (this.offsetsAt + offsetIndexEntryBytes > this.offsets.length) return position - this.lastIndexed <= this.gapBytesMax
    const entryPosition = this.offsets.readUInt32BE(this.offsetsAt + 4)
    if (entryPosition > position) return position - this.lastIndexed <= this.gapBytesMax
    const offset = this.offsets.readUInt32BE(this.offsetsAt)
    if (entryPosition < position || this.awaited !== null || offset < last) return false
    this.awaited = offset === last ? null : offset
    this.offsetsAt += offsetIndexEntryBytes
    this.lastIndexed = position
    return true
  }

  private checkTimeIndex(header: BatchHeader, last: number): boolean {
    while (this.timesAt + timeIndexEntryBytes <= this.times.length && this.times.readUInt32BE(this.timesAt + 8) <= last) {
      const timestamp = exactInt64At(this.times, this.timesAt)
      const offset = this.baseOffset + this.times.readUInt32BE(this.timesAt + 8)
      if (offset < header.baseOffset || timestamp !== header.exactMaxTimestamp || timestamp <= this.lastTime) return false
      this.lastTime = timestamp
      this.timesAt += timeIndexEntryBytes
    }
    return true
  }
}
