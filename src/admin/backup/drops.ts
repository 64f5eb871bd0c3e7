// Finds the drops of a backup: the topics and records that earlier backups have, and that the cluster has lost or is about to lose.
//
// The promise: if a topic with records is deleted, or its records go before the retention of the previous backup allows it, the next backup
// lists a drop that names a backup with those records. So does a shorter retention, whose deletions later look like expiry. A higher log
// start offset is a drop unless evidence shows expiry, or an application trims the topic (trimming.ts). Each later backup repeats the drop,
// until the backup that it names is restored or removed.
//
// Beyond that:
// - Records that were written and deleted between two backups are in none.
// - A clock that is behind makes expiry a drop. One that is ahead hides a deletion under a limited retention, as a missing or old timestamp does.
// - A leader knows only its own deletions of finished jobs. After a failover, those of the previous leader can be a drop.
import { assert } from '../../base/assert.ts'
import { sum } from '../../base/lists.ts'
import { NO_UUID, type Offset, partitionName, type Timestamp } from '../../base/units.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import {
  type BackupPartition,
  type BackupTopic,
  type DroppedRange,
  dropsTopic,
  hasRecords,
  type Manifest,
  sourceTopicIdOf,
  type StoredDrop,
} from './manifest.ts'
import { clockSkewMaxMs } from './series.ts'
import { deletesEarly, effectiveConfig, finishedRetentionMs } from './topics.ts'
import { handledBelow, trimmedTopicsOf } from './trimming.ts'

/** A topic in the newest earlier backup that has it. */
export interface EarlierTopic extends BackupTopic, Pick<Manifest, 'clusterId'> {
  readonly backupId: string
  /** The last backup with records of the topic, if there is one. */
  readonly lastCopyId: string | undefined
  /** By partition: the offset below which all groups had finished the jobs. */
  readonly finishedBelow: ReadonlyMap<number, Offset>
}

/** The state of a series before a backup. */
export interface DropHistory {
  readonly topics: readonly EarlierTopic[]
  readonly drops: readonly StoredDrop[]
}

export type ComparedBackup = Pick<Manifest, 'id' | 'clusterId' | 'cutAt' | 'topics' | 'excluded' | 'trimmed' | 'groupOffsets'>

/** Only the run itself knows these. */
export interface DropEvidence {
  /** The topics that the run was not able to see or copy. */
  readonly unseen: readonly string[]
  /** The names of the partitions whose logs no longer had the last batch of their copies. */
  readonly diverged: ReadonlySet<string>
  /** The time of the last record in each of the `undatedRanges`. Infinity if its object is unreadable. */
  readonly timestamps: ReadonlyMap<BackupPartition, Timestamp>
  /** The size of the batches from the log start offset on, for the later copy of each of the `unmeasuredRanges`. */
  readonly logBytes: ReadonlyMap<BackupPartition, number>
  /** By partition name: the leader has deleted all offsets from this one to the log start offset as finished jobs. */
  readonly finishedFrom: ReadonlyMap<string, Offset>
}

export const noEvidence: DropEvidence = {
  // Stryker disable next-line ArrayDeclaration: that text is no topic name
  unseen: [],
  diverged: new Set(),
  timestamps: new Map(),
  logBytes: new Map(),
  finishedFrom: new Map(),
}

/** The earlier drops that still hold, and then the new ones. */
export function nextDrops(history: DropHistory, backup: ComparedBackup, evidence: DropEvidence): StoredDrop[] {
  const removed = Map.groupBy(removedRanges(history, backup), (it) => it.topic)
  const found = pairsOf(history, backup).flatMap(([earlier, later]) =>
    later === undefined ? topicDrop(earlier, backup, evidence) : recordDrops(earlier, later, removed.get(earlier), backup, evidence),
  )
  // A run also compares with the last good backup, so it can find a drop again.
  const known = new Set(history.drops.map(dropKey))
  const added = found.filter((it) => !known.has(dropKey(it)))
  const trimmed = trimmedTopicsOf(backup)
  const unintended = [...history.drops, ...added].filter((it) => it.kind !== 'records' || !trimmed.has(it.name))
  const drops = notRestored(followNames(unintended, history, backup), backup.topics)
  assertHeld(drops, history, backup)
  return drops
}

export function assertHeld(drops: readonly StoredDrop[], history: DropHistory, backup: ComparedBackup): void {
  const holders = new Set([backup.id, ...history.drops.map((it) => it.holderId), ...history.topics.map((it) => it.lastCopyId)])
  for (const { name, holderId } of drops) assert(holders.has(holderId), `a drop of ${name} names ${holderId}, which has no records`)
}

