import { withOwnBytes } from '../../base/own-bytes.ts'
import type { Int64 } from '../../base/int64.ts'
import { assert } from '../../base/assert.ts'
import { type Disk, DiskError } from '../../base/ports.ts'
import type { OpenFiles } from '../open-files.ts'
import { CorruptLogError } from '../outcomes.ts'

/** Entries kept in memory before they are written to the file. */
const pendingEntries = 64
/** A binary search reads the remaining range in one call once it has at most this many entries. */
const blockEntries = 256

/** Reads the search key of the entry at byte `at`. */
export type EntryKey = (bytes: Buffer, at: number) => Int64

/**
 * A sorted file of fixed-size entries. Entries are written in small groups and searched in the file. Nothing is mapped or cached, so only
 * unwritten entries use memory. Unlike in Kafka, the file is not preallocated. Kafka's brokers and tools accept that: AbstractIndex maps
 * the existing size and grows an active index itself.
 *
 * An index can always be rebuilt from its segment, so an entry that cannot be written stays in memory and never fails an append.
 */
export class IndexFile {
  readonly path: string
  private readonly files: OpenFiles
  private readonly entryBytes: number
  private written: number
  private pending: Buffer | null = null
  private pendingCount = 0

  constructor(files: OpenFiles, path: string, entryBytes: number, entriesWritten: number) {
    this.files = files
    this.path = path
    this.entryBytes = entryBytes
    this.written = entriesWritten
  }

  get entries(): number {
    return this.written + this.pendingCount
  }

  /** The expected size of the file. */
  get writtenBytes(): number {
    return this.written * this.entryBytes
  }

  /** Adds one entry, which `fill` writes into `bytes` at `at`. */
  append(fill: (bytes: Buffer, at: number) => void): void {
    if (this.pendingCount >= pendingEntries) this.tryWritePending()
    const pending = this.reserveEntry()
    fill(pending, this.pendingCount * this.entryBytes)
    this.pendingCount += 1
  }

  /** Returns the entry's bytes, which are valid until the next call. */
  entry(index: number): { readonly bytes: Buffer; readonly at: number } {
    assert(index >= 0 && index < this.entries, `index entry ${index} of ${this.entries}`)
    if (index >= this.written) return { bytes: this.pendingBuffer(), at: (index - this.written) * this.entryBytes }
    return { bytes: this.block(index, 1), at: 0 }
  }

  /** Returns at least one and at most `countMax` entries, starting with `first`. The bytes are valid until the next change. */
  range(first: number, countMax: number): Buffer {
    if (first < this.written) return this.block(first, Math.min(countMax, this.written - first))
    const start = first - this.written
    return this.pendingBuffer().subarray(start * this.entryBytes, Math.min(start + countMax, this.pendingCount) * this.entryBytes)
  }

  /** Returns the last entry whose key is at most `target`, or -1. Keys never decrease. */
  floor(target: Int64, key: EntryKey): number {
    const pending = this.pending
    if (pending !== null && this.pendingCount > 0 && key(pending, 0) <= target) {
      return this.written + this.floorIn(pending, this.pendingCount, target, key)
    }
    return this.floorInFile(target, key)
  }

  /** Keeps the first `count` entries. Throws DiskError. */
  truncate(count: number): void {
    if (count >= this.entries) return
    this.pendingCount = Math.max(0, count - this.written)
    if (count < this.written) {
      this.files.use(this.path).truncate(count * this.entryBytes)
      this.written = count
    }
  }

  /** Writes the pending entries, and creates the file if necessary. Does not fsync. Throws DiskError. */
  flush(): void {
    const file = this.files.use(this.path, true)
    if (this.pendingCount > 0) {
      file.write(this.written * this.entryBytes, [this.pendingBuffer().subarray(0, this.pendingCount * this.entryBytes)])
      this.written += this.pendingCount
    }
    this.pendingCount = 0
    this.pending = null
  }

  /** Reads the whole file. Returns null if it is missing or has an unexpected size. Rejects with DiskError. */
  async content(): Promise<Buffer | null> {
    const bytes = Buffer.allocUnsafe(this.written * this.entryBytes)
    try {
      const read = await this.files.pinned(this.path, async (file) => (file.size() === bytes.length ? file.readAsync(0, bytes) : -1))
      return read === bytes.length ? bytes : null
    } catch (error) {
      if (error instanceof DiskError && error.code === 'ENOENT') return null
      throw error
    }
  }

  /** Renames the file of `other`, which must have no pending entries, over this one. Throws DiskError. */
  replaceWith(other: IndexFile, disk: Disk): void {
    assert(other.pendingCount === 0, 'a replacement index has no pending entries')
    for (const { files, path } of [this, other]) files.forget(path)
    disk.rename(other.path, this.path)
    this.written = other.written
    this.pendingCount = 0
  }

  /** Drops all entries and leaves an empty file. Throws DiskError. */
  reset(): void {
    this.files.use(this.path, true).truncate(0)
    this.written = 0
    this.pendingCount = 0
  }

  private tryWritePending(): void {
    try {
      this.flush()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
    }
  }

  private reserveEntry(): Buffer {
    const needed = (this.pendingCount + 1) * this.entryBytes
    if (this.pending === null) this.pending = Buffer.alloc(pendingEntries * this.entryBytes)
    if (needed > this.pending.length) this.pending = withOwnBytes(Buffer.concat([this.pending], 2 * this.pending.length))
    return this.pending
  }

  private pendingBuffer(): Buffer {
    assert(this.pending !== null, 'pending index entries without a buffer')
    return this.pending
  }

  private floorInFile(target: Int64, key: EntryKey): number {
    let low = 0
    let high = this.written
    while (high - low > blockEntries) {
      const middle = (low + high) >>> 1
      if (key(this.block(middle, 1), 0) <= target) low = middle
      else high = middle
    }
    if (high === low) return -1
    const found = this.floorIn(this.block(low, high - low), high - low, target, key)
    return found < 0 ? -1 : low + found
  }

  private floorIn(bytes: Buffer, count: number, target: Int64, key: EntryKey): number {
    let low = 0
    let high = count
    while (low < high) {
      const middle = (low + high) >>> 1
      if (key(bytes, middle * this.entryBytes) <= target) low = middle + 1
      else high = middle
    }
    return low - 1
  }

  private block(first: number, count: number): Buffer {
    const bytes = Buffer.allocUnsafe(count * this.entryBytes)
    const read = this.files.use(this.path).read(first * this.entryBytes, bytes)
    if (read !== bytes.length)
      throw new CorruptLogError(this.path, first * this.entryBytes + read, 0, 'the index file is shorter than expected')
    return bytes
  }
}
