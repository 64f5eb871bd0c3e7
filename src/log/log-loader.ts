import { DiskError, isOutOfFiles } from '../base/ports.ts'
import { type Epoch, NO_EPOCH, type Offset, type Timestamp } from '../base/units.ts'
import { formatEpochs, parseEpochs } from './checkpoints.ts'
import { CheckpointError } from './checkpoints.ts'
import type { BatchHeader } from '../protocol/records/batch-header.ts'
import type { CompactionState } from '../protocol/compaction-state.ts'
import { compactionFileName, loadCompactionState } from './compaction/compaction-state.ts'
import { corruptMarkerOf, type CorruptRange, markCorrupt } from './corrupt-ranges.ts'
import { headerAt, nextValidBatch } from './segments/next-valid-batch.ts'
import { producerAppendOf } from './producers/producer-append.ts'
import { LeaderEpochCache, type EpochStart } from './leader-epoch-cache.ts'
import { type LogPrefix, prefixFileName, prefixMarkerName } from './log-prefix.ts'
import { loadPrefix, withPrefixEpochs } from './prefix-loader.ts'
import { checkOrigin, markedLogNames, syncExisting } from './journal/markers.ts'
import { segmentBases, cleanUpLeftovers } from './segments/leftovers.ts'
import { explainUnreadable, OldFormatError } from './old-format.ts'
import { CorruptLogError } from './outcomes.ts'
import { type LogPorts, NONE_STORED, type PartitionLogOptions } from './options.ts'
import { ProducerSnapshots } from './producers/producer-snapshots.ts'
import { ProducerState } from './producers/producer-state.ts'
import { replayProducers, replayError } from './producers/replay.ts'
import { rewriteBatches } from './segments/rewrite.ts'
import { lookupWindowBytes, recoveryWindowBytes, run, scanBatches, type ScanEnd, type ScanVisit } from './segments/scan.ts'
import { relativeOffsetMax, Segment } from './segments/segment.ts'
import { writeSmall } from './small-file.ts'
import { type InvalidBatch, isTornWrite } from './torn-write.ts'

export const epochFileName = 'leader-epoch-checkpoint'

/** The state of a log after loading. */
export interface LoadedLog {
  readonly segments: Segment[]
  readonly prefix: LogPrefix | null
  readonly logStartOffset: Offset
  readonly logEndOffset: Offset
  /** Data and indexes are durable below this offset. It never exceeds the stored recovery point. */
  readonly recoveryPoint: Offset
  readonly epochs: LeaderEpochCache
  readonly producers: ProducerState
  readonly snapshots: ProducerSnapshots
  /** Evidence of corruption that does not prevent the log from opening. */
  readonly suspectedCorruption: CorruptLogError | null
  readonly corruptRanges: readonly CorruptRange[]
  /** A clean shutdown has fsynced the directory, and loading has changed nothing in it. */
  readonly isDirectoryDurable: boolean
  /** The log ends at offset 0, and no power loss can bring records back: it is new, or unchanged since a clean shutdown. */
  readonly isDurablyEmpty: boolean
  readonly compaction: CompactionState
}

/** The mutable state of one recovery. */
interface Recovery extends Omit<LoadedLog, 'compaction' | 'isDurablyEmpty'> {
  readonly ports: LogPorts
  readonly options: PartitionLogOptions
  readonly now: Timestamp
  /** The last writer was a process of Odradek, and all its writes are still here. */
  readonly hasAllWrites: boolean
  /** The segments that an earlier process found corrupt. */
  readonly marked: readonly Segment[]
  readonly checkpointedEpochs: readonly EpochStart[]
  readonly corruptRanges: CorruptRange[]
  logStartOffset: Offset
  logEndOffset: Offset
  recoveryPoint: Offset
  suspectedCorruption: CorruptLogError | null
  isDirectoryDurable: boolean
  /** The number of offset gaps between the batches scanned so far. */
  gaps: number
}

/**
 * Loads a log from its directory (org.apache.kafka.storage.internals.log.LogLoader).
 *
 * 1. Interrupted compactions and deletions are completed or discarded.
 * 2. After a crash, every batch from the segment of the recovery point onwards is verified (CRC, offset order, epoch order), and the
 *    indexes, leader epochs and producer state are rebuilt. The log ends at the first invalid byte, or at a segment that does not begin
 *    where the previous one ends, because that one has lost unflushed batches. Later segments are deleted.
 * 3. An invalid byte is corruption, not a torn write, if it lies below the recovery point, or if the page cache has survived and a process
 *    crash cannot explain it. `onCorruption` decides what follows. With `keep`, the bytes stay, the scan continues at the next valid batch,
 *    and the offsets in between are never assigned again.
 * 4. After a clean shutdown only the end of the log is verified. A segment with missing or invalid indexes is recovered as in step 2.
 *
 * `isNew` means that the directory was just created and has no segments. Loading may be interrupted at any point and repeated: it deletes
 * only data that step 2 would delete again.
 */