/** Equal for the same drop in several lists. */
export function dropKey(drop: StoredDrop): string {
  return JSON.stringify([drop.clusterId, drop.name, drop.topicId, dropsTopic(drop) || [drop.kind, drop.holderId]])
}

/** A restored topic keeps a shortened retention, so that drop stays. */
export function notRestored(drops: readonly StoredDrop[], topics: readonly Pick<BackupTopic, 'restoredFrom'>[]): StoredDrop[] {
  const sources = new Set(topics.map((it) => it.restoredFrom?.sourceTopicId))
  return drops.filter((it) => it.kind === 'retention' || !sources.has(sourceTopicIdOf(it.holderId, it.name)))
}

/** The drops that the run of `backup` reports. An operator who restores a topic means to replace it, and a registry creates its own. */
export function newDrops({ id, topics }: ComparedBackup, drops: readonly StoredDrop[]): StoredDrop[] {
  const replaced = new Set(topics.filter((it) => it.restoredFrom !== undefined || it.name === SCHEMAS_TOPIC).map((it) => it.name))
  return drops.filter((it) => it.foundIn === id && !(dropsTopic(it) && replaced.has(it.name)))
}

// Whole topics

type Identity = Pick<StoredDrop, 'name' | 'topicId' | 'clusterId'>

/** The topics of an old Kafka cluster all have the same, empty id. */
export function topicKey({ name, topicId }: Pick<Identity, 'name' | 'topicId'>, { clusterId }: Pick<Identity, 'clusterId'>): string {
  return JSON.stringify([name, topicId, topicId === NO_UUID && clusterId])
}

function pairsOf(history: DropHistory, backup: ComparedBackup): (readonly [EarlierTopic, BackupTopic | undefined])[] {
  const present = new Map(backup.topics.map((it) => [topicKey(it, backup), it]))
  return history.topics.map((it) => [it, present.get(topicKey(it, it))])
}

function dropOf({ name, topicId, clusterId }: Identity, kind: string, holderId: string, { id, cutAt }: ComparedBackup): StoredDrop {
  return { name, topicId, clusterId, kind, holderId, foundIn: id, foundAt: cutAt }
}

function topicDrop(earlier: EarlierTopic, backup: ComparedBackup, { unseen }: DropEvidence): StoredDrop[] {
  const mayExist = unseen.includes(earlier.name) || backup.excluded?.includes(earlier.name) === true
  return mayExist || earlier.lastCopyId === undefined ? [] : [dropOf(earlier, 'gone', earlier.lastCopyId, backup)]
}

/** A topic that is back was not deleted. Each new topic of the name renews the drop, because a restore may take it for the earlier one. */
function followNames(drops: readonly StoredDrop[], history: DropHistory, backup: ComparedBackup): StoredDrop[] {
  const known = new Set(history.topics.map((it) => topicKey(it, it)))
  const keys = new Map(backup.topics.map((it) => [it.name, topicKey(it, backup)]))
  return drops.flatMap((drop) => {
    const key = keys.get(drop.name)
    if (!dropsTopic(drop) || key === undefined) return drop
    if (key === topicKey(drop, drop)) return []
    return known.has(key) ? drop : dropOf(drop, 'recreated', drop.holderId, backup)
  })
}

// Records

/** The offsets of an earlier copy that have left the start of the log, except for handled dead letters. */
export interface RemovedRange extends DroppedRange {
  readonly topic: EarlierTopic
  readonly before: BackupPartition
  readonly after: BackupPartition
}

type Removal =
  /** A broker deletes only while the rest of the log reaches `retention.bytes`. */
  | 'expired-by-size'
  | 'expired-by-time'
  /** The jobs were finished, and old enough for the queue. */
  | 'finished'
  | 'deleted'

export function classifyRemoval(range: RemovedRange, cutAt: Timestamp, evidence: DropEvidence): Removal {
  const { topic, partition, before, after, start, end } = range
  // Both defaults are for backups that the run cannot read, in which expiry is far more likely.
  const logBytes = evidence.logBytes.get(after) ?? sum(after.objects, (it) => it.sizeBytes)
  const timestamp = evidence.timestamps.get(before)
  if (logBytes >= limitOf(topic, 'retention.bytes')) return 'expired-by-size'
  if (timestamp === undefined) return hasAgeLimit(topic) ? 'expired-by-time' : 'deleted'
  const ageMs = cutAt + clockSkewMaxMs - timestamp
  if (ageMs >= limitOf(topic, 'retention.ms')) return 'expired-by-time'
  const unfinishedFrom = Math.max(start, topic.finishedBelow.get(partition) ?? start)
  const finishedFrom = Math.min(end, evidence.finishedFrom.get(partitionName(topic.name, partition)) ?? end)
  return finishedFrom <= unfinishedFrom && ageMs >= finishedRetentionMs(topic) ? 'finished' : 'deleted'
}

