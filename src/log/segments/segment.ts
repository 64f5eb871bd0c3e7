import { assert } from '../../base/assert.ts'
import { int64At } from '../../base/big-endian.ts'
import type { Disk, File } from '../../base/ports.ts'
import { NO_EPOCH, type Offset, type Timestamp } from '../../base/units.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { batchHeaderBytes, maxTimestampAtByte } from '../../protocol/records/batch-header.ts'
import { type LogConfig, maxSegmentMs } from '../log-config.ts'
import { OffsetIndex, offsetIndexEntryBytes } from './offset-index.ts'
import type { OpenFiles } from '../open-files.ts'
import { confirmed, ledAstray } from './lookup.ts'
import { lookupWindowBytes, replayWindowBytes, runNow, scanBatches } from './scan.ts'
import { emptySizes, readable, type SegmentEnd, type SegmentPlace, type SegmentSizes, type SegmentStage } from './segment-parts.ts'
import { orCut } from './undo.ts'
import { TimeIndex, type TimeIndexEntry, timeIndexEntryBytes } from './time-index.ts'

export const segmentSuffix = {
  log: '.log',
  index: '.index',
  timeIndex: '.timeindex',
  snapshot: '.snapshot',
  txnIndex: '.txnindex',
} as const

/** What an index entry can hold beyond the base offset. */
export const relativeOffsetMax = 0x7fff_ffff

/** Kafka's file names: the base offset in 20 digits. */
export function segmentName(baseOffset: Offset): string {
  return String(baseOffset).padStart(20, '0')
}

/**
 * A stretch of the log: one `.log` file with its two indexes (org.apache.kafka.storage.internals.log.LogSegment).
 *
 * Invariants: `size` is the length of the file, but for what is written ahead of a long append, and ends at a batch; every index entry points at a
 * batch below `size`; the time index is never behind the offset index. Files are opened through the shared `OpenFiles` when they are needed.
 */
export class Segment {
  readonly baseOffset: Offset
  readonly logPath: string
  readonly index: OffsetIndex
  readonly timeIndex: TimeIndex
  size: number
  /** False for a segment found on disk without its index files. */
  readonly indexFilesExist: boolean
  /** The log file is not known to be on stable storage. */
  unsynced = true
  /** The same of the index files. */
  indexesUnsynced = true
  /** Time of the last append; before the first one, the time at which the segment was created or loaded. */
  modifiedAt: Timestamp
  /** Greatest timestamp and the last offset of the batch that brought it; null: not read from the files yet. */
  private greatest: TimeIndexEntry | null
  private pathHash: number | null = null
  private firstTimestamp: Timestamp | null = null
  private readonly createdAt: Timestamp
  private bytesSinceIndexEntry = 0
  private readonly files: OpenFiles
  private readonly directory: string
  private readonly stage: SegmentStage

  private constructor(place: SegmentPlace, sizes: SegmentSizes, createdAt: Timestamp) {
    const { files, directory, baseOffset, stage } = place
    this.files = files
    this.baseOffset = baseOffset
    this.directory = directory
    this.stage = stage
    this.logPath = this.pathOf('log')
    this.index = new OffsetIndex(files, this.pathOf('index'), baseOffset, sizes.indexEntries)
    this.timeIndex = new TimeIndex(files, this.pathOf('timeIndex'), baseOffset, sizes.timeIndexEntries)
    this.size = sizes.logBytes
    this.indexFilesExist = sizes.indexFilesExist
    this.greatest = sizes.logBytes === 0 ? { timestamp: -1, offset: baseOffset } : null
    this.createdAt = createdAt
    this.modifiedAt = createdAt
  }

  /** An empty segment. Its files come with the first append, unless `makeFile`: then an empty log file marks where the log begins. */
  static create(files: OpenFiles, directory: string, baseOffset: Offset, now: Timestamp, makeFile: boolean): Segment {
    const segment = new Segment({ files, directory, baseOffset, stage: '' }, emptySizes, now)
    if (makeFile) segment.makeEmptyFile()
    return segment
  }