export async function loadLog(ports: LogPorts, options: PartitionLogOptions, isNew: boolean): Promise<LoadedLog> {
  const budget = options.shared.producers
  const producers = new ProducerState(options.producerIdExpirationMs, budget)
  budget?.add(producers, `${options.topic}-${options.partition}`)
  try {
    return await loadInto(producers, ports, options, isNew)
  } catch (error) {
    budget?.remove(producers)
    throw error
  }
}

async function loadInto(producers: ProducerState, ports: LogPorts, stored: PartitionLogOptions, isNew: boolean): Promise<LoadedLog> {
  const { disk } = ports
  const { directory } = stored
  const files = stored.shared.files
  const now = ports.clock.wall()
  const listed = isNew && !stored.cleanShutdown ? [] : disk.list(directory)
  const namesBefore = stored.cleanShutdown ? listed.join() : null
  if (stored.replayed !== undefined) checkOrigin(directory, listed, stored.replayed.directoryIds)
  // A log that this process closed without a flush, such as a deleted topic's, may still depend on the journal.
  const marked = markedLogNames(listed)
  if (marked.length > 0) await syncExisting(disk, directory, marked)
  const names = isNew ? new Set<string>() : cleanUpLeftovers(disk, files, directory)
  const segments = segmentBases(names).map((base) => Segment.load(files, disk, directory, base, names, now))
  const epochs = readEpochs(ports, directory, names)
  const hasCompactionFile = names.has(compactionFileName)
  // A copy of a compacted log has offset gaps before its own cleaner has run, even if its topic is no longer compacted.
  const options = withVerifiedLogStart(
    ports,
    hasCompactionFile ? { ...stored, cleanedOffset: stored.cleanedOffset ?? 0 } : stored,
    epochs,
    segments,
  )
  const snapshots = new ProducerSnapshots(disk, directory, names)
  const hasPrefix = names.has(prefixFileName) || names.has(prefixMarkerName)
  const isMarked = (segment: Segment): boolean => names.has(corruptMarkerOf(segment.logPath).slice(directory.length + 1))
  const isKafkas = !options.cleanShutdown && options.pageCacheSurvived === true && isLeftOpenByKafka(segments.at(-1))
  if (isKafkas) options.onLeftOpenByKafka?.()
  const placeholder = hasPrefix || isKafkas ? null : maybeReplaceLostSegments(ports, options, segments, epochs)
  const prefix = hasPrefix ? loadPrefix(ports, options, { segments, epochs, snapshots }) : null
  removeSnapshotsOfDeletedSegments(snapshots, segments)
  const knownEpochs = withPrefixEpochs(prefix, epochs ?? [])
  const recovery: Recovery = {
    ports,
    options,
    now,
    hasAllWrites: options.pageCacheSurvived === true && !isKafkas,
    marked: options.onCorruption === 'keep' ? segments.filter((it) => it === placeholder || isMarked(it)) : [],
    checkpointedEpochs: knownEpochs,
    corruptRanges: [],
    segments,
    prefix,
    logStartOffset: Math.max(options.logStartOffset, prefix?.logStartOffset ?? segments[0]?.baseOffset ?? 0),
    logEndOffset: segments[0]?.baseOffset ?? 0,
    recoveryPoint: options.recoveryPoint,
    epochs: new LeaderEpochCache(knownEpochs),
    producers,
    snapshots,
    suspectedCorruption: null,
    isDirectoryDurable: false,
    gaps: 0,
  }
  const hasRecords = segments.some((segment) => segment.size > 0)
  const first = epochs === null && hasRecords ? 0 : firstToRecover(recovery)
  lowerRecoveryPoint(recovery, first)
  // A marker stays until its segment is intact, and so repeats an interrupted recovery without a lower recovery point.
  const firstMarked = segments.findIndex((segment) => recovery.marked.includes(segment))
  await findEnd(recovery, firstMarked < 0 ? first : Math.min(first, firstMarked)).catch((error: unknown) => {
    throw error instanceof CorruptLogError ? explainUnreadable(files, error) : error
  })
  checkRecoveryPoint(recovery)
  finishCorruptRanges(recovery)
  if (recovery.hasAllWrites) recovery.suspectedCorruption ??= findEpochMismatch(recovery, knownEpochs)
  await startAtLogStart(recovery)
  await completeEpochs(recovery)
  reconcileEpochs(recovery, epochs)
  const hasSameFiles = namesBefore !== null && disk.list(directory).join() === namesBefore
  recovery.isDirectoryDurable &&= hasSameFiles
  const isDurablyEmpty = recovery.logEndOffset === 0 && !hasRecords && (isNew || hasSameFiles)
  const offsets = { logStartOffset: recovery.logStartOffset, activeBaseOffset: segments.at(-1)?.baseOffset ?? 0 }
  return { ...recovery, isDurablyEmpty, compaction: loadCompactionState(ports, options, { hasFile: hasCompactionFile, ...offsets }) }
}

