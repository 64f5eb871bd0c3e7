import type { Millis, Offset } from '../../base/units.ts'
import type { TieredReplica } from './context.ts'

/** Closes the active segment by timer, because only closed segments are uploaded and deleted. */
export class SegmentRoller {
  private readonly tiered: TieredReplica
  /** When the active segment was first seen with records. Followers keep it too, in case they become the leader. */
  private active: { readonly baseOffset: Offset; readonly since: Millis } | null = null
  private rolledAt: Millis = -Infinity

  constructor(tiered: TieredReplica) {
    this.tiered = tiered
    // The records of a loaded log have already waited for an unknown time.
    const { activeBaseOffset, logEndOffset } = tiered.hosted.log
    if (logEndOffset > activeBaseOffset) this.active = { baseOffset: activeBaseOffset, since: -Infinity }
  }

  maybeRoll(): void {
    const { hosted, context } = this.tiered
    const { log } = hosted
    const { activeBaseOffset: baseOffset, config } = log
    if (log.logEndOffset === baseOffset) return
    const { clock } = context.ports
    const now = clock.mono()
    if (this.active?.baseOffset !== baseOffset) this.active = { baseOffset, since: now }
    const hasDeadline = hosted.isLeader && config.remoteUploadMaxDelayMs >= 0 && !config.remoteLogCopyDisable
    // The other half of the delay is for the upload.
    const isDue = hasDeadline && now - this.active.since >= config.remoteUploadMaxDelayMs / 2
    const isExpired = log.logStartOffset === log.logEndOffset || log.localRetentionOffset(clock.wall()) > baseOffset
    const isWanted = this.tiered.damage.view.wanted.some((it) => it.endOffset > baseOffset && it.startOffset < log.logEndOffset)
    // Without a pause, a very short local retention would put each batch into its own segment.
    if (!isDue && !((isExpired || isWanted) && now - this.rolledAt >= context.settings().taskIntervalMs)) return
    log.roll(clock.wall())
    this.rolledAt = now
  }
}
