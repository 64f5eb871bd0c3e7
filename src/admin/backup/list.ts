import type { ObjectStore } from '../../base/object-store.ts'
import type { Timestamp } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { startOf } from './keys.ts'
import type { BackupSummary } from './manifest.ts'
import { type BackupDeps, type Catalog, isMissing, isUnreadable, Repository } from './repository.ts'

const headersAtOnce = 16

export interface UnreadableBackup {
  readonly id: string
  /** CORRUPT_MESSAGE, or UNSUPPORTED_VERSION for a newer format. */
  readonly code: AdminError['code']
  readonly message: string
}

/** In progress, or interrupted. */
export interface UnfinishedRun {
  readonly id: string
  readonly activeAt: Timestamp
}

export interface BackupList {
  /** Oldest cut first. */
  readonly backups: readonly BackupSummary[]
  readonly unreadable: readonly UnreadableBackup[]
  readonly unfinished: readonly UnfinishedRun[]
}

/** Reads only the headers of the manifests. */
export async function listBackups(store: ObjectStore, deps: BackupDeps): Promise<BackupList> {
  const repository = new Repository(store, deps)
  const catalog = await repository.catalog()
  const { summaries: backups, unreadable } = await readSummaries(repository, catalog.manifest, 'manifest')
  return { backups, unreadable, unfinished: (await readRuns(repository, catalog)).filter((it) => !catalog.manifest.has(it.id)) }
}

export function checkListed({ url }: Repository, listed: readonly string[], ids: readonly string[]): void {
  const unknown = ids.find((it) => !listed.includes(it))
  if (unknown !== undefined)
    throw new AdminError('RESOURCE_NOT_FOUND', `${url} has no backup ${unknown}. "odradek backup list" shows the ids.`)
}

/** Equal for the backups of the same cluster with the same topic patterns. */
export function seriesOf({ clusterId, selection }: Pick<BackupSummary, 'clusterId' | 'selection'>): string {
  return JSON.stringify([clusterId, selection?.toSorted()])
}

/** Oldest cut first. Skips a file that was deleted after the listing. */
export async function readSummaries(repository: Repository, sizes: ReadonlyMap<string, number>, kind: 'manifest' | 'checkpoint') {
  const summaries: BackupSummary[] = []
  const unreadable: UnreadableBackup[] = []
  await forEachAtOnce(sizes, headersAtOnce, async ([id, sizeBytes]) => {
    try {
      summaries.push(await repository.readSummary(id, sizeBytes, kind))
    } catch (error) {
      if (isUnreadable(error)) unreadable.push({ id, code: error.code, message: error.message })
      else if (!isMissing(error)) throw error
    }
  })
  const byId = (a: { id: string }, b: { id: string }): number => (a.id < b.id ? -1 : 1)
  return { summaries: summaries.sort((a, b) => a.cutAt - b.cutAt || byId(a, b)), unreadable: unreadable.sort(byId) }
}

/** A run of a newer format counts as active. */
export async function readRuns(repository: Repository, catalog: Catalog): Promise<UnfinishedRun[]> {
  const { summaries, unreadable } = await readSummaries(repository, catalog.checkpoint, 'checkpoint')
  const times = new Map(summaries.map((it) => [it.id, it.cutAt]))
  for (const { id, code } of unreadable) if (code === 'UNSUPPORTED_VERSION') times.set(id, repository.deps.ports.clock.wall())
  return [...catalog.run.keys()].map((id) => ({ id, activeAt: times.get(id) ?? startOf(id) }))
}

/** Starts no further work after a failure. */
export async function forEachAtOnce<T>(items: Iterable<T>, count: number, work: (item: T) => Promise<void>): Promise<void> {
  const queue = (function* () {
    yield* items
  })()
  const worker = async (): Promise<void> => {
    for (const item of queue) await work(item)
  }
  await Promise.all(Array.from({ length: count }, worker))
}