/**
 * Kafka preallocates both indexes of the active segment, and trims them when it closes the log. Odradek never preallocates. A crash of Kafka
 * can leave what a crash of Odradek cannot: the zeros of `preallocate=true`, and truncated epochs that are still in their checkpoint.
 */
function isLeftOpenByKafka(active: Segment | undefined): boolean {
  if (active === undefined || active.index.file.entries === 0 || active.timeIndex.file.entries === 0) return false
  return active.index.last().position === 0 && active.timeIndex.last().timestamp === 0
}

/** Returns null if the file is missing, empty or malformed. The epochs must then be rebuilt from the batches. */
export function readEpochs(ports: LogPorts, directory: string, names: ReadonlySet<string>): ReturnType<typeof parseEpochs> | null {
  if (!names.has(epochFileName)) return null
  try {
    const text = ports.disk.readSmall(`${directory}/${epochFileName}`).toString()
    // Kafka creates the file empty, and a follower leaves it so until it has a record.
    return text === '' ? null : parseEpochs(text)
  } catch (error) {
    if (!(error instanceof CheckpointError)) throw error
    ports.log.write(
      'warn',
      'checkpoint-unreadable',
      `Cannot parse ${directory}/${epochFileName}: ${error.message}. Rebuilding it from the log.`,
    )
    return null
  }
}

/**
 * The log start offset checkpoint has no checksum, and a digit that raises it would delete records. Its copy confirms it. Kafka and
 * earlier releases write no copy, but the first leader epoch starts at the log start offset too.
 */
function withVerifiedLogStart(
  ports: LogPorts,
  options: PartitionLogOptions,
  epochs: readonly EpochStart[] | null,
  segments: readonly Segment[],
): PartitionLogOptions {
  const { logStartOffset, directory } = options
  const confirmed = Math.max(options.copiedLogStart ?? logStartOffset, epochs?.[0]?.startOffset ?? 0)
  if (confirmed >= logStartOffset) return options
  const message = `The checkpointed log start offset ${logStartOffset} of ${directory} does not match its ${epochFileName}. Keeping the records from offset ${confirmed} on.`
  // An emptied log has no epochs, and a crash may precede the write of the copy. Its segment confirms the offset then.
  if (segments[0]?.baseOffset !== logStartOffset) ports.log.write('warn', 'checkpoint-unreadable', message)
  return { ...options, logStartOffset: confirmed }
}

/**
 * If no segment was deleted since the last checkpoint, both checkpoints name the log start offset. A first segment that begins later shows
 * that the oldest ones were lost, and followers would delete their copies. An empty segment takes their place, which recovery then finds
 * too short. Throws DiskError.
 */
function maybeReplaceLostSegments(
  ports: LogPorts,
  options: PartitionLogOptions,
  segments: Segment[],
  epochs: readonly EpochStart[] | null,
): Segment | null {
  const { logStartOffset, shared, directory } = options
  const isCurrent = options.cleanShutdown || options.isCheckpointCurrent === true
  const isVerified = options.onCorruption === 'keep' && isCurrent && epochs?.[0]?.startOffset === logStartOffset
  if (!isVerified || (options.cleanedOffset ?? null) !== null || (segments[0]?.baseOffset ?? 0) <= logStartOffset) return null
  const placeholder = Segment.create(shared.files, directory, logStartOffset, ports.clock.wall(), true)
  segments.unshift(placeholder)
  return placeholder
}

/**
 * A crash can leave the snapshot of a deleted segment (ProducerStateManager.truncateAndReload). A replay from it would skip that segment's
 * markers, so their transactions would stay open, and the last stable offset would never advance.
 */
function removeSnapshotsOfDeletedSegments(snapshots: ProducerSnapshots, segments: readonly Segment[]): void {
  snapshots.removeBelow(segments[0]?.baseOffset ?? 0)
}

/** The index of the first segment to recover, or the number of segments if none needs it. */
function firstToRecover(recovery: Recovery): number {
  const { segments, options } = recovery
  if (options.verifyAll === true) return 0
  const insane = segments.findIndex((segment) => !indexesAreSane(segment))
  if (insane < 0 && options.cleanShutdown) return segments.length
  return Math.min(insane < 0 ? segments.length : insane, firstUnflushed(recovery))
}

/**
 * The index of the segment that holds the recovery point. After a clean shutdown without a stored recovery point, all data is durable and
 * only the last segment is scanned.
 */
function firstUnflushed({ segments, options }: Recovery): number {
  if (options.cleanShutdown && options.recoveryPoint === NONE_STORED) return segments.length - 1
  return Math.max(
    0,
    segments.findLastIndex((segment) => segment.baseOffset <= options.recoveryPoint),
  )
}

/**
 * Rebuilt indexes are not durable yet. If they lie below the recovery point, it is lowered first, so that a startup after another crash
 * does not use half-written indexes.
 */
