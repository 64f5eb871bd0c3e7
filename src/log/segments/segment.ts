import { assert } from '../../base/assert.ts'
import { int64At } from '../../base/big-endian.ts'
import { type Disk, DiskError, type File } from '../../base/ports.ts'
import { type Epoch, NO_EPOCH, type Offset, type Timestamp } from '../../base/units.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { batchHeaderBytes, maxTimestampAtByte } from '../../protocol/records/batch-header.ts'
import { JournalMarker } from '../journal/markers.ts'
import type { Journal } from '../journal/types.ts'
import { type LogConfig, maxSegmentMs } from '../log-config.ts'
import { OffsetIndex, offsetIndexEntryBytes } from './offset-index.ts'
import type { OpenFiles } from '../open-files.ts'
import { nullIfCorrupt } from '../outcomes.ts'
import { type StoredTransactionIndex, TransactionIndex } from '../transactions/transaction-index.ts'
import { ArrivalTimes, type Instant } from './arrival-times.ts'
import { verifiedTimeEntry, indexMismatch } from './lookup.ts'
import { lookupWindowBytes, replayWindowBytes, runNow, scanBatches } from './scan.ts'
import { TimeIndex, type TimeIndexEntry, timeIndexEntryBytes } from './time-index.ts'

export const segmentSuffix = {
  log: '.log',
  index: '.index',
  timeIndex: '.timeindex',
  snapshot: '.snapshot',
  txnIndex: '.txnindex',
  txnChecksum: '.txnchecksum',
} as const

/** The largest offset, relative to the base offset, that an index entry can hold. */
export const relativeOffsetMax = 0x7fff_ffff

/** Kafka's file names: the base offset in 20 digits. */
export function segmentName(baseOffset: Offset): string {
  return String(baseOffset).padStart(20, '0')
}

export interface SegmentEnd {
  readonly nextOffset: Offset
  /** The leader epoch of the last batch, or -1. */
  readonly leaderEpoch: Epoch
  readonly position: number
  readonly problem: string | null
}

/**
 * The suffix of a segment's file names: none for a live segment, `.cleaned` and `.swap` during cleaning, `.tmp` during an index rebuild.
 */
export type SegmentStage = '' | '.cleaned' | '.swap' | '.tmp'

interface SegmentLocation {
  readonly files: OpenFiles
  readonly directory: string
  readonly baseOffset: Offset
  readonly stage: SegmentStage
}

interface SegmentSizes {
  readonly logBytes: number
  readonly indexEntries: number
  readonly timeIndexEntries: number
  readonly indexFilesExist: boolean
  readonly txnIndex?: StoredTransactionIndex
}

const emptySizes: SegmentSizes = { logBytes: 0, indexEntries: 0, timeIndexEntries: 0, indexFilesExist: true }

/** A write failed and could not be rolled back, so the log's state on disk is unknown. */
export class UndoError extends Error {
  override readonly name = 'UndoError'
  readonly disk: DiskError
  constructor(disk: DiskError) {
    super(`a failed write could not be undone: ${disk.message}`)
    this.disk = disk
  }
}

/**
 * One `.log` file with its offset, time and transaction indexes (org.apache.kafka.storage.internals.log.LogSegment). Files are opened on demand
 * through the shared `OpenFiles`.
 *
 * Invariants:
 * 1. `size` is a batch boundary. It equals the length of the file, except during a chunked append.
 * 2. Every index entry points at a batch below `size`.
 * 3. The time index is never behind the offset index.
 */
export class Segment {
  readonly baseOffset: Offset
  readonly logPath: string
  readonly index: OffsetIndex
  readonly timeIndex: TimeIndex
  readonly txnIndex: TransactionIndex
  size: number
  /** False for a segment found on disk without its index files. */
  readonly indexFilesExist: boolean
  /** The log file may have changes that are not fsynced. */
  unsynced = true
  /** The index files may have changes that are not fsynced. */
  indexesUnsynced = true
  /** The bytes below this position are durable, in the file or in the journal. After a truncation it can exceed `size`. */
  durableBytes = 0
  /** Set while some of the segment's bytes may be durable only in the journal. */
  marker: JournalMarker | null = null
  readonly arrival: ArrivalTimes
  /** The max timestamp, and the last offset of the first batch that has it. Null until it is read from the files. */
  private maxEntry: TimeIndexEntry | null
  private pathHash: number | null = null
  private firstTimestamp: Timestamp | null = null
  private bytesSinceIndexEntry = 0
  private readonly files: OpenFiles
  private readonly directory: string
  private readonly stage: SegmentStage
  private awaitsLogFile = false

