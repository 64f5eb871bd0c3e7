// Reads the facts for backup-choice.ts, and turns its choice into the manifest of a restore, with warnings, or into a refusal.
import { unreachable } from '../../base/assert.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { isRestoring } from '../../metadata/mirrors.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { abbreviated } from '../abbreviated.ts'
import type { NewCluster } from '../restore-engine/new-cluster.ts'
import { type BackupFacts, chooseBackup, type ListedBackup } from './backup-choice.ts'
import { backupIdOfOrigin } from './keys.ts'
import type { Manifest } from './manifest.ts'
import type { Catalog, Repository } from './repository.ts'
import { isWorse, lossText, readBackups } from './series.ts'

const clockSkewMsMax: Millis = 60_000
const remedy = '"odradek backup list" shows all backups, and --id selects one.'

export interface SelectedBackup {
  readonly manifest: Manifest
  readonly warnings: string[]
}

/** A damaged manifest is an error, because an older backup is the user's choice. */
export async function selectBackup(
  repository: Repository,
  cluster: Pick<NewCluster, 'restores' | 'now'>,
  { backupId, at }: { readonly backupId?: string | undefined; readonly at?: Timestamp | undefined },
  isInterrupted: (manifest: Manifest) => boolean,
): Promise<SelectedBackup> {
  if (backupId !== undefined) {
    const manifest = await repository.readManifest(backupId)
    return { manifest, warnings: isWorse(manifest) ? [lossText(manifest)] : [] }
  }
  const catalog = await repository.catalog()
  const lastId = [...catalog.manifest.keys()].at(-1)
  const { backups, unreadable } = await readBackups(repository, catalog, (it) => at === undefined && it.id === lastId)
  const interruptedIds: string[] = []
  if (at === undefined)
    for (const id of begunIds(cluster, catalog)) if (isInterrupted(await repository.readManifest(id))) interruptedIds.push(id)
  return applyChoice(repository, catalog, { backups, unreadable, interruptedIds, at, now: cluster.now })
}

/** The backups of the location from which the cluster is restoring any topic. */
function begunIds({ restores }: Pick<NewCluster, 'restores'>, catalog: Catalog): string[] {
  const ids = [...restores.values()].filter(isRestoring).flatMap((it) => backupIdOfOrigin(it.sourceClusterId) ?? [])
  return [...new Set(ids)].filter((id) => catalog.manifest.has(id))
}

async function applyChoice(repository: Repository, catalog: Catalog, facts: BackupFacts): Promise<SelectedBackup> {
  const use = async (chosen: ListedBackup, newest: ListedBackup, ...warnings: string[]): Promise<SelectedBackup> => {
    warnings.push(...clockWarnings(chosen, newest, facts), ...(await otherSeriesWarnings(repository, catalog, chosen, facts)))
    return { manifest: await repository.readManifest(chosen.id), warnings }
  }
  const choice = chooseBackup(facts)
  switch (choice.kind) {
    case 'none': {
      const when = facts.at === undefined ? '' : ` of ${new Date(facts.at).toJSON()} or earlier. "odradek backup list" shows the times`
      throw new AdminError('RESOURCE_NOT_FOUND', `${repository.url} has no backup${when}.`)
    }
    case 'unreadable':
      throw new AdminError(choice.backup.code, choice.backup.message)
    case 'ambiguous': {
      const { newest, otherGood } = choice
      const hint = otherGood === undefined ? '' : ` The newest good backup is ${otherGood.id}, of cluster ${otherGood.clusterId}.`
      throw new AdminError('INVALID_ARGUMENT', `${lossText(newest)}${hint} Choose the backup to restore: ${remedy}`)
    }
    case 'interrupted': {
      const { id, newest } = choice
      const although = id === newest.id ? '' : `, although backup ${newest.id} is newer`
      return { manifest: await repository.readManifest(id), warnings: [`Continuing the interrupted restore of backup ${id}${although}.`] }
    }
    case 'newest':
      return use(choice.newest, choice.newest)
    case 'last-good':
      return use(
        choice.good,
        choice.newest,
        `${lossText(choice.newest)} Using the last good backup, which lacks all later records. ${remedy}`,
      )
    default:
      return unreachable(choice)
  }
}

function clockWarnings(chosen: ListedBackup, newest: ListedBackup, { backups, at, now }: BackupFacts): string[] {
  const warnings: string[] = []
  const lastByDate = backups.findLast((it) => it.cutAt <= (at ?? Infinity))
  if (lastByDate !== undefined && lastByDate !== newest)
    warnings.push(`Backup ${lastByDate.id} is dated before --at, but follows a later one, so a clock was wrong. ${remedy}`)
  if (chosen.cutAt > now + clockSkewMsMax)
    warnings.push(`The backup is dated in the future. A clock is wrong, so it may be older than it seems. ${remedy}`)
  if (at !== undefined && at > now + clockSkewMsMax) warnings.push('The time of --at is in the future. A time without a zone is UTC.')
  return warnings
}

async function otherSeriesWarnings(
  repository: Repository,
  catalog: Catalog,
  chosen: ListedBackup,
  { backups, at = Infinity }: BackupFacts,
): Promise<string[]> {
  const warnings: string[] = []
  if (chosen.selection !== null) {
    const isWholeCluster = (it: ListedBackup): boolean => it.selection === null && it.clusterId === chosen.clusterId
    const isUsable = (it: ListedBackup): boolean => it.cutAt <= at && !isWorse(it)
    const fits = (it: ListedBackup): boolean => isWholeCluster(it) && isUsable(it)
    // `backups` may have only the newest headers.
    const whole = backups.findLast(fits) ?? (await readBackups(repository, catalog, fits)).backups.findLast(fits)
    if (whole !== undefined) warnings.push(`To restore the whole cluster, with its users and ACLs, pass --id ${whole.id}.`)
  }
  const others = [...new Set(backups.map((it) => it.clusterId))].filter((it) => it !== chosen.clusterId)
  if (others.length > 0) warnings.push(`The location also has backups of other clusters: ${abbreviated(others)}. ${remedy}`)
  return warnings
}
