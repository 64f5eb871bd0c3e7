/** Scans one segment, rebuilds its indexes, and acts on what `batch-order.ts` and `crash-damage.ts` decide about its batches. */
import { unreachable } from '../../base/assert.ts'
import type { Offset } from '../../base/units.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { explainUnreadable } from '../old-format.ts'
import { CorruptLogError } from '../outcomes.ts'
import { headerAt, nextValidBatch } from '../segments/next-valid-batch.ts'
import { rewriteBatches } from '../segments/rewrite.ts'
import { recoveryWindowBytes, run, scanBatches, type ScanEnd, type ScanVisit } from '../segments/scan.ts'
import type { Segment } from '../segments/segment.ts'
import { type InvalidBatch, isTornWrite } from '../torn-write.ts'
import { classifyLastBatch, findDisorder, type LastBatchFacts, mayFollowCorruption, type SegmentRange } from './batch-order.ts'
import { assertUnflushed, classifyInvalidBytes, endOfCorruptTail } from './crash-damage.ts'
import { type RecoveredLog, syncOrFail } from './recovered-log.ts'

/** One pass over a segment. */
interface Pass extends SegmentRange {
  readonly segment: Segment
  /** The end of the log before this segment. */
  readonly previousEnd: Offset
  /** The bytes below this position are durable, because the journal's replay has written and fsynced them. */
  readonly replayedBytes: number
  /** The position of a batch that the first pass accepted and then found wrong. Null in the first pass. */
  readonly rejectedAt: number | null
}

/** The result of a scan up to the end of the segment or the next invalid bytes. */
interface ScannedBatches extends ScanEnd {
  /** The position of the last accepted batch, if `classifyLastBatch` rejects it. */
  readonly wrongBatchAt: number | null
  /** The position of the first accepted batch that no fsync is known to cover, or Infinity. */
  readonly unflushedAt: number
}

export type SegmentOutcome = 'log-continues' | 'log-ends'

/**
 * Adds a segment's valid batches to the log. `nextBaseOffset` is Infinity for the last segment. An accepted batch cannot be taken back, so
 * the segment gets a second pass if one turns out to be wrong. Rejects with CorruptLogError, DiskError.
 */
export async function recoverSegment(
  log: RecoveredLog,
  segment: Segment,
  nextBaseOffset: Offset,
  rejectedAt: number | null = null,
): Promise<SegmentOutcome> {
  const replayedBytes = log.stored.options.replayed?.durableBytes.get(segment.logPath) ?? 0
  const pass = { segment, baseOffset: segment.baseOffset, nextBaseOffset, previousEnd: log.logEndOffset, replayedBytes, rejectedAt }
  log.beginSegment(segment)
  const startOffset = log.logEndOffset
  let outcome: SegmentOutcome = 'log-continues'
  for (let from = 0; from < segment.size;) {
    const scanned = await scanFrom(log, pass, from)
    if (scanned.wrongBatchAt !== null && rejectedAt === null) {
      await log.resetTo(startOffset)
      return recoverSegment(log, segment, nextBaseOffset, scanned.wrongBatchAt)
    }
    await maybeRewriteUnflushed(log, segment, scanned)
    if (scanned.position === segment.size) break
    const next = await handleInvalidBytes(log, pass, scanned)
    if (typeof next !== 'number') {
      outcome = next
      break
    }
    from = next
  }
  segment.durableBytes = Math.min(replayedBytes, segment.size)
  segment.seal(Math.min(log.logEndOffset, log.producers.firstOpenTransaction))
  return outcome
}

/** Accepts batches until one is invalid or out of order. */
async function scanFrom(log: RecoveredLog, pass: Pass, from: number): Promise<ScannedBatches> {
  const { options, checkpointedEpochs, isContiguous, compactedBelow, checkpointedEnds } = log.stored
  const { segment } = pass
  const last = { position: from, baseOffset: 0, gap: 0, beganUnknownEpoch: false, precedesLowerEpoch: false }
  const knownEnds = [...checkpointedEnds]
  let unflushedAt = Infinity
  const visit: ScanVisit = (header, position, batch) => {
    if (log.logEndOffset === pass.nextBaseOffset) return 'stop'
    if (position === pass.rejectedAt) return { problem: describeRejected(header, log.logEndOffset) }
    const disorder = findDisorder(header, pass, log)
    if (disorder !== null) {
      last.precedesLowerEpoch = disorder.kind === 'lower-epoch'
      knownEnds.push(header.baseOffset)
      return disorder
    }
    if (position === 0) log.keepEpochs(pass.previousEnd, log.logEndOffset, header.leaderEpoch)
    last.position = position
    last.baseOffset = header.baseOffset
    last.gap = header.baseOffset - log.logEndOffset
    const beginsEpoch = log.accept(segment, header, position, batch)
    last.beganUnknownEpoch = beginsEpoch && checkpointedEpochs.every((it) => it.epoch !== header.leaderEpoch)
    const isDurable = header.lastOffset < options.recoveryPoint || position < pass.replayedBytes
    if (!isDurable) unflushedAt = Math.min(unflushedAt, position)
    return 'continue'
  }
  const scan = scanBatches({ from, until: segment.size, checkCrc: true, windowBytes: recoveryWindowBytes }, visit)
  const end = await options.shared.files.pinned(segment.logPath, (file) => run(scan, file))
  rejectIfOldFormat(log, segment, end)
  const lastBatch = classifyLastBatch({
    followedBy: last.precedesLowerEpoch ? 'lower-epoch' : whatIsAt(pass, end.position),
    beganUnknownEpoch: last.beganUnknownEpoch,
    followsOnlyGap: last.gap > 0 && log.gaps === 1,
    gap: last.gap,
    baseOffset: last.baseOffset,
    endOffset: log.logEndOffset,
    knownEnds,
    compactedBelow,
    isContiguous,
    keepsCorruption: options.onCorruption === 'keep',
  })
  return { ...end, wrongBatchAt: lastBatch === 'in-place' ? null : last.position, unflushedAt }
}

