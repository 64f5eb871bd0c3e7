// Searches the other backups for the topics of a restore, and turns the decisions of topic-choice.ts into warnings and refusals.
import { unreachable } from '../../base/assert.ts'
import { StoreError } from '../../base/object-store.ts'
import { shellQuoted } from '../../base/shell-quoted.ts'
import type { Timestamp } from '../../base/units.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { companionTopics } from '../../protocol/queues/layout.ts'
import { abbreviated } from '../abbreviated.ts'
import type { NewCluster, TopicState } from '../restore-engine/new-cluster.ts'
import { dropCommand, dropSummaries, restoreCommand } from './drop-text.ts'
import { type BackupTopic, dropsTopic, type LastCopy, type Manifest } from './manifest.ts'
import { closedText } from './passphrase.ts'
import type { Repository } from './repository.ts'
import { queuesIn } from './restore-timers.ts'
import type { SelectedBackup } from './select-backup.ts'
import { type TopicSelection, topicSelector } from './selection.ts'
import { isWorse, lossText, readBackups } from './series.ts'
import { chooseSource, type Holder, type Notice, noticesOf, type TopicFacts, type UsedBackup } from './topic-choice.ts'
import { manifestsSearchedMax, type ReadingOptions, readTopicIndex } from './topic-copies.ts'

interface Options extends TopicSelection, ReadingOptions {
  readonly backupId?: string | undefined
  readonly at?: Timestamp | undefined
  readonly renames?: ReadonlyMap<string, string> | undefined
}

type TargetsIn = (manifest: Manifest) => readonly { readonly source: BackupTopic; readonly state: TopicState }[]
/** The command line that restores a topic from a backup. `isFurther`: the running restore creates the topic too. */
type Command = (name: string, backupId: string, isFurther?: boolean) => string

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
  const [unknown] = topicSelector(
    { topics: entries },
    found.topics.map((it) => it.name),
  ).unmatched.topics
  if (unknown !== undefined && backupId === undefined && found.closedIds.length > 0)
    throw new AdminError(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `No readable backup has topic ${shellQuoted(unknown)}. ${closedText(found.closedIds, repository.passphrase)} Select it with --id.`,
    )
  const facts: TopicFacts = { ...found, entries, exclude, hasBackupId: backupId !== undefined, at, now: cluster.now }
  const command = commandsFor(repository.url, cluster, options)

  const { manifest, warnings } = await applySource(repository, selected.manifest, facts, command)
  if (facts.unreadable.length > 0)
    warnings.push(
      `These unreadable backups may hold earlier topics of the same names: ${abbreviated(facts.unreadable.map((it) => it.id))}.`,
    )
  const { id, clusterId, cutAt } = manifest
  const targets = targetsIn(manifest).map(({ source, state }) => ({ ...source, state }))
  const notices = noticesOf({ id, clusterId, cutAt, topicNames: new Set(manifest.topics.map((it) => it.name)), targets }, facts)
  const commandWithQueue = forWholeQueues(command, manifest, targets)
  return { manifest, warnings: [...selected.warnings, ...warnings, ...reportNotices(notices, id, commandWithQueue)] }
}

/** Each copy that needs a new name gets its own, so that the user can run all the commands. */
function commandsFor(url: string, { topicIds }: Pick<NewCluster, 'topicIds'>, { renames }: Options): Command {
  const newNames = new Map<string, string>()
  const isTaken = (name: string): boolean => topicIds.has(name) || [...newNames.values()].includes(name)
  return (name, id, isFurther = false) => {
    const wanted = renames?.get(name) ?? name
    // These commands are alternatives for a missing topic.
    if (wanted === name && !isFurther && !topicIds.has(name)) return restoreCommand(url, name, id, name)
    const copy = `${name} ${id}`
    for (let count = isFurther ? 1 : 0; !newNames.has(copy); count += 1) {
      const candidate = [wanted, `${wanted}-restored`][count] ?? `${wanted}-restored-${count}`
      if (!isTaken(candidate)) newNames.set(copy, candidate)
    }
    return restoreCommand(url, name, id, newNames.get(copy) ?? wanted)
  }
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
function reportNotices(notices: readonly Notice[], backupId: string, command: Command): string[] {
  const absent: string[] = []
  const warnings: string[] = []
  for (const notice of notices) {
    const { name } = notice
    switch (notice.kind) {
      case 'absent':
        absent.push(`${name} (${notice.holderId})`)
        break
      case 'dropped': {
        const text = dropSummaries(notice.drops)
          .map(({ drop, text: event }) => {
            const line = dropCommand(drop, command(name, drop.holderId, !notice.needsChoice))
            return `${event} For backup ${drop.holderId}, run "${line}".`
          })
          .join(' ')
        if (notice.needsChoice)
          throw new AdminError('INVALID_ARGUMENT', `${text} For the topic's later state, run "${command(name, backupId)}".`)
        warnings.push(text)
        break
      }
      default:
        unreachable(notice)
    }
  }
  return absent.length === 0 ? warnings : [`These topics are only in other backups: ${abbreviated(absent)}.`, ...warnings]
}

/** A part of a queue is of no use alone, so its command names the queue. */
function forWholeQueues(command: Command, manifest: Manifest, targets: UsedBackup['targets']): Command {
  const queues = queuesIn(manifest).filter((queue) => targets.some((it) => it.name === queue.queueTopic))
  return (name, ...rest) => command(queues.find((it) => companionTopics(it).includes(name))?.queueTopic ?? name, ...rest)
}

/** Null if no other backup can matter. */
async function search(repository: Repository, manifest: Manifest, options: Options, targetsIn: TargetsIn) {
  const { topics: entries = [] } = options
  const names = new Set(targetsIn(manifest).map((it) => it.source.name))
  const isWhole = entries.length === 0
  const hasNoDrop = manifest.drops?.every((it) => !isWhole && !names.has(it.name)) === true
  if (hasNoDrop && entries.every((it) => names.has(it))) return null

  const catalog = await repository.catalog()
  const listedIds = [...catalog.manifest.keys()]
  const wanted = new Set(isWhole ? searchedByWholeRestore(listedIds, manifest, names) : listedIds)
  const listed = await readBackups(repository, { ...catalog, manifest: new Map([...catalog.manifest].filter(([id]) => wanted.has(id))) })
  const reading = { onReading: options.onReading, listedIds, needsNames: true }
  const { topics, drops, unreadable, closed } = await readTopicIndex(repository, listed.backups, reading)
  const allUnreadable = [...listed.unreadable, ...unreadable, ...closed].sort((a, b) => (a.id < b.id ? -1 : 1))
  return { backups: listed.backups, topics, drops, unreadable: allUnreadable, closedIds: closed.map((it) => it.id) }
}

/** A whole restore is urgent, so it reads only the last copies of its topics' namesakes, or their predecessors if they are pruned. */
function searchedByWholeRestore(ids: readonly string[], { id, drops, formerTopics = [] }: Manifest, names: ReadonlySet<string>): string[] {
  const before = ids.filter((it) => it < id)
  const copies: readonly LastCopy[] = drops?.filter(dropsTopic).map((it) => ({ ...it, backupId: it.holderId })) ?? formerTopics
  const holders = copies.filter((it) => names.has(it.name)).flatMap(({ backupId }) => before.findLast((it) => it <= backupId) ?? [])
  return [...holders, ...(drops === undefined ? before.slice(-manifestsSearchedMax) : []), id]
}
