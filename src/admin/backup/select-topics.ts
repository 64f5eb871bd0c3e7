// Searches the other backups for the topics of a restore, and turns the decisions of topic-choice.ts into warnings and refusals.
import { unreachable } from '../../base/assert.ts'
import { formatBytes } from '../../base/format-bytes.ts'
import { StoreError } from '../../base/object-store.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import type { Timestamp, Uuid } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { companionTopics } from '../../protocol/queues/layout.ts'
import { abbreviated } from '../abbreviated.ts'
import type { NewCluster, TopicState } from '../restore-engine/new-cluster.ts'
import type { BackupTopic, Manifest } from './manifest.ts'
import type { Repository } from './repository.ts'
import { queuesIn } from './restore-timers.ts'
import type { SelectedBackup } from './select-backup.ts'
import type { TopicSelection } from './selection.ts'
import { isWorse, lossText, readBackups, readIfIntact } from './series.ts'
import { chooseSource, type Drop, dropsOf, type Holder, type TopicFacts, type UsedBackup } from './topic-choice.ts'
import { type ReadingOptions, readTopicIndex, restoreCommand } from './topic-copies.ts'

/** Limits the search of a whole restore whose manifest has no `formerTopics`. */
const manifestsSearchedMax = 16

interface Options extends TopicSelection, ReadingOptions {
  readonly backupId?: string | undefined
  readonly at?: Timestamp | undefined
  readonly renames?: ReadonlyMap<string, string> | undefined
}

type TargetsIn = (manifest: Manifest) => readonly { readonly source: BackupTopic; readonly state: TopicState }[]
/** The command line that restores a topic from a backup. */
type Command = (name: string, backupId: string) => string

/** Returns another backup than `selected` only if that lacks the named topics. Rejects if the user has to choose. */
export async function followTopics(
  repository: Repository,
  cluster: Pick<NewCluster, 'topicIds' | 'now'>,
  options: Options,
  selected: SelectedBackup,
  targetsIn: TargetsIn,
): Promise<SelectedBackup> {
  const { topics: entries = [], exclude, backupId, at } = options
  let found: Awaited<ReturnType<typeof search>>
  try {
    found = await search(repository, selected.manifest, options, targetsIn)
  } catch (error) {
    // A restore whose backup is certain must not depend on access to the others.
    const mayChangeBackup = backupId === undefined && entries.length > 0
    if (!(error instanceof StoreError) || mayChangeBackup) throw error
    const warning = `Cannot search the other backups for earlier topics of the same names. ${error.message}`
    return { ...selected, warnings: [...selected.warnings, warning] }
  }
  if (found === null) return selected
  const facts: TopicFacts = { ...found, entries, exclude, hasBackupId: backupId !== undefined, at, now: cluster.now }
  const command: Command = (name, id) =>
    restoreCommand(repository.url, name, id, options.renames?.get(name) ?? (cluster.topicIds.has(name) ? `${name}-restored` : name))

  const { manifest, warnings } = await applySource(repository, selected.manifest, facts, command)
  if (facts.unreadable.length > 0)
    warnings.push(
      `These unreadable backups may hold earlier topics of the same names: ${abbreviated(facts.unreadable.map((it) => it.id))}.`,
    )
  const { id, clusterId, cutAt } = manifest
  const targets = targetsIn(manifest).map(({ source, state }) => ({ name: source.name, state }))
  const drops = dropsOf({ id, clusterId, cutAt, topicNames: new Set(manifest.topics.map((it) => it.name)), targets }, facts)
  const commandWithQueue = forWholeQueues(command, manifest, targets)
  return { manifest, warnings: [...selected.warnings, ...warnings, ...reportDrops(drops, id, commandWithQueue)] }
}

async function applySource(repository: Repository, selected: Manifest, facts: TopicFacts, command: Command): Promise<SelectedBackup> {
  const lack = ({ entry }: Holder): string => `Backup ${selected.id} has no topic ${shellQuoted(entry)}.`
  const source = chooseSource(selected, facts)
  switch (source.kind) {
    case 'selected':
      return { manifest: selected, warnings: [] }
    case 'other-backup': {
      const manifest = await repository.readManifest(source.missing.id)
      const warning = `${lack(source.missing)} Using backup ${manifest.id} instead, the last one that has it.`
      return { manifest, warnings: isWorse(manifest) ? [warning, lossText(manifest)] : [warning] }
    }
    case 'unreadable': {
      const { missing, backup } = source
      throw new AdminError(backup.code, `${lack(missing)} ${backup.message} To use an older copy, pass --id ${missing.id}.`)
    }
    case 'several-backups': {
      const commands = source.holders.map((it) => `"${command(it.entry, it.id)}"`).join(' and ')
      throw new AdminError('INVALID_ARGUMENT', `${lack(source.missing)} Restore each topic from its newest backup: ${commands}.`)
    }
    default:
      return unreachable(source)
  }
}