function lowerRecoveryPoint(recovery: Recovery, first: number): void {
  const base = recovery.segments[first]?.baseOffset
  if (recovery.options.verifyAll === true || base === undefined || base >= recovery.recoveryPoint) return
  const next = recovery.segments[first + 1]?.baseOffset ?? Infinity
  if (next > recovery.recoveryPoint) return
  recovery.options.beforeLoweringRecoveryPoint?.(base)
  recovery.recoveryPoint = base
}

/** A cheap sanity check: both index files exist, and their last entries point into the segment. */
function indexesAreSane(segment: Segment): boolean {
  if (segment.size === 0) return segment.index.file.entries === 0 && segment.timeIndex.file.entries === 0
  const last = segment.index.last()
  const lastTime = segment.timeIndex.last()
  if (!segment.indexFilesExist) return false
  if (segment.index.file.entries > 0 && last.offset < segment.baseOffset) return false
  return last.position < segment.size && lastTime.offset >= segment.baseOffset
}

async function findEnd(recovery: Recovery, first: number): Promise<void> {
  const { segments } = recovery
  const start = segments[first]
  if (start === undefined) return findCleanEnd(recovery)
  recovery.logEndOffset = start.baseOffset
  recovery.epochs.truncateFromEnd(start.baseOffset)
  await loadProducers(recovery, start.baseOffset)
  for (let i = first; i < segments.length; i++) {
    const segment = segments[i]
    if (segment === undefined) break
    const previous = i > first && segment.baseOffset > recovery.logEndOffset ? segments[i - 1] : undefined
    if (previous !== undefined && isCorrupt(recovery, previous)) {
      const reason = `the segment ends at offset ${recovery.logEndOffset}, not at ${segment.baseOffset}`
      const error = new CorruptLogError(previous.logPath, previous.size, recovery.logEndOffset, reason)
      if (isContiguous(recovery)) keepRange(recovery, error, segment.baseOffset)
    } else if (previous !== undefined && !mayFollowGap(recovery, segment)) {
      await dropFrom(recovery, i)
      break
    }
    if (i > first) recovery.snapshots.write(segment.baseOffset, recovery.producers.list())
    const nextBase = segments[i + 1]?.baseOffset ?? Infinity
    if (!(await recoverSegment(recovery, segment, nextBase).catch((error: unknown) => markUnrecovered(recovery, segment, error)))) {
      await dropFrom(recovery, i + 1)
      break
    }
  }
}

/**
 * Deletes the offset index of a segment whose recovery has failed. The next shutdown may mark the directory as clean although this log
 * never opened; the missing index makes every later startup recover the segment again.
 */
async function markUnrecovered({ ports, options }: Recovery, { index }: Segment, error: unknown): Promise<never> {
  options.shared.files.forget(index.file.path)
  ports.disk.remove(index.file.path)
  await ports.disk.syncDirectory(options.directory)
  throw error
}

/**
 * Whether an offset gap before the segment is legitimate. Apache Kafka's cleaner leaves gaps between segments; Odradek's does not. A gap
 * cannot be lost data if it is below the recovery point or the cleaned offset, or wider than a segment's offset range.
 */
function mayFollowGap({ options, logEndOffset }: Recovery, { baseOffset }: Segment): boolean {
  if (baseOffset - logEndOffset > relativeOffsetMax) return true
  return baseOffset <= options.recoveryPoint || baseOffset <= (options.cleanedOffset ?? -1)
}

async function findCleanEnd(recovery: Recovery): Promise<void> {
  const { segments } = recovery
  const last = segments.at(-1)
  if (last === undefined) return
  const end = last.readCleanEnd()
  // The CRC does not cover a batch's base offset, but a cleanly closed log ends at its recovery point. A log that failed to open for lack
  // of space was not closed, and may end elsewhere.
  if (end.problem !== null || end.nextOffset !== recovery.recoveryPoint) return findEnd(recovery, firstUnflushed(recovery))
  // The epoch checkpoint has no checksum, so a corrupt file may still parse. Compare it with the last batch.
  if (end.leaderEpoch >= 0 && recovery.epochs.epochForOffset(end.nextOffset - 1) !== end.leaderEpoch) {
    // If all records are deleted, as in an idle queue, the file rightly starts after that batch. The scan still restores its epoch.
    if (end.nextOffset > recovery.logStartOffset) warnOfEpochMismatch(recovery)
    lowerRecoveryPoint(recovery, 0)
    return findEnd(recovery, 0)
  }
  if (!(await loadActiveTransactionIndex(last, end.nextOffset))) return findEnd(recovery, segments.length - 1)
  recovery.logEndOffset = end.nextOffset
  // A recovery point of 0 does not prove that the log was ever flushed.
  recovery.isDirectoryDurable = recovery.options.cleanShutdown && end.nextOffset > 0
  if (recovery.prefix !== null || segments.some((segment) => segment.size > 0)) await loadProducers(recovery, end.nextOffset)
}

