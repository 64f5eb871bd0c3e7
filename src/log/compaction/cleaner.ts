import { DiskError } from '../../base/ports.ts'
import type { Offset, Timestamp } from '../../base/units.ts'
import { CodecUnavailableError, DecompressedTooLargeError } from '../../protocol/compression/compression.ts'
import { MalformedError } from '../../protocol/reader.ts'
import type { LocalLog } from '../local-log.ts'
import { CorruptLogError } from '../outcomes.ts'
import type { Segment } from '../segments/segment.ts'
import { type CleaningPlan, planCleaning, segmentsBetween, segmentStart } from './cleaning-plan.ts'
import { CleaningAborted, type CleanerOptions, CleaningRun } from './cleaning-run.ts'
import { buildOffsetMap } from './build-offset-map.ts'
import { newCompactionId } from './compaction-state.ts'
import { OffsetMap } from './offset-map.ts'
import { type CleanerStats, SegmentRewriter } from './segment-rewriter.ts'
import { groupSegments } from './segment-groups.ts'
import { readTransactionEnds } from './transactions.ts'

export interface Cleaned extends CleanerStats {
  readonly kind: 'cleaned'
  /** The log is now durably clean below this offset. */
  readonly cleanedOffset: Offset
  readonly bytesRead: number
}

/** The result of a cleaning pass. After any result but `cleaned`, the log is intact and may be partly cleaned. */
export type CleaningOutcome =
  | Cleaned
  /** The log has no cleanable range. */
  | { readonly kind: 'nothing' }
  /** See `CleaningAborted`. */
  | { readonly kind: 'aborted' }
  /** A disk operation failed, for example for lack of space. A later pass may succeed. */
  | { readonly kind: 'failed'; readonly error: DiskError }
  /** The log's content cannot be read. Retrying does not help. */
  | { readonly kind: 'uncleanable'; readonly error: Error }

/**
 * Runs one cleaning pass (Cleaner.doClean). It builds an offset map from the cleanable range, or from as much of it as the map holds, and
 * then rewrites all segments from the log start to that point. Reads, appends, truncations and deletions may run concurrently, but a second
 * pass on the same log must not.
 */
export async function cleanLog(log: LocalLog, options: CleanerOptions, highWatermark: Offset, now: Timestamp): Promise<CleaningOutcome> {
  const run = new CleaningRun(log, options)
  try {
    run.checkAborted()
    return await clean(run, planCleaning(log, highWatermark, now, options.limits), highWatermark, now)
  } catch (error) {
    if (error instanceof CleaningAborted) return { kind: 'aborted' }
    if (!(error instanceof DiskError) && !isUnreadable(error)) throw error
    // The log was truncated or closed during the pass.
    if (run.isAborted && log.failure === null) return { kind: 'aborted' }
    return error instanceof DiskError ? { kind: 'failed', error } : { kind: 'uncleanable', error: log.reportIfCorrupt(error) }
  }
}

function isUnreadable(error: unknown): error is Error {
  return (
    error instanceof CorruptLogError ||
    error instanceof MalformedError ||
    error instanceof DecompressedTooLargeError ||
    error instanceof CodecUnavailableError
  )
}

async function clean(run: CleaningRun, plan: CleaningPlan, highWatermark: Offset, now: Timestamp): Promise<CleaningOutcome> {
  const { log, options } = run
  const from = plan.firstDirtyOffset
  if (plan.firstUncleanableOffset <= from) return { kind: 'nothing' }
  const ends = await readTransactionEnds(run, from, plan.firstUncleanableOffset, highWatermark)
  const until = Math.min(plan.firstUncleanableOffset, segmentStart(log, ends.undecidedFrom))
  if (until <= from) return { kind: 'nothing' }
  const size = { bytesMax: options.dedupeBytesMax, loadFactor: options.loadFactor, keysMax: until - from }
  const map = new OffsetMap(size, options.hashSecret)
  await buildOffsetMap(run, map, ends, from, until)
  run.checkAborted()
  const cleanedOffset = map.latestOffset + 1
  if (cleanedOffset <= log.logStartOffset) return { kind: 'nothing' }
  const cleaned = { cleanedBelow: cleanedOffset, cleanedEpoch: log.epochs.epochForOffset(cleanedOffset - 1) }
  await log.changeCompactionState(
    (compaction) => (compaction.cleanedBelow < cleanedOffset ? { ...compaction, ...cleaned } : compaction),
    () => run.checkAborted(),
  )
  const { deleteRetentionMs } = options.limits ?? log.config
  const rewriter = new SegmentRewriter(run, { map, ends, now, deleteRetentionMs, endOfPass: until, highWatermark })
  const segments = segmentsBetween(log, 0, cleanedOffset)
  for (const group of groupSegments(segments, until, log.config, log.instantAt(now))) await cleanGroup(run, rewriter, group)
  // The cleaned offset may rise only after the renames are durable. Otherwise a power failure could restore values whose tombstones a later
  // pass has already removed.
  if (log.hasUnsyncedReplacements) await log.syncReplacements(() => run.checkAborted())
  run.checkAborted()
  log.markCleaned(cleanedOffset)
  return { kind: 'cleaned', cleanedOffset, bytesRead: run.bytesRead, ...rewriter.stats }
}

/** If a deletion reaches the group, its other segments are cleaned one by one. A new group could be reached again and again. */
async function cleanGroup(run: CleaningRun, rewriter: SegmentRewriter, group: readonly Segment[]): Promise<void> {
  const [first, ...others] = group
  if (first === undefined) return
  const isDone = await run.unlessDeleted(first, async () => {
    const rewritten = await rewriter.rewrite(group)
    if (rewritten !== null) await replaceGroup(run, rewriter, rewritten, group)
  })
  if (isDone) return
  rewriter.restart()
  for (const segment of others) await cleanGroup(run, rewriter, [segment])
}

/** A removal changes the compaction state and the segments in one step, so that a follower's records always come with their compaction state. */
async function replaceGroup(run: CleaningRun, rewriter: SegmentRewriter, rewritten: Segment, group: readonly Segment[]): Promise<void> {
  const { log } = run
  const { expiredEndOffset } = rewriter
  let isReplacing = false
  const replace = (): void => {
    run.checkAborted()
    isReplacing = true
    log.replaceSegments(rewritten, group)
    if (expiredEndOffset !== null) log.markTombstonesRemoved(expiredEndOffset)
    run.acceptOwnChanges()
  }
  try {
    if (expiredEndOffset === null) return replace()
    await log.changeCompactionState(
      (compaction) => ({
        ...compaction,
        id: newCompactionId(log.ports),
        removedBelow: Math.max(compaction.removedBelow, expiredEndOffset),
      }),
      () => run.checkAborted(),
      replace,
    )
  } catch (error) {
    if (!isReplacing) rewriter.discard(rewritten)
    throw error
  }
}
