// Removes the backups that prune-choice.ts selects, and then the objects that nothing needs. It takes no lock; run.ts describes the other
// half of the protocol.
//
// An object is deleted only if it was listed before a stable reading of the catalog, in which no manifest and no run needs it. A run that
// starts later can find earlier objects only through the manifests and runs of that reading.
import { sameList, sum } from '../../base/lists.ts'
import type { ObjectStore } from '../../base/object-store.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { catalogFolder, catalogKey, damageMarkKey, runOfObject, startOf } from './keys.ts'
import { checkListed, readRuns } from './list.ts'
import { type BackupSummary, type Manifest, objectsOf, type StoredDrop } from './manifest.ts'
import { choosePrune, type LostCopy, type PruneFacts, type Removal } from './prune-choice.ts'
import { keepWarnings } from './prune-warnings.ts'
import { type BackupDeps, type Catalog, isMissing, isUnreadable, isUsable, Repository, type StoredObjects } from './repository.ts'
import { type CopyState, type Defect, hasRetention, type Retention, type StoredBackup } from './retention.ts'
import { overlookedLosses, readBackups } from './series.ts'
import { type ReadingOptions, readTopicIndex } from './topic-copies.ts'

const dayMs: Millis = 24 * 3_600_000
const fencedRunKeptMs: Millis = 30 * dayMs
const readingsMax = 5
const readingPauseMs: Millis = 1_000

/** With no option, no backup is removed. */
export interface PruneOptions extends Retention, ReadingOptions {
  /** Backups and unfinished runs to remove, whatever the other options say. */
  readonly ids?: readonly string[] | undefined
}

export interface PrunePlan {
  readonly options: PruneOptions
  /** Backup ids. */
  readonly removed: readonly string[]
  readonly kept: readonly string[]
  readonly abandonedRuns: readonly string[]
  /** The topics of which no usable copy remains. */
  readonly lastCopies: readonly LostCopy[]
  /** The drops of records whose backup goes. */
  readonly lostDrops: readonly StoredDrop[]
  /** The names of the topics whose deleted records may lose their last copy, although no drop lists them. */
  readonly trimmedTopics: readonly string[]
  /** The objects to delete. */
  readonly objectCount: number
  readonly sizeBytes: number
  /** No objects can be deleted until an operator repairs the catalog. Waiting for another command does not count. */
  readonly needsRepair: boolean
  readonly warnings: readonly string[]
}

type Choice = Pick<PrunePlan, 'removed' | 'kept' | 'abandonedRuns' | 'lastCopies' | 'lostDrops' | 'trimmedTopics' | 'warnings'>

/** Changes nothing. The passphrase shows the names in encrypted backups. It is no option, because the plan and its options are printed. */
export async function planPrune(store: ObjectStore, deps: BackupDeps, options: PruneOptions = {}, passphrase?: string): Promise<PrunePlan> {
  const repository = new Repository(store, deps).withPassphrase(passphrase)
  const { keepLast = 1, keepDaily = 1, keepMonthly = 1, keepWithinMs = 0, ids = [] } = options
  if ([keepLast, keepDaily, keepMonthly].some((it) => !Number.isInteger(it) || it < 1))
    throw new AdminError('INVALID_ARGUMENT', 'The number of backups to keep must be at least 1.')
  if (!(keepWithinMs >= 0)) throw new AdminError('INVALID_ARGUMENT', 'The time for which backups are kept must not be negative.')
  const catalog = await repository.catalog()
  checkListed(repository, [...catalog.manifest.keys(), ...catalog.run.keys()], ids)
  const choice = await choose(repository, catalog, options, null)
  const garbage = await findGarbage(repository, catalog, new Set(choice.removed), new Set(choice.abandonedRuns), options)
  return { options, ...choice, ...garbage.totals, warnings: [...choice.warnings, ...garbage.warnings] }
}