  private constructor(location: SegmentLocation, sizes: SegmentSizes, arrival: ArrivalTimes) {
    const { files, directory, baseOffset, stage } = location
    this.files = files
    this.baseOffset = baseOffset
    this.directory = directory
    this.stage = stage
    this.logPath = this.pathOf('log')
    this.index = new OffsetIndex(files, this.pathOf('index'), baseOffset, sizes.indexEntries)
    this.timeIndex = new TimeIndex(files, this.pathOf('timeIndex'), baseOffset, sizes.timeIndexEntries)
    const txnPaths = { index: this.pathOf('txnIndex'), checksum: this.pathOf('txnChecksum'), log: this.logPath }
    this.txnIndex = new TransactionIndex(files, txnPaths, sizes.txnIndex ?? null)
    this.size = sizes.logBytes
    this.indexFilesExist = sizes.indexFilesExist
    this.maxEntry = sizes.logBytes === 0 ? { timestamp: -1, offset: baseOffset } : null
    this.arrival = arrival
  }

  /**
   * Creates an empty segment. The first append creates its files, unless `createFile` asks for an empty log file that records the base
   * offset. Throws DiskError.
   */
  static create(files: OpenFiles, directory: string, baseOffset: Offset, now: Timestamp, createFile: boolean): Segment {
    const segment = new Segment({ files, directory, baseOffset, stage: '' }, emptySizes, ArrivalTimes.empty(now))
    segment.awaitsLogFile = true
    if (createFile) segment.maybeCreateLogFile()
    return segment
  }

  /**
   * Creates an empty `.cleaned` segment for the retained records of `group` (UnifiedLog.createNewCleanedSegment).
   * Throws DiskError.
   */
  static createCleaned(files: OpenFiles, directory: string, baseOffset: Offset, group: readonly Segment[]): Segment {
    const arrival = ArrivalTimes.merged(group.filter((it) => it.size > 0).map((it) => it.arrival))
    const segment = new Segment({ files, directory, baseOffset, stage: '.cleaned' }, emptySizes, arrival)
    // A failed pass may have left the file.
    const file = files.use(segment.logPath, true)
    if (file.size() > 0) file.truncate(0)
    segment.resetIndexes()
    return segment
  }

  /**
   * Returns a segment without a log file, in whose `.tmp` files this segment's indexes can be rebuilt. Startup deletes leftover `.tmp`
   * files.
   */
  forIndexRebuild(): Segment {
    const { files, directory, baseOffset } = this
    return new Segment({ files, directory, baseOffset, stage: '.tmp' }, emptySizes, this.arrival)
  }

  /** Returns an empty transaction index in a `.tmp` file. */
  forTransactionIndexRebuild(): TransactionIndex {
    return this.forIndexRebuild().txnIndex
  }

  /** Replaces this segment's indexes with the finished indexes of `rebuilt`. Throws DiskError. */
  replaceIndexes(rebuilt: Segment, disk: Disk): void {
    this.index.file.replaceWith(rebuilt.index.file, disk)
    this.timeIndex.file.replaceWith(rebuilt.timeIndex.file, disk)
    this.maxEntry = rebuilt.maxEntry
  }

