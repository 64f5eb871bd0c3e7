// Decides from which backup a restore takes the topics that the user has named, and which of their records that backup has dropped.
//
// The promise: a deleted topic comes from the last backup of its cluster that has it, up to the time of `--at`, and no other topic becomes
// older for that. A topic that was deleted and created again is never taken for the earlier one in silence: the restore names the backup
// that has the earlier one, and stops if the user is likely to want that. `--id` is always obeyed. Beyond that: only the backups in the
// facts are known, and a topic whose records were deleted looks like any other.
import { assert } from '../../base/assert.ts'
import { grouped } from '../../base/grouped.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import type { TopicState } from '../restore-engine/new-cluster.ts'
import { type ListedBackup, notAfter, unreadableAfter } from './backup-choice.ts'
import { topicSelector } from './selection.ts'
import type { UnreadableBackup } from './summaries.ts'
import { sourceTopicIdOf, type TopicCopies } from './topic-copies.ts'

/** After this time, the new topic is likely to be the wanted one. */
const recreationRefusedMs: Millis = 7 * 24 * 3_600_000

/** One topic id. `sizeBytes` is 0 if no backup has records of it. */
export interface KnownTopic extends Pick<TopicCopies, 'name' | 'clusterId' | 'sizeBytes' | 'restoredFrom'> {
  /** The backups that have the topic, with or without records. */
  readonly holders: { ids(): string[] }
  readonly first: Pick<ListedBackup, 'id' | 'cutAt'>
  /** The last backup with records, if there is one. */
  readonly last: Pick<ListedBackup, 'id' | 'cutAt'>
}

export interface TopicFacts {
  /** The command's names and patterns; empty for a whole restore. */
  readonly entries: readonly string[]
  readonly exclude: readonly string[] | undefined
  /** The command has `--id`. */
  readonly hasBackupId: boolean
  readonly at: Timestamp | undefined
  readonly now: Timestamp
  /** Oldest first. */
  readonly backups: readonly ListedBackup[]
  /** Oldest first. */
  readonly unreadable: readonly UnreadableBackup[]
  /** In the order of their first backups. */
  readonly topics: readonly KnownTopic[]
}

type Backup = Pick<ListedBackup, 'id' | 'clusterId' | 'cutAt'>

/** An entry of the command, and the backup from which to restore it. */
export interface Holder {
  readonly entry: string
  readonly id: string
}

/** `missing` is the first entry that the selected backup lacks, with the last backup that has it. */
export type TopicSource =
  /** The selected backup has each entry that any backup has, or the user has chosen it. */
  | { readonly kind: 'selected' }
  /** It has none of them, and one other backup is the last with each. */
  | { readonly kind: 'other-backup'; readonly missing: Holder }
  /** An unreadable backup may have a newer copy of the missing entry. */
  | { readonly kind: 'unreadable'; readonly missing: Holder; readonly backup: UnreadableBackup }
  /** The entries need different backups. One for all would make some topics older than they have to be. */
  | { readonly kind: 'several-backups'; readonly missing: Holder; readonly holders: readonly Holder[] }

export function chooseSource(selected: Backup, facts: TopicFacts): TopicSource {
  if (facts.hasBackupId) return { kind: 'selected' }
  const holders = holdersOf(selected, facts)
  const missing = holders.find((it) => it.id !== selected.id)
  if (missing === undefined) return { kind: 'selected' }
  const unreadable = unreadableAfter(missing.id, facts)
  if (unreadable !== undefined) return { kind: 'unreadable', missing, backup: unreadable }
  if (holders.some((it) => it.id !== missing.id)) return { kind: 'several-backups', missing, holders }
  assertAllowed(missing.id, facts)
  return { kind: 'other-backup', missing }
}

export function assertAllowed(id: string, { backups, at = Infinity }: TopicFacts): void {
  const isAllowed = backups.some((it) => it.id === id && it.cutAt <= at)
  assert(isAllowed, `the restore takes backup ${id}, which is unknown or too late`)
}

/** Leaves out an entry that no backup has, which the restore reports later. */
function holdersOf(selected: Backup, facts: TopicFacts): Holder[] {
  const { allowedIds, own, names } = topicsOfCluster(selected, facts)
  return facts.entries.flatMap((entry) => {
    const { selects } = topicSelector({ topics: [entry], exclude: facts.exclude }, names)
    const holding = new Set<string>()
    for (const topic of own.filter((it) => selects(it.name))) for (const id of topic.holders.ids()) holding.add(id)
    const id = holding.has(selected.id) ? selected.id : allowedIds.findLast((it) => holding.has(it))
    return id === undefined ? [] : [{ entry, id }]
  })
}

