import { int64At, putInt64 } from '../../base/big-endian.ts'
import { type Disk, DiskError, isLost, isOutOfSpace } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import { batchHeaderBytes } from '../../protocol/records/batch-header.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { OpenFiles } from '../open-files.ts'
import { type AbortedTransaction, CorruptLogError, nullIfCorrupt } from '../outcomes.ts'
import { IndexFile } from '../segments/index-file.ts'
import { entriesPerBlock, IndexBlocks } from './index-blocks.ts'
import { decodeIndexChecksum, encodeIndexChecksum, type IndexChecksum, indexChecksumBytes } from './index-checksum.ts'
import type { CompletedTransaction } from './open-transactions.ts'

/** Kafka's AbortedTxn: an int16 version, then the producer id, first offset, last offset and last stable offset as int64. */
export const abortedTransactionBytes = 34
const [producerIdAt, firstOffsetAt, lastOffsetAt, lastStableOffsetAt] = [2, 10, 18, 26]
const blockBytes = entriesPerBlock * abortedTransactionBytes
/** Entries per read of a whole file: 34 KiB. */
const entriesPerRead = 4 * entriesPerBlock

export interface TransactionIndexPaths {
  readonly index: string
  readonly checksum: string
  readonly log: string
}

/** The files of a segment that was found on disk. */
export interface StoredTransactionIndex {
  /** Null if the index file is missing. */
  readonly indexBytes: number | null
  readonly hasChecksumFile: boolean
}

/** The result of `verify`. */
export interface VerifiedIndex extends IndexChecksum {
  readonly blocks: IndexBlocks
}

interface IndexState {
  /** The index has every abort marker of the segment at or above this offset. Infinity: nothing is known. */
  completeFrom: Offset
  /** The transactions that end in later segments start at or above this offset. Meaningful for a rolled segment. */
  stableOffset: Offset
  /** The sum of `entryChecksum` over all entries, modulo 2^32. */
  entriesChecksum: number
  /** Meaningless while nothing is known. */
  blocks: IndexBlocks
  hasIndexFile: boolean
  hasChecksumFile: boolean
  /** The checksum file must be written when the segment is sealed. */
  isChanged: boolean
}

/**
 * The transactions that a segment's markers abort, in marker order (org.apache.kafka.storage.internals.log.TransactionIndex).
 *
 * Kafka's `.txnindex` has no checksum and exists only for a segment with aborts, so the file cannot show that it is complete. A
 * `.txnchecksum` file ties it to the content of the segment (decision 0042). A segment without transactional batches has neither file.
 *
 * 1. The index of a new or recovered segment is complete. That of a loaded segment is unknown until `verify` accepts it, or it is rebuilt.
 * 2. An entry is added after its marker is written. An entry that cannot be written stays in memory, so it never fails an append.
 * 3. `seal` writes the checksum file. Any later change to the segment or the index makes that file mismatch, so no write order matters.
 * 4. A lookup checks the entries that it reads against `IndexBlocks`.
 * 5. While the log is open, the files are deleted only with their segment, because a flush in progress may have listed them.
 */
export class TransactionIndex {
  private readonly files: OpenFiles
  private readonly paths: TransactionIndexPaths
  private file: IndexFile
  private state: IndexState

  /** `stored` is null for an empty segment. */
  constructor(files: OpenFiles, paths: TransactionIndexPaths, stored: StoredTransactionIndex | null) {
    const indexBytes = stored?.indexBytes ?? null
    this.files = files
    this.paths = paths
    this.file = new IndexFile(files, paths.index, abortedTransactionBytes, Math.floor((indexBytes ?? 0) / abortedTransactionBytes))
    this.state = {
      completeFrom: stored === null ? 0 : Infinity,
      stableOffset: 0,
      entriesChecksum: 0,
      blocks: new IndexBlocks(),
      hasIndexFile: indexBytes !== null,
      hasChecksumFile: stored?.hasChecksumFile ?? false,
      isChanged: false,
    }
  }

  get path(): string {
    return this.paths.index
  }

  get entries(): number {
    return this.file.entries
  }

  get completeFrom(): Offset {
    return this.state.completeFrom
  }

  get stableOffset(): Offset {
    return this.state.stableOffset
  }

  get hasIndexFile(): boolean {
    return this.state.hasIndexFile
  }

  get hasChecksumFile(): boolean {
    return this.state.hasChecksumFile
  }

  /** Whether `seal` has anything to write. */
  get isChanged(): boolean {
    return this.state.isChanged
  }

  existingPaths(): readonly string[] {
    return [...(this.state.hasIndexFile ? [this.paths.index] : []), ...(this.state.hasChecksumFile ? [this.paths.checksum] : [])]
  }

