import { NO_OFFSET, NO_UUID, type Offset, type Uuid } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { type FinishedRange, finishedRangesOf } from '../../../protocol/finished-ranges.ts'
import { mirroredOffsetsField } from '../../../protocol/mirrored-offsets.ts'
import type { ApiReply, ApiReplyOf, GroupRequest } from '../commands.ts'
import { isRefusal, type Refusal, refusal } from '../consumer/refusal.ts'
import type { BatchSpace } from '../offsets/record-size.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupsState, GroupTopic } from '../state.ts'
import { findShareGroup } from './describe.ts'
import { partitionsOf } from './rebalance.ts'
import { epochRecord, statePartitionsRecord } from './records.ts'
import { ShareGroup } from './share-group.ts'
import { startChange, writeAndStart } from './state-change.ts'
import {
  type NamedPartitions,
  type PartitionsByTopic,
  type ShareStateChange,
  type StateFailures,
  topicIdsOf,
  withDeleting,
  withInitializing,
} from './state-partitions.ts'

const noError = { errorCode: ErrorCode.NONE, errorMessage: null }
const unknownPartition = {
  errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorMessage: 'This server does not host this topic-partition.',
}

/** AlterShareGroupOffsets: replaces the state of partitions of an empty group. Creates the group if it is missing. */
export function alterShareGroupOffsets(
  state: GroupsState,
  result: ResultBuilder,
  command: TicketedCommand<'alterShareGroupOffsets'>,
): void {
  const outcome = alter(state, result, command.request)
  result.respond(command.ticket, isRefusal(outcome) ? { api: command.api, response: refused(outcome) } : outcome)
}

function alter(
  state: GroupsState,
  result: ResultBuilder,
  request: GroupRequest<'alterShareGroupOffsets'>,
): ApiReplyOf<'alterShareGroupOffsets'> | Refusal {
  const { groupId } = request
  const exists = state.groups.has(groupId)
  const copied = mirroredOffsetsField.read(request) === null ? undefined : request.topics.map((it) => it.topicName)
  const group = exists || groupId === '' ? findIdleGroup(state, result, groupId, copied) : new ShareGroup(groupId)
  if (isRefusal(group)) return group
  const startOffsets = new Map<Uuid, Map<number, Offset>>()
  const finished = new Map<Uuid, Map<number, readonly FinishedRange[]>>()
  const topics = new Map<Uuid, NamedPartitions>()
  const responses = request.topics.map(({ topicName, partitions }) => {
    const topic = state.deps.topics.byName(topicName)
    const topicId = topic?.id ?? NO_UUID
    const offsets = startOffsets.get(topicId) ?? new Map<number, Offset>()
    const ranges = finished.get(topicId) ?? new Map<number, readonly FinishedRange[]>()
    const results = partitions.map((entry) => {
      const { partitionIndex, startOffset } = entry
      if (partitionIndex < 0 || partitionIndex >= (topic?.partitionCount ?? 0)) return { partitionIndex, ...unknownPartition }
      if (startOffset < NO_OFFSET)
        return { partitionIndex, errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'The start offset must be at least -1.' }
      offsets.set(partitionIndex, startOffset)
      if (copied !== undefined) ranges.set(partitionIndex, finishedRangesOf(entry))
      return { partitionIndex, ...noError }
    })
    startOffsets.set(topicId, offsets)
    finished.set(topicId, ranges)
    if (offsets.size > 0) topics.set(topicId, { topicName, partitions: new Set(offsets.keys()) })
    return { topicName, topicId, partitions: results }
  })
  const reply = { api: 'alterShareGroupOffsets', response: { ...noError, responses } } as const
  if (topics.size === 0) return reply
  const stateEpoch = group.groupEpoch + (exists ? 1 : 0)
  const change = { kind: 'initialize', groupId, topics, stateEpoch, startOffsets, finished } as const
  const named = allPartitions([...topics.keys()].flatMap((topicId) => state.deps.topics.byId(topicId) ?? []))
  const records = [
    epochRecord(groupId, stateEpoch, group.metadataHash),
    statePartitionsRecord(groupId, withInitializing(group.statePartitions, named)),
  ]
  return writeAndStart(state, result, group, records, change) ?? { ...reply, stateChanges: [change] }
}

/** DeleteShareGroupOffsets: deletes the state of whole topics of an empty group. */
export function deleteShareGroupOffsets(
  state: GroupsState,
  result: ResultBuilder,
  command: TicketedCommand<'deleteShareGroupOffsets'>,
): void {
  const outcome = deleteOffsets(state, result, command.request)
  result.respond(command.ticket, isRefusal(outcome) ? { api: command.api, response: refused(outcome) } : outcome)
}

