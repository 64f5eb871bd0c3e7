// The keys of a backup location. They consist of generated ids and numbers, so no name from a cluster or a manifest becomes a path.
import type { Timestamp } from '../../base/units.ts'

/** Manifests and the files of runs share a folder, so that one listing shows a run either before or after it has finished. */
export const catalogFolder = 'odradek-backup/backups/'
export const objectsFolder = 'odradek-backup/objects/'

const idPattern = String.raw`\d{8}T\d{6}Z-[0-9a-f]{8}`
const backupId = new RegExp(`^${idPattern}$`)
const objectKeyPattern = new RegExp(String.raw`^${objectsFolder}(${idPattern})/\d{10}\.batches$`)
const catalogKinds = ['manifest', 'run', 'reused', 'checkpoint', 'pruned'] as const

export type CatalogKind = (typeof catalogKinds)[number]

/** A backup has the id of its run: `20260102T030405Z-0123abcd`. */
export function newBackupId(startedAt: Timestamp, random: number): string {
  return `${new Date(startedAt).toISOString().replace(/[-:]|\.\d+/g, '')}-${random.toString(16).padStart(8, '0')}`
}

export function isBackupId(text: string): boolean {
  return backupId.test(text) && !Number.isNaN(startOf(text))
}

/** Rounded down to a second. It is later than the run's start if an earlier backup has a later time. */
export function startOf(id: string): Timestamp {
  return Date.parse(id.replace(/^(....)(..)(..T..)(..)(..Z).*/, '$1-$2-$3:$4:$5'))
}

export function catalogKey(id: string, kind: CatalogKind): string {
  return `${catalogFolder}${id}.${kind}`
}

/** Null for a foreign key. */
export function parseCatalogKey(key: string): { readonly id: string; readonly kind: CatalogKind } | null {
  const [id = ''] = key.slice(catalogFolder.length).split('.')
  const kind = catalogKinds.find((it) => key === catalogKey(id, it))
  return kind !== undefined && isBackupId(id) ? { id, kind } : null
}

export function objectKey(runId: string, sequence: number): string {
  return `${objectsFolder}${runId}/${String(sequence).padStart(10, '0')}.batches`
}

/** The run that wrote the object; null if the key is not an object's. */
export function runOfObject(key: string): string | null {
  return objectKeyPattern.exec(key)?.[1] ?? null
}

export function damageMarkKey(key: string): string {
  return `${key}.damaged`
}

/** A restored topic has this prefix and the backup's id in place of the id of a source cluster. */
export const originPrefix = 'backup:'

export function backupIdOfOrigin(sourceClusterId = ''): string | null {
  const id = sourceClusterId.slice(originPrefix.length)
  return sourceClusterId.startsWith(originPrefix) && isBackupId(id) ? id : null
}
