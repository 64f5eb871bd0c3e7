// The cluster's record of its last good backup at each location, which reveals a stopped timer and a failed mount.
import { type ObjectStore, StoreError } from '../../base/object-store.ts'
import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, check } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { type BackupAge, healthRequestField, lastBackupsField } from '../../protocol/health-fields.ts'
import { backupLengthsMax } from '../../protocol/messages/record-backup.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { ageText } from '../age-text.ts'
import { catalogKey } from './keys.ts'
import type { Manifest } from './manifest.ts'
import type { PrunePlan } from './prune.ts'
import { type BackupDeps, Repository } from './repository.ts'

/** `text` is a name, or the URL of a store, which cannot contain credentials. */
export function locationName(text: string): string {
  return storable(text.replace(/\/+$/, ''), backupLengthsMax.location)
}

/** The last backup that the cluster has recorded at a location. Undefined too if this user may not describe the cluster. */
export async function lastBackupAt(client: AdminClient, location: string): Promise<BackupAge | undefined> {
  return (await readLastBackups(client))?.findLast((it) => it.location === location)
}

/**
 * Rejects if the store lacks the recorded backup. A later backup proves the location too, because a run may have been unable to record it,
 * and `prune` may have deleted the recorded one since.
 */
export async function checkLocation(client: AdminClient, store: ObjectStore, last: BackupAge): Promise<void> {
  const repository = new Repository(store, client)
  if ((await repository.lastBackupIdFrom(last.id)) !== undefined) return
  if ([...(await repository.catalog()).pruned.keys()].some((id) => id >= last.id)) return
  throw missingBackupError(store, last)
}

/** `prune` has no cluster to notify. If it has deleted the newest backup, a marker shows the next run that this was intended. */
export async function maybeMarkPruned(store: ObjectStore, deps: BackupDeps, result: PrunePlan): Promise<PrunePlan> {
  const newest = result.removed.toSorted().at(-1)
  if (newest === undefined || result.kept.some((id) => id > newest)) return result
  try {
    await new Repository(store, deps).put(catalogKey(newest, 'pruned'), Buffer.alloc(0))
    return result
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return { ...result, warnings: [...result.warnings, `The next backup may need --new-location. ${error.message}`] }
  }
}

export function missingBackupError({ url }: ObjectStore, { id, ageMs }: BackupAge): AdminError {
  return new AdminError(
    'RESOURCE_NOT_FOUND',
    `${url} lacks backup ${id}, which this cluster stored there ${ageText(ageMs)} ago. Nothing was copied. ` +
      'Check the mount or the endpoint. If the location was emptied or replaced on purpose, pass --new-location.',
  )
}

/** Returns a warning if the cluster does not record the backup, which is usable all the same. */
export async function recordBackup(
  client: AdminClient,
  location: string,
  backup: Pick<Manifest, 'id' | 'selection' | 'excluded'>,
  maxAgeMs: Millis = 0,
): Promise<string | null> {
  const selection = storable(backup.selection?.toSorted().join(' ') ?? '', backupLengthsMax.selection)
  try {
    await send(
      client,
      { location, selection, id: backup.id, maxAgeMs, hasExclusions: (backup.excluded ?? []).length > 0 },
      'record the backup',
    )
    return null
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
    return `The cluster has not recorded this backup, so "odradek health" and the alert do not know of it. ${error.message}`
  }
}

/** Retires the first of `names` that the cluster knows, or one selection of topics in it. Returns that name. */
export async function forgetLocation(client: AdminClient, names: readonly string[], selection = ''): Promise<string> {
  const known = await readLastBackups(client)
  if (known === null) throw new AdminError('CLUSTER_AUTHORIZATION_FAILED', 'This user needs Describe and AlterConfigs on the cluster.')
  const location = names.find((name) => known.some((it) => it.location === name && (selection === '' || it.selection === selection)))
  if (location === undefined) throw new AdminError('RESOURCE_NOT_FOUND', 'The cluster knows no such backups. "odradek health" lists them.')
  await send(client, { location, selection, id: '', maxAgeMs: 0 }, 'forget the location')
  return location
}

/** Oldest first. Null if the request is refused. */
async function readLastBackups(client: AdminClient): Promise<readonly BackupAge[] | null> {
  if ((await client.version(apis.recordBackup)) === undefined) return []
  // With a topic in the request, the broker skips its checks of clients, which wait for other brokers.
  const response = await client.toAny(apis.describeLogDirs, { topics: [{ topic: '', partitions: [] }], ...healthRequestField.write({}) })
  if (response.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return null
  check(response.errorCode, 'read the last backups')
  return lastBackupsField.read(response)?.backups ?? []
}

async function send(client: AdminClient, body: Omit<BackupAge, 'ageMs'> & { hasExclusions?: boolean }, action: string): Promise<void> {
  if ((await client.version(apis.recordBackup)) === undefined) throw new AdminError('UNSUPPORTED_VERSION', 'Kafka does not record backups.')
  const { errorCode, errorMessage } = await client.toController(apis.recordBackup, body, { errorCodes: (it) => [it.errorCode] })
  if (errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    throw new AdminError('CLUSTER_AUTHORIZATION_FAILED', 'This user needs AlterConfigs on the cluster.')
  check(errorCode, action, errorMessage)
}

/** A text that must be shortened or reduced to ASCII gets a checksum, so that it stays distinct. */
function storable(text: string, lengthMax: number): string {
  const ascii = text.replace(/[^ -~]/g, '_')
  if (ascii === text && text.length <= lengthMax) return text
  const suffix = `~${crc32c(Buffer.from(text)).toString(16)}`
  return ascii.slice(0, lengthMax - suffix.length) + suffix
}