function deleteOffsets(
  state: GroupsState,
  result: ResultBuilder,
  request: GroupRequest<'deleteShareGroupOffsets'>,
): ApiReplyOf<'deleteShareGroupOffsets'> | Refusal {
  const { groupId } = request
  const group = findIdleGroup(state, result, groupId)
  if (isRefusal(group)) return group
  const known = topicIdsOf(group.statePartitions)
  const deleted: GroupTopic[] = []
  const responses = request.topics.map(({ topicName }) => {
    const topic = state.deps.topics.byName(topicName)
    if (topic === undefined) return { topicName, topicId: NO_UUID, ...unknownPartition }
    if (!known.has(topic.id))
      return { topicName, topicId: NO_UUID, ...unknownPartition, errorMessage: 'There is no offset information to delete.' }
    deleted.push(topic)
    return { topicName, topicId: topic.id, ...noError }
  })
  const reply = { api: 'deleteShareGroupOffsets', response: { ...noError, responses } } as const
  if (deleted.length === 0) return reply
  const change = { kind: 'deleteOffsets', groupId, topics: allPartitions(deleted) } as const
  const record = statePartitionsRecord(groupId, withDeleting(group.statePartitions, change.topics))
  return writeAndStart(state, result, group, [record], change) ?? { ...reply, stateChanges: [change] }
}

/** The first step of DeleteGroups for an empty share group. The group's tombstones follow when its state is deleted. */
export function startGroupDeletion(
  state: GroupsState,
  result: ResultBuilder,
  space: BatchSpace,
  group: ShareGroup,
): ShareStateChange | ErrorCode {
  const { groupId, statePartitions } = group
  if (group.isChangingState(result.now)) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
  const topics = allPartitions([...topicIdsOf(statePartitions)].flatMap((topicId) => state.deps.topics.byId(topicId) ?? []))
  const record = statePartitionsRecord(groupId, withDeleting(statePartitions, topics))
  if (!space.take([record])) return ErrorCode.UNKNOWN_SERVER_ERROR
  const change = { kind: 'deleteGroup', groupId, topics } as const
  result.write(record)
  startChange(state, result, group, change)
  return change
}

/** Deletions cover every partition, because the record does not say which partitions of a deleting topic have state. */
function allPartitions(topics: readonly GroupTopic[]): PartitionsByTopic {
  return new Map(topics.map((topic) => [topic.id, { topicName: topic.name, partitions: new Set(partitionsOf(topic)) }]))
}

/** A link may copy offsets into a group whose members read only other topics. */
function findIdleGroup(
  state: GroupsState,
  { now }: ResultBuilder,
  groupId: string,
  copiedTopics?: readonly string[],
): ShareGroup | Refusal {
  if (groupId === '') return refusal('INVALID_GROUP_ID', 'The group id is invalid.')
  const group = findShareGroup(state, groupId)
  if (isRefusal(group)) return group
  if (copiedTopics?.some((it) => group.isSubscribedTo(it)) ?? !group.isEmpty) return refusal('NON_EMPTY_GROUP', 'The group is not empty.')
  return group.isChangingState(now)
    ? refusal('COORDINATOR_LOAD_IN_PROGRESS', `The state of share group ${groupId} is being changed.`)
    : group
}

function refused({ error, message }: Refusal) {
  return { errorCode: ErrorCode[error], errorMessage: message, responses: [] }
}

export interface StateChangeOutcome {
  readonly groupId: string
  readonly failures: StateFailures
  /** The response to `completeShareStateChange`. */
  readonly errorCode: ErrorCode
}

/** Adds the outcome of a state change to the reply that started it. */
export function withOutcome(reply: ApiReply, { groupId, failures, errorCode }: StateChangeOutcome): ApiReply {
  if (reply.api === 'deleteGroups') {
    const error = errorCode === ErrorCode.NONE ? firstError([...failures.values()][0]) : errorCode
    const results = reply.response.results.map((it) => (it.groupId === groupId ? { groupId, errorCode: error } : it))
    return { api: reply.api, response: { results } }
  }
  if (reply.api !== 'alterShareGroupOffsets' && reply.api !== 'deleteShareGroupOffsets') return reply
  if (errorCode !== ErrorCode.NONE) return { api: reply.api, response: { errorCode, responses: [] } }
  if (reply.api === 'deleteShareGroupOffsets') {
    const responses = reply.response.responses.map((it) =>
      failures.has(it.topicId) ? { ...it, errorCode: firstError(failures.get(it.topicId)) } : it,
    )
    return { api: reply.api, response: { errorCode, responses } }
  }
  const responses = reply.response.responses.map((topic) => ({
    ...topic,
    partitions: topic.partitions.map((it) => ({ ...it, errorCode: failures.get(topic.topicId)?.get(it.partitionIndex) ?? it.errorCode })),
  }))
  return { api: reply.api, response: { errorCode, responses } }
}

function firstError(errors: ReadonlyMap<number, ErrorCode> | undefined): ErrorCode {
  return [...(errors?.values() ?? [])][0] ?? ErrorCode.NONE
}
