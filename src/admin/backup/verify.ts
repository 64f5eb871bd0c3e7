import { forEachConcurrently } from '../../base/concurrency/for-each-concurrently.ts'
import { sum } from '../../base/lists.ts'
import { messageOf } from '../../base/log-text.ts'
import { type ObjectStore, StoreError } from '../../base/object-store.ts'
import type { Offset, TopicPartition } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { type Damage, damageOf, detectingUnreadable } from './damage.ts'
import { damageMarkKey } from './keys.ts'
import { checkListed } from './list.ts'
import type { BackupObject } from './manifest.ts'
import { isEncryptedLocation, unauthenticatedText } from './passphrase.ts'
import { RecordCipher } from './record-cipher.ts'
import { type BackupDeps, isMissing, isUnreadable, isUsable, Repository, type StoredObjects } from './repository.ts'
import { isWorse, seriesOf } from './series.ts'
import type { UnreadableBackup } from './summaries.ts'

const objectsAtOnce = 4

export interface VerifyOptions {
  /** All backups if absent or empty. */
  readonly ids?: readonly string[] | undefined
  /** Reads this share of the stored objects, chosen at random. The others are only compared with the listing. Default: 100. */
  readonly samplePercent?: number | undefined
  /** Decrypts and authenticates the manifests that it opens. */
  readonly passphrase?: string | undefined
  readonly onProgress?: ((progress: { readonly checkedBytes: number; readonly totalBytes: number }) => void) | undefined
}

export interface DamagedObject extends TopicPartition, Damage {
  readonly key: string
  /** Null, and `topic` is a hidden name, if the manifest is encrypted and its key is missing. */
  readonly baseOffset: Offset | null
  readonly nextOffset: Offset | null
  /** The verified backups that need it. */
  readonly backupIds: readonly string[]
}

export interface VerifyReport {
  /** Includes the unreadable ones. */
  readonly backups: readonly { readonly id: string; readonly isIntact: boolean }[]
  readonly unreadable: readonly UnreadableBackup[]
  /** The backups whose manifests the passphrase has proved unchanged. */
  readonly authenticated: readonly string[]
  readonly damaged: readonly DamagedObject[]
  /** The damaged backups whose series has a later one that is good and intact. */
  readonly superseded: readonly string[]
  /** These two describe the objects that were read. */
  readonly objectCount: number
  readonly sizeBytes: number
  /** The objects outside the sample. */
  readonly skippedObjectCount: number
  readonly warnings: readonly string[]
}

interface NeededObject extends TopicPartition {
  readonly object: BackupObject
  readonly isFromOutline: boolean
  /** The backups that need it. A list of their ids would need memory for backups times objects. */
  readonly ranges: BackupRange[]
}

/** Consecutive backups of one series, by their indexes. */
interface BackupRange {
  readonly series: number
  readonly from: number
  to: number
}

type Sample = ReadonlyMap<string, readonly NeededObject[]>

/** Reads each object once. It marks the damaged ones, so that the next backup copies their partitions again. */
export async function verifyBackups(
  store: ObjectStore,
  deps: BackupDeps,
  { ids = [], samplePercent = 100, passphrase, onProgress }: VerifyOptions = {},
): Promise<VerifyReport> {
  const repository = new Repository(detectingUnreadable(store, deps), deps).withPassphrase(passphrase)
  const listed = await repository.backupIds()
  checkListed(repository, listed, ids)
  if (listed.length === 0) throw new AdminError('RESOURCE_NOT_FOUND', `${repository.url} has no backups.`)
  const chosen = listed.filter((it) => ids.length === 0 || ids.includes(it))
  const { needed, unreadable, idsOf, lists, worse, authenticated, unauthenticated, hasKey } = await readNeeds(repository, chosen)
  const isEncrypted = hasKey || (ids.length > 0 && (await isEncryptedLocation(repository)))
  const stored = await repository.storedObjects(ids.length === 0 ? undefined : needed.map((it) => it.object))
  const sample = sampleOf(needed, stored, samplePercent, deps)
  const read = [...sample.values()].flat()
  const totalBytes = sum(read, (it) => it.object.sizeBytes)
  const found = new Map<NeededObject, Damage>()
  let checkedBytes = 0
  await forEachConcurrently(read, objectsAtOnce, async (it) => {
    const damage = await repository.readObject(it.object).then(() => wrongPackSize(stored, it.object), damageOf)
    if (damage !== null) found.set(it, damage)
    checkedBytes += it.object.sizeBytes
    onProgress?.({ checkedBytes, totalBytes })
  })
  // A prune may have removed backups, and then their objects.
  const remaining = new Set(await repository.backupIds())
  const damaged = [...Map.groupBy([...found], ([it]) => JSON.stringify(it.ranges)).values()]
    .flatMap((same) => {
      // Objects of the same backups share one list, because all objects can be damaged.
      let backupIds: readonly string[] | undefined
      return same.map(
        ([
          {
            object: { key, baseOffset, nextOffset },
            ranges,
            isFromOutline,
            ...place
          },
          damage,
        ]): DamagedObject => {
          backupIds ??= ranges
            .flatMap(idsOf)
            .filter((id) => remaining.has(id))
            .sort()
          const offsets = isFromOutline ? { baseOffset: null, nextOffset: null } : { baseOffset, nextOffset }
          return { key, ...damage, ...place, ...offsets, backupIds }
        },
      )
    })
    .filter((it) => it.backupIds.length > 0)
    .sort((a, b) => (a.key < b.key ? -1 : 1))
  const broken = new Set(unreadable.map((it) => it.id))
  for (const list of new Set(damaged.map((it) => it.backupIds))) for (const id of list) broken.add(id)
  const superseded = lists.flatMap(({ ids: list }) => {
    const end = list.findLastIndex((id) => remaining.has(id) && !broken.has(id) && !worse.has(id)) + 1
    return list.slice(0, end).filter((id) => broken.has(id))
  })
  const knowsAllNeeds = chosen.length === listed.length && unreadable.length === 0
  const pruned = chosen.filter((it) => !remaining.has(it))
  return {
    backups: chosen.filter((it) => remaining.has(it)).map((id) => ({ id, isIntact: !broken.has(id) })),
    unreadable,
    authenticated,
    damaged,
    superseded,
    objectCount: read.length,
    skippedObjectCount: needed.length - read.length,
    sizeBytes: totalBytes,
    warnings: [
      ...(unauthenticated.length > 0 && isEncrypted ? [unauthenticatedText(unauthenticated)] : []),
      ...pruned.map((id) => `Backup ${id} was removed during the check.`),
      ...(await updateMarks(repository, stored, sample, found, knowsAllNeeds)),
    ],
  }
}