/** Returns false if the segment has an index file that cannot be verified. Entries must not be appended to such a file. */
async function loadActiveTransactionIndex({ txnIndex, size }: Segment, logEndOffset: Offset): Promise<boolean> {
  const checksum = txnIndex.hasChecksumFile && size > 0 ? await txnIndex.verify(size, () => Promise.resolve()) : null
  if (checksum !== null) txnIndex.accept(checksum)
  else if (txnIndex.existingPaths().length > 0) return false
  else txnIndex.startAt(size === 0 ? 0 : logEndOffset)
  return true
}

/** Loads the producer state just before `offset`, from the newest snapshot and the batches after it. */
async function loadProducers(recovery: Recovery, offset: Offset): Promise<void> {
  const { snapshots, producers, segments, options, now } = recovery
  snapshots.removeAbove(offset)
  const snapshot = snapshots.readNewest(offset, recovery.prefix)
  producers.load(snapshot?.entries ?? [], snapshot?.offset ?? 0, now)
  for (const step of replayProducers(segments, snapshot?.offset ?? 0, offset, producers)) {
    const end = await options.shared.files.pinned(step.segment.logPath, (file) => run(step.scan, file))
    const finding = replayError(step, end)
    const cause = finding === null ? null : explainUnreadable(options.shared.files, finding)
    if (cause instanceof DiskError) throw cause
    // Messages of an old format have no producer ids.
    if (!(cause instanceof OldFormatError)) recovery.suspectedCorruption ??= cause
  }
}

/**
 * Verifies a segment and rebuilds its indexes. Returns false if the log ends in this segment. Batches at or above `nextBase` are remains of
 * a truncation that preceded the next segment: they are removed, and the next segment stays.
 *
 * A misdirected write can put a later, valid batch in place of an earlier one. It shows as an offset gap followed by an out-of-order batch
 * or by the log end. The segment is then scanned again with `misplacedAt` set, so that the log ends before that batch. This applies only to
 * a single gap: several gaps are normal for a follower that has copied a compacted log.
 */
async function recoverSegment(recovery: Recovery, segment: Segment, nextBase: Offset, misplacedAt: number | null = null): Promise<boolean> {
  const { epochs, producers, options } = recovery
  const size = segment.size
  segment.resetIndexes()
  segment.txnIndex.reset(recovery.ports.disk)
  const previousEnd = recovery.logEndOffset
  recovery.logEndOffset = Math.max(recovery.logEndOffset, segment.baseOffset)
  const startOffset = recovery.logEndOffset
  const knownRanges = recovery.corruptRanges.length
  let afterGap: number | null = null
  /** The position of the previous batch, if it began an epoch that the checkpoint lacks. */
  let unknownEpochAt: number | null = null
  /** The position of the batch that ended a scan because its epoch was out of order. */
  let lowerEpochAt = -1
  const replayedBytes = options.replayed?.durableBytes.get(segment.logPath) ?? 0
  /** The position of this scan's first batch that no fsync is known to cover. */
  let unflushedAt = Infinity
  const visit: ScanVisit = (header, position, batch) => {
    if (recovery.logEndOffset === nextBase) return 'stop'
    if (position === misplacedAt) {
      const isInPlace = header.baseOffset === recovery.logEndOffset
      return {
        problem: isInPlace
          ? `unknown leader epoch ${header.leaderEpoch}`
          : `found offset ${header.baseOffset}, expected ${recovery.logEndOffset}`,
      }
    }
    if (header.lastOffset >= nextBase)
      return { problem: `offset ${header.lastOffset} belongs to the next segment, which starts at ${nextBase}` }
    if (header.baseOffset < recovery.logEndOffset)
      return { problem: `offset ${header.baseOffset} is out of order after ${recovery.logEndOffset - 1}` }
    if (header.lastOffset - segment.baseOffset > relativeOffsetMax)
      return { problem: `offset ${header.lastOffset} is too far from the segment's base offset ${segment.baseOffset}` }
    if (header.leaderEpoch < epochs.latestEpoch) {
      lowerEpochAt = position
      return { problem: `leader epoch ${header.leaderEpoch} is out of order after ${epochs.latestEpoch}` }
    }
    if (position === 0) keepEpochs(recovery, previousEnd, startOffset, header.leaderEpoch)
    const isAfterGap = header.baseOffset > recovery.logEndOffset
    if (isAfterGap) {
      recovery.gaps += 1
      keepEpochs(recovery, recovery.logEndOffset, header.baseOffset, header.leaderEpoch)
    }
    afterGap = isAfterGap ? position : null
    const isNewEpoch = epochs.assign(header.leaderEpoch, header.baseOffset)
    unknownEpochAt = isNewEpoch && recovery.checkpointedEpochs.every((it) => it.epoch !== header.leaderEpoch) ? position : null
    const append = producerAppendOf(header, batch)
    const completed = append === null ? null : producers.apply(append)
    if (header.isTransactional) segment.txnIndex.add(completed)
    segment.noteBatch(header, position, options.config.indexIntervalBytes)
    recovery.logEndOffset = header.lastOffset + 1
    if (header.lastOffset >= options.recoveryPoint && position >= replayedBytes) unflushedAt = Math.min(unflushedAt, position)
    return 'continue'
  }
  let continues = true
  for (let from = 0; from < size;) {
    const scan = scanBatches({ from, until: size, checkCrc: true, windowBytes: recoveryWindowBytes }, visit)
    const end: ScanEnd = await options.shared.files.pinned(segment.logPath, (file) => run(scan, file))
    if (end.problem !== null) rejectIfOldFormat(recovery, segment, end.position, end.problem)
    const isEnd = end.position < size || nextBase === Infinity
    // No CRC covers a batch's epoch either. A raised one puts all later batches out of order.
    const raisedEpochAt = options.onCorruption === 'keep' && end.position === lowerEpochAt ? unknownEpochAt : null
    const suspectAt = raisedEpochAt ?? (recovery.gaps === 1 && isEnd && isContiguous(recovery) ? afterGap : null)
    if (suspectAt !== null && misplacedAt === null) {
      recovery.corruptRanges.length = knownRanges
      await rewindTo(recovery, startOffset)
      return recoverSegment(recovery, segment, nextBase, suspectAt)
    }
    if (options.rewritesUnflushed === true && unflushedAt < end.position)
      await options.shared.files.pinned(segment.logPath, (file) => rewriteBatches(file, unflushedAt, end.position))
    unflushedAt = Infinity
    if (end.position === size) break
    const problem = end.problem ?? 'found batches that an earlier truncation had removed'
    const superseded = recovery.logEndOffset === nextBase
    const invalid = { position: end.position, size, problem, isLastSegment: nextBase === Infinity }
    const corruption = superseded ? null : await corruptionAt(recovery, segment, invalid)
    if (corruption === null) {
      await truncateInvalidBytes(recovery, segment, end.position, problem)
      continues = superseded
      break
    }
    if (options.onCorruption !== 'keep') throw corruption
    from = await skipCorruption(recovery, segment, corruption, nextBase)
  }
  segment.durableBytes = Math.min(replayedBytes, segment.size)
  segment.seal(Math.min(recovery.logEndOffset, producers.firstOpenTransaction))
  return continues
}

