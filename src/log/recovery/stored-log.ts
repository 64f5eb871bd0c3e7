/** Gathers the facts about a log's directory that recovery starts from. It reads no batches. */
import type { Offset, Timestamp } from '../../base/units.ts'
import type { CompactionState } from '../../protocol/compaction-state.ts'
import { compactionFileName, readCompactionState } from '../compaction/compaction-state.ts'
import { corruptMarkerOf } from '../corrupt-ranges.ts'
import type { EpochStart } from '../leader-epoch-cache.ts'
import { type LogPrefix, prefixFileName, prefixMarkerName } from '../log-prefix.ts'
import type { LogPorts, PartitionLogOptions } from '../options.ts'
import { loadPrefix, withPrefixEpochs } from '../prefix-loader.ts'
import { ProducerSnapshots } from '../producers/producer-snapshots.ts'
import { segmentBases } from '../segments/leftovers.ts'
import { Segment } from '../segments/segment.ts'
import { epochFileName, readEpochs } from './epoch-file.ts'
import type { ScanFacts } from './scan-plan.ts'

export interface StoredLog {
  readonly ports: LogPorts
  /** The caller's options, with a verified log start offset. */
  readonly options: PartitionLogOptions
  readonly now: Timestamp
  readonly segments: readonly Segment[]
  /** The segments that are known to be corrupt. */
  readonly marked: readonly Segment[]
  readonly hasRecords: boolean
  readonly prefix: LogPrefix | null
  readonly logStartOffset: Offset
  readonly snapshots: ProducerSnapshots
  /** The entries of the leader epoch checkpoint. Null if it is missing, empty or malformed. */
  readonly epochFile: readonly EpochStart[] | null
  /** The epochs of the prefix and of the checkpoint. */
  readonly checkpointedEpochs: readonly EpochStart[]
  /** The last writer was a process of Odradek, and all its writes are still here. */
  readonly hasAllWrites: boolean
  /** The log is not known to be compacted, so it should have no gaps between offsets. */
  readonly isContiguous: boolean
  /** Null if its file is malformed. */
  readonly compaction: CompactionState | null
  /** Compaction is known to have reached this offset, in this log or in the one that it copies. */
  readonly compactedBelow: Offset
  /** The offsets at which a checkpoint says that a batch ends. */
  readonly checkpointedEnds: readonly Offset[]
}

/** `names` are the files of the directory. Completes an interrupted deletion of the oldest segments. Throws CorruptLogError, DiskError. */
export function readStoredLog(ports: LogPorts, given: PartitionLogOptions, names: ReadonlySet<string>, now: Timestamp): StoredLog {
  const { disk } = ports
  const { directory } = given
  // The time that a test has skipped corrects no clock, so it still ages unconfirmed records.
  const loadedAt = { wall: now - (ports.clock.skippedMs?.() ?? 0), mono: ports.clock.mono() }
  const segments = segmentBases(names).map((base) =>
    Segment.load(given.shared.files, disk, directory, base, names, loadedAt, given.cleanShutdown),
  )
  const epochFile = readEpochs(ports, directory, names)
  const options = withVerifiedLogStart(ports, withCleanedOffset(given, names), epochFile, segments)
  const snapshots = new ProducerSnapshots(disk, directory, names)

  const lastWriter = findLastWriter(options, segments.at(-1))
  if (lastWriter === 'crashed-kafka') options.onLeftOpenByKafka?.()

  // A tiered log deletes its oldest segments without moving its start, and Kafka does not keep its checkpoints current.
  const hasPrefix = names.has(prefixFileName) || names.has(prefixMarkerName)
  const mayStartLater = hasPrefix || lastWriter === 'crashed-kafka'
  const placeholder = mayStartLater ? null : maybeReplaceLostSegments(ports, options, segments, epochFile)
  const prefix = hasPrefix ? loadPrefix(ports, options, { segments, epochs: epochFile, snapshots }) : null
  removeSnapshotsOfDeletedSegments(snapshots, segments)

  const compaction = readCompactionState(ports, directory, names)
  const hasMarker = (segment: Segment): boolean => names.has(corruptMarkerOf(segment.logPath).slice(directory.length + 1))
  return {
    ports,
    options,
    now,
    segments,
    marked: options.onCorruption === 'keep' ? segments.filter((it) => it === placeholder || hasMarker(it)) : [],
    hasRecords: segments.some((it) => it.size > 0),
    prefix,
    logStartOffset: Math.max(options.logStartOffset, prefix?.logStartOffset ?? firstOffsetOf(segments)),
    snapshots,
    epochFile,
    checkpointedEpochs: withPrefixEpochs(prefix, epochFile ?? []),
    hasAllWrites: lastWriter === 'odradek-in-this-boot',
    isContiguous: !options.config.cleanupCompact && !wasCleaned(options),
    compaction,
    compactedBelow: Math.max(options.cleanedOffset ?? 0, compaction?.cleanedBelow ?? Infinity),
    checkpointedEnds: checkpointedEndsOf(options),
  }
}

