// The least and the most that `prune` may keep. The model uses true time, and none of the product's retention code.
import type { BackupTopic, Manifest } from '../../admin/backup/manifest.ts'
import type { PrunePlan } from '../../admin/backup/prune.ts'
import type { Retention } from '../../admin/backup/retention.ts'
import { sum } from '../../base/lists.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { checkRule } from '../violation.ts'
import type { TimerContext } from './context.ts'
import type { Location, WrittenBackup } from './location.ts'
import { dayMs } from './options.ts'

/** Longer than a run, whose cut precedes the writing of its manifest. */
const toleranceMs = 60_000
/** With --keep-last, the last copy of an excluded topic awaits another timer for this long. */
const rareTimerMsMax: Millis = 32 * dayMs

export class RetentionModel {
  private readonly context: TimerContext
  private readonly location: Location

  constructor(context: TimerContext, location: Location) {
    this.context = context
    this.location = location
  }

  /** B-13. `preview` is the plan that the command shows before it deletes. @throws Violation */
  checkRemoved(removedIds: readonly string[], preview: PrunePlan): void {
    const { location } = this
    const before = this.listedBefore(removedIds)
    const topics = new Map(before.flatMap((it) => it.topics).map((it) => [it.topicId, it]))
    for (const topic of topics.values()) {
      const copies = before.filter((it) => extentOf(it, topic) > 0)
      const longest = copies.filter((it) => copies.every((other) => extentOf(other, topic) <= extentOf(it, topic)))
      const last = longest.at(-1)
      if (last === undefined || longest.some((it) => location.isListed(it)) || location.hasDamage(last)) continue
      const text = `prune has removed ${last.id}, the last copy of ${topic.name} with the id ${topic.topicId}`
      checkRule(!this.isWithinReach(last, topic), 'B-13', () => `${text}, within the reach of its rules`)
      if (copies.some((it) => location.isListed(it))) continue
      // `prune` runs without the passphrase, so it knows only the id of an encrypted topic.
      const isNamed = preview.lastCopies.some(
        (it) => (last.encryption !== undefined || it.name === topic.name) && it.topicId === topic.topicId,
      )
      checkRule(isNamed, 'B-13', () => `${text}, without naming it`)
      this.context.count('expired last copies')
    }
  }

  /** B-14. Call it after a `prune` that ran alone, with the right time. @throws Violation */
  checkKept(removedIds: readonly string[]): void {
    const { location } = this
    const { retention } = this.context.options
    const before = this.listedBefore(removedIds)
    const listed = location.written.filter((it) => location.isListed(it))
    const newestOfEachCluster = [...new Map(listed.map((it) => [it.clusterId, it])).values()]
    for (const backup of listed) {
      if (newestOfEachCluster.some((it) => it.worseThan?.some(({ id }) => id === backup.id))) continue
      const later = this.successorsOf(backup)
      const counted = later.filter((it) => isGood(it) && location.isListed(it) && !location.hasDamage(it) && location.hasEnded(it))
      // The order of overlapping runs is open.
      const next = later.find((it) => isGood(it) && it.followsId !== backup.followsId && before.includes(it))
      const mayStay =
        before.some((it) => it.clusterId === backup.clusterId && isMisdated(it)) ||
        reaches(retention, next, counted, toleranceMs) ||
        backup.topics.some((it) => this.awaitsRareTimer(backup, it, toleranceMs))
      checkRule(mayStay, 'B-14', () => `prune keeps ${backup.id}, which is beyond the reach of its rules`)
    }
  }

  isWithinReach(backup: WrittenBackup, topic: Pick<BackupTopic, 'name'>): boolean {
    const { retention } = this.context.options
    const later = this.successorsOf(backup)
    // The rules apply separately to the worse backups at the end of a series.
    const counted = [backup, ...later].some(isNotWorse) ? later.filter((it) => this.mayCount(it)) : later
    // A wrong clock can fill a rule with days that have not passed.
    if ([backup, ...later].some(isMisdated)) return counted.length < (retention.keepLast ?? 1)
    return reaches(retention, later[0], counted, -toleranceMs) || this.awaitsRareTimer(backup, topic, -toleranceMs)
  }

  /** A backup that is only worse than those of other cluster ids becomes good once the clusters seem to share the location. */
  private mayCount({ clusterId, worseThan = [] }: WrittenBackup): boolean {
    return !this.location.written.some((it) => it.clusterId === clusterId && worseThan.some(({ id }) => id === it.id))
  }

  private awaitsRareTimer(backup: WrittenBackup, { name }: Pick<BackupTopic, 'name'>, marginMs: Millis): boolean {
    const { keepLast, keepWithinMs } = this.context.options.retention
    const newest = this.successorsOf(backup).at(-1)
    if (keepLast === undefined || keepWithinMs !== undefined || newest?.excluded?.includes(name) !== true) return false
    return newest.writtenAt - backup.writtenAt < rareTimerMsMax + marginMs
  }

  private listedBefore(removedIds: readonly string[]): WrittenBackup[] {
    return this.location.written.filter((it) => this.location.isListed(it) || removedIds.includes(it.id))
  }

  /** Includes the removed ones. */
  private successorsOf(backup: WrittenBackup): WrittenBackup[] {
    const { written } = this.location
    return written.slice(written.indexOf(backup) + 1).filter((it) => it.clusterId === backup.clusterId)
  }
}

/** Whether a rule reaches the backup before `next`. `counted` has the backups after that one which count for the rules. */
function reaches(retention: Retention, next: WrittenBackup | undefined, counted: readonly WrittenBackup[], marginMs: Millis): boolean {
  const { keepLast = 1, keepDaily = 0, keepMonthly = 0, keepWithinMs = -Infinity } = retention
  if (next === undefined || counted.length < keepLast) return true
  const durationMs = Math.max(keepWithinMs, ...[keepDaily, 31 * keepMonthly].filter((days) => days > 0).map((days) => days * dayMs))
  const periodsSince = (periodOf: (at: Timestamp) => number) =>
    new Set(counted.map((it) => periodOf(it.writtenAt)).filter((it) => it > periodOf(next.writtenAt))).size
  return (
    periodsSince((at) => Math.floor(at / dayMs)) < keepDaily ||
    periodsSince((at) => 12 * new Date(at).getUTCFullYear() + new Date(at).getUTCMonth()) < keepMonthly ||
    counted.every((it) => it.writtenAt - next.writtenAt < durationMs + marginMs)
  )
}

/** The number of offsets of a topic id that a backup holds. */
export function extentOf({ topics }: Manifest, { topicId }: Pick<BackupTopic, 'topicId'>): number {
  return sum(topics.find((it) => it.topicId === topicId)?.partitions ?? [], (it) => it.objects.at(-1)?.nextOffset ?? 0)
}

function isMisdated({ cutAt, writtenAt }: WrittenBackup): boolean {
  return Math.abs(cutAt - writtenAt) > toleranceMs
}

function isNotWorse({ worseThan = [] }: Manifest): boolean {
  return worseThan.length === 0
}

function isGood(backup: Manifest): boolean {
  return isNotWorse(backup) && backup.omissions.length === 0
}