/** The log was never compacted, so it has no gaps between offsets. */
function isContiguous({ options }: Recovery): boolean {
  return !options.config.cleanupCompact && (options.cleanedOffset ?? null) === null
}

function isCorrupt({ marked, corruptRanges }: Recovery, segment: Segment): boolean {
  return marked.includes(segment) || corruptRanges.at(-1)?.error.path === segment.logPath
}

/** Leaves corrupt bytes in place, and returns the position of the next valid batch, or the segment's size. */
function skipCorruption(recovery: Recovery, segment: Segment, error: CorruptLogError, nextBase: Offset): Promise<number> {
  const { epochs, options, logEndOffset } = recovery
  const offsetMax = nextBase === Infinity ? segment.baseOffset + relativeOffsetMax : nextBase - 1
  const fits = (it: BatchHeader): boolean =>
    it.baseOffset > logEndOffset && it.lastOffset <= offsetMax && it.leaderEpoch >= epochs.latestEpoch
  return options.shared.files.pinned(segment.logPath, async (file) => {
    const next = await nextValidBatch(file, error.position, segment.size, fits)
    if (next === null) {
      const header = await headerAt(file, error.position)
      keepRange(recovery, error, nextBase === Infinity ? endOfCorruptTail(recovery, header, segment.size - error.position) : nextBase)
      return segment.size
    }
    keepRange(recovery, error, next.header.baseOffset)
    // A read of this batch must not have to pass the corrupt bytes.
    segment.index.append(next.header.baseOffset, next.position)
    return next.position
  })
}

/** Consumers may have read the corrupt records, and would skip new records at their offsets. If their number is unknown, each byte counts as one. */
function endOfCorruptTail({ options, logEndOffset }: Recovery, header: BatchHeader | null, bytes: number): Offset {
  if (options.cleanShutdown && options.recoveryPoint > logEndOffset) return options.recoveryPoint
  const isOneBatch = header?.sizeBytes === bytes && header.recordCount === header.lastOffset - header.baseOffset + 1
  return Math.max(options.recoveryPoint, logEndOffset + (isOneBatch ? Math.max(1, header.recordCount) : bytes))
}

function keepRange(recovery: Recovery, error: CorruptLogError, endOffset: Offset): void {
  markCorrupt(recovery.ports.disk, error.path)
  recovery.corruptRanges.push({ error, endOffset })
  keepEpochs(recovery, error.validUntil, endOffset)
  recovery.logEndOffset = endOffset
}

/**
 * Keeps the checkpointed epochs that start in a compacted or corrupt range. Without them, a follower, mirror or consumer that has read the
 * range would seem to have diverged.
 */
function keepEpochs({ checkpointedEpochs, epochs }: Recovery, from: Offset, until: Offset, epochMax: Epoch = Infinity): void {
  if (epochMax === epochs.latestEpoch) return
  for (const { epoch, startOffset } of checkpointedEpochs) {
    const isInRange = startOffset >= from && startOffset < until
    if (isInRange && epoch > epochs.latestEpoch && epoch <= epochMax) epochs.assign(epoch, startOffset)
  }
}

