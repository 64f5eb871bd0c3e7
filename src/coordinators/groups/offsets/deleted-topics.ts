import type { GroupRecord } from '../records/group-record.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { cleanupPauseMs } from './expiry.ts'
import { BatchSpace } from './record-size.ts'
import { offsetTombstone } from './tombstones.ts'
import { isOfAnotherTopic } from './topic-offsets.ts'

/**
 * Removes the committed and pending offsets of deleted topics (OffsetMetadataManager.onTopicsDeleted). `names` lists all changed topics. A
 * topic that still exists keeps its offsets, except those of an earlier topic with the same name.
 *
 * Subscriptions are ignored, because further commits for a deleted topic are rejected before they reach the coordinator. Writes one batch,
 * and schedules the remainder if the batch is full.
 */
export function deleteOffsetsOfTopics(state: GroupsState, result: ResultBuilder, names: Iterable<string>): void {
  const changed = [...names]
  const space = new BatchSpace(state.deps.settings.recordBatchBytesMax)
  for (const record of staleOffsets(state, changed)) {
    if (!space.take([record])) {
      const key = `offsets/deletedTopics/${changed.join()}`
      state.deadlines.set(key, result.now + cleanupPauseMs, { kind: 'offsetsOfDeletedTopics', names: changed })
      return
    }
    result.write(record)
  }
}

function* staleOffsets(state: GroupsState, names: readonly string[]): Generator<GroupRecord> {
  for (const groupId of state.offsets.groupIds()) {
    for (const name of names) yield* staleCommitted(state, groupId, name)
  }
  for (const groupId of state.offsets.transactional.groups()) {
    for (const name of names) yield* stalePending(state, groupId, name)
  }
}

function* staleCommitted(state: GroupsState, groupId: string, topic: string): Generator<GroupRecord> {
  const offsets = state.offsets.topicsOf(groupId).get(topic)
  if (offsets === undefined) return
  const present = state.deps.topics.byName(topic)
  for (const [partition, committed] of offsets.entries()) {
    if (present === undefined || isOfAnotherTopic(committed, present.id)) yield offsetTombstone(groupId, topic, partition)
  }
}

function* stalePending(state: GroupsState, groupId: string, topic: string): Generator<GroupRecord> {
  const present = state.deps.topics.byName(topic)
  for (const [partition, pending] of state.offsets.transactional.ofTopic(groupId, topic)) {
    const isStale = present === undefined || [...pending].every(({ value }) => isOfAnotherTopic(value, present.id))
    if (isStale && !state.offsets.has(groupId, topic, partition)) yield offsetTombstone(groupId, topic, partition)
  }
}
