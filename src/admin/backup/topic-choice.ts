// Decides from which backup a restore takes the topics that the user has named, and which of their records that backup has dropped.
//
// The promise: a deleted topic comes from the last backup of its cluster that has it, up to the time of `--at`, and no other topic becomes
// older for that. A backup is never taken in silence if it has dropped an earlier topic of the name, or records (drops.ts): the restore names
// the backup that has them, and stops if the user is likely to want that. `--id` is always obeyed. Beyond that: only the backups and drops
// in the facts are known.
import { assert } from '../../base/assert.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import type { TopicState } from '../restore-engine/new-cluster.ts'
import { type ListedBackup, notAfter, unreadableAfter } from './backup-choice.ts'
import { topicKey } from './drops.ts'
import { type BackupTopic, dropsTopic, type StoredDrop } from './manifest.ts'
import { topicSelector } from './selection.ts'
import type { UnreadableBackup } from './summaries.ts'
import type { TopicCopies } from './topic-copies.ts'

/** After this time, the topic's present state is likely to be the wanted one. */
const dropRefusedMs: Millis = 7 * 24 * 3_600_000

/** One topic id. `sizeBytes` is 0 if no backup has records of it. */
export interface KnownTopic extends Pick<TopicCopies, 'name' | 'clusterId' | 'sizeBytes'> {
  /** The backups that have the topic, with or without records. */
  readonly holders: { ids(): string[] }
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
  readonly drops: readonly StoredDrop[]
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

/** Records that the command may mean, and that only other backups have. */
export type Notice =
  /** The command selects the name, but the backup has no such topic. */
  | { readonly kind: 'absent'; readonly name: string; readonly holderId: string }
  /** The backup has a topic of the name, but not the records of `drops`. The restore stops if it `needsChoice`. */
  | { readonly kind: 'dropped'; readonly name: string; readonly drops: readonly StoredDrop[]; readonly needsChoice: boolean }

interface Target extends Pick<BackupTopic, 'name' | 'topicId' | 'restoredFrom' | 'partitions'> {
  /** In the cluster. */
  readonly state: TopicState
}

/** The backup that the restore uses. */
export interface UsedBackup extends Backup {
  readonly topicNames: ReadonlySet<string>
  /** The topics that the command takes from it. */
  readonly targets: readonly Target[]
}

export function noticesOf(backup: UsedBackup, facts: TopicFacts): Notice[] {
  const earlier = facts.drops.filter((it) => it.holderId < backup.id)
  return [...absentTopics(backup, earlier, facts), ...droppedRecords(backup, earlier, facts)]
}

/** A pattern also means the topics that still exist, and that the backup has left out. Those are no drops. */
function absentTopics(backup: UsedBackup, drops: readonly StoredDrop[], facts: TopicFacts): Notice[] {
  const { own, names } = topicsOfCluster(backup, facts)
  const { selects } = topicSelector({ topics: facts.entries, exclude: facts.exclude }, names)
  const copies = own.filter((it) => it.sizeBytes > 0).map(({ name, last }) => ({ name, holderId: last.id }))
  return (facts.entries.length === 0 ? drops.filter(dropsTopic) : copies)
    .filter(({ name }) => selects(name) && !backup.topicNames.has(name))
    .map(({ name, holderId }) => ({ kind: 'absent', name, holderId }))
}

function droppedRecords(backup: UsedBackup, earlier: readonly StoredDrop[], facts: TopicFacts): Notice[] {
  const byName = Map.groupBy(earlier, (it) => it.name)
  // The schemas come with every restore, and are merged into the cluster's own.
  const targets = backup.targets.filter(({ name }) => name !== SCHEMAS_TOPIC || facts.entries.includes(name))
  // A refusal would leave an interrupted restore unfinished.
  const mayRefuse = leavesChoiceOpen(facts) && targets.every((it) => it.state !== 'interrupted')
  return targets.flatMap((target): Notice[] => {
    const drops = byName.get(target.name)?.filter((it) => lacks(backup, target, it))
    if (drops === undefined || drops.length === 0) return []
    const isInDoubt = target.state !== 'restored' && drops.some((it) => looksAccidental(it, target, backup))
    return [{ kind: 'dropped', name: target.name, drops, needsChoice: mayRefuse && isInDoubt }]
  })
}

function isOf(drop: StoredDrop, target: Target, backup: Backup): boolean {
  return topicKey(drop, drop) === topicKey(target, backup)
}

function lacks(backup: Backup, target: Target, drop: StoredDrop): boolean {
  if (!isOf(drop, target, backup)) return true
  // A shorter retention costs nothing until the log start offset moves.
  if (drop.kind === 'retention') return drop.ranges?.every((it) => it.start === target.partitions[it.partition]?.logStartOffset) !== true
  return drop.foundIn <= backup.id
}

/** `--id` and `--at` are a choice already, and a whole restore is too urgent to stop for one topic. */
function leavesChoiceOpen({ entries, hasBackupId, at }: TopicFacts): boolean {
  if (entries.length === 0) return false
  return !hasBackupId && at === undefined
}

/** A mistake is recent, and has happened in this cluster. An operator who has replaced the topic by a restore means it. */
function looksAccidental(drop: StoredDrop, target: Target, backup: Backup): boolean {
  if (drop.clusterId !== backup.clusterId) return false
  if (target.restoredFrom !== undefined && !isOf(drop, target, backup)) return false
  return backup.cutAt - drop.foundAt <= dropRefusedMs
}
