import { DiskError } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import { mendIndexes } from './index-mending.ts'
import type { LogState } from '../log-state.ts'
import { OldFormatError } from '../old-format.ts'
import { CorruptLogError } from '../outcomes.ts'
import { isWholeLog } from '../reading.ts'
import { IndexCheck } from './index-check.ts'
import { type ScanEnd, scanBatches } from '../segments/scan.ts'
import type { Segment } from '../segments/segment.ts'

/** What a scrubbing may use. */
export interface ScrubbingMeans {
  /** After so many bytes more: resolves when it may go on. */
  pause(bytes: number): Promise<void>
  readonly isStopped: () => boolean
}

export interface Scrubbed {
  readonly bytes: number
  /** Null: all of it is sound, as far as it was looked at. */
  readonly rot: CorruptLogError | null
}

/** Read and checked without a pause: a millisecond's work. */
const windowBytes = 256 * 1024

/**
 * Reads every batch of a log from its files, from the first to what is the end now, and checks it as a read does (checksum, order, epoch, the end of each
 * segment), so that what has gone bad is found while others still have it. Everything else may be done with the log meanwhile: each step takes the segment that
 * is there then. Rot is told of (`onRot`) and ends the round. An index of a closed segment that is not what its batches say is made anew. Rejects with DiskError.
 */
export async function scrubLog(log: LogState, means: ScrubbingMeans): Promise<Scrubbed> {
  let bytes = 0
  if (log.doubt !== null) return { bytes, rot: corruptionOf(log, log.doubt) }
  const end = log.end
  for (let next = 0; next < Math.min(end, log.end);) {
    if (means.isStopped() || log.closed) break
    const { generation } = log
    const at = log.segmentIndexFor(next)
    const segment = log.segments[at]
    if (segment === undefined) break
    next = log.segments[at + 1]?.baseOffset ?? log.end
    const isThere = (): boolean => log.generation === generation && !log.closed
    try {
      bytes += (await checkSegment(log, segment, next, means, isThere)).position
    } catch (error) {
      // A file that was cut, exchanged or removed meanwhile; the next round looks at what is there then
      if (!isThere()) continue
      const finding = error instanceof DiskError && error.code === 'EIO' ? unreadable(segment, error) : error
      if (!(finding instanceof CorruptLogError)) throw error
      const rot = corruptionOf(log, finding)
      if (rot !== null) return { bytes, rot }
    }
  }
  return { bytes, rot: null }
}

/** Null for an old message format, which is no corruption: the scrubber continues with the next segment. Throws DiskError. */
function corruptionOf(log: LogState, finding: CorruptLogError): CorruptLogError | null {
  const cause = log.noted(finding)
  if (cause instanceof DiskError) throw cause
  return cause instanceof OldFormatError ? null : cause
}

/** A sector that the disk does not give any more is rot like any other. */
function unreadable(segment: Segment, error: DiskError): CorruptLogError {
  return new CorruptLogError(segment.logPath, 0, segment.baseOffset, `cannot be read (${error.code})`)
}

/** `limit`: where the next segment begins, or the log ends. */
async function checkSegment(
  log: LogState,
  segment: Segment,
  limit: Offset,
  means: ScrubbingMeans,
  isThere: () => boolean,
): Promise<ScanEnd> {
  const until = segment.size
  let next: Offset = segment.baseOffset
  if (until === 0) {
    // Where nobody has written yet there may be no file
    checkReach(log, segment, 0, next, limit)
    return { position: 0, problem: null }
  }
  const indexes = segment === log.active ? null : await checkOfIndexes(log, segment)
  const scan = scanBatches({ from: 0, until, checkCrc: true, windowBytes }, (header, position) => {
    if (indexes instanceof IndexCheck) indexes.see(header, position)
    if (header.baseOffset < next) return { problem: `offset ${header.baseOffset} where ${next} or a later one belongs` }
    const epoch = log.epochs.epochForOffset(header.baseOffset)
    if (epoch >= 0 && epoch !== header.leaderEpoch)
      return { problem: `a batch of leader epoch ${header.leaderEpoch} where the history has ${epoch}` }
    next = header.lastOffset + 1
    return next > limit ? { problem: `offset ${header.lastOffset} before ${limit}` } : 'continue'
  })
  const end = await log.options.shared.files.pinned(segment.logPath, async (file) => {
    let step = scan.next()
    while (step.done !== true && !means.isStopped() && isThere()) {
      const read = await file.readAsync(step.value.position, step.value.into)
      await means.pause(read)
      if (!isThere()) break
      step = scan.next(read)
    }
    return step.done === true ? step.value : null
  })
  if (end === null || !isThere()) return { position: 0, problem: null }
  if (end.problem !== null) throw new CorruptLogError(segment.logPath, end.position, next, end.problem)
  checkReach(log, segment, end.position, next, limit)
  if (indexes === 'misshapen' || indexes?.isRight === false) {
    log.ports.log.write('warn', 'index-rotten', `${segment.index.file.path}, or that of times, does not fit its log`)
    await mendIndexes(log, segment, (read) => means.pause(read))
  }
  return end
}

/** Where nothing was ever taken out, a segment reaches to the next one. */
function checkReach(log: LogState, segment: Segment, position: number, next: Offset, limit: Offset): void {
  if (isWholeLog(log) && next !== limit)
    throw new CorruptLogError(segment.logPath, position, next, `the segment ends at offset ${next}, not at ${limit}`)
}

/** 'misshapen': the files are not even as long as they should be. */
async function checkOfIndexes(log: LogState, { baseOffset, index, timeIndex }: Segment): Promise<IndexCheck | 'misshapen'> {
  const [offsets, times] = [await index.file.content(), await timeIndex.file.content()]
  return offsets === null || times === null ? 'misshapen' : new IndexCheck(baseOffset, { offsets, times }, log.config.indexIntervalBytes)
}
