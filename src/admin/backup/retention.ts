// Applies the `--keep` options of `prune`.
import { grouped } from '../../base/grouped.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { abbreviated } from '../abbreviated.ts'
import type { BackupSummary } from './manifest.ts'
import { clockSkewMaxMs, isWorse, lossText, seriesOf } from './series.ts'

/** A series that is this far behind another one has ended. It is longer than the interval of a monthly timer. */
const endedSeriesMs: Millis = 32 * 24 * 3_600_000

/** Each applies to each cluster and selection of topics. A backup stays if any of them keeps it. */
export interface Retention {
  readonly keepLast?: number | undefined
  /** Counts back from the newest whole backup, so that a wrong clock or a pause in the backups does not remove the history. */
  readonly keepWithinMs?: Millis | undefined
  /** The last backup of each of this many days in UTC. Days without a backup do not count. */
  readonly keepDaily?: number | undefined
  readonly keepMonthly?: number | undefined
}

export function hasRetention({ keepLast, keepWithinMs, keepDaily, keepMonthly }: Retention): boolean {
  return (keepLast ?? keepWithinMs ?? keepDaily ?? keepMonthly) !== undefined
}

/**
 * `backups` is in order. `doubtAbout` returns the reason why a backup cannot stand in for older ones, or null. A partial backup has
 * unreadable partitions, so its transactions may be incomplete.
 */
export async function applyRetention(
  backups: readonly BackupSummary[],
  { keepLast = 1, keepWithinMs, keepDaily = 0, keepMonthly = 0 }: Retention,
  now: Timestamp,
  doubtAbout: (backup: BackupSummary) => Promise<string | null>,
  isPartial: (backup: BackupSummary) => Promise<boolean>,
): Promise<{ kept: ReadonlySet<string>; warnings: string[] }> {
  const kept = new Set<string>()
  const warnings: string[] = []
  const isFuture = (it: BackupSummary): boolean => it.cutAt > now + clockSkewMaxMs
  const keep = async (candidates: readonly BackupSummary[], counts: (backup: BackupSummary) => boolean): Promise<void> => {
    const rules = [
      { count: keepLast, periodOf: (it: BackupSummary) => it.id },
      { count: keepDaily, periodOf: (it: BackupSummary) => new Date(it.cutAt).toJSON().slice(0, 'YYYY-MM-DD'.length) },
      { count: keepMonthly, periodOf: (it: BackupSummary) => new Date(it.cutAt).toJSON().slice(0, 'YYYY-MM'.length) },
    ].map((it) => ({ ...it, periods: new Set<string>() }))
    let newestAt: Timestamp | undefined
    for (const backup of candidates.filter(counts).toReversed()) {
      const open = rules.filter((it) => it.periods.size < it.count && !it.periods.has(it.periodOf(backup)))
      if (open.length === 0 && !isFuture(backup)) continue
      kept.add(backup.id)
      const doubt = isFuture(backup)
        ? 'its time is in the future. Check the clocks of this machine and of the one that wrote it'
        : await doubtAbout(backup)
      if (doubt === null) {
        newestAt ??= backup.cutAt
        for (const it of open) it.periods.add(it.periodOf(backup))
      } else warnings.push(`Backup ${backup.id} does not count as a kept backup, because ${doubt}.`)
    }
    if (keepWithinMs === undefined) return
    // The backups after the first one of the period are in it too, even if their clock was behind.
    const from = Math.min(now, newestAt ?? now) - keepWithinMs
    const first = candidates.findIndex((it) => it.cutAt > from && !isFuture(it))
    if (first >= 0) for (const { id } of candidates.slice(first)) kept.add(id)
  }
  const keepComplete = async (good: readonly BackupSummary[]): Promise<void> => {
    for (const backup of good.toReversed()) {
      if ((await isPartial(backup)) || (await doubtAbout(backup)) !== null) continue
      if (!kept.has(backup.id)) warnings.push(`Backup ${backup.id} stays, because it is the last one without unreadable partitions.`)
      kept.add(backup.id)
      return
    }
  }
  for (const series of grouped(backups, seriesOf).values()) {
    const end = series.findLastIndex((it) => !isWorse(it)) + 1
    await keep(series.slice(0, end), (it) => !isWorse(it))
    await keepComplete(series.filter((it) => !isWorse(it)))
    // Worse backups after the last good one hold the only copy of the newest records.
    await keep(series.slice(end), () => true)
    const newest = series.at(-1)
    if (newest === undefined || !isWorse(newest)) continue
    for (const { id } of newest.worseThan ?? []) kept.add(id)
    warnings.push(`${lossText(newest)} It replaces no good backup.`)
  }
  return { kept, warnings: [...warnings, ...endedSeriesWarnings(backups.filter((it) => kept.has(it.id) && !isFuture(it)))] }
}

/** The options count within a series, so they never remove the rest of one that has ended, such as that of a lost cluster. */
function endedSeriesWarnings(kept: readonly BackupSummary[]): string[] {
  const latestAt = kept.findLast((it) => !isWorse(it))?.cutAt ?? 0
  return [...grouped(kept, seriesOf).values()].flatMap((series) => {
    const last = series.at(-1)
    if (last === undefined || series.some((it) => it.cutAt >= latestAt - endedSeriesMs)) return []
    const ids = abbreviated(series.map((it) => it.id))
    return `A series of cluster ${last.clusterId} has ended, so its backups never expire. If you no longer need them, prune them by id: ${ids}.`
  })
}
