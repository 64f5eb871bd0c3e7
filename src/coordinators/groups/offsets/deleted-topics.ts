// The offsets of a deleted topic are kept for `topic restore` (decision 0079). Each step is one atomic batch for each offset:
//
//   committed --its topic is deleted-->              kept under the topic's id; gone if the topic is purged
//   kept      --a restore (`stageOffsets`)-->        also staged: kept under the id that the restored topic will get
//   kept      --a topic with that id exists-->       committed, unless the coordinator saw that topic's deletion
//   kept      --expiry, or its group is deleted-->   gone
import { type Millis, NO_UUID, type Timestamp, type Uuid } from '../../../base/units.ts'
import type { TopicDeletion } from '../commands.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { cleanupPauseMs } from './expiry.ts'
import type { KeptOffset } from './kept-offsets.ts'
import { BatchSpace } from './record-size.ts'
import { keptTombstone, offsetTombstone } from './tombstones.ts'
import { isOfAnotherTopic } from './topic-offsets.ts'

/** Offsets are kept this much longer than logs, because brokers date a deletion differently, and a restore delays the expiry of logs. */
const keptLongerMs: Millis = 3_600_000

/**
 * Removes the committed and pending offsets of deleted topics (OffsetMetadataManager.onTopicsDeleted), and commits those of restored topics.
 * `names` lists all changed topics. A topic that still exists keeps its offsets, except those of an earlier topic with the same name.
 *
 * Subscriptions are ignored, because further commits for a deleted topic are rejected before they reach the coordinator. Writes one batch,
 * and schedules the remainder if the batch is full.
 */
export function deleteOffsetsOfTopics(
  state: GroupsState,
  result: ResultBuilder,
  names: Iterable<string>,
  deletions: readonly TopicDeletion[] = [],
): void {
  const { changedTopics } = state.offsets
  for (const name of names) if (!changedTopics.has(name)) changedTopics.set(name, [])
  for (const deletion of deletions) changedTopics.get(deletion.name)?.push(deletion)
  if (writeBatch(state, result, changes(state))) changedTopics.clear()
  else state.deadlines.set('offsets/deletedTopics', result.now + cleanupPauseMs, { kind: 'offsetsOfDeletedTopics' })
}

/** Whether a commit must wait for a later batch of `deleteOffsetsOfTopics`, because it could overwrite an offset that has to be kept. */
export function awaitsCleanup(state: GroupsState, groupId: string, topics: readonly { readonly name: string }[]): boolean {
  const { offsets } = state
  if (offsets.changedTopics.size === 0 || !isKeeping(state)) return false
  return topics.some(({ name }) => offsets.changedTopics.has(name) && staleCommitted(state, groupId, name).next().done !== true)
}

/** Catches up with the topics that were created again or restored while the partition had no active coordinator. */
export function activateOffsets(state: GroupsState, result: ResultBuilder): void {
  const { offsets, deps } = state
  const ids = new Map<string, Uuid | undefined>()
  const recreated = new Set<string>()
  for (const groupId of isKeeping(state) ? offsets.groupIds() : []) {
    for (const [name, committed] of offsets.topicsOf(groupId)) {
      if (!ids.has(name)) ids.set(name, deps.topics.byName(name)?.id)
      if (committed.hasAnotherTopicThan(ids.get(name) ?? NO_UUID)) recreated.add(name)
    }
  }
  deleteOffsetsOfTopics(state, result, recreated)
}

/** Writes one batch, and schedules the remainder if the batch is full. */
export function expireKeptOffsets(state: GroupsState, result: ResultBuilder, wallTime: Timestamp): void {
  const { deletedTopicRetentionMs = 0, offsetsRetentionMs } = state.deps.settings
  const keptMs = deletedTopicRetentionMs + keptLongerMs
  // A restore of stray logs, which do not expire, can pause for longer than that.
  const isExpired = ({ value }: KeptOffset) => wallTime >= value.keptAt + (value.isStaged ? Math.max(keptMs, offsetsRetentionMs) : keptMs)
  const tombstones = [...state.offsets.kept.all()].filter(isExpired).map(({ key }) => [keptTombstone(key)])
  if (!writeBatch(state, result, tombstones))
    state.deadlines.set('offsets/keptExpiry', result.now + cleanupPauseMs, { kind: 'keptOffsetsExpiry', wallTime })
}

