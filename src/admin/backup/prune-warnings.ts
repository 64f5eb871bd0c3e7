// Explains the backups that `prune` keeps although the user may expect them to go.
import { unreachable } from '../../base/assert.ts'
import { abbreviated } from '../abbreviated.ts'
import { catalogKey } from './keys.ts'
import { type Defect, isFuture, type Keep, type RetentionFacts, type StoredBackup, timerIntervalMsMax } from './retention.ts'
import { isWorse, lossText, seriesOf } from './series.ts'

export function keepWarnings(keeps: readonly Keep[], { backups, now }: Pick<RetentionFacts, 'backups' | 'now'>): string[] {
  const byBackup = Map.groupBy(keeps, (it) => it.id)
  const kept = backups.filter((it) => byBackup.has(it.id))
  const newestOfSeries = [...new Map(kept.map((it) => [seriesOf(it), it])).values()]
  return [
    ...new Set(keeps.flatMap((it) => warningOf(it, byBackup.get(it.id)?.[0] === it) ?? [])),
    ...newestOfSeries.filter(isWorse).map((it) => `${lossText(it)} It replaces no good backup.`),
    ...lastCopyWarnings(keeps),
    ...endedSeriesWarnings(kept.filter((it) => !isFuture(it, now))),
  ]
}

/** A backup that an earlier reason keeps needs no explanation of why it stays. */
function warningOf(keep: Keep, isFirstReason: boolean): string | null {
  const { id } = keep
  const stays = (explanation: string) => (isFirstReason ? `Backup ${id} stays${explanation}` : null)
  switch (keep.kind) {
    case 'not-counted':
      return `Backup ${id} does not count as a kept backup, because ${doubtText(id, keep.doubt)}.`
    case 'last-whole':
      return stays(', because it is the last one without unreadable partitions.')
    case 'last-of-key':
      return stays(' as long as the --keep options reach, because it is the last one with its key, and may have dropped records.')
    case 'topics-unknown':
      return stays(`, because its topics are unknown. ${keep.message}`)
    case 'overlooked-loss':
      return stays(`. A later good backup cannot replace it, because ${keep.loss}. If that is intended, prune it by id.`)
    case 'selected':
    case 'rare-timer':
      return null
    // One warning covers all of these in a series, or in the location.
    case 'better-than-newest':
    case 'last-copy':
    case 'dates-last-copy':
      return null
    default:
      return unreachable(keep)
  }
}

function doubtText(id: string, doubt: Defect | 'future'): string {
  switch (doubt) {
    case 'future':
      return 'its time is in the future. Check the clocks of this machine and of the one that wrote it'
    case 'unfinished':
      return `its run has not deleted ${catalogKey(id, 'reused')}. If the run has ended, delete it and the .run file`
    case 'damaged':
      return 'it is damaged. Run "odradek backup verify"'
    case 'removed':
      return 'another command has removed it'
    default:
      return unreachable(doubt)
  }
}

function lastCopyWarnings(keeps: readonly Keep[]): string[] {
  const lastCopies = keeps.filter((it) => it.kind === 'last-copy')
  if (lastCopies.length === 0) return []
  const listed = (field: 'id' | 'topic'): string => abbreviated([...new Set(lastCopies.map((it) => it[field]))])
  return [
    `The last copies of these topics, or of their dropped records, stay only as long as the --keep options reach: ${listed('topic')}. They are in ${listed('id')}. ` +
      'To keep no backups for short-lived topics, pass --exclude to "create".',
  ]
}

/** The options count within a series, so they never remove the rest of one that has ended, such as that of a lost cluster. */
function endedSeriesWarnings(kept: readonly StoredBackup[]): string[] {
  const latestAt = kept.findLast((it) => !isWorse(it))?.cutAt ?? 0
  return [...Map.groupBy(kept, seriesOf).values()].flatMap((series) => {
    const last = series.at(-1)
    if (last === undefined || series.some((it) => it.cutAt >= latestAt - timerIntervalMsMax)) return []
    const ids = abbreviated(series.map((it) => it.id))
    return `A series of cluster ${last.clusterId} has ended, so its backups never expire. If you no longer need them, prune them by id: ${ids}.`
  })
}
