import { DiskError } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import type { IndexRebuilder } from './index-rebuilder.ts'
import type { LocalLog } from '../local-log.ts'
import { OldFormatError } from '../old-format.ts'
import { CorruptLogError, nullIfCorrupt } from '../outcomes.ts'
import { IndexCheck } from './index-check.ts'
import { type ScanEnd, scanBatches } from '../segments/scan.ts'
import { positionOf } from '../segments/lookup.ts'
import type { Segment } from '../segments/segment.ts'
import type { TransactionIndexRepair } from '../transactions/index-repair.ts'

/** Throttles and stops one scrub. */
export interface ScrubControl {
  /** Accounts for bytes read, and resolves when the scrubber may continue. */
  pause(bytes: number): Promise<void>
  readonly isStopped: () => boolean
}

export interface ScrubResult {
  readonly bytes: number
  /** Null if all scanned data is valid. */
  readonly corruption: CorruptLogError | null
}

/** Bytes verified between two pauses: about a millisecond of work. */
const windowBytes = 256 * 1024

/**
 * Reads every batch up to the current log end and verifies it as a fetch would: CRC, offset order, leader epoch and segment end. This finds
 * corruption while other replicas still have the data. The log stays in use, so each step looks up its segment again. Corruption is
 * reported to `onCorruptionDetected` and ends the scrub. Invalid indexes of rolled segments are rebuilt. Rejects with DiskError.
 */
export async function scrubLog(
  log: LocalLog,
  rebuilder: IndexRebuilder,
  repair: TransactionIndexRepair,
  options: ScrubControl,
): Promise<ScrubResult> {
  let bytes = 0
  const suspected = log.suspectedCorruption
  const isDeleted = suspected !== null && log.corruptRanges.has(suspected.path) && log.corruptRanges.from(log.logStartOffset) === null
  if (suspected !== null && !isDeleted) return { bytes, corruption: corruptionOf(log, suspected) }
  const end = log.logEndOffset
  for (let next = 0; next < Math.min(end, log.logEndOffset);) {
    if (options.isStopped() || log.closed) break
    const { generation } = log
    const at = log.segmentIndexFor(next)
    const segment = log.segments[at]
    if (segment === undefined) break
    next = log.segmentEnd(at)
    const isUnchanged = (): boolean => log.generation === generation && !log.closed
    try {
      bytes += (await checkSegment(log, rebuilder, segment, next, options, isUnchanged)).position
      if (isUnchanged() && !options.isStopped() && segment !== log.active && segment.size > 0 && !log.corruptRanges.has(segment.logPath))
        await repair.scrub(segment, (read) => options.pause(read))
    } catch (error) {
      // The segment was truncated, replaced or deleted in the meantime. The next scrub covers the new content.
      if (!isUnchanged()) continue
      const finding = error instanceof DiskError && error.code === 'EIO' ? unreadable(segment, error) : error
      if (!(finding instanceof CorruptLogError)) throw error
      const corruption = corruptionOf(log, finding)
      if (corruption !== null) return { bytes, corruption }
    }
  }
  return { bytes, corruption: null }
}

/** Null for an old message format, which is no corruption: the scrubber continues with the next segment. Throws DiskError. */
function corruptionOf(log: LocalLog, finding: CorruptLogError): CorruptLogError | null {
  const cause = log.reportIfCorrupt(finding)
  if (cause instanceof DiskError) throw cause
  return cause instanceof OldFormatError ? null : cause
}

/** An unreadable sector counts as corruption. */
function unreadable(segment: Segment, error: DiskError): CorruptLogError {
  return new CorruptLogError(segment.logPath, 0, segment.baseOffset, `cannot be read (${error.code})`)
}

/** `limit` is the base offset of the next segment, or the log end offset. */
async function checkSegment(
  log: LocalLog,
  rebuilder: IndexRebuilder,
  segment: Segment,
  limit: Offset,
  options: ScrubControl,
  isUnchanged: () => boolean,
): Promise<ScanEnd> {
  const until = segment.size
  let next: Offset = segment.baseOffset
  if (limit <= log.logStartOffset) return { position: 0, problem: null }
  if (until === 0) {
    // An empty segment may have no file.
    checkSegmentEnd(log, segment, 0, next, limit)
    return { position: 0, problem: null }
  }
  // DeleteRecords leaves corrupt bytes below the log start offset in their file.
  const isCorrupt = log.corruptRanges.has(segment.logPath)
  const from = isCorrupt ? (nullIfCorrupt(() => positionOf(segment, log.logStartOffset)) ?? 0) : 0
  const indexes = segment === log.active || isCorrupt ? null : await startIndexCheck(log, segment)
  const scan = scanBatches({ from, until, checkCrc: true, windowBytes }, (header, position) => {
    if (indexes instanceof IndexCheck) indexes.onBatch(header, position)
    if (header.baseOffset < next) return { problem: `found offset ${header.baseOffset}, expected ${next} or later` }
    const epoch = log.epochs.epochForOffset(header.baseOffset)
    if (epoch >= 0 && epoch !== header.leaderEpoch)
      return { problem: `the batch has leader epoch ${header.leaderEpoch}, but the leader epoch cache has ${epoch}` }
    next = header.lastOffset + 1
    return next > limit ? { problem: `offset ${header.lastOffset} is beyond the segment's end offset ${limit}` } : 'continue'
  })
  const end = await log.options.shared.files.pinned(segment.logPath, async (file) => {
    let step = scan.next()
    while (step.done !== true && !options.isStopped() && isUnchanged()) {
      const read = await file.readAsync(step.value.position, step.value.into)
      await options.pause(read)
      if (!isUnchanged()) break
      step = scan.next(read)
    }
    return step.done === true ? step.value : null
  })
  if (end === null || !isUnchanged()) return { position: 0, problem: null }
  if (end.problem !== null) throw new CorruptLogError(segment.logPath, end.position, next, end.problem)
  checkSegmentEnd(log, segment, end.position, next, limit)
  if (indexes === 'wrong-size' || indexes?.isValid === false) {
    log.ports.log.write(
      'warn',
      'index-rotten',
      `Found a corrupt offset index or time index (${segment.index.file.path}). Rebuilding both from the segment.`,
    )
    await rebuilder.rebuild(segment, (read) => options.pause(read))
  }
  return end
}

/** In a log that was never compacted, each segment must end where the next one begins. */
function checkSegmentEnd(log: LocalLog, segment: Segment, position: number, next: Offset, limit: Offset): void {
  if (log.isContiguous && next !== limit)
    throw new CorruptLogError(segment.logPath, position, next, `the segment ends at offset ${next}, not at ${limit}`)
}

/** Returns 'wrong-size' if an index file is missing or has an unexpected length. */
async function startIndexCheck(log: LocalLog, { baseOffset, index, timeIndex }: Segment): Promise<IndexCheck | 'wrong-size'> {
  const [offsets, times] = [await index.file.content(), await timeIndex.file.content()]
  return offsets === null || times === null ? 'wrong-size' : new IndexCheck(baseOffset, { offsets, times }, log.config.indexIntervalBytes)
}
