import type { ObjectStore } from '../../base/object-store.ts'
import type { Timestamp } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { dropCommand, restoreCommand } from './drop-text.ts'
import { isHiddenName } from './hidden-names.ts'
import { catalogKey, startOf } from './keys.ts'
import type { BackupSummary, StoredDrop } from './manifest.ts'
import { type BackupDeps, type Catalog, isMissing, isUnreadable, Repository } from './repository.ts'
import { topicSelector } from './selection.ts'
import { readBackups, seriesOf } from './series.ts'
import { readSummaries, type UnreadableBackup } from './summaries.ts'
import { manifestsSearchedMax, type ReadingOptions, readTopicIndex } from './topic-copies.ts'

/** In progress, or interrupted. */
export interface UnfinishedRun {
  readonly id: string
  readonly activeAt: Timestamp
}

export interface ListOptions extends ReadingOptions {
  /** Shows the names and offsets in encrypted backups. */
  readonly passphrase?: string | undefined
}

export interface BackupList {
  /** Oldest first. */
  readonly backups: readonly BackupSummary[]
  readonly unreadable: readonly UnreadableBackup[]
  readonly unfinished: readonly UnfinishedRun[]
}

/** Reads only the headers of the manifests, unless one of format 1 looks worse than its predecessor. */
export async function listBackups(store: ObjectStore, deps: BackupDeps, { passphrase }: ListOptions = {}): Promise<BackupList> {
  const repository = new Repository(store, deps).withPassphrase(passphrase)
  const catalog = await repository.catalog()
  const { backups, unreadable } = await readBackups(repository, catalog)
  return { backups, unreadable, unfinished: (await readRuns(repository, catalog)).filter((it) => !catalog.manifest.has(it.id)) }
}

/** Reads the newest manifest of each series, and some earlier ones if it has no list of drops. */
export async function listDrops(store: ObjectStore, deps: BackupDeps, backups: readonly BackupSummary[], { passphrase }: ListOptions = {}) {
  const repository = new Repository(store, deps).withPassphrase(passphrase)
  const series = [...Map.groupBy(backups, seriesOf).values()]
  const listedIds = backups.map((it) => it.id)
  const withoutList = new Set<string>()
  const read = (countOf: (series: string) => number) => {
    const wanted = new Set(series.flatMap((all) => all.filter((it, index) => index >= all.length - countOf(seriesOf(it)))))
    const some = backups.filter((it) => wanted.has(it))
    return readTopicIndex(repository, some, { listedIds }, (it) => {
      if (it.drops === undefined) withoutList.add(seriesOf(it))
    })
  }
  const newest = await read(() => 1)
  const old = new Set(withoutList)
  const { drops } = old.size === 0 ? newest : await read((it) => (old.has(it) ? manifestsSearchedMax : 1))
  return drops.map((it) => withCommand(it, store.url))
}

/** No command can restore a topic by its hidden name. */
function withCommand(drop: StoredDrop, url: string) {
  const command = dropCommand(drop, restoreCommand(url, drop.name, drop.holderId, `${drop.name}-restored`))
  return { ...drop, command: isHiddenName(drop.name) ? null : command }
}

/** Each topic id that has had this name, or a name that matches this pattern, oldest first. Reads all manifests. */
export async function listTopicCopies(store: ObjectStore, deps: BackupDeps, topic: string, { passphrase, onReading }: ListOptions = {}) {
  const repository = new Repository(store, deps).withPassphrase(passphrase)
  const { backups, unreadable } = await readBackups(repository, await repository.catalog())
  const index = await readTopicIndex(repository, backups, { onReading, needsNames: true })
  const names = index.topics.map((it) => it.name)
  const { selects } = topicSelector({ topics: [topic] }, names)
  const topics = index.topics
    .filter((it) => selects(it.name))
    .map(({ first, last, holders, copies, ...rest }) => {
      const command = restoreCommand(store.url, rest.name, last.id, `${rest.name}-restored`)
      return {
        ...rest,
        backupIds: holders.ids(),
        copyIds: copies.ids(),
        firstBackupId: first.id,
        lastBackupId: last.id,
        cutAt: last.cutAt,
        command,
      }
    })
  const drops = index.drops.filter((it) => selects(it.name)).map((it) => withCommand(it, store.url))
  return { topics, drops, unreadable: [...unreadable, ...index.unreadable], encrypted: index.closed.map((it) => it.id) }
}

export function checkListed({ url }: Repository, listed: readonly string[], ids: readonly string[]): void {
  const unknown = ids.find((it) => !listed.includes(it))
  if (unknown !== undefined)
    throw new AdminError('RESOURCE_NOT_FOUND', `${url} has no backup ${unknown}. "odradek backup list" shows the ids.`)
}

/** A run of a newer format counts as active. */
export async function readRuns(repository: Repository, catalog: Catalog): Promise<UnfinishedRun[]> {
  const { summaries, unreadable } = await readSummaries(repository, catalog.checkpoint, 'checkpoint')
  const times = new Map(summaries.map((it) => [it.id, it.cutAt]))
  for (const { id, code } of unreadable) if (code === 'UNSUPPORTED_VERSION') times.set(id, repository.deps.ports.clock.wall())
  return Promise.all([...catalog.run.keys()].map(async (id) => ({ id, activeAt: times.get(id) ?? (await readStart(repository, id)) })))
}

/** The time in an id can be later than the start. A marker of format 1 has no time. */
async function readStart(repository: Repository, id: string): Promise<Timestamp> {
  const marker = await repository.readText(catalogKey(id, 'run')).catch((error: unknown) => {
    if (isMissing(error) || isUnreadable(error)) return ''
    throw error
  })
  const startedAt = Number(/\n(\d+)\n$/.exec(marker)?.[1] ?? Infinity)
  return Math.min(startedAt, startOf(id))
}