function whatIsAt({ segment, nextBaseOffset }: Pass, position: number): LastBatchFacts['followedBy'] {
  if (position < segment.size) return 'invalid-bytes'
  return nextBaseOffset === Infinity ? 'log-end' : 'next-segment'
}

function describeRejected({ baseOffset, leaderEpoch }: BatchHeader, expectedOffset: Offset): string {
  return baseOffset === expectedOffset ? `unknown leader epoch ${leaderEpoch}` : `found offset ${baseOffset}, expected ${expectedOffset}`
}

/** Messages of an old format are never truncated, not even above the recovery point. Throws OldFormatError, DiskError. */
function rejectIfOldFormat(log: RecoveredLog, segment: Segment, { position, problem }: ScanEnd): void {
  if (problem === null) return
  const finding = new CorruptLogError(segment.logPath, position, log.logEndOffset, problem)
  const cause = explainUnreadable(log.stored.options.shared.files, finding)
  if (cause !== finding) throw cause
}

async function maybeRewriteUnflushed(log: RecoveredLog, segment: Segment, { unflushedAt, position }: ScannedBatches): Promise<void> {
  const { options } = log.stored
  if (options.rewritesUnflushed !== true || unflushedAt >= position) return
  await options.shared.files.pinned(segment.logPath, (file) => rewriteBatches(file, unflushedAt, position))
  segment.arrival.onFileChanged()
  segment.saveArrival(log.stored.ports.disk)
}

/** Resolves with the position at which the scan continues after corrupt bytes, or with the outcome of a truncation. */
async function handleInvalidBytes(log: RecoveredLog, pass: Pass, end: ScanEnd): Promise<number | SegmentOutcome> {
  const { options, hasAllWrites, marked } = log.stored
  const { segment, nextBaseOffset } = pass
  const { recoveryPoint } = options
  const { logEndOffset } = log
  const problem = end.problem ?? 'found batches that an earlier truncation had removed'
  const invalid = { position: end.position, size: segment.size, problem, isLastSegment: nextBaseOffset === Infinity }
  const corruption = (why: string) => new CorruptLogError(segment.logPath, end.position, logEndOffset, `${problem}, ${why}`)
  const situation = classifyInvalidBytes({
    logEndOffset,
    nextBaseOffset,
    recoveryPoint,
    hasAllWrites,
    isMarkedCorrupt: marked.includes(segment),
  })
  switch (situation) {
    case 'superseded':
      await truncate(log, segment, invalid, situation)
      return 'log-continues'
    case 'below-recovery-point':
      return refuseOrSkip(log, pass, corruption(`below the recovery point ${recoveryPoint}`))
    case 'torn-or-corrupt': {
      const isTorn = await options.shared.files.pinned(segment.logPath, (file) => isTornWrite(file, invalid))
      if (!isTorn) return refuseOrSkip(log, pass, corruption('which a process crash cannot cause'))
      await truncate(log, segment, invalid, 'torn-write')
      return 'log-ends'
    }
    case 'unflushed':
      await truncate(log, segment, invalid, situation)
      return 'log-ends'
    default:
      return unreachable(situation)
  }
}

/** Fsyncs immediately, so that a second crash cannot mix the truncated bytes with those appended in their place. */
async function truncate(
  log: RecoveredLog,
  segment: Segment,
  { position, problem }: InvalidBatch,
  situation: 'superseded' | 'torn-write' | 'unflushed',
): Promise<void> {
  const { ports, options } = log.stored
  if (situation !== 'superseded') assertUnflushed(log.logEndOffset, options.recoveryPoint)
  const bytes = segment.size - position
  const message = `Truncating ${bytes} invalid bytes from ${segment.logPath} at offset ${log.logEndOffset}: ${problem}`
  ports.log.write('warn', 'log-tail-cut', message, { bytes, position, situation })
  segment.truncateLogFile(position)
  await syncOrFail(options, () => options.shared.files.pinned(segment.logPath, (file) => file.sync()))
}

/** Leaves corrupt bytes in place. Resolves with the position of the next valid batch, or with the segment's size. */
function refuseOrSkip(log: RecoveredLog, pass: Pass, error: CorruptLogError): Promise<number> {
  const { options } = log.stored
  const { segment, nextBaseOffset } = pass
  if (options.onCorruption === 'refuse') throw error
  return options.shared.files.pinned(segment.logPath, async (file) => {
    const next = await nextValidBatch(file, error.position, segment.size, (it) => mayFollowCorruption(it, pass, log))
    if (next !== null) {
      log.keepCorruptRange(error, next.header.baseOffset)
      // A read of this batch must not have to pass the corrupt bytes.
      segment.index.append(next.header.baseOffset, next.position)
      return next.position
    }
    const { recoveryPoint, cleanShutdown } = options
    const header = await headerAt(file, error.position)
    const tail = { logEndOffset: log.logEndOffset, recoveryPoint, cleanShutdown, header, bytes: segment.size - error.position }
    log.keepCorruptRange(error, nextBaseOffset === Infinity ? endOfCorruptTail(tail) : nextBaseOffset)
    return segment.size
  })
}