  /**
   * Renames the files to another stage, the log file last, and returns the segment under its new name. The indexes must be finished. Throws
   * DiskError.
   */
  renamed(disk: Disk, stage: SegmentStage): Segment {
    const sizes = {
      ...emptySizes,
      logBytes: this.size,
      indexEntries: this.index.file.entries,
      timeIndexEntries: this.timeIndex.file.entries,
    }
    const { files, directory, baseOffset } = this
    const segment = new Segment({ files, directory, baseOffset, stage }, sizes, this.arrival)
    this.close()
    segment.close()
    if (this.txnIndex.hasIndexFile) disk.rename(this.pathOf('txnIndex'), segment.pathOf('txnIndex'))
    if (this.txnIndex.hasChecksumFile) disk.rename(this.pathOf('txnChecksum'), segment.pathOf('txnChecksum'))
    segment.txnIndex.takeOver(this.txnIndex)
    for (const kind of ['index', 'timeIndex', 'log'] as const) disk.rename(this.pathOf(kind), segment.pathOf(kind))
    segment.maxEntry = this.maxEntry
    segment.unsynced = this.unsynced
    segment.indexesUnsynced = this.indexesUnsynced
    return segment
  }

  /** Returns this segment under its new path after its directory was renamed. The indexes must be finished. */
  movedTo(directory: string): Segment {
    const sizes = {
      logBytes: this.size,
      indexEntries: this.index.file.entries,
      timeIndexEntries: this.timeIndex.file.entries,
      indexFilesExist: this.indexFilesExist,
    }
    const { files, baseOffset, stage } = this
    const segment = new Segment({ files, directory, baseOffset, stage }, sizes, this.arrival)
    this.close()
    segment.maxEntry = this.maxEntry
    segment.txnIndex.takeOver(this.txnIndex)
    segment.firstTimestamp = this.firstTimestamp
    segment.bytesSinceIndexEntry = this.bytesSinceIndexEntry
    return segment
  }

  /** Returns the log file, opening it if necessary. Throws DiskError. */
  file(): File {
    return this.files.use(this.logPath)
  }

  /** An empty file may exist, as after a failed roll. One with bytes holds records that this log does not know. Throws EEXIST for it. */
  private maybeCreateLogFile(): void {
    if (!this.awaitsLogFile) return
    if (this.files.use(this.logPath, true).size() > 0) throw new DiskError('EEXIST', this.logPath, 'create')
    this.awaitsLogFile = false
  }

  private pathOf(kind: keyof typeof segmentSuffix): string {
    return `${this.directory}/${segmentName(this.baseOffset)}${segmentSuffix[kind]}${this.stage}`
  }

  /**
   * Loads an existing segment. A missing index file counts as empty and a partial last entry is ignored; the log loader checks the indexes
   * (`indexesAreSane`).
   */
  static load(
    files: OpenFiles,
    disk: Disk,
    directory: string,
    baseOffset: Offset,
    names: ReadonlySet<string>,
    now: Instant,
    isCleanStart: boolean,
  ): Segment {
    const name = segmentName(baseOffset)
    const sizeOf = (suffix: string): number => (names.has(name + suffix) ? disk.sizeOf(`${directory}/${name}${suffix}`) : 0)
    const sizes = {
      logBytes: sizeOf(segmentSuffix.log),
      indexEntries: Math.floor(sizeOf(segmentSuffix.index) / offsetIndexEntryBytes),
      timeIndexEntries: Math.floor(sizeOf(segmentSuffix.timeIndex) / timeIndexEntryBytes),
      indexFilesExist: names.has(name + segmentSuffix.index) && names.has(name + segmentSuffix.timeIndex),
      txnIndex: {
        indexBytes: names.has(name + segmentSuffix.txnIndex) ? sizeOf(segmentSuffix.txnIndex) : null,
        hasChecksumFile: names.has(name + segmentSuffix.txnChecksum),
      },
    }
    const path = `${directory}/${name}${segmentSuffix.log}`
    const arrival = sizes.logBytes === 0 ? ArrivalTimes.empty(now.wall) : ArrivalTimes.load(disk, path, now, isCleanStart)
    return new Segment({ files, directory, baseOffset, stage: '' }, sizes, arrival)
  }

