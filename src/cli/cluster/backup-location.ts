// Opens the directory or bucket of a backup command, and recognizes a location that is meant for another command.
import { lchownSync, mkdirSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { catalogFolder } from '../../admin/backup/keys.ts'
import { checkLocation, lastBackupAt, missingBackupError } from '../../admin/backup/last-backup.ts'
import { backupRetries } from '../../admin/backup/repository.ts'
import { RetryingStore } from '../../admin/store-retries.ts'
import { messageOf } from '../../base/log-text.ts'
import type { ObjectStore } from '../../base/object-store.ts'
import type { Millis } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { foreignOwnerOf } from '../../node/directory-owners.ts'
import { openBackupStore } from '../../node/object-store/open.ts'
import { pathExists, unlessMissing } from '../../node/system/files.ts'
import { CommandError, type Context } from './context.ts'
import { readStoreConfig, type StoreFlags } from './store-config.ts'

/** Enough to recognize a location, and quick in a directory that holds something else. */
const probedFoldersMax = 20

export interface LocationFlags {
  readonly from: string
  readonly storeConfig?: string
}

interface StoreUse extends StoreFlags {
  readonly urlFlag?: string
  /** Says how to continue after SIGINT or SIGTERM. */
  readonly ifInterrupted?: string
  /** How long the store stays open after an interrupt, so that the command can save its progress. */
  readonly graceMs?: Millis
}

export async function withStore<T>(context: Context, use: StoreUse, work: (store: ObjectStore) => Promise<T>): Promise<T> {
  const store = await openBackupStore(readStoreConfig(use, context.terminal.env, (it) => context.note(it), use.urlFlag))
  context.signal.addEventListener('abort', () => setTimeout(() => store.close(), use.graceMs ?? 0).unref())
  try {
    return await work(store)
  } catch (error) {
    if (!context.signal.aborted) throw error
    if (use.ifInterrupted !== undefined) context.note(`Interrupted. ${use.ifInterrupted}`)
    throw new AdminError('CANCELLED', 'The operation was cancelled.')
  } finally {
    store.close()
  }
}

/** Like `withStore`, and fails if the location has never had a backup. */
export function withBackups<T>(
  context: Context,
  use: LocationFlags & Pick<StoreUse, 'ifInterrupted'>,
  work: (store: ObjectStore) => Promise<T>,
): Promise<T> {
  return withStore(context, use, async (store) => {
    if (await new RetryingStore(store, context.client, backupRetries).send(hasBackups)) return work(store)
    throw new CommandError(await noBackupsText(store, use.from))
  })
}

/** Fails if the location has lost the last backup that the cluster knows under `name`. A new location's directory is created. */
export async function prepareLocation(
  context: Context,
  store: ObjectStore,
  name: string,
  flags: { readonly newLocation?: boolean; readonly dryRun: boolean },
): Promise<void> {
  const last = flags.newLocation === true ? undefined : await lastBackupAt(context.client, name)
  if (last !== undefined) {
    if (lacksDirectory(store)) throw missingBackupError(store, last)
    await checkLocation(context.client, store, last)
  } else if (!flags.dryRun) maybeCreateDirectory(context, store)
}

export function lacksDirectory({ url }: ObjectStore): boolean {
  return url.startsWith('file:') && !pathExists(fileURLToPath(url))
}

/** Creates only the last directory of the path, so that a missing mount is more often an error than a backup on the wrong disk. */
function maybeCreateDirectory(context: Context, { url }: ObjectStore): void {
  if (!url.startsWith('file:')) return
  const path = fileURLToPath(url)
  try {
    const owner = foreignOwnerOf(path)
    mkdirSync(path, { mode: 0o700 })
    try {
      if (owner !== null) lchownSync(path, owner.uid, owner.gid)
    } catch (error) {
      context.note(`Warning: User ${owner?.uid} owns ${dirname(path)}, but may be unable to use the new location: ${messageOf(error)}.`)
    }
    context.note(`Created the directory ${path}.`)
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? error.code : null
    if (code === 'EEXIST' && unlessMissing(() => statSync(path))?.isFile() !== true) return
    const cause = code === 'ENOENT' ? `${dirname(path)} does not exist. Create or mount it` : messageOf(error)
    throw new CommandError(`Cannot create the directory ${path}: ${cause}.`)
  }
}

/** Includes unfinished ones. */
export async function hasBackups(store: ObjectStore, folder = ''): Promise<boolean> {
  return (await store.list(folder + catalogFolder)).objects.length > 0
}

/** Says what the location holds instead. */
export async function noBackupsText(store: ObjectStore, location: string): Promise<string> {
  const base = location.replace(/\/$/, '')
  const text = `${location} has no backups.`
  if (/(?:^|\/)odradek-backup$/.test(base) && (await foldersIn(store, '')).includes('backups/'))
    return `${text} Pass the location above it: ${dirname(base)}.`
  for (const folder of await foldersIn(store, '')) {
    const inner = (await foldersIn(store, folder)).map((it) => it.slice(folder.length))
    if (inner.includes('odradek-backup/')) return `${text} There are some in ${base}/${folder.slice(0, -1)}.`
    if (inner.some((it) => /^[\w.-]+-[\w-]{22}\/$/.test(it)))
      return `${text} It holds a cluster's tiered storage, from which "odradek tiering restore" restores topics.`
  }
  return text
}

/** A folder that cannot be read gives no hint. */
async function foldersIn(store: ObjectStore, folder: string): Promise<string[]> {
  const { objects } = await store.list(folder, { isShallow: true }).catch(() => ({ objects: [] }))
  return objects.flatMap(({ key }) => (key.endsWith('/') ? key : [])).slice(0, probedFoldersMax)
}

/** A short search prints nothing, so that it adds no line to the log of a timer. */
const silentReadingMs = 2_000

export function readingProgress(context: Context) {
  const { clock } = context.client.ports
  let startedAt: number | undefined
  const onReading = (position: number, total: number): void => {
    if (position === 1 || startedAt === undefined) startedAt = clock.mono()
    if (clock.mono() - startedAt >= silentReadingMs) context.progress(`Reading backup ${position} of ${total}.`)
  }
  return { onReading }
}