/** Removes the markers of segments that were restored, and keeps new records out of a corrupt segment. */
function finishCorruptRanges(recovery: Recovery): void {
  const { segments, corruptRanges, options, logEndOffset } = recovery
  const hasRange = (segment: Segment): boolean => corruptRanges.some((it) => it.error.path === segment.logPath)
  for (const segment of recovery.marked.filter((it) => !hasRange(it))) {
    lowerRecoveryPoint(recovery, segments.indexOf(segment))
    recovery.ports.disk.remove(corruptMarkerOf(segment.logPath))
  }
  const last = segments.at(-1)
  if (last !== undefined && hasRange(last)) {
    recovery.snapshots.write(logEndOffset, recovery.producers.list())
    segments.push(Segment.create(options.shared.files, options.directory, logEndOffset, recovery.now, true))
  }
  recovery.suspectedCorruption ??= corruptRanges.find((it) => it.endOffset > recovery.logStartOffset)?.error ?? null
}

/** Messages of an old format are never truncated, not even above the recovery point. Throws OldFormatError, DiskError. */
function rejectIfOldFormat({ options, logEndOffset }: Recovery, segment: Segment, position: number, problem: string): void {
  const finding = new CorruptLogError(segment.logPath, position, logEndOffset, problem)
  const cause = explainUnreadable(options.shared.files, finding)
  if (cause !== finding) throw cause
}

/** Resets the recovery to `offset`, so that the segment can be scanned again. */
async function rewindTo(recovery: Recovery, offset: Offset): Promise<void> {
  recovery.logEndOffset = offset
  recovery.epochs.truncateFromEnd(offset)
  recovery.producers.clear()
  await loadProducers(recovery, offset)
}

/**
 * Null if a crash can explain the invalid bytes. It cannot below the recovery point. If the page cache has survived, or if the segment is
 * known to be corrupt, it explains only a torn last write.
 */
async function corruptionAt(recovery: Recovery, segment: Segment, end: InvalidBatch): Promise<CorruptLogError | null> {
  const { options, logEndOffset } = recovery
  const error = (why: string) => new CorruptLogError(segment.logPath, end.position, logEndOffset, `${end.problem}, ${why}`)
  if (logEndOffset < options.recoveryPoint) return error(`below the recovery point ${options.recoveryPoint}`)
  if (!recovery.hasAllWrites && !recovery.marked.includes(segment)) return null
  const isTorn = await options.shared.files.pinned(segment.logPath, (file) => isTornWrite(file, end))
  return isTorn ? null : error('which a process crash cannot cause')
}

/** Fsyncs immediately, so that a second crash cannot mix the truncated bytes with those appended in their place. */
async function truncateInvalidBytes(recovery: Recovery, segment: Segment, position: number, problem: string): Promise<void> {
  const { options, ports, logEndOffset } = recovery
  const bytes = segment.size - position
  ports.log.write(
    'warn',
    'log-tail-cut',
    `Truncating ${bytes} invalid bytes from ${segment.logPath} at offset ${logEndOffset}: ${problem}`,
    {
      bytes,
      position,
    },
  )
  segment.truncateLogFile(position)
  await syncOrFail(recovery, () => options.shared.files.pinned(segment.logPath, (file) => file.sync()))
}

/** A failed fsync takes the directory offline, because another attempt to open the log would find nothing left to repair and sync. */
async function syncOrFail({ options }: Recovery, sync: () => Promise<void>): Promise<void> {
  try {
    await sync()
  } catch (error) {
    if (error instanceof DiskError && !isOutOfFiles(error)) options.onFailure?.(error)
    throw error
  }
}

/** Deletes segments from the last one backwards, so that a crash leaves no hole in the log. */
async function dropFrom(recovery: Recovery, first: number): Promise<void> {
  const { segments, ports, options } = recovery
  if (first >= segments.length) return
  for (const segment of segments.splice(first).reverse()) {
    ports.log.write(
      'warn',
      'segment-dropped',
      `Deleting segment ${segment.logPath} during recovery, with the log ending at offset ${recovery.logEndOffset}`,
    )
    segment.remove(ports.disk)
  }
  // A segment that returned after a power loss would replace the records that have reused its offsets.
  await syncOrFail(recovery, () => ports.disk.syncDirectory(options.directory))
}

/** A log that ends below its recovery point has lost durable data. */
function checkRecoveryPoint(recovery: Recovery): void {
  const { options, segments, logEndOffset, logStartOffset } = recovery
  if (logEndOffset >= options.recoveryPoint) return
  if (options.recoveryPoint <= Math.min(options.logStartOffset, logStartOffset)) return
  const reason = `the log ends at ${logEndOffset}, below its recovery point ${options.recoveryPoint}`
  if (options.onCorruption !== 'keep') throw new CorruptLogError(options.directory, 0, logEndOffset, reason)
  // Without any file, an empty segment stands for the lost records, so that reads of them fail.
  const last = segments.at(-1) ?? Segment.create(options.shared.files, options.directory, logStartOffset, recovery.now, true)
  if (segments.length === 0) segments.push(last)
  keepRange(recovery, new CorruptLogError(last.logPath, last.size, Math.max(logEndOffset, last.baseOffset), reason), options.recoveryPoint)
}

