import type { Millis, Offset, Timestamp } from '../../base/units.ts'
import type { LogConfig } from '../log-config.ts'
import type { CleaningPlan } from './cleaning-plan.ts'

/** A pass reads the whole log. Without a minimum interval, a tiny lag or old timestamps would cause a roll and a pass at every check. */
const rollIntervalMinMs: Millis = 5_000
const rollsPerLagMax = 10

interface ObservedLog {
  readonly config: LogConfig
  readonly activeBaseOffset: Offset
  readonly logEndOffset: Offset
}

export type CleaningStep = 'wait' | 'clean' | 'roll-and-clean'

/**
 * Decides when one log is cleaned (LogCleanerManager.grabFilthiestCompactedLog), and measures how long a due cleaning has been waiting.
 *
 * A record's age is the larger of two: by its timestamp, which all replicas share and a restart keeps, and since this broker first saw it,
 * which covers missing and future timestamps. The wait counts only local time, so that old timestamps raise no alert.
 */
export class CleaningSchedule {
  /** When the dirty records from each offset on were first seen. Ascending, with at most one entry per segment. */
  private arrivals: { readonly offset: Offset; readonly at: Timestamp }[] = []
  /** The cleaning that became due first. It may take several passes to reach `endOffset`. */
  private due: { readonly since: Millis; readonly endOffset: Offset } | null = null
  private rolledAt: Timestamp = -Infinity

  /** Call this at every check, also during a pass. */
  check(log: ObservedLog, plan: CleaningPlan, now: { readonly wall: Timestamp; readonly mono: Millis }): CleaningStep {
    const { maxCompactionLagMs, minCompactionLagMs, minCleanableDirtyRatio } = log.config
    this.noteArrivals(log, plan.firstDirtyOffset, now.wall)
    const oldestAgeMs = now.wall - (this.arrivals[0]?.at ?? now.wall)
    const isOverdue = plan.isOverdue || oldestAgeMs > maxCompactionLagMs
    const qualifies = (dirtyBytes: number): boolean =>
      dirtyBytes > 0 && (isOverdue || dirtyBytes / (plan.cleanBytes + dirtyBytes) > minCleanableDirtyRatio)
    const needsRoll = this.needsRoll(log, plan, now.wall)
    // A future timestamp keeps its segment below min.compaction.lag.ms.
    const staysTooYoung = plan.eligibleEndOffset < log.activeBaseOffset && oldestAgeMs > maxCompactionLagMs + minCompactionLagMs
    const isDue = needsRoll || staysTooYoung || qualifies(plan.cleanableBytes + plan.blockedBytes)

    if (!isDue || plan.firstDirtyOffset >= (this.due?.endOffset ?? Infinity)) this.due = null
    if (isDue) this.due ??= { since: now.mono, endOffset: Math.max(plan.eligibleEndOffset, plan.firstDirtyOffset + 1) }
    if (needsRoll) return 'roll-and-clean'
    return qualifies(plan.cleanableBytes) ? 'clean' : 'wait'
  }

  onRolled(now: Timestamp): void {
    this.rolledAt = now
  }

  /** Zero if no cleaning was due at the last check. */
  overdueMs(now: Millis): Millis {
    return now - (this.due?.since ?? now)
  }

  private needsRoll({ config, activeBaseOffset }: ObservedLog, plan: CleaningPlan, now: Timestamp): boolean {
    const lagMs = config.maxCompactionLagMs
    const newest = this.arrivals.at(-1)
    // While an earlier segment cannot be cleaned, a roll would only add files.
    if (newest === undefined || newest.offset < activeBaseOffset || plan.firstUncleanableOffset < activeBaseOffset) return false
    if (now - this.rolledAt < Math.max(rollIntervalMinMs, lagMs / rollsPerLagMax)) return false
    return plan.isActiveOverdue || now - newest.at > lagMs
  }

  private noteArrivals({ activeBaseOffset, logEndOffset }: ObservedLog, firstDirtyOffset: Offset, now: Timestamp): void {
    const known = this.arrivals.filter((it) => it.offset < logEndOffset)
    if (known.length === 0) known.push({ offset: firstDirtyOffset, at: now })
    if (activeBaseOffset < logEndOffset && known.every((it) => it.offset < activeBaseOffset))
      known.push({ offset: activeBaseOffset, at: now })
    this.arrivals = known.filter((_, i) => (known[i + 1]?.offset ?? logEndOffset) > firstDirtyOffset)
  }
}