/** Removes only the planned backups and runs that the options still select. Returns what it did. */
export async function pruneBackups(store: ObjectStore, deps: BackupDeps, plan: PrunePlan, passphrase?: string): Promise<PrunePlan> {
  const repository = new Repository(store, deps).withPassphrase(passphrase)
  const catalog = await repository.catalog()
  const choice = await choose(repository, catalog, plan.options, plan)
  const { removed } = choice
  await repository.delete([...removed.map((id) => catalogKey(id, 'manifest')), ...choice.abandonedRuns.map((id) => catalogKey(id, 'run'))])
  const garbage = await findGarbage(repository, catalog, new Set(), new Set(), plan.options)
  await repository.delete(garbage.keys)
  return { ...choice, options: plan.options, ...garbage.totals, warnings: [...choice.warnings, ...garbage.warnings] }
}

async function choose(repository: Repository, catalog: Catalog, options: PruneOptions, confirmed: Removal | null): Promise<Choice> {
  const facts = await readFacts(repository, catalog, options, confirmed)
  const { keeps, ...choice } = choosePrune(facts)
  return { ...choice, warnings: keepWarnings(keeps, facts) }
}

/** An execution reads everything again, because a backup may have been removed or damaged while the user read the plan. */
async function readFacts(
  repository: Repository,
  catalog: Catalog,
  { ids: namedIds = [], onReading, ...retention }: PruneOptions,
  confirmed: Removal | null,
): Promise<PruneFacts> {
  const now = repository.deps.ports.clock.wall()
  const mayRemoveBackups = hasRetention(retention) || namedIds.length > 0
  const summaries = mayRemoveBackups ? (await readBackups(repository, catalog)).backups : []
  const { flaws, topics, drops, excluded, unreadable } = await readContents(repository, summaries, { onReading })
  const unreadableIds = new Set(unreadable.map((it) => it.id))
  const defectOf = ({ id, cutAt }: BackupSummary): Defect | null => {
    // Until a run has deleted its last file, it may find that it was fenced, and withdraw its manifest.
    if (catalog.reused.has(id) && cutAt >= now - fencedRunKeptMs) return 'unfinished'
    if (unreadableIds.has(id)) return 'damaged'
    return flaws.has(id) ? null : 'removed'
  }
  const candidates = hasRetention(retention) ? summaries.filter((it) => !namedIds.includes(it.id)) : []
  const isResumable = (id: string): boolean => catalog.checkpoint.has(id) && !catalog.manifest.has(id)
  return {
    retention,
    now,
    backups: summaries.map((it) => ({ ...it, defect: defectOf(it), flaws: flaws.get(it.id) ?? new Map() })),
    topics,
    drops,
    excluded,
    unreadable,
    overlookedLosses: await overlookedLosses(repository, candidates),
    listedIds: [...catalog.manifest.keys()],
    runs: (await readRuns(repository, catalog)).map((it) => ({ ...it, isResumable: isResumable(it.id) })),
    namedIds,
    confirmed,
  }
}

/** Reads each manifest once. `flaws` has an entry for each readable one, by backup id. */
async function readContents(repository: Repository, backups: readonly BackupSummary[], options: ReadingOptions) {
  const stored = await repository.storedObjects(backups.length > 0 ? undefined : [])
  const flaws = new Map<string, StoredBackup['flaws']>()
  let previous: StoredBackup['flaws'] = new Map()
  const index = await readTopicIndex(repository, backups, options, (manifest) => {
    const own = flawsOf(manifest, stored)
    // One lost object can damage thousands of backups in the same way, so neighbours share their map.
    if (!sameList([...own].flat(), [...previous].flat())) previous = own
    flaws.set(manifest.id, previous)
  })
  return { ...index, flaws }
}

function flawsOf({ topics }: Manifest, stored: StoredObjects): StoredBackup['flaws'] {
  const flaws = new Map<string, CopyState>()
  for (const topic of topics) {
    if (![...objectsOf([topic])].every((it) => isUsable(stored, it))) flaws.set(topic.name, 'doubtful')
    else if (topic.partitions.some((it) => it.isUnreadable)) flaws.set(topic.name, 'partial')
  }
  return flaws
}