/**
 * Compares the rebuilt leader epochs with the checkpoint file. The CRC does not cover a batch's leader epoch, so a batch at an epoch
 * boundary can be corrupt and still be in order. The file may be stale, but its entries were true: no batch at or after an epoch's start
 * has an earlier epoch, and no batch before it has that epoch.
 *
 * There are two exceptions. The file's first epoch starts at the log start offset, which a crash may have moved back. And compaction, here
 * or in the log that this one was copied from, may have removed the first batches of an epoch.
 */
function findEpochMismatch(
  { epochs, logEndOffset, logStartOffset, options }: Recovery,
  found: readonly EpochStart[],
): CorruptLogError | null {
  const isCleaned = (options.cleanedOffset ?? null) !== null
  for (const [i, { epoch, startOffset }] of found.entries()) {
    if (startOffset >= logEndOffset || startOffset <= logStartOffset) continue
    const begins = epochs.list().find((it) => it.epoch === epoch)?.startOffset ?? startOffset
    const isLate = !isCleaned && epochs.epochForOffset(startOffset) < epoch
    const isEarly = i > 0 && begins < startOffset
    if (!isLate && !isEarly) continue
    const reason = `leader epoch ${epoch} is checkpointed as starting at offset ${startOffset}, which does not match the batches`
    return new CorruptLogError(`${options.directory}/${epochFileName}`, 0, Math.min(begins, startOffset), reason)
  }
  return null
}

/** Empties a log that ends below its start offset, and creates a segment if there is none. */
async function startAtLogStart(recovery: Recovery): Promise<void> {
  const { segments, options, now } = recovery
  const files = options.shared.files
  if (recovery.logEndOffset < recovery.logStartOffset) {
    await dropFrom(recovery, 0)
    recovery.logEndOffset = recovery.logStartOffset
    recovery.epochs.clear()
    recovery.producers.clear()
  }
  if (segments.length > 0) return
  const base = recovery.logStartOffset
  segments.push(Segment.create(files, options.directory, base, now, base > 0))
  recovery.logEndOffset = base
  removeSnapshotsOfDeletedSegments(recovery.snapshots, segments)
}

function warnOfEpochMismatch({ ports, options }: Recovery): void {
  ports.log.write(
    'warn',
    'checkpoint-unreadable',
    `${options.directory}/${epochFileName} does not match the log. Rebuilding it from the batches.`,
  )
}

/**
 * Adds the epochs of batches that precede the first known epoch. Such batches exist if the checkpoint file is corrupt, or if a crash has
 * moved back a log start offset that was not checkpointed yet.
 */
async function completeEpochs(recovery: Recovery): Promise<void> {
  const { epochs, segments, options, logStartOffset } = recovery
  const until = epochs.list()[0]?.startOffset ?? logStartOffset
  const earlier: EpochStart[] = []
  for (const segment of segments) {
    if (segment.baseOffset >= until || logStartOffset >= until || segment.size === 0) continue
    const scan = scanBatches({ from: 0, until: segment.size, checkCrc: false, windowBytes: lookupWindowBytes }, (header) => {
      if (header.baseOffset >= until) return 'stop'
      if (header.lastOffset >= logStartOffset && header.leaderEpoch > (earlier.at(-1)?.epoch ?? NO_EPOCH))
        earlier.push({ epoch: header.leaderEpoch, startOffset: Math.max(header.baseOffset, logStartOffset) })
      return 'continue'
    })
    await options.shared.files.pinned(segment.logPath, (file) => run(scan, file))
  }
  if (earlier.length === 0) return
  if (options.cleanShutdown) warnOfEpochMismatch(recovery)
  epochs.prepend(earlier)
}

function reconcileEpochs(recovery: Recovery, found: ReturnType<typeof parseEpochs> | null): void {
  const { epochs, ports, options, segments, snapshots } = recovery
  epochs.truncateFromEnd(recovery.logEndOffset)
  epochs.truncateFromStart(recovery.logStartOffset)
  const text = formatEpochs(epochs.list())
  const known = formatEpochs(found ?? [])
  if (text !== known) {
    writeSmall(ports.disk, `${options.directory}/${epochFileName}`, text)
    // Loading drops all epochs of a log without batches, so either version of its file will do.
    if (recovery.prefix !== null || segments.some((it) => it.size > 0)) recovery.isDirectoryDurable = false
  }
  // A snapshot of lost batches would be used as soon as the log has grown past its offset.
  snapshots.removeAbove(recovery.logEndOffset)
  snapshots.removeOrphans(new Set(segments.map((segment) => segment.baseOffset)))
}
