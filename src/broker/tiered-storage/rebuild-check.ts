import { StoreError } from '../../base/object-store.ts'
import { DiskError } from '../../base/ports.ts'
import type { Millis, Offset } from '../../base/units.ts'
import { CorruptLogError } from '../../log/outcomes.ts'
import { type OffsetRange, overlaps } from '../../log/remote/damage.ts'
import { type ClosedSegment, SegmentGoneError } from '../../log/segment-export.ts'
import type { LeaderLog } from '../replicas/fetchers/leader-offsets.ts'
import { mayOutliveLeader } from '../replicas/lost-records.ts'
import type { TieredReplica } from './context.ts'
import { isStored, watchHistory } from './local-retention.ts'
import { isDamage } from './partition-listing.ts'
import type { SegmentUploader } from './segment-uploader.ts'
import { impliedLogStart } from './tiering-rules.ts'

/** Records are set aside only after this time, because a download may have been corrupt, or another replica may repair the segment. */
const repairWaitMs: Millis = 15_000
/** A store that corrupts every copy must not collect one with each retry. */
const uploadsPerSegmentMax = 2

/** Lets a retry continue where a failed request stopped the check. */
interface Progress {
  readonly isUnchanged: () => boolean
  storedUntil: Offset
  /** Applies to the first segment that is not stored. */
  repair: { uploads: number; waitsUntil?: Millis }
}

/**
 * A rebuild drops a follower's whole log, which may be the last good copy (TS-2). This compares it with the store first, and uploads the
 * segments that the store lacks. They are committed: the leader has found no divergence, and has deleted the same offsets locally.
 */
export class RebuildCheck {
  private readonly tiered: TieredReplica
  private readonly uploader: SegmentUploader
  private progress: Progress | null = null

  constructor(tiered: TieredReplica, uploader: SegmentUploader) {
    this.tiered = tiered
    this.uploader = uploader
  }

  /** Resolves with the end of the local records that are stored or expired, or with the reason for a retry. Rejects with StoreError. */
  async run(leader: LeaderLog): Promise<Offset | string> {
    const { hosted, context } = this.tiered
    if (hosted.log.localLogStartOffset === hosted.log.logEndOffset || mayOutliveLeader(context.replicas.image, hosted)) return 0
    if (this.progress?.isUnchanged() !== true)
      this.progress = { isUnchanged: watchHistory(this.tiered), storedUntil: 0, repair: { uploads: 0 } }
    const { progress } = this
    const logStartOffset = await leader.offset('earliest')
    if (logStartOffset === null) return 'the leader did not return its offsets'
    progress.storedUntil = Math.max(progress.storedUntil, logStartOffset)
    try {
      await this.checkSegments(progress)
    } catch (error) {
      if (error instanceof DiskError && progress.isUnchanged()) context.onDiskError(hosted, error)
      if (error instanceof DiskError || error instanceof SegmentGoneError) return error.message
      if (!(error instanceof CorruptLogError)) throw error
    }
    if (!progress.isUnchanged()) return 'the log has changed'
    const now = context.ports.clock.mono()
    const isWaiting = progress.storedUntil < hosted.log.logEndOffset && now < (progress.repair.waitsUntil ??= now + repairWaitMs)
    return isWaiting ? `the store has no intact copy of offset ${progress.storedUntil}` : progress.storedUntil
  }

  private async checkSegments(progress: Progress): Promise<void> {
    const { hosted, listing, context } = this.tiered
    const { log } = hosted
    if (progress.storedUntil >= log.logEndOffset) return
    await context.maintenance.run(() => listing.refresh())
    if (!progress.isUnchanged()) return
    if (log.logEndOffset > log.activeBaseOffset) log.roll(context.ports.clock.wall())
    for (const local of log.closedSegments()) {
      const isSafe =
        (await this.compare(local, progress)) || ((await this.maybeUpload(local, progress)) && (await this.compare(local, progress)))
      if (!isSafe) return
      if (local.endOffset <= progress.storedUntil) continue
      progress.storedUntil = local.endOffset
      progress.repair = { uploads: 0 }
    }
  }

  private async compare(local: ClosedSegment, { storedUntil, isUnchanged }: Progress): Promise<boolean> {
    const { hosted, listing, context } = this.tiered
    const from = Math.max(storedUntil, hosted.log.localLogStartOffset, impliedLogStart(listing.contents.logStarts, hosted.log))
    if (from >= local.endOffset) return true
    try {
      await this.recheckDamage({ startOffset: from, endOffset: local.endOffset })
      return await context.comparisons.run(() => isStored(this.tiered, local, from, isUnchanged))
    } catch (error) {
      if ((error instanceof StoreError && error.problem === 'archived') || isDamage(error)) return false
      throw error
    }
  }

  /** A replica outside the ISR writes no markers, so no leader reads its corrupt segments again. Only its downloads may have been corrupt. */
  private async recheckDamage(range: OffsetRange): Promise<void> {
    const { damage, context } = this.tiered
    for (const { segment } of damage.view.unrepaired) {
      if (overlaps(segment, range)) await context.comparisons.run(() => damage.check(segment))
    }
  }

  private async maybeUpload(local: ClosedSegment, { isUnchanged, repair }: Progress): Promise<boolean> {
    const { hosted, listing, context } = this.tiered
    const { log } = hosted
    if (!isUnchanged() || log.config.remoteLogCopyDisable || listing.hasConflict || context.owner.conflictProblem() !== null) return false
    if (repair.uploads >= uploadsPerSegmentMax) return false
    // This log lacks the outcome of an open transaction, which the segment's index needs.
    if (local.endOffset > log.lastStableOffset(log.logEndOffset)) return false
    const mayUpload = (): boolean => isUnchanged() && context.hasLease() && context.owner.mayWrite
    if (!mayUpload() || !(await this.uploader.uploadIf(local, mayUpload)))
      throw new StoreError('unavailable', `this broker cannot write to ${context.store.url} yet`)
    repair.uploads += 1
    return true
  }
}
