import type { Uuid } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { CompleteShareStateChangeCommand } from '../commands.ts'
import type { Refusal } from '../consumer/refusal.ts'
import { refusal } from '../consumer/refusal.ts'
import { fitInOneBatch } from '../offsets/record-size.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { statePartitionsRecord } from './records.ts'
import type { ShareGroup } from './share-group.ts'
import {
  type NamedPartitions,
  type PartitionsByTopic,
  type ShareStateChange,
  type StateFailures,
  withInitialized,
  withoutTopics,
} from './state-partitions.ts'

/** Writes the records and registers their state change, if any. Changes nothing if the records do not fit in one batch. */
export function writeAndStart(
  state: GroupsState,
  result: ResultBuilder,
  group: ShareGroup,
  records: readonly GroupRecord[],
  change: ShareStateChange | null,
): Refusal | null {
  const { groupId } = group
  if (records.length > 0 && !fitInOneBatch(records, state.deps.settings.recordBatchBytesMax)) {
    return refusal('UNKNOWN_SERVER_ERROR', `The records of group ${groupId} exceed max.message.bytes of the offsets topic.`)
  }
  for (const record of records) result.write(record)
  if (change !== null) startChange(state, result, group, change)
  return null
}

export function startChange({ deps, groups }: GroupsState, { now }: ResultBuilder, group: ShareGroup, change: ShareStateChange): void {
  group.running = { change, expiresAt: now + deps.shareConfig(group.groupId).initializeRetryIntervalMs }
  // A new group is added before its records are replayed, because `running` is not in the records
  groups.set(group.groupId, group)
}

/** Records the part of a change that succeeded. The rest stays initializing or deleting. Returns the error of the change as a whole. */
export function completeStateChange(
  state: GroupsState,
  result: ResultBuilder,
  { change, failures }: CompleteShareStateChangeCommand,
): ErrorCode {
  const group = state.groups.get(change.groupId)
  if (group?.type !== 'share' || group.running?.change !== change) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
  group.running = null
  if (change.kind === 'deleteGroup' && failures.size === 0 && group.isEmpty) {
    result.write(...group.tombstones())
    return ErrorCode.NONE
  }
  const before = group.statePartitions
  const done = change.kind === 'initialize' ? initializedBy(state, change, failures) : deletedBy(change, failures)
  const after = change.kind === 'initialize' ? withInitialized(before, done) : withoutTopics(before, done)
  const refused = done.size === 0 ? null : writeAndStart(state, result, group, [statePartitionsRecord(group.groupId, after)], null)
  if (refused !== null) return ErrorCode[refused.error]
  return change.kind === 'deleteGroup' ? group.deleteError() : ErrorCode.NONE
}

function initializedBy({ deps }: GroupsState, { topics }: ShareStateChange, failures: StateFailures): PartitionsByTopic {
  const done = new Map<Uuid, NamedPartitions>()
  for (const [topicId, { topicName, partitions }] of topics) {
    const confirmed = [...partitions].filter((partition) => failures.get(topicId)?.has(partition) !== true)
    if (confirmed.length > 0 && deps.topics.byId(topicId) !== undefined) done.set(topicId, { topicName, partitions: new Set(confirmed) })
  }
  return done
}

function deletedBy({ topics }: ShareStateChange, failures: StateFailures): PartitionsByTopic {
  return new Map([...topics].filter(([topicId]) => !failures.has(topicId)))
}