  /** Call this for each transactional batch of the segment, with the transaction that the batch ends. */
  add(completed: CompletedTransaction | null): void {
    const { state, file } = this
    state.isChanged = true
    if (completed === null || !completed.isAborted) return
    const number = file.entries
    file.append((bytes, at) => {
      putInt64(bytes, at + producerIdAt, completed.producerId)
      putInt64(bytes, at + firstOffsetAt, completed.firstOffset)
      putInt64(bytes, at + lastOffsetAt, completed.lastOffset)
      putInt64(bytes, at + lastStableOffsetAt, completed.lastStableOffset)
      state.entriesChecksum = (state.entriesChecksum + entryChecksum(bytes, at, number)) >>> 0
      state.blocks.append(number, bytes.subarray(at, at + abortedTransactionBytes), completed.lastOffset)
    })
    state.hasIndexFile = true
  }

  /** Writes the entries that are only in memory, if the disk allows it. */
  tryFlush(): void {
    if (this.file.writtenBytes === this.entries * abortedTransactionBytes) return
    try {
      this.flush()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
    }
  }

  /**
   * Returns the first entries whose markers are at or above `offset`, up to the end of their block; none only if there are no such entries.
   * The index must be complete from `offset`. Throws DiskError, CorruptLogError.
   */
  readFrom(offset: Offset): readonly AbortedTransaction[] {
    const block = this.state.blocks.find(offset)
    if (block === null) return []
    const bytes = this.readBlock(block)
    const found: AbortedTransaction[] = []
    for (let at = 0; at < bytes.length; at += abortedTransactionBytes) {
      const lastOffset = markerOffsetAt(bytes, at)
      if (lastOffset < offset) continue
      found.push({
        producerId: int64At(bytes, at + producerIdAt),
        firstOffset: int64At(bytes, at + firstOffsetAt),
        lastOffset,
        lastStableOffset: int64At(bytes, at + lastStableOffsetAt),
      })
    }
    return found
  }

  /** Removes the entries whose markers are at or above `offset`. Throws DiskError. */
  truncateTo(offset: Offset): void {
    const { state, file } = this
    state.isChanged ||= state.hasChecksumFile
    // An unknown index is truncated too, because Kafka would use it.
    const isKnown = state.completeFrom !== Infinity
    const kept = nullIfCorrupt(() => (isKnown ? this.forgetFrom(offset) : file.floor(offset - 1, markerOffsetAt) + 1))
    file.truncate(kept ?? 0)
    if (kept === null) this.invalidate()
  }

  /**
   * Call this when the segment is rolled or closed. It writes the pending entries and the checksum file, without fsync. Throws DiskError.
   */
  seal(logBytes: number, stableOffset: Offset): void {
    const { state, file } = this
    state.stableOffset = stableOffset
    if (!state.isChanged) return
    if (state.hasIndexFile) this.flush()
    const { completeFrom, entriesChecksum } = state
    const checksum = { logBytes, firstHeaderCrc: this.firstHeaderCrc(), entries: file.entries, entriesChecksum, completeFrom, stableOffset }
    try {
      const checksumFile = this.files.use(this.paths.checksum, true)
      state.hasChecksumFile = true
      checksumFile.write(0, [encodeIndexChecksum(checksum)])
      state.isChanged = false
    } catch (error) {
      // The checksum file only saves the next process a rebuild.
      if (!isOutOfSpace(error)) throw error
    }
  }

  /**
   * Returns the content of the checksum file if it matches the index and the segment, otherwise null. The segment must not change
   * meanwhile. `pause` runs after each read, and may reject. Rejects with DiskError.
   */
  async verify(logBytes: number, pause: (bytes: number) => Promise<void>): Promise<VerifiedIndex | null> {
    try {
      const stored = this.readChecksum()
      if (stored?.logBytes !== logBytes || stored.entries !== this.entries || stored.firstHeaderCrc !== this.firstHeaderCrc()) return null
      const verified = { ...stored, blocks: new IndexBlocks() }
      if (!this.state.hasIndexFile) return verified
      return (await this.checksumOfFile(verified, pause)) === stored.entriesChecksum ? verified : null
    } catch (error) {
      if (isLost(error)) return null
      throw error
    }
  }

  /** Call this with the result of `verify`. */
  accept({ completeFrom, stableOffset, entriesChecksum, blocks }: VerifiedIndex): void {
    this.state = { ...this.state, completeFrom, stableOffset, entriesChecksum, blocks }
  }

  /** Call this for an active segment without an index file. The aborts from its log end offset on will be complete. */
  startAt(offset: Offset): void {
    this.state.completeFrom = offset
  }

  invalidate(): void {
    this.state.completeFrom = Infinity
  }

  /** Deletes the files, before recovery adds all batches again. Throws DiskError. */
  reset(disk: Disk): void {
    this.close()
    for (const path of this.existingPaths()) disk.remove(path)
    this.takeOver(new TransactionIndex(this.files, this.paths, null))
  }

  /** Takes the state of `other`, which is sealed, and whose files have been renamed to this index's paths. */
  takeOver(other: TransactionIndex): void {
    this.file = new IndexFile(this.files, this.paths.index, abortedTransactionBytes, other.entries)
    this.state = { ...other.state }
  }