  /** An empty one in `.cleaned` files, for what stays of the segments from `first` to `last` (UnifiedLog.createNewCleanedSegment). Throws DiskError. */
  static createCleaned(files: OpenFiles, directory: string, first: Segment, last: Segment): Segment {
    const segment = new Segment({ files, directory, baseOffset: first.baseOffset, stage: '.cleaned' }, emptySizes, last.modifiedAt)
    segment.makeEmptyFile()
    segment.resetIndexes()
    return segment
  }

  /** For indexes of this one that are made anew, in files beside its own: without a log file, and a start removes what is left of it. */
  beside(): Segment {
    const { files, directory, baseOffset } = this
    return new Segment({ files, directory, baseOffset, stage: '.tmp' }, emptySizes, this.createdAt)
  }

  /** Takes the finished index files of the other in the place of its own. Throws DiskError. */
  takeIndexes(made: Segment, disk: Disk): void {
    this.index.file.takeOver(made.index.file, disk)
    this.timeIndex.file.takeOver(made.timeIndex.file, disk)
    this.greatest = made.greatest
  }

  /** Gives the files the names of another stage, the log's last, and the segment that they are now. Indexes must be finished. Throws DiskError. */
  renamed(disk: Disk, stage: SegmentStage): Segment {
    const sizes = {
      ...emptySizes,
      logBytes: this.size,
      indexEntries: this.index.file.entries,
      timeIndexEntries: this.timeIndex.file.entries,
    }
    const { files, directory, baseOffset } = this
    const segment = new Segment({ files, directory, baseOffset, stage }, sizes, this.createdAt)
    this.close()
    segment.close()
    for (const kind of ['index', 'timeIndex', 'log'] as const) disk.rename(this.pathOf(kind), segment.pathOf(kind))
    segment.greatest = this.greatest
    segment.unsynced = this.unsynced
    segment.indexesUnsynced = this.indexesUnsynced
    return segment
  }

  /** The same after its directory has got another name. Indexes must be finished. */
  movedTo(directory: string): Segment {
    const sizes = {
      logBytes: this.size,
      indexEntries: this.index.file.entries,
      timeIndexEntries: this.timeIndex.file.entries,
      indexFilesExist: this.indexFilesExist,
    }
    const { files, baseOffset, stage } = this
    const segment = new Segment({ files, directory, baseOffset, stage }, sizes, this.createdAt)
    this.close()
    segment.greatest = this.greatest
    segment.firstTimestamp = this.firstTimestamp
    segment.modifiedAt = this.modifiedAt
    segment.bytesSinceIndexEntry = this.bytesSinceIndexEntry
    return segment
  }

  /** The log file; opened when it is not. Throws DiskError. */
  file(): File {
    return this.files.use(this.logPath)
  }

  private makeEmptyFile(): void {
    const file = this.files.use(this.logPath, true)
    if (file.size() > 0) file.truncate(0)
  }

  private pathOf(kind: keyof typeof segmentSuffix): string {
    return `${this.directory}/${segmentName(this.baseOffset)}${segmentSuffix[kind]}${this.stage}`
  }

  /** One that is on disk, with what its index files hold; a missing or lopsided index file counts as empty (`indexesAreSane`). */
  static load(files: OpenFiles, disk: Disk, directory: string, baseOffset: Offset, names: ReadonlySet<string>, now: Timestamp): Segment {
    const name = segmentName(baseOffset)
    const sizeOf = (suffix: string): number => (names.has(name + suffix) ? disk.sizeOf(`${directory}/${name}${suffix}`) : 0)
    const sizes = {
      logBytes: sizeOf(segmentSuffix.log),
      indexEntries: Math.floor(sizeOf(segmentSuffix.index) / offsetIndexEntryBytes),
      timeIndexEntries: Math.floor(sizeOf(segmentSuffix.timeIndex) / timeIndexEntryBytes),
      indexFilesExist: names.has(name + segmentSuffix.index) && names.has(name + segmentSuffix.timeIndex),
    }
    return new Segment({ files, directory, baseOffset, stage: '' }, sizes, now)
  }