  /**
   * Appends `records`. A chunked append has already written the first `written` bytes, but their header is written again. On DiskError the
   * segment is unchanged. Throws UndoError if a failed write could not be rolled back.
   */
  append(records: Buffer, batches: readonly BatchHeader[], config: LogConfig, written = 0): void {
    assert(this.durableBytes <= this.size, 'durable bytes are never overwritten')
    // Load the max timestamp before the write, while a failed read needs no rollback.
    this.maxTimestampEntry()
    this.maybeCreateLogFile()
    writeOrRollBack(this.files, this.logPath, this.size, (file) => {
      // Write the header first, so that a crash between the two writes leaves an incomplete batch.
      if (written > 0) file.write(this.size, [records.subarray(0, batchHeaderBytes)])
      file.write(this.size + written, [written > 0 ? records.subarray(written) : records])
    })
    this.unsynced = true
    this.indexesUnsynced = true
    let position = this.size
    for (const batch of batches) {
      this.noteBatch(batch, position, config.indexIntervalBytes)
      position += batch.sizeBytes
    }
    assert(position - this.size === records.length, 'headers do not cover the bytes appended')
    this.size = position
  }

  /** Updates the timestamps and indexes for a batch that was appended or recovered. */
  noteBatch(batch: BatchHeader, position: number, indexIntervalBytes: number): void {
    const maxEntry = this.maxTimestampEntry()
    if (position === 0) this.firstTimestamp = batch.maxTimestamp
    // A batch that the cleaner has emptied has no record that a timestamp lookup could find.
    const counts = batch.recordCount > 0 && batch.exactMaxTimestamp > maxEntry.timestamp
    this.maxEntry = counts ? { timestamp: batch.exactMaxTimestamp, offset: batch.lastOffset } : maxEntry
    if (this.bytesSinceIndexEntry > indexIntervalBytes) {
      this.index.append(batch.lastOffset, position)
      this.timeIndex.maybeAppend(this.maxEntry.timestamp, this.maxEntry.offset)
      this.bytesSinceIndexEntry = 0
    }
    this.bytesSinceIndexEntry += batch.sizeBytes
  }

  /** Whether the next append needs a new segment (LogSegment.shouldRoll). */
  shouldRoll(config: LogConfig, appendBytes: number, appendTimestamp: Timestamp, appendLastOffset: Offset, now: Timestamp): boolean {
    if (appendLastOffset - this.baseOffset > relativeOffsetMax) return true
    if (this.size === 0) return false
    if (this.size > config.segmentBytes - appendBytes) return true
    if (this.index.file.entries >= Math.floor(config.segmentIndexBytes / offsetIndexEntryBytes)) return true
    if (this.timeIndex.file.entries >= Math.floor(config.segmentIndexBytes / timeIndexEntryBytes) - 1) return true
    // Timestamps that do not advance must not keep the segment open, because then it never expires.
    if (now - Math.max(this.readFirstTimestamp(), this.arrival.first) > config.segmentMs) return true
    return this.ageAt(appendTimestamp, now) > maxSegmentMs(config) - this.jitterMs(config)
  }

  /**
   * Below 2^31, `segment.jitter.ms` and the roll interval (LogConfig.randomSegmentJitter). A hash of the path stands in for a random number: it differs
   * between segments and needs no state.
   */
  private jitterMs(config: LogConfig): number {
    if (config.segmentJitterMs === 0) return 0
    this.pathHash ??= crc32c(Buffer.from(this.logPath)) >>> 1
    return this.pathHash % Math.min(config.segmentJitterMs, maxSegmentMs(config))
  }

  /** The segment's age by record timestamps if there are any, otherwise by arrival. */
  private ageAt(timestamp: Timestamp, now: Timestamp): number {
    const first = this.readFirstTimestamp()
    return first >= 0 && timestamp >= 0 ? timestamp - first : now - this.arrival.first
  }

  /** The max timestamp of the first batch, or -1 if there is none. Throws DiskError. */
  readFirstTimestamp(): Timestamp {
    if (this.firstTimestamp === null) {
      const header = Buffer.allocUnsafe(batchHeaderBytes)
      const read = this.file().read(0, header)
      this.firstTimestamp = read === header.length ? int64At(header, maxTimestampAtByte) : -1
    }
    return this.firstTimestamp
  }

  /** The segment's max timestamp, or -1 if it has none. The first call reads the end of the segment. Throws DiskError. */
  maxTimestampEntry(): TimeIndexEntry {
    if (this.maxEntry === null) this.readEnd()
    assert(this.maxEntry !== null, 'readEnd has set the max timestamp')
    return this.maxEntry
  }