  /** Writes all entries to the index file, which may then be empty. Throws DiskError. */
  flush(): void {
    const file = this.files.use(this.paths.index, true)
    this.state.hasIndexFile = true
    const size = file.size()
    // The file has lost entries, and a write would replace them with zeros.
    if (size < this.file.writtenBytes) this.invalidate()
    // A failed write, or an earlier temporary file of the same name, has left bytes behind the entries.
    if (size > this.file.writtenBytes) file.truncate(this.file.writtenBytes)
    this.file.flush()
  }

  /** Replaces the entries with those of `rebuilt`, whose file is renamed. The checksum file follows with `seal`. Throws DiskError. */
  replaceWith(rebuilt: TransactionIndex, disk: Disk): void {
    const { hasIndexFile, hasChecksumFile } = this.state
    if (hasIndexFile || rebuilt.hasIndexFile) {
      rebuilt.flush()
      this.file.replaceWith(rebuilt.file, disk)
    }
    this.state = { ...rebuilt.state, hasChecksumFile, isChanged: true }
  }

  close(): void {
    this.files.forget(this.paths.index)
    this.files.forget(this.paths.checksum)
  }

  /** Removes the entries at or above `offset` from the checksums, and returns the number of the remaining ones. */
  private forgetFrom(offset: Offset): number {
    const { state, entries } = this
    const firstBlock = state.blocks.find(offset)
    if (firstBlock === null) return entries
    const first = firstBlock * entriesPerBlock
    const bytes = this.readBlock(firstBlock)
    let keptBytes = 0
    while (markerOffsetAt(bytes, keptBytes) < offset) keptBytes += abortedTransactionBytes
    const kept = bytes.subarray(0, keptBytes)
    let checksum = state.entriesChecksum + checksumOf(kept, first)
    for (let at = first; at < entries; at += entriesPerBlock)
      checksum = (checksum - checksumOf(this.readBlock(at / entriesPerBlock), at)) >>> 0
    state.entriesChecksum = checksum
    state.blocks.truncate(firstBlock)
    appendBlocks(state.blocks, first, kept)
    return first + keptBytes / abortedTransactionBytes
  }

  private readBlock(block: number): Buffer {
    const first = block * entriesPerBlock
    const count = Math.min(entriesPerBlock, this.entries - first)
    const start = this.file.range(first, count)
    // The rest of the block may be in memory only.
    const read = start.length / abortedTransactionBytes
    const bytes = read === count ? start : Buffer.concat([start, this.file.range(first + read, count - read)])
    if (!this.state.blocks.matches(block, bytes)) throw new CorruptLogError(this.path, block * blockBytes, 0, 'CRC-32C does not match')
    return bytes
  }

  private readChecksum(): IndexChecksum | null {
    if (!this.state.hasChecksumFile) return null
    const bytes = Buffer.alloc(indexChecksumBytes)
    try {
      this.files.use(this.paths.checksum).read(0, bytes)
    } finally {
      this.files.forget(this.paths.checksum)
    }
    return decodeIndexChecksum(bytes)
  }

  /** Fills `blocks`. Null if the file does not have `entries` entries. */
  private checksumOfFile({ entries, blocks }: VerifiedIndex, pause: (bytes: number) => Promise<void>): Promise<number | null> {
    // A cached descriptor would hide that the file was deleted or replaced.
    this.files.forget(this.paths.index)
    return this.files.pinned(this.paths.index, async (file) => {
      if (file.size() !== entries * abortedTransactionBytes) return null
      let checksum = 0
      for (let first = 0; first < entries; first += entriesPerRead) {
        const bytes = Buffer.alloc(Math.min(entriesPerRead, entries - first) * abortedTransactionBytes)
        await pause(await file.readAsync(first * abortedTransactionBytes, bytes))
        checksum = (checksum + checksumOf(bytes, first)) >>> 0
        appendBlocks(blocks, first, bytes)
      }
      return checksum
    })
  }

  /** Distinguishes the segment from an earlier one with the same name and size. */
  private firstHeaderCrc(): number {
    const header = Buffer.alloc(batchHeaderBytes)
    this.files.use(this.paths.log).read(0, header)
    return crc32c(header)
  }
}

function markerOffsetAt(bytes: Buffer, at: number): Offset {
  return int64At(bytes, at + lastOffsetAt)
}

/** `first` is the number of the first entry in `bytes`, and starts a block. */
function appendBlocks(blocks: IndexBlocks, first: number, bytes: Buffer): void {
  for (let at = 0; at < bytes.length; at += blockBytes) {
    const block = bytes.subarray(at, at + blockBytes)
    blocks.append(first + at / abortedTransactionBytes, block, markerOffsetAt(block, block.length - abortedTransactionBytes))
  }
}

/** The checksums of entries are summed, so that a truncation can subtract them. The entry's number makes the sum depend on the order. */
function entryChecksum(bytes: Buffer, at: number, number: number): number {
  return crc32c(bytes.subarray(at, at + abortedTransactionBytes), number)
}

function checksumOf(bytes: Buffer, first: number): number {
  let sum = 0
  for (let at = 0; at < bytes.length; at += abortedTransactionBytes) sum += entryChecksum(bytes, at, first + at / abortedTransactionBytes)
  return sum >>> 0
}