/** Treats the given backups and runs as if they were already removed. `before` is the catalog before this command has changed it. */
async function findGarbage(
  repository: Repository,
  before: Catalog,
  removed: ReadonlySet<string>,
  abandoned: ReadonlySet<string>,
  { onReading }: ReadingOptions,
) {
  const { sizes, marked, archived } = await repository.storedObjects()
  const unneeded = new Set([...sizes.keys(), ...marked])
  const read = new Set<string>()
  const none = (reason: string, { needsRepair = true } = {}) => ({
    keys: [],
    totals: { objectCount: 0, sizeBytes: 0, needsRepair },
    warnings: [`No objects can be deleted. ${reason}`],
  })
  // An incomplete copy or a broken link looks like this too, and its manifests can still return.
  if (unneeded.size > 0 && filesOf(before).length === 0)
    return none(`${repository.url} has objects but no backups. Put back its folder ${catalogFolder}, or take a backup first.`)
  /** The files never change, so each is read once. False if another process has deleted it. */
  const keepNeeded = async (file: string, readKeys: () => Promise<Iterable<string>>): Promise<boolean> => {
    try {
      if (!read.has(file)) for (const key of await readKeys()) unneeded.delete(key)
      read.add(file)
      return true
    } catch (error) {
      if (isMissing(error)) return false
      throw error
    }
  }
  const keysOf = async (id: string) => [...objectsOf((await repository.readManifest(id)).topics)].map((it) => it.key)
  let obstacle = ''
  for (let reading = 0; reading < readingsMax; reading += 1) {
    if (reading > 0) await repository.deps.sleep(readingPauseMs)
    const catalog = await repository.catalog()
    const runs = new Set([...catalog.run.keys()].filter((it) => !abandoned.has(it)))
    const starting = [...runs].find((it) => !catalog.reused.has(it))
    obstacle =
      starting === undefined
        ? 'Other commands keep changing the backups. Run the command again.'
        : `Backup ${starting} is starting, or was killed while it started. Run the command again later; it waits for a killed run for a day.`
    // A listing is not atomic, so it counts only if the next one is equal.
    let isStable = starting === undefined && sameList(filesOf(catalog), filesOf(await repository.catalog()))
    try {
      for (const id of runs) isStable &&= await keepNeeded(catalogKey(id, 'reused'), () => repository.readReusedKeys(id))
      for (const [index, id] of [...catalog.manifest.keys()].entries()) {
        onReading?.(index + 1, catalog.manifest.size)
        if (!removed.has(id)) isStable &&= await keepNeeded(id, () => keysOf(id))
      }
    } catch (error) {
      if (!isUnreadable(error)) throw error
      return none(`${error.message} It may need any object. If it is a backup that you do not need, remove it by its id.`)
    }
    if (!isStable) continue
    const garbage = [...unneeded].filter((it) => !runs.has(runOfObject(it) ?? ''))
    const objects = garbage.filter((it) => sizes.has(it))
    return {
      keys: [
        ...leftoversOf(catalog, repository.deps.ports.clock.wall()),
        ...objects,
        ...garbage.filter((it) => marked.has(it)).map(damageMarkKey),
      ],
      totals: { objectCount: objects.length, sizeBytes: sum(objects, (it) => sizes.get(it) ?? 0), needsRepair: false },
      warnings: [...archived].some((it) => !unneeded.has(it))
        ? ['Kept backups have archived objects, which a restore cannot read. "odradek backup verify" names them.']
        : [],
    }
  }
  return none(obstacle, { needsRepair: false })
}

/** The files of fenced runs. `.reused` stays longer, because it shows that a manifest of the run is not final. */
function leftoversOf({ manifest, run, reused, checkpoint }: Catalog, now: Timestamp): string[] {
  const isForgotten = (id: string): boolean => !run.has(id) && !manifest.has(id) && startOf(id) < now - fencedRunKeptMs
  return [
    ...[...checkpoint.keys()].filter((id) => !run.has(id)).map((id) => catalogKey(id, 'checkpoint')),
    ...[...reused.keys()].filter(isForgotten).map((id) => catalogKey(id, 'reused')),
  ]
}

/** Without the checkpoints, which name only the reused objects and the run's own. */
function filesOf(catalog: Catalog): string[] {
  return (['manifest', 'run', 'reused'] as const).flatMap((kind) => [...catalog[kind].keys()].map((id) => catalogKey(id, kind)))
}