  /** The time from which retention.ms is measured: the later of the max timestamp and the last arrival. Throws DiskError. */
  retentionTimestamp(now: Instant): Timestamp {
    return Math.max(Number(this.maxTimestampEntry().timestamp), this.arrival.latestBy(now))
  }

  /**
   * The time from which limits that delete no record are measured: the max timestamp, or the last arrival if that timestamp is missing or
   * in the future. Throws DiskError.
   */
  recordTimestamp(now: Instant): Timestamp {
    const timestamp = Number(this.maxTimestampEntry().timestamp)
    return timestamp >= 0 && timestamp <= now.wall ? timestamp : this.arrival.latestBy(now)
  }

  /**
   * Finds the offset after the last batch, and loads the max timestamp. It scans from the last index entry, or from the start if the
   * indexes do not match the segment. With `checkCrc`, a failed scan from the index entry is returned as a problem instead. Throws
   * DiskError.
   */
  readEnd(checkCrc = false): SegmentEnd {
    if (this.size === 0) return { nextOffset: this.baseOffset, leaderEpoch: NO_EPOCH, position: 0, problem: null }
    const from = nullIfCorrupt(() => this.index.last())?.position ?? 0
    const maxEntry = verifiedTimeEntry(
      this,
      nullIfCorrupt(() => this.timeIndex.last()),
    )
    const end = maxEntry === null ? null : this.walkToEnd(from, maxEntry, checkCrc)
    if (end !== null && (end.problem === null || checkCrc || from === 0)) return end
    return this.walkToEnd(0, { timestamp: -1, offset: this.baseOffset }, checkCrc)
  }

  /**
   * Like `readEnd(true)`, for use after a clean shutdown. It leaves the max timestamp to be loaded on demand, because verifying the time
   * index of every partition would slow startup. Throws DiskError.
   */
  readCleanEnd(): SegmentEnd {
    const from = this.size === 0 ? 0 : (nullIfCorrupt(() => this.index.last())?.position ?? 0)
    if (from === 0) return this.readEnd(true)
    const end = this.walkToEnd(from, null, true)
    return end.problem === null ? end : this.readEnd(true)
  }

  /** `known` is the max timestamp before `from`. If it is null, the segment's max timestamp stays unknown. */
  private walkToEnd(from: number, known: TimeIndexEntry | null, checkCrc: boolean): SegmentEnd {
    let nextOffset = this.baseOffset
    let leaderEpoch = NO_EPOCH
    let maxEntry = known
    // A CRC check reads whole batches, so it uses a larger window.
    const windowBytes = checkCrc ? replayWindowBytes : lookupWindowBytes
    const scan = scanBatches({ from, until: this.size, checkCrc, windowBytes }, (header) => {
      if (maxEntry !== null && header.recordCount > 0 && header.exactMaxTimestamp > maxEntry.timestamp)
        maxEntry = { timestamp: header.exactMaxTimestamp, offset: header.lastOffset }
      nextOffset = header.lastOffset + 1
      leaderEpoch = header.leaderEpoch
      return 'continue'
    })
    const end = from < this.size ? runNow(scan, this.file()) : { position: this.size, problem: indexMismatch }
    this.maxEntry = maxEntry
    this.bytesSinceIndexEntry = this.size - from
    return { nextOffset, leaderEpoch, position: end.position, problem: end.problem }
  }

  /** Truncates the file at a batch boundary. `offset` is the first offset removed. Throws DiskError. */
  truncate(position: number, offset: Offset): void {
    if (position < this.size) this.marker?.limitTo(position)
    this.unsynced = true
    this.indexesUnsynced = true
    for (const index of [this.index, this.timeIndex]) if (nullIfCorrupt(() => [index.truncateTo(offset)]) === null) index.file.reset()
    this.txnIndex.truncateTo(offset)
    if (position < this.size) this.file().truncate(position)
    this.arrival.onFileChanged()
    this.size = position
    this.maxEntry = null
    this.firstTimestamp = position === 0 ? null : this.firstTimestamp
    this.bytesSinceIndexEntry = 0
    if (position === 0) this.maxEntry = { timestamp: -1, offset: this.baseOffset }
    else this.readEnd()
  }

