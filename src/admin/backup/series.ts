// The order of backups, and which of them are good. All commands share these invariants:
//
//  1. A backup's id sorts after the ids of all backups that existed when its run started, whatever the clocks say. Only runs that
//     follow the same backup, and those of format 1, are ordered by the times of their cuts.
//  2. A backup is worse if it has lost something of the last good one (losses.ts). The run stores that in the header; a backup of
//     format 1 is judged when it is read.
//  3. A worse backup never becomes the standard for the next. Only the return of the lost parts, or the operator, ends that state.
//  4. A worse backup is still written, because it may hold the only copy of newer records.
import type { Millis, Timestamp } from '../../base/units.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import { hiddenSelection } from './hidden-names.ts'
import { backupIdOfOrigin } from './keys.ts'
import { type Evidence, looksUnrelated, lossBetween, mayHaveOverlookedLoss, overlookedLoss } from './losses.ts'
import type { BackupSummary, Loss, Manifest } from './manifest.ts'
import { type Catalog, isMissing, isUnreadable, type Repository } from './repository.ts'
import { readSummaries, type UnreadableBackup } from './summaries.ts'

/** The same tolerance as S3 has for the time of a request. */
export const clockSkewMaxMs: Millis = 15 * 60_000
const firstHeaders = 16
/** Limits the manifests that a run compares itself with, after several losses in a row. */
const lossesMax = 4
/** One run adds at most this to the duration of a loss, so that a wrong clock does not make it look old. */
const lossStepMsMax: Millis = 24 * 3_600_000

export type Series = Pick<BackupSummary, 'clusterId' | 'selection'>

/** Equal for the backups of the same cluster with the same topic patterns, whether these are hidden or not. */
export function seriesOf({ clusterId, selection }: Series): string {
  return JSON.stringify([clusterId, hiddenSelection(selection)])
}

export function isWorse({ worseThan = [] }: Pick<BackupSummary, 'worseThan'>): boolean {
  return worseThan.length > 0
}

export function lossText({ id, worseThan = [] }: Pick<BackupSummary, 'id' | 'worseThan'>): string {
  return worseThan.map((it) => `Backup ${id} is worse than ${it.id}, because ${it.reason}.`).join(' ')
}

/** Oldest first. Reads the headers from the newest back, and may stop at a good backup that `isEnough` accepts. */
export async function readBackups(repository: Repository, catalog: Catalog, isEnough: (backup: BackupSummary) => boolean = () => false) {
  const unread = [...catalog.manifest]
  let summaries: BackupSummary[] = []
  let unreadable: UnreadableBackup[] = []
  while (unread.length > 0 && !summaries.some((it) => it.worseThan?.length === 0 && isEnough(it))) {
    const read = await readSummaries(repository, new Map(unread.splice(-Math.max(firstHeaders, summaries.length))), 'manifest')
    summaries = [...read.summaries, ...summaries]
    unreadable = [...read.unreadable, ...unreadable]
  }
  const ordered = inOrder(summaries)
  const byId = new Map(ordered.map((it) => [it.id, it]))
  const newest = new Map(ordered.filter((it) => !isWorse(it)).map((it) => [seriesOf(it), it.id]))
  const backups: BackupSummary[] = []
  for (const backup of ordered) {
    const losses = backup.worseThan ?? (await judgeStored(repository, backups, backup))
    // If the other cluster has had a good backup since, the two only share the location.
    const holds = ({ id }: Loss, other = byId.get(id)): boolean =>
      other === undefined || other.clusterId === backup.clusterId || (newest.get(seriesOf(other)) ?? id) < backup.id
    backups.push({ ...backup, worseThan: losses.filter((it) => holds(it)) })
  }
  return { backups, unreadable }
}

function inOrder(byId: readonly BackupSummary[]): BackupSummary[] {
  const stretches: BackupSummary[][] = []
  for (const backup of byId) {
    const last = stretches.at(-1)
    if (last !== undefined && last[0]?.followsId === backup.followsId) last.push(backup)
    else stretches.push([backup])
  }
  return stretches.flatMap((it) => it.sort((a, b) => a.cutAt - b.cutAt))
}

/** The last good backup, and then the worse ones that hold something of their own. An unreadable one gives way to an older one. */
export async function standardsFor(repository: Repository, earlier: readonly BackupSummary[], series: Series): Promise<Manifest[]> {
  for (let backups = earlier; ;) {
    const previous = previousOf(backups, series)
    if (previous === undefined) return []
    const better = (previous.worseThan ?? []).flatMap(({ id }) => backups.find((it) => it.id === id) ?? [])
    const good = backups.filter((it) => !isWorse(it))
    const first = better.find((it) => !isWorse(it)) ?? previousOf(good, series) ?? previous
    const [standard, ...others] = await Promise.all([...new Set([first, ...better, previous])].map((it) => readIfIntact(repository, it.id)))
    if (standard) return [standard, ...others.filter((it) => it !== null)]
    backups = backups.filter((it) => it !== first)
  }
}