/** Returns the warnings. Throws if the user has to choose. */
function reportDrops(drops: readonly Drop[], backupId: string, command: Command): string[] {
  const absent: string[] = []
  const warnings: string[] = []
  for (const drop of drops) {
    const { name, sizeBytes, last } = drop.topic
    switch (drop.kind) {
      case 'absent':
        absent.push(`${name} (${last.id})`)
        break
      case 'recreated': {
        const choices = drop.earlier.map((it) => {
          const state = `${formatBytes(it.sizeBytes)} as of ${new Date(it.last.cutAt).toJSON()}`
          return `For the earlier one (${state}), run "${command(name, it.last.id)}".`
        })
        const text = `Topic ${name} may have been deleted and created again. Backup ${backupId} has the new topic. ${choices.join(' ')}`
        if (drop.needsChoice)
          throw new AdminError('INVALID_ARGUMENT', `${text} For the new one (${formatBytes(sizeBytes)}), run "${command(name, backupId)}".`)
        warnings.push(text)
        break
      }
      default:
        unreachable(drop)
    }
  }
  return absent.length === 0 ? warnings : [`These topics match, but are only in other backups: ${abbreviated(absent)}.`, ...warnings]
}

/** A part of a queue is of no use alone, so its command names the queue. */
function forWholeQueues(command: Command, manifest: Manifest, targets: UsedBackup['targets']): Command {
  const queues = queuesIn(manifest).filter((queue) => targets.some((it) => it.name === queue.queueTopic))
  return (name, id) => command(queues.find((it) => companionTopics(it).includes(name))?.queueTopic ?? name, id)
}

/** Null if no other backup can matter. */
async function search(repository: Repository, manifest: Manifest, options: Options, targetsIn: TargetsIn) {
  const { topics: entries = [] } = options
  const topicIds = new Map(targetsIn(manifest).map(({ source }) => [source.name, source.topicId]))
  const replaced = manifest.formerTopics?.filter((it) => topicIds.has(it.name) && topicIds.get(it.name) !== it.topicId)
  if (entries.length === 0 && replaced?.length === 0) return null
  const catalog = await repository.catalog()
  const ids = [...catalog.manifest.keys()]
  const hasAllEntries = entries.length > 0 && entries.every((it) => topicIds.has(it))
  if (hasAllEntries && hasSameTopics(await readIfIntact(repository, ids[0] ?? manifest.id), manifest, topicIds)) return null

  const wanted = new Set(entries.length > 0 ? ids : searchedByWholeRestore(ids, manifest, replaced))
  const listed = await readBackups(repository, { ...catalog, manifest: new Map([...catalog.manifest].filter(([id]) => wanted.has(id))) })
  const { topics, unreadable } = await readTopicIndex(repository, listed.backups, options)
  return { backups: listed.backups, topics, unreadable: [...listed.unreadable, ...unreadable].sort((a, b) => (a.id < b.id ? -1 : 1)) }
}

/** If the oldest backup has the same topic ids, none of the topics was created again since. */
function hasSameTopics(oldest: Manifest | null, { clusterId }: Manifest, topicIds: ReadonlyMap<string, Uuid>): boolean {
  if (oldest?.clusterId !== clusterId) return false
  return oldest.topics.filter((it) => topicIds.get(it.name) === it.topicId).length === topicIds.size
}

/** A whole restore is urgent, so it reads only the manifests that `formerTopics` points to, or their predecessors if they are pruned. */
function searchedByWholeRestore(ids: readonly string[], { id }: Manifest, replaced: Manifest['formerTopics']): string[] {
  const before = ids.filter((it) => it < id)
  if (replaced === undefined) return [...before.slice(-manifestsSearchedMax), id]
  return [...replaced.flatMap(({ backupId }) => before.findLast((it) => it <= backupId) ?? []), id]
}
