// Builds the one list of drops that `list`, `restore` and `prune` read, from the lists in the manifests. Pure.
//
// The promise: the list has the drops of each series' newest backup, and each names a backup that exists. For a manifest of a release up to
// 0.7.0, which has no list, drops.ts finds them now. It has no timestamps for that, so it misses deletions in queues and under a limited retention.
import type { Offset } from '../../base/units.ts'
import { moverGroupOf } from '../../protocol/queues/job-timers.ts'
import { type ComparedBackup, type DropHistory, dropKey, type EarlierTopic, nextDrops, noEvidence, notRestored, topicKey } from './drops.ts'
import {
  type BackupGroupOffset,
  type BackupSummary,
  type BackupTopic,
  dropsTopic,
  hasRecords,
  type Manifest,
  type StoredDrop,
} from './manifest.ts'
import { isWorse, previousOf, type Series, seriesOf } from './series.ts'
import { queueOfTimers } from './topics.ts'

/** Of one topic and kind, a manifest stores this many drops with their offsets. */
const wholeDropsMax = 3

export type ReadBackup = ComparedBackup & Pick<Manifest, 'selection' | 'worseThan' | 'formerTopics' | 'drops' | 'isOutline'>

/** Adds the topics of a later backup, or replaces them. */
export function withTopicsOf(earlier: readonly EarlierTopic[], backup: ReadBackup): EarlierTopic[] {
  const { id, clusterId } = backup
  const topics = new Map(earlier.map((it) => [topicKey(it, it), it]))
  const formerIds = new Map(backup.formerTopics?.map((it) => [topicKey(it, backup), it.backupId]))
  const offsets = Map.groupBy(backup.groupOffsets, (it) => it.topic)
  for (const topic of backup.topics) {
    const key = topicKey(topic, backup)
    const lastCopyId = hasRecords(topic) ? id : (formerIds.get(key) ?? topics.get(key)?.lastCopyId)
    // An outline shows that a topic has gone, but it has no offsets or settings to compare.
    const partitions = backup.isOutline ? [] : topic.partitions
    topics.set(key, {
      ...topic,
      partitions,
      clusterId,
      backupId: id,
      lastCopyId,
      finishedBelow: finishedBelow(topic, offsets.get(topic.name)),
    })
  }
  return [...topics.values()]
}

/** As for the leader, only the movers count in a timer topic, and only share groups in any other. */
function finishedBelow(topic: BackupTopic, offsets: readonly BackupGroupOffset[] | undefined): ReadonlyMap<number, Offset> {
  const queue = queueOfTimers(topic)
  const lowest = new Map<number, Offset>()
  // Stryker disable next-line ArrayDeclaration: that text is the offset of no group
  for (const { group, isShare, partition, offset } of offsets ?? [])
    if (queue === null ? isShare : group === moverGroupOf(queue)) lowest.set(partition, Math.min(offset, lowest.get(partition) ?? offset))
  return lowest
}

/** The drops of each topic and kind, in their order. */
export function dropsByTopic(drops: readonly StoredDrop[]): (readonly StoredDrop[])[] {
  return [...Map.groupBy(drops, (it) => topicKey(it, it) + it.kind).values()]
}

/** The form in a manifest. A topic that loses records before every run adds only one id for each backup that still exists. */
export function folded(drops: readonly StoredDrop[]): StoredDrop[] {
  return dropsByTopic(drops).flatMap((all) => {
    const earlierHolderIds = all.slice(0, -wholeDropsMax).map((it) => it.holderId)
    return all.slice(-wholeDropsMax).map((it, index) => (index === 0 && earlierHolderIds.length > 0 ? { ...it, earlierHolderIds } : it))
  })
}

/** A folded drop has no offsets. It was found by the next holder at the latest. */
export function unfolded(drops: readonly StoredDrop[]): StoredDrop[] {
  return drops.flatMap(({ earlierHolderIds: ids = [], ...drop }) => {
    const { ranges: _, ...common } = drop
    return [...ids.map((holderId, index) => ({ ...common, holderId, foundIn: ids[index + 1] ?? drop.holderId })), drop]
  })
}

/** Follows the series of a location through their manifests, oldest first. */
export class DropReader {
  /** The state after the newest backup of each series, in the order of those backups. */
  private newest: (DropHistory & Series & Pick<BackupSummary, 'topicCount'>)[] = []

  add(backup: ReadBackup): void {
    const { id, clusterId, selection, excluded } = backup
    const history = this.historyBefore(backup)
    const drops = backup.drops === undefined ? nextDrops(history, backup, noEvidence) : unfolded(backup.drops)
    // A worse backup may lack topics that still exist.
    const topics = withTopicsOf(history.topics, backup).filter((it) => it.backupId === id || isWorse(backup) || excluded?.includes(it.name))
    const state = { clusterId, selection, topicCount: backup.topics.length, drops, topics }
    this.newest = [...this.newest.filter((it) => seriesOf(it) !== seriesOf(backup)), state]
  }

  /** After a change of the topic patterns, the cluster's last backup shows the history of the topics that are still selected. */
  historyBefore(backup: Series & Pick<Manifest, 'topics'>): DropHistory {
    const previous = previousOf(this.newest, backup)
    if (previous !== undefined) return previous
    const other = this.newest.findLast((it) => it.clusterId === backup.clusterId)
    if (other === undefined) return { topics: [], drops: [] }
    const names = new Set(backup.topics.map((it) => it.name))
    return { topics: other.topics.filter((it) => names.has(it.name)), drops: other.drops.filter((it) => names.has(it.name)) }
  }

  get drops(): StoredDrop[] {
    return [...new Map(this.newest.flatMap((it) => it.drops).map((it) => [dropKey(it), it])).values()]
  }
}

/** The drops that a run stores. An older backup may have a deleted topic too, but it is not known to have deleted offsets. */
export function withHolders(drops: readonly StoredDrop[], listedIds: readonly string[]): StoredDrop[] {
  const listed = new Set(listedIds)
  // Stryker disable next-line EqualityOperator: a listed holder passes the first test
  return drops.filter((drop) => listed.has(drop.holderId) || (dropsTopic(drop) && listedIds.some((id) => id < drop.holderId)))
}

interface IndexedTopic extends Pick<BackupTopic, 'name' | 'topicId' | 'restoredFrom'>, Pick<BackupSummary, 'clusterId' | 'sizeBytes'> {
  readonly last: Pick<BackupSummary, 'id'>
}

/** The drops whose records are still missing and still in a backup. `topics` may come from only some of the manifests. */
export function currentDrops(drops: readonly StoredDrop[], topics: readonly IndexedTopic[], readableIds: readonly string[]): StoredDrop[] {
  const readable = new Set(readableIds)
  const lastCopyIds = new Map(topics.filter((it) => it.sizeBytes > 0).map((it) => [topicKey(it, it), it.last.id]))
  const held = drops.flatMap((drop) => {
    const ids = [drop.holderId, (dropsTopic(drop) && lastCopyIds.get(topicKey(drop, drop))) || drop.holderId]
    const holderId = ids
      .filter((it) => readable.has(it))
      .sort()
      .at(-1)
    // A topic that has been copied since belongs to another cluster, which only shares the location.
    return holderId === undefined || holderId > drop.foundIn ? [] : { ...drop, holderId }
  })
  return notRestored(held, topics)
}