  /** Empties a corrupt offset index. Throws DiskError. */
  resetOffsetIndex(): void {
    this.indexesUnsynced = true
    this.index.file.reset()
  }

  /** Empties the indexes before they are rebuilt. Throws DiskError. */
  resetIndexes(): void {
    this.indexesUnsynced = true
    this.index.file.reset()
    this.timeIndex.file.reset()
    this.maxEntry = { timestamp: -1, offset: this.baseOffset }
    this.bytesSinceIndexEntry = 0
  }

  /**
   * Call this when the segment is rolled or closed. It appends the max timestamp to the time index and writes all pending entries. If the
   * max timestamp was never loaded, nothing has been appended and the files are already complete.
   */
  finishIndexes(): void {
    if (this.size === 0 || this.maxEntry === null) return
    const { timestamp, offset } = this.maxEntry
    if (timestamp >= 0) this.timeIndex.maybeAppend(timestamp, offset)
    this.index.file.flush()
    this.timeIndex.file.flush()
  }

  /** Like `finishIndexes`, including the transaction index. `stableOffset` is the first offset of an open transaction, or the end offset. */
  seal(stableOffset: Offset): void {
    this.finishIndexes()
    if (this.size > 0) this.txnIndex.seal(this.size, stableOffset)
  }

  /** Stores the last arrival as the time of the log file. The next write replaces it. */
  saveArrival(disk: Disk): void {
    if (this.size > 0) this.arrival.save(disk, this.logPath)
  }

  /** Truncates the log file at the end of recovery, when the rebuilt indexes already end before `position`. Throws DiskError. */
  truncateLogFile(position: number): void {
    this.file().truncate(position)
    this.arrival.onFileChanged()
    this.size = position
    this.unsynced = true
  }

  /** Deletes the log file first, because startup removes orphaned indexes and markers. Throws DiskError. */
  remove(disk: Disk): void {
    for (const path of [this.logPath, ...this.indexPaths()]) {
      this.files.forget(path)
      disk.remove(path)
    }
    this.removeMarker()
  }

  /** Throws DiskError. */
  createMarker(disk: Disk, journal: Journal): void {
    assert(this.marker === null, 'a segment has one marker')
    this.marker = new JournalMarker(disk, `${this.directory}/${segmentName(this.baseOffset)}`, journal)
  }

  removeMarker(): void {
    this.marker?.remove()
    this.marker = null
  }

  indexPaths(): readonly string[] {
    return [this.index.file.path, this.timeIndex.file.path, ...this.txnIndex.existingPaths()]
  }

  /** Closes the files without writing. */
  close(): void {
    for (const path of [this.logPath, ...this.indexPaths()]) this.files.forget(path)
  }

  /** Writes one chunk of a chunked append, `at` bytes past `size`. On DiskError the file is truncated to `size`. Also throws UndoError. */
  writeChunk(at: number, piece: Buffer): void {
    this.maybeCreateLogFile()
    writeOrRollBack(this.files, this.logPath, this.size, (file) => file.write(this.size + at, [piece]))
  }

  /**
   * Truncates the chunks of an abandoned append. A power failure could restore them, and a rolled segment is read to the end of its file,
   * so the segment must be recovered at startup until it has been flushed. Throws DiskError, UndoError.
   */
  truncateChunks(): void {
    this.unsynced = true
    this.indexesUnsynced = true
    this.maybeCreateLogFile()
    writeOrRollBack(this.files, this.logPath, this.size, (file) => file.truncate(this.size))
  }
}

/**
 * Runs a write past the end of a file of `size` bytes, and truncates the file to `size` if the write fails. Throws DiskError, or UndoError
 * if the truncation fails too.
 */
function writeOrRollBack(files: OpenFiles, path: string, size: number, write: (file: File) => void): void {
  const file = files.use(path, size === 0)
  try {
    write(file)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    try {
      file.truncate(size)
    } catch {
      throw new UndoError(error)
    }
    throw error
  }
}