/** Adds the changes to the decision's batch, each as a whole. Returns false if some are left for another batch. */
export function writeBatch(state: GroupsState, result: ResultBuilder, all: Iterable<readonly GroupRecord[]>): boolean {
  const space = new BatchSpace(state.deps.settings.recordBatchBytesMax)
  space.take(result.records)
  for (const records of all) {
    if (space.take(records)) for (const record of records) result.write(record)
    else if (result.records.length > 0) return false
    // The change fits in no batch, so a retry cannot succeed. Its tombstone is written alone.
    else result.write(...records.filter((it) => it.value === null && space.take([it])))
  }
  return true
}

function isKeeping({ deps }: GroupsState): boolean {
  return (deps.settings.deletedTopicRetentionMs ?? 0) > 0
}

/** Restored offsets come last, because they take the keys of the replaced topic's offsets. */
function* changes(state: GroupsState): Generator<readonly GroupRecord[]> {
  const names = [...state.offsets.changedTopics.keys()]
  for (const groupId of state.offsets.groupIds()) {
    for (const name of names) yield* staleCommitted(state, groupId, name)
  }
  for (const groupId of state.offsets.transactional.groups()) {
    for (const name of names) yield* stalePending(state, groupId, name)
  }
  for (const kept of state.offsets.kept.all()) {
    const topic = state.deps.topics.byId(kept.key.topicId)
    // Restored metadata can bring a deleted topic back without its records. The old offsets would skip its new ones.
    if (topic !== undefined && !kept.value.isDeleted) yield [...restoredCommit(state, kept, topic.name), keptTombstone(kept.key)]
  }
}

function* staleCommitted(state: GroupsState, group: string, topic: string): Generator<readonly GroupRecord[]> {
  const offsets = state.offsets.topicsOf(group).get(topic)
  if (offsets === undefined) return
  const present = state.deps.topics.byName(topic)
  const keptAt = state.deps.wallTime()
  const deletions = state.offsets.changedTopics.get(topic) ?? []
  for (const [partition, committed] of offsets.entries()) {
    // Offsets from older logs have no topic id of their own.
    const topicId = committed.topicId === NO_UUID ? (deletions[0]?.id ?? NO_UUID) : committed.topicId
    if (present !== undefined && !isOfAnotherTopic({ ...committed, topicId }, present.id)) continue
    const tombstone = offsetTombstone(group, topic, partition)
    const { offset, leaderEpoch, metadata } = committed
    const deletion = deletions.find((it) => it.id === topicId)
    const isDeleted = deletion !== undefined
    const value = { topic, offset, leaderEpoch, metadata, keptAt, isDeleted, isStaged: false, replacedTopicId: NO_UUID }
    yield isKeeping(state) && topicId !== NO_UUID && deletion?.isPurged !== true
      ? [{ type: 'keptOffset', key: { groupId: group, topicId, partition }, value }, tombstone]
      : [tombstone]
  }
}

function* stalePending(state: GroupsState, groupId: string, topic: string): Generator<readonly GroupRecord[]> {
  const present = state.deps.topics.byName(topic)
  for (const [partition, pending] of state.offsets.transactional.ofTopic(groupId, topic)) {
    const isStale = present === undefined || [...pending].every(({ value }) => isOfAnotherTopic(value, present.id))
    if (isStale && !state.offsets.has(groupId, topic, partition)) yield [offsetTombstone(groupId, topic, partition)]
  }
}

/** Nothing is committed if the group has already committed to the restored topic, or if a share group has taken its id. */
function restoredCommit(state: GroupsState, { key, value }: KeptOffset, topic: string): readonly GroupRecord[] {
  const { groupId: group, topicId, partition } = key
  if (state.groups.get(group)?.type === 'share' || state.offsets.get(group, topic, partition)?.topicId === topicId) return []
  const { offset, leaderEpoch, metadata } = value
  const committed = { offset, leaderEpoch, metadata, commitTimestamp: state.deps.wallTime(), expireTimestamp: -1, topicId }
  return [{ type: 'offsetCommit', key: { group, topic, partition }, value: committed }]
}