  /**
   * Writes at the end, of which the first `written` bytes are there already, but for the header. On DiskError the segment is what it was before; throws
   * UndoError when even that failed.
   */
  append(records: Buffer, batches: readonly BatchHeader[], config: LogConfig, written = 0): void {
    // What it is after a start is read now, while nothing has to be undone yet
    this.greatestTimestamp()
    orCut(this.files, this.logPath, this.size, (file) => {
      // The header first: a process that dies here leaves a batch that is not all there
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

  /** What an append (or a recovery) does for each batch besides its bytes. */
  noteBatch(batch: BatchHeader, position: number, indexIntervalBytes: number): void {
    const greatest = this.greatestTimestamp()
    if (position === 0) this.firstTimestamp = batch.maxTimestamp
    // A batch that compaction has emptied has no record that anybody could look for by its time.
    const counts = batch.recordCount > 0 && batch.exactMaxTimestamp > greatest.timestamp
    this.greatest = counts ? { timestamp: batch.exactMaxTimestamp, offset: batch.lastOffset } : greatest
    if (this.bytesSinceIndexEntry > indexIntervalBytes) {
      this.index.append(batch.lastOffset, position)
      this.timeIndex.maybeAppend(this.greatest.timestamp, this.greatest.offset)
      this.bytesSinceIndexEntry = 0
    }
    this.bytesSinceIndexEntry += batch.sizeBytes
  }

  /** Must a new segment take what comes next? (LogSegment.shouldRoll) */
  shouldRoll(config: LogConfig, comingBytes: number, comingTimestamp: Timestamp, comingLastOffset: Offset, now: Timestamp): boolean {
    if (comingLastOffset - this.baseOffset > relativeOffsetMax) return true
    if (this.size === 0) return false
    if (this.size > config.segmentBytes - comingBytes) return true
    if (this.index.file.entries >= Math.floor(config.segmentIndexBytes / offsetIndexEntryBytes)) return true
    if (this.timeIndex.file.entries >= Math.floor(config.segmentIndexBytes / timeIndexEntryBytes) - 1) return true
    return this.ageAt(comingTimestamp, now) > maxSegmentMs(config) - this.jitterMs(config)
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

  /** By the timestamps of its batches when they have any, otherwise by when it was opened. */
  private ageAt(timestamp: Timestamp, now: Timestamp): number {
    const first = this.readFirstTimestamp()
    return first >= 0 && timestamp >= 0 ? timestamp - first : now - this.createdAt
  }

  /** Greatest timestamp of the first batch; -1 when there is none. Throws DiskError. */
  readFirstTimestamp(): Timestamp {
    if (this.firstTimestamp === null) {
      const header = Buffer.allocUnsafe(batchHeaderBytes)
      const read = this.file().read(0, header)
      this.firstTimestamp = read === header.length ? int64At(header, maxTimestampAtByte) : -1
    }
    return this.firstTimestamp
  }

  /** The greatest timestamp of the segment; -1 when it has none. Reads the end of the time index once. Throws DiskError. */
  greatestTimestamp(): TimeIndexEntry {
    if (this.greatest === null) this.readEnd()
    assert(this.greatest !== null, 'the end of the segment was read')
    return this.greatest
  }

  /** What retention.ms is measured from: the greatest timestamp, or the time of the last append if none is from 1970 on. Throws DiskError. */
  retentionTimestamp(): Timestamp {
    const { timestamp } = this.greatestTimestamp()
    return timestamp >= 0 ? Number(timestamp) : this.modifiedAt
  }

  /**
   * Offset after the last batch, and on the way the greatest timestamp: from the last index entry on, or from the beginning where the indexes do not fit
   * the log (`checkCrc`: such an index is a problem to be told). Throws DiskError.
   */
  readEnd(checkCrc = false): SegmentEnd {
    if (this.size === 0) return { nextOffset: this.baseOffset, leaderEpoch: NO_EPOCH, position: 0, problem: null }
    const from = readable(() => this.index.last())?.position ?? 0
    const greatest = confirmed(
      this,
      readable(() => this.timeIndex.last()),
    )
    const end = greatest === null ? null : this.walkToEnd(from, greatest, checkCrc)
    if (end !== null && (end.problem === null || checkCrc || from === 0)) return end
    return this.walkToEnd(0, { timestamp: -1, offset: this.baseOffset }, checkCrc)
  }

  /**
   * As `readEnd(true)`, for a log that was closed in order: the greatest timestamp, for which the time index has to be held against the log, is read when somebody
   * asks for it. A start has a thousand logs to open. Throws DiskError.
   */
  readCleanEnd(): SegmentEnd {
    const from = this.size === 0 ? 0 : (readable(() => this.index.last())?.position ?? 0)
    if (from === 0) return this.readEnd(true)
    const end = this.walkToEnd(from, null, true)
    return end.problem === null ? end : this.readEnd(true)
  }

  /** `known`: the greatest timestamp before `from`; null: not known, and then it is not afterwards. */
  private walkToEnd(from: number, known: TimeIndexEntry | null, checkCrc: boolean): SegmentEnd {
    let nextOffset = this.baseOffset
    let leaderEpoch = NO_EPOCH
    let greatest = known
    // For the CRC all of a batch is read in any case
    const windowBytes = checkCrc ? replayWindowBytes : lookupWindowBytes
    const scan = scanBatches({ from, until: this.size, checkCrc, windowBytes }, (header) => {
      if (greatest !== null && header.recordCount > 0 && header.exactMaxTimestamp > greatest.timestamp)
        greatest = { timestamp: header.exactMaxTimestamp, offset: header.lastOffset }
      nextOffset = header.lastOffset + 1
      leaderEpoch = header.leaderEpoch
      return 'continue'
    })
    const end = from < this.size ? runNow(scan, this.file()) : { position: this.size, problem: ledAstray }
    this.greatest = greatest
    this.bytesSinceIndexEntry = this.size - from
    return { nextOffset, leaderEpoch, position: end.position, problem: end.problem }
  }

  /** Cuts the file at a batch boundary; `offset` is the first that goes. Throws DiskError. */
  truncate(position: number, offset: Offset): void {
    this.unsynced = true
    this.indexesUnsynced = true
    for (const index of [this.index, this.timeIndex]) if (readable(() => [index.truncateTo(offset)]) === null) index.file.reset()
    if (position < this.size) this.file().truncate(position)
    this.size = position
    this.greatest = null
    this.firstTimestamp = position === 0 ? null : this.firstTimestamp
    this.bytesSinceIndexEntry = 0
    if (position === 0) this.greatest = { timestamp: -1, offset: this.baseOffset }
    else this.readEnd()
  }

  /** Before a recovery: indexes are made anew. Throws DiskError. */
  resetIndexes(): void {
    this.indexesUnsynced = true
    this.index.file.reset()
    this.timeIndex.file.reset()
    this.greatest = { timestamp: -1, offset: this.baseOffset }
    this.bytesSinceIndexEntry = 0
  }

  /**
   * Nothing more will be appended, or the log closes: the time index ends with the greatest timestamp, and both are in their files. They are already where nothing was
   * appended, or looked up, since the log was opened.
   */
  finishIndexes(): void {
    if (this.size === 0 || this.greatest === null) return
    const { timestamp, offset } = this.greatest
    if (timestamp >= 0) this.timeIndex.maybeAppend(timestamp, offset)
    this.index.file.flush()
    this.timeIndex.file.flush()
  }

  /** At the end of a recovery: indexes already end before `position`. Throws DiskError. */
  cutAt(position: number): void {
    this.file().truncate(position)
    this.size = position
    this.unsynced = true
  }

  /** The log file goes first: indexes without it are nothing. Throws DiskError. */
  remove(disk: Disk): void {
    for (const path of [this.logPath, ...this.indexPaths(), this.pathOf('txnIndex')]) {
      this.files.forget(path)
      disk.remove(path)
    }
  }

  indexPaths(): readonly string[] {
    return [this.index.file.path, this.timeIndex.file.path]
  }

  /** Lets the files go without writing anything. */
  close(): void {
    for (const path of [this.logPath, ...this.indexPaths()]) this.files.forget(path)
  }

  /** A piece of what is to be appended (`appending/long-writes.ts`), `at` so many bytes behind the end. Throws DiskError, with nothing behind the end; UndoError. */
  writeBehindEnd(at: number, piece: Buffer): void {
    orCut(this.files, this.logPath, this.size, (file) => file.write(this.size + at, [piece]))
  }

  /**
   * A loss of power could bring back what was cut, and a closed segment is read to the end of its file: until it is synced, a start has to look at it.
   * Throws DiskError, UndoError.
   */
  cutBehindEnd(): void {
    this.unsynced = true
    this.indexesUnsynced = true
    orCut(this.files, this.logPath, this.size, (file) => file.truncate(this.size))
  }
}