/** Reads manifests only if the headers suggest a loss. */
async function judgeStored(repository: Repository, earlier: readonly BackupSummary[], backup: BackupSummary): Promise<Loss[]> {
  const previous = previousOf(earlier, backup)
  if (previous === undefined) return []
  const isSuspect =
    isWorse(previous) ||
    backup.topicCount < previous.topicCount ||
    backup.omissionCount > previous.omissionCount ||
    backup.copiedBytes >= backup.sizeBytes ||
    backup.cutAt > repository.deps.ports.clock.wall() + clockSkewMaxMs
  const manifest = isSuspect ? await readIfIntact(repository, backup.id) : null
  return manifest === null
    ? []
    : withDurations(await judge(repository, await standardsFor(repository, earlier, backup), manifest), previous, backup.cutAt)
}

/**
 * The last backups that have a part which the newest good one of their series lacks, although no header says so. The stored verdicts
 * stay: they may come from --accept-losses, and a restore must not go back by months after an upgrade.
 */
export async function overlookedLosses(repository: Repository, backups: readonly BackupSummary[]): Promise<Loss[]> {
  const losses: Loss[] = []
  const good = backups.filter((it) => !isWorse(it))
  for (const series of Map.groupBy(good, seriesOf).values()) {
    let later: Manifest | null = null
    for (const { id, omissionCount } of series.toReversed()) {
      if (later === null ? omissionCount === 0 : !mayHaveOverlookedLoss(later)) break
      const manifest = await readIfIntact(repository, id)
      const reason: string | null = manifest && later && overlookedLoss(manifest, later)
      if (reason !== null) losses.push({ id, reason })
      if (reason !== null || later === null) later = manifest
    }
  }
  return losses
}

/**
 * A rebuilt cluster can have a new id, so the first backup of a series follows the last one of the same topic patterns. So does the next
 * after one without topics, which cannot show whether the cluster was rebuilt since.
 */
export function previousOf<T extends Series & Pick<BackupSummary, 'topicCount'>>(backups: readonly T[], series: Series): T | undefined {
  const own = backups.findLast((it) => seriesOf(it) === seriesOf(series))
  return own !== undefined && own.topicCount > 0 ? own : backups.findLast((it) => selectsSame(it, series))
}

export function selectsSame(a: Series, b: Series): boolean {
  return seriesOf({ clusterId: b.clusterId, selection: a.selection }) === seriesOf(b)
}

/** `standards` starts with the last good backup. The result is empty for a good backup. */
export async function judge(
  repository: Repository,
  standards: readonly Manifest[],
  backup: Manifest,
  evidence: Evidence = {},
): Promise<Loss[]> {
  const [good] = standards
  if (good === undefined) return []
  const lossesSince = (earlier: readonly Manifest[]): Loss[] =>
    earlier.flatMap((it) => {
      const reason = lossBetween(it, backup, evidence)
      return reason === null ? [] : { id: it.id, reason, ...(looksUnrelated(it, backup) && { isUnrelated: true }) }
    })
  const sources = await restoredInPlaceOf(repository, good, backup, evidence)
  // An operator who has restored another backup in full has chosen that state.
  if (lossesSince(sources).length < sources.length) return []
  const losses = lossesSince(standards)
  if (losses[0]?.id === good.id) return losses.slice(0, lossesMax)
  // A rebuilt cluster can take an old id again. The series of that id is then outdated, and the restore shows the real predecessor.
  return lossesSince(sources.filter((it) => it.id > good.id)).slice(0, lossesMax)
}

/** The other backups from which the topics of a rebuilt cluster come. Empty if it still has a topic of `good`. */
async function restoredInPlaceOf(repository: Repository, good: Manifest, backup: Manifest, { origins }: Evidence): Promise<Manifest[]> {
  const known = new Set(good.topics.filter((it) => it.name !== SCHEMAS_TOPIC).map((it) => it.topicId))
  if (backup.topics.some((it) => known.has(it.topicId))) return []
  const sources: Manifest[] = []
  for (const id of new Set(backup.topics.map((it) => backupIdOfOrigin(origins?.get(it.name))))) {
    const source = id === null || id === good.id ? null : await readIfIntact(repository, id)
    if (source !== null && selectsSame(source, backup)) sources.push(source)
  }
  return sources
}

export function withDurations(losses: readonly Loss[], previous: BackupSummary | undefined, cutAt: Timestamp): Loss[] {
  const stepMs = Math.min(Math.max(0, cutAt - (previous?.cutAt ?? cutAt)), lossStepMsMax)
  return losses.map((loss) => {
    const before = previous?.worseThan?.find((it) => it.id === loss.id)
    return before === undefined ? loss : { ...loss, lastedMs: (before.lastedMs ?? 0) + stepMs }
  })
}

export function readIfIntact(repository: Repository, id: string, kind?: 'manifest' | 'checkpoint'): Promise<Manifest | null> {
  return repository.readManifest(id, kind).catch((error: unknown) => {
    if (isMissing(error) || isUnreadable(error)) return null
    throw error
  })
}