/** The recovery point of an open log can lie inside a batch. So can the log start offset, to which the high watermark is raised. */
function checkpointedEndsOf({ highWatermark = 0, recoveryPoint, cleanShutdown, logStartOffset }: PartitionLogOptions): readonly Offset[] {
  return [highWatermark, ...(cleanShutdown ? [recoveryPoint] : [])].filter((it) => it > logStartOffset)
}

export function firstOffsetOf(segments: readonly Segment[]): Offset {
  return segments[0]?.baseOffset ?? 0
}

function wasCleaned({ cleanedOffset }: PartitionLogOptions): boolean {
  return typeof cleanedOffset === 'number'
}

/** A copy of a compacted log has offset gaps before its own cleaner has run, even if its topic is no longer compacted. */
function withCleanedOffset(options: PartitionLogOptions, names: ReadonlySet<string>): PartitionLogOptions {
  return names.has(compactionFileName) ? { ...options, cleanedOffset: options.cleanedOffset ?? 0 } : options
}

/** Kafka leaves Odradek's shutdown markers in place, so they can name this boot although Kafka has written the log since. */
function findLastWriter(options: PartitionLogOptions, active: Segment | undefined): 'odradek-in-this-boot' | 'crashed-kafka' | 'unknown' {
  if (options.pageCacheSurvived !== true) return 'unknown'
  return !options.cleanShutdown && isLeftOpenByKafka(active) ? 'crashed-kafka' : 'odradek-in-this-boot'
}

/**
 * Kafka preallocates both indexes of the active segment, and trims them when it closes the log. Odradek never preallocates. A crash of Kafka
 * can leave what a crash of Odradek cannot: the zeros of `preallocate=true`, and truncated epochs that are still in their checkpoint.
 */
function isLeftOpenByKafka(active: Segment | undefined): boolean {
  if (active === undefined || active.index.file.entries === 0 || active.timeIndex.file.entries === 0) return false
  return active.index.last().position === 0 && active.timeIndex.last().timestamp === 0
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
  if (options.onCorruption !== 'keep' || wasCleaned(options)) return null
  const isCurrent = options.cleanShutdown || options.isCheckpointCurrent === true
  if (!isCurrent || epochs?.[0]?.startOffset !== logStartOffset) return null
  if (firstOffsetOf(segments) <= logStartOffset) return null
  const placeholder = Segment.create(shared.files, directory, logStartOffset, ports.clock.wall(), true)
  segments.unshift(placeholder)
  return placeholder
}

/**
 * A crash can leave the snapshot of a deleted segment (ProducerStateManager.truncateAndReload). A replay from it would skip that segment's
 * markers, so their transactions would stay open, and the last stable offset would never advance.
 */
export function removeSnapshotsOfDeletedSegments(snapshots: ProducerSnapshots, segments: readonly Segment[]): void {
  snapshots.removeBelow(firstOffsetOf(segments))
}

/** Reads the last entries of the indexes, unless all of them are rebuilt anyway. Throws DiskError. */
export function readScanFacts({ options, segments, marked, epochFile, hasRecords }: StoredLog): ScanFacts {
  const firstWhere = (matches: (segment: Segment) => boolean): number => {
    const found = segments.findIndex(matches)
    return found < 0 ? Infinity : found
  }
  const verifyAll = options.verifyAll === true
  const lacksEpochs = epochFile === null && hasRecords
  return {
    baseOffsets: segments.map((it) => it.baseOffset),
    recoveryPoint: options.recoveryPoint,
    cleanShutdown: options.cleanShutdown,
    verifyAll,
    lacksEpochs,
    firstWithInvalidIndex: verifyAll || lacksEpochs ? Infinity : firstWhere((it) => !indexesAreSane(it)),
    firstMarked: firstWhere((it) => marked.includes(it)),
  }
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