async function readNeeds(repository: Repository, ids: readonly string[]) {
  const needed = new Map<string, NeededObject>()
  const unreadable: UnreadableBackup[] = []
  const authenticated: string[] = []
  const unauthenticated: string[] = []
  let hasKey = false
  const worse = new Set<string>()
  const idsBySeries = new Map<string, { readonly index: number; readonly ids: string[] }>()
  for (const id of ids) {
    const manifest = await repository.readManifest(id).catch((error: unknown) => {
      if (isUnreadable(error)) unreadable.push({ id, code: error.code, message: error.message })
      else if (!isMissing(error)) throw error
    })
    if (manifest === undefined) continue
    hasKey ||= manifest.encryption !== undefined
    if (manifest.encryption?.hasMac && RecordCipher.open(repository.passphrase, manifest.encryption)) authenticated.push(id)
    else if (manifest.encryption === undefined || repository.passphrase) unauthenticated.push(id)
    if (isWorse(manifest)) worse.add(id)
    const series = idsBySeries.get(seriesOf(manifest)) ?? { index: idsBySeries.size, ids: [] }
    idsBySeries.set(seriesOf(manifest), series)
    const isFromOutline = manifest.isOutline === true
    const at = series.ids.push(id) - 1
    for (const { name: topic, partitions } of manifest.topics)
      for (const [partition, { objects }] of partitions.entries())
        for (const object of objects) {
          // Manifests that disagree about an object are checked separately.
          const identity = `${object.key} ${object.pack?.start} ${object.sizeBytes} ${object.sha256}`
          const known = needed.getOrInsertComputed(identity, () => ({ topic, partition, object, isFromOutline, ranges: [] }))
          const last = known.ranges.findLast((it) => it.series === series.index)
          if (last !== undefined && last.to >= at) last.to = at + 1
          else known.ranges.push({ series: series.index, from: at, to: at + 1 })
        }
  }
  const lists = [...idsBySeries.values()]
  const idsOf = ({ series, from, to }: BackupRange): string[] => lists[series]?.ids.slice(from, to) ?? []
  return { needed: [...needed.values()], unreadable, idsOf, lists, worse, authenticated, unauthenticated, hasKey }
}

/** The plan of a restore reports a truncated pack, also if the needed ranges are intact. */
function wrongPackSize({ sizes }: StoredObjects, { key, pack }: BackupObject): Damage | null {
  const listed = sizes.get(key)
  if (pack === undefined || listed === undefined || listed === pack.sizeBytes) return null
  return {
    problem: 'corrupt',
    message: `${key} is damaged: it has ${listed} bytes instead of ${pack.sizeBytes}, but this range is intact.`,
  }
}

/** By key. It also has each object that is marked, or that the listing shows as missing or truncated. */
function sampleOf(needed: readonly NeededObject[], stored: StoredObjects, percent: number, { ports }: BackupDeps): Sample {
  const all = Map.groupBy(needed, (it) => it.object.key)
  if (percent >= 100) return all
  let wanted = Math.ceil((all.size * percent) / 100)
  return new Map(
    [...all].filter(([, parts], at) => {
      const isDrawn = ports.entropy.uint32() % (all.size - at) < wanted
      if (isDrawn) wanted -= 1
      return isDrawn || parts.some((it) => !isUsable(stored, it.object))
    }),
  )
}

/** Also removes the marks of repaired objects. Returns a warning if damage stays unmarked. */
async function updateMarks(
  repository: Repository,
  { sizes, marked }: StoredObjects,
  sample: Sample,
  found: ReadonlyMap<NeededObject, Damage>,
  knowsAllNeeds: boolean,
): Promise<string[]> {
  const isUnread = (it: NeededObject): boolean => found.get(it)?.problem === 'unreadable'
  if (sample.size > 1 && [...sample.values()].every((parts) => parts.every(isUnread)))
    return [
      'No object is readable, so none is marked. Check the store and your rights. If the objects are lost, take the next backup with --full.',
    ]
  const repaired: string[] = []
  try {
    for (const [key, parts] of sample) {
      const problems = parts.flatMap((it) => found.get(it)?.problem ?? [])
      if (problems.length === 0) {
        // The damage of a pack may be in a range that only other backups need.
        if (marked.has(key) && (knowsAllNeeds || sum(parts, (it) => it.object.sizeBytes) === sizes.get(key))) repaired.push(key)
      } else if (!marked.has(key) && problems.some((it) => it !== 'missing'))
        await repository.put(damageMarkKey(key), Buffer.from('damaged\n'))
    }
    await repository.delete(repaired.map(damageMarkKey))
    return []
  } catch (error) {
    if (!(error instanceof StoreError)) throw error
    return [`Cannot record which objects are damaged, so take the next backup with --full. ${messageOf(error)}`]
  }
}
