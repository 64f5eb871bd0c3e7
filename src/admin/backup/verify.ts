import { sum } from '../../base/lists.ts'
import { messageOf } from '../../base/log-text.ts'
import { type ObjectStore, StoreError } from '../../base/object-store.ts'
import type { Offset, TopicPartition } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { damageMarkKey } from './keys.ts'
import { checkListed, forEachAtOnce, type UnreadableBackup } from './list.ts'
import type { BackupObject } from './manifest.ts'
import { type BackupDeps, isMissing, isUnreadable, Repository } from './repository.ts'

const objectsAtOnce = 4

export interface VerifyOptions {
  /** All backups if absent or empty. */
  readonly ids?: readonly string[] | undefined
  readonly onProgress?: ((progress: { readonly checkedBytes: number; readonly totalBytes: number }) => void) | undefined
}

export interface DamagedObject extends TopicPartition {
  readonly key: string
  /** An `archived` object cannot be read until it is restored from its archive tier. */
  readonly problem: 'missing' | 'corrupt' | 'archived'
  readonly message: string
  readonly baseOffset: Offset
  readonly nextOffset: Offset
  /** The verified backups that need it. */
  readonly backupIds: readonly string[]
}

export interface VerifyReport {
  /** Includes the unreadable ones. */
  readonly backups: readonly { readonly id: string; readonly isIntact: boolean }[]
  readonly unreadable: readonly UnreadableBackup[]
  readonly damaged: readonly DamagedObject[]
  readonly objectCount: number
  readonly sizeBytes: number
  readonly warnings: readonly string[]
}

interface NeededObject extends TopicPartition {
  readonly object: BackupObject
  readonly backupIds: string[]
}

/** Reads each object once. It marks the corrupt ones, so that the next backup copies their partitions again. */
export async function verifyBackups(
  store: ObjectStore,
  deps: BackupDeps,
  { ids = [], onProgress }: VerifyOptions = {},
): Promise<VerifyReport> {
  const repository = new Repository(store, deps)
  const listed = await repository.backupIds()
  checkListed(repository, listed, ids)
  if (listed.length === 0) throw new AdminError('RESOURCE_NOT_FOUND', `${repository.url} has no backups.`)
  const chosen = listed.filter((it) => ids.length === 0 || ids.includes(it))
  const { needed, unreadable } = await readNeeds(repository, chosen)
  const totalBytes = sum(needed, (it) => it.object.sizeBytes)
  const found: DamagedObject[] = []
  let checkedBytes = 0
  await forEachAtOnce(needed, objectsAtOnce, async ({ object, ...place }) => {
    const damage = await damageOf(repository, object)
    if (damage !== null) found.push({ key: object.key, ...damage, ...place, baseOffset: object.baseOffset, nextOffset: object.nextOffset })
    checkedBytes += object.sizeBytes
    onProgress?.({ checkedBytes, totalBytes })
  })
  // A prune may have removed backups, and then their objects.
  const remaining = new Set(await repository.backupIds())
  const damaged = found
    .map((it) => ({ ...it, backupIds: it.backupIds.filter((id) => remaining.has(id)) }))
    .filter((it) => it.backupIds.length > 0)
    .sort((a, b) => (a.key < b.key ? -1 : 1))
  const broken = new Set([...unreadable.map((it) => it.id), ...damaged.flatMap((it) => it.backupIds)])
  const pruned = chosen.filter((it) => !remaining.has(it))
  return {
    backups: chosen.filter((it) => remaining.has(it)).map((id) => ({ id, isIntact: !broken.has(id) })),
    unreadable,
    damaged,
    objectCount: needed.length,
    sizeBytes: totalBytes,
    warnings: [...pruned.map((id) => `Backup ${id} was removed during the check.`), ...(await updateMarks(repository, needed, found))],
  }
}

async function readNeeds(repository: Repository, ids: readonly string[]) {
  const needed = new Map<string, NeededObject>()
  const unreadable: UnreadableBackup[] = []
  for (const id of ids) {
    const manifest = await repository.readManifest(id).catch((error: unknown) => {
      if (isUnreadable(error)) unreadable.push({ id, code: error.code, message: error.message })
      else if (!isMissing(error)) throw error
    })
    for (const { name: topic, partitions } of manifest?.topics ?? [])
      for (const [partition, { objects }] of partitions.entries())
        for (const object of objects) {
          // Manifests that disagree about an object are checked separately.
          const identity = `${object.key} ${object.sizeBytes} ${object.sha256}`
          const known = needed.get(identity)
          if (known === undefined) needed.set(identity, { topic, partition, object, backupIds: [id] })
          else known.backupIds.push(id)
        }
  }
  return { needed: [...needed.values()], unreadable }
}

async function damageOf(repository: Repository, object: BackupObject): Promise<Pick<DamagedObject, 'problem' | 'message'> | null> {
  try {
    await repository.readObject(object)
    return null
  } catch (error) {
    if (isMissing(error)) return { problem: 'missing', message: error.message }
    if (isUnreadable(error)) return { problem: 'corrupt', message: error.message }
    if (error instanceof StoreError && error.problem === 'archived') return { problem: 'archived', message: error.message }
    throw error
  }
}

/** Also removes the marks of repaired objects. Returns a warning if the location is read-only. */
async function updateMarks(repository: Repository, needed: readonly NeededObject[], found: readonly DamagedObject[]): Promise<string[]> {
  const { marked } = await repository.storedObjects()
  const failed = new Set(found.map((it) => it.key))
  try {
    for (const { key, problem } of found)
      if (problem === 'corrupt' && !marked.has(key)) await repository.put(damageMarkKey(key), Buffer.from('damaged\n'))
    const repaired = needed.map((it) => it.object.key).filter((it) => marked.has(it) && !failed.has(it))
    await repository.delete(repaired.map(damageMarkKey))
    return []
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return [`Cannot record which objects are damaged, so take the next backup with --full. ${messageOf(error)}`]
  }
}