/** The topics of the backup's cluster, in the backups that `--at` allows. */
function topicsOfCluster({ clusterId }: Backup, { backups, topics, at, now }: TopicFacts) {
  const allowedIds = notAfter(backups, at, now).map((it) => it.id)
  const allowed = new Set(allowedIds)
  const own = topics.filter((it) => it.clusterId === clusterId && it.holders.ids().some((id) => allowed.has(id)))
  return { allowedIds, own, names: own.map((it) => it.name) }
}

/** Records that the command may mean, and that only other backups have. The `last` backup of each such topic has them. */
export type Drop =
  /** The topic matches an entry, but the backup has none of its name. */
  | { readonly kind: 'absent'; readonly topic: KnownTopic }
  /** The backup has `topic`, which has taken the name of the `earlier` ones. The restore stops if it `needsChoice`. */
  | { readonly kind: 'recreated'; readonly topic: KnownTopic; readonly earlier: readonly KnownTopic[]; readonly needsChoice: boolean }

/** The backup that the restore uses. */
export interface UsedBackup extends Backup {
  readonly topicNames: ReadonlySet<string>
  /** The topics that the command takes from it, with their state in the cluster. */
  readonly targets: readonly { readonly name: string; readonly state: TopicState }[]
}

export function dropsOf(backup: UsedBackup, facts: TopicFacts): Drop[] {
  return [...absentTopics(backup, facts), ...recreatedTopics(backup, facts)]
}

function absentTopics(backup: UsedBackup, facts: TopicFacts): Drop[] {
  // A whole restore asks for the cluster as it was, without the topics that were deleted before.
  if (facts.entries.length === 0) return []
  const { own, names } = topicsOfCluster(backup, facts)
  const { selects } = topicSelector({ topics: facts.entries, exclude: facts.exclude }, names)
  const matching = own.filter((it) => it.sizeBytes > 0 && selects(it.name))
  return matching.filter((it) => !backup.topicNames.has(it.name)).map((topic) => ({ kind: 'absent', topic }))
}

function recreatedTopics(backup: UsedBackup, facts: TopicFacts): Drop[] {
  const byName = grouped(facts.topics, (it) => it.name)
  // The schemas come with every restore, and are merged into the cluster's own.
  const targets = backup.targets.filter(({ name }) => name !== SCHEMAS_TOPIC || facts.entries.includes(name))
  // A refusal would leave an interrupted restore unfinished.
  const mayRefuse = leavesChoiceOpen(facts) && targets.every((it) => it.state !== 'interrupted')
  return targets.flatMap(({ name, state }): Drop[] => {
    const namesakes = byName.get(name) ?? []
    const topic = namesakes.find((it) => it.holders.ids().includes(backup.id))
    if (topic === undefined) return []
    const earlier = replacedBy(topic, namesakes)
    if (earlier.length === 0) return []
    const isInDoubt = state !== 'restored' && looksAccidental(topic, earlier, backup)
    return [{ kind: 'recreated', topic, earlier, needsChoice: mayRefuse && isInDoubt }]
  })
}

/** `--id` and `--at` are a choice already, and a whole restore is too urgent to stop for one topic. */
function leavesChoiceOpen({ entries, hasBackupId, at }: TopicFacts): boolean {
  if (entries.length === 0) return false
  return !hasBackupId && at === undefined
}

/** After a wrong deletion, a client soon creates the topic again in the same cluster. An operator who restores a topic means it. */
function looksAccidental(topic: KnownTopic, earlier: readonly KnownTopic[], backup: Backup): boolean {
  if (topic.restoredFrom !== undefined) return false
  if (backup.cutAt - topic.first.cutAt > recreationRefusedMs) return false
  return earlier.some((it) => it.clusterId === topic.clusterId)
}

/** The earlier topics of the name whose records are still missing. */
function replacedBy(topic: KnownTopic, namesakes: readonly KnownTopic[]): KnownTopic[] {
  const earlier = namesakes.slice(0, namesakes.indexOf(topic))
  const restoredSources = new Set([...earlier, topic].map((it) => it.restoredFrom?.sourceTopicId))
  return earlier.filter(({ name, clusterId, sizeBytes, last }) => {
    if (sizeBytes === 0) return false
    // A restore has brought its last copy back.
    if (restoredSources.has(sourceTopicIdOf(last.id, name))) return false
    // Another cluster that still had its topic afterwards only shares the location.
    // Stryker disable next-line EqualityOperator: backups of different clusters have different ids
    return clusterId === topic.clusterId || last.id < topic.first.id
  })
}