function hasAgeLimit(topic: BackupTopic): boolean {
  return Math.min(limitOf(topic, 'retention.ms'), finishedRetentionMs(topic)) !== Infinity
}

/** Infinity if the limit deletes nothing. NaN if the manifest lacks it, which makes every comparison false. */
function limitOf(topic: BackupTopic, name: 'retention.ms' | 'retention.bytes'): number {
  const limit = Number(effectiveConfig(topic, name))
  return limit < 0 || effectiveConfig(topic, 'cleanup.policy')?.includes('delete') === false ? Infinity : limit
}

function partitionPairs(earlier: BackupTopic, later: BackupTopic | undefined) {
  return earlier.partitions.flatMap((before, partition) => {
    const after = later?.partitions[partition]
    return after === undefined || before.objects.length === 0 ? [] : { partition, before, after }
  })
}

function removedFrom(topic: EarlierTopic, later: BackupTopic | undefined, handled: ReadonlyMap<string, Offset>): RemovedRange[] {
  return partitionPairs(topic, later)
    .map(({ partition, before, after }) => {
      const start = Math.max(before.logStartOffset, handled.get(partitionName(topic.name, partition)) ?? 0)
      return { topic, partition, before, after, start, end: Math.min(after.logStartOffset, before.endOffset) }
    })
    .filter((it) => it.start < it.end)
}

function removedRanges(history: DropHistory, backup: ComparedBackup): RemovedRange[] {
  const trimmed = trimmedTopicsOf(backup)
  const handled = handledBelow(backup)
  return pairsOf(history, backup).flatMap(([earlier, later]) => (trimmed.has(earlier.name) ? [] : removedFrom(earlier, later, handled)))
}

/** The ranges whose timestamps the run has to read. */
export function undatedRanges(history: DropHistory, backup: ComparedBackup): RemovedRange[] {
  return removedRanges(history, backup).filter((it) => hasAgeLimit(it.topic))
}

/** The ranges after which the run has to measure the rest of the log. A copy can be larger than its log. */
export function unmeasuredRanges(history: DropHistory, backup: ComparedBackup): RemovedRange[] {
  return removedRanges(history, backup).filter((it) => limitOf(it.topic, 'retention.bytes') < Infinity)
}

function recordDrops(
  earlier: EarlierTopic,
  later: BackupTopic,
  removed: readonly RemovedRange[] | undefined,
  backup: ComparedBackup,
  evidence: DropEvidence,
): StoredDrop[] {
  const deleted = (removed ?? [])
    .filter((it) => classifyRemoval(it, backup.cutAt, evidence) === 'deleted')
    .map(({ partition, start, end }) => ({ partition, start, end }))
  const truncated = partitionPairs(earlier, later).flatMap(({ partition, before, after }) => {
    const start = truncationOf(before, after, evidence.diverged.has(partitionName(earlier.name, partition)))
    return start < before.endOffset ? { partition, start, end: before.endOffset } : []
  })
  const isShortened = (['retention.ms', 'retention.bytes'] as const).some((it) => limitOf(later, it) < limitOf(earlier, it))
  const drop = (kind: string, holderId: string, ranges: readonly DroppedRange[]) =>
    ranges.length === 0 ? [] : [{ ...dropOf(earlier, kind, holderId, backup), ranges }]
  return [
    ...drop('records', earlier.backupId, deleted),
    ...drop('truncated', earlier.backupId, truncated),
    // Compaction leaves the log start offset alone, so only the earlier backup is sure to have all values.
    ...drop('policy', earlier.backupId, deletesEarly(later) && !deletesEarly(earlier) ? heldRanges(earlier) : []),
    // The records that the new limit has deleted already are in the first drop. This backup has all others.
    ...drop('retention', backup.id, isShortened && hasRecords(earlier) ? heldRanges(later) : []),
  ]
}

/** The first offset of the earlier copy that the log may have lost at its end. A log that has grown again does not show where. */
function truncationOf(before: BackupPartition, after: BackupPartition, hasDiverged: boolean): Offset {
  if (after.isUnreadable === true) return Infinity
  return hasDiverged ? before.logStartOffset : Math.max(before.logStartOffset, after.endOffset)
}

function heldRanges({ partitions }: BackupTopic): DroppedRange[] {
  return partitions.flatMap((it, partition) => (it.objects.length === 0 ? [] : { partition, start: it.logStartOffset, end: it.endOffset }))
}
