import type { Decision } from '../../../base/machine.ts'
import { NO_UUID, type Timestamp, type Uuid } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { mirroredOffsetsField } from '../../../protocol/mirrored-offsets.ts'
import { ignoresHandled } from '../../../protocol/queues/handled-letters.ts'
import { parseCompanionGroup } from '../../../protocol/queues/layout.ts'
import { refreshSession } from '../classic/session.ts'
import type { GroupReply, GroupRequest, GroupResponse } from '../commands.ts'
import type { OffsetsCaller } from '../group.ts'
import type { GroupRecordOf, PendingOffsetRecord } from '../records/group-record.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { Group, GroupsState } from '../state.ts'
import { awaitsCleanup } from './deleted-topics.ts'
import { fitInOneBatch } from './record-size.ts'

type Commit = Pick<GroupRequest<'offsetCommit'>, 'groupId' | 'retentionTimeMs' | 'topics'>
type Topic = Commit['topics'][number]
type Partition = Topic['partitions'][number]
type OffsetRecord = GroupRecordOf<'offsetCommit'>
type ErrorOf = (partition: Partition) => ErrorCode

/** The first version of OffsetCommit that returns GROUP_ID_NOT_FOUND for an unknown group. */
const versionThatNamesUnknownGroups = 9
/** The first version of TxnOffsetCommit that returns GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH (KIP-1319). */
const txnVersionWithGroupErrors = 6
const noTimestamp: Timestamp = -1

/**
 * OffsetCommit 2 to 10. The group validates the caller. For an unknown group, a commit without a generation creates a simple group (during
 * replay), and a commit with a generation is rejected. All records go in one batch, so the commit is atomic.
 *
 * OFFSET_METADATA_TOO_LARGE fails a single partition. As in Kafka, any other error fails all partitions and commits nothing. That includes
 * STALE_MEMBER_EPOCH for just one partition (KIP-1251), and UNKNOWN_SERVER_ERROR for records that do not fit in one batch.
 */
export function offsetCommit(state: GroupsState, result: ResultBuilder, command: TicketedCommand<'offsetCommit'>): void {
  const { request, context } = command
  const caller: OffsetsCaller = { ...request, version: context.version }
  const group = validatingGroup(state, request)
  const refusal = group === undefined ? errorWithoutGroup(caller) : group.commitError(caller, null)
  if (refusal !== ErrorCode.NONE) return respond(result, command, () => refusal)
  if (group?.type === 'classic') refreshSession(state, result, group, request.memberId)

  const { records, errorOf } = planCommit(state, group, caller, request)
  for (const record of records) result.write(record)
  respond(result, command, errorOf)
}

/** A link may copy offsets into a group whose members read only other topics. */
function validatingGroup({ groups }: GroupsState, request: GroupRequest<'offsetCommit'>): Group | undefined {
  const group = groups.get(request.groupId)
  if (group === undefined || group.type === 'share' || mirroredOffsetsField.read(request) === null) return group
  return request.topics.some((it) => group.isSubscribedTo(it.name)) ? group : undefined
}

/**
 * TxnOffsetCommit 0 to 6 (OffsetMetadataManager.commitTransactionalOffset). The offsets stay pending until the producer's marker. The rules
 * are those of OffsetCommit, except that the member's session is not refreshed, and that a stale member epoch or an unknown group is
 * ILLEGAL_GENERATION before version 6. The handler has verified the transaction, and the log checks the producer epoch.
 */
export function txnOffsetCommit(
  state: GroupsState,
  command: TicketedCommand<'txnOffsetCommit'>,
): Decision<PendingOffsetRecord, GroupReply> {
  const { ticket, request, context } = command
  const { groupId, producerId, producerEpoch, topics } = request
  const caller: OffsetsCaller = { ...request, version: context.version, isTransactional: true }
  const group = state.groups.get(groupId)
  const refusal = group?.commitError(caller, null) ?? errorWithoutGroup(caller)
  const { records, errorOf } =
    refusal === ErrorCode.NONE ? planCommit(state, group, caller, { groupId, retentionTimeMs: -1, topics }) : rejected(refusal)
  const response = txnOffsetCommitResponse(request, (partition) => {
    const error = errorOf(partition)
    return error === ErrorCode.STALE_MEMBER_EPOCH && context.version < txnVersionWithGroupErrors ? ErrorCode.ILLEGAL_GENERATION : error
  })
  return {
    records: records.map(({ key, value }) => ({ type: 'pendingOffset', producerId, producerEpoch, key, value })),
    replies: [{ to: ticket, reply: { api: 'txnOffsetCommit', response } }],
  }
}

export function txnOffsetCommitResponse({ topics }: GroupRequest<'txnOffsetCommit'>, errorOf: ErrorOf): GroupResponse<'txnOffsetCommit'> {
  return { topics: resultsOf(topics, errorOf) }
}

interface CommitPlan {
  readonly records: readonly OffsetRecord[]
  readonly errorOf: ErrorOf
}

function rejected(error: ErrorCode): CommitPlan {
  return { records: [], errorOf: () => error }
}

/** Validates each partition for a caller that the group has accepted. */
function planCommit(state: GroupsState, group: Group | undefined, caller: OffsetsCaller, request: Commit): CommitPlan {
  const { offsetMetadataMaxBytes, recordBatchBytesMax } = state.deps.settings
  const isTooLarge = (partition: Partition): boolean => (partition.committedMetadata?.length ?? 0) > offsetMetadataMaxBytes
  const commits = request.topics.map((topic) => ({
    name: topic.name,
    topicId: topicIdOf(state, topic),
    partitions: topic.partitions.filter((partition) => !isTooLarge(partition)),
  }))
  const refusal = group?.type === 'consumer' || group?.type === 'streams' ? errorOfTargets(group, caller, commits) : ErrorCode.NONE
  if (refusal !== ErrorCode.NONE) return rejected(refusal)
  if (caller.isTransactional === true && isOutdatedRetry(state, request)) return rejected(ErrorCode.UNSUPPORTED_VERSION)
  if (awaitsCleanup(state, request.groupId, commits)) return rejected(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)

  const records = recordsOf(request, commits, state.deps.wallTime())
  if (!fitInOneBatch(records, recordBatchBytesMax)) return rejected(ErrorCode.UNKNOWN_SERVER_ERROR)
  return { records, errorOf: (partition) => (isTooLarge(partition) ? ErrorCode.OFFSET_METADATA_TOO_LARGE : ErrorCode.NONE) }
}

/** Up to release 0.6.0, `queue retry` would send retried and discarded jobs above its offset. The refusal aborts its transaction. */
function isOutdatedRetry({ offsets }: GroupsState, { groupId: group, topics }: Commit): boolean {
  if (parseCompanionGroup(group)?.role !== 'retry') return false
  return topics.some(({ name, partitions }) =>
    partitions.some((it) =>
      ignoresHandled({ group, metadata: offsets.get(group, name, it.partitionIndex)?.metadata ?? '' }, it.committedMetadata ?? ''),
    ),
  )
}

interface TopicCommit {
  readonly name: string
  readonly topicId: Uuid
  readonly partitions: readonly Partition[]
}

function errorWithoutGroup({ generationIdOrMemberEpoch, version, isTransactional = false }: OffsetsCaller): ErrorCode {
  if (generationIdOrMemberEpoch < 0) return ErrorCode.NONE
  const firstVersion = isTransactional ? txnVersionWithGroupErrors : versionThatNamesUnknownGroups
  return version >= firstVersion ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.ILLEGAL_GENERATION
}

/** Older request versions have no topic id. The topic's current id is used, so that the offset does not outlive the topic. */
function topicIdOf({ deps }: GroupsState, { name, topicId }: Topic): Uuid {
  return topicId === NO_UUID ? (deps.topics.byName(name)?.id ?? NO_UUID) : topicId
}

function errorOfTargets(group: Group, caller: OffsetsCaller, topics: readonly TopicCommit[]): ErrorCode {
  for (const { name: topic, topicId, partitions } of topics) {
    for (const { partitionIndex: partition } of partitions) {
      const error = group.commitError(caller, { topic, topicId, partition })
      if (error !== ErrorCode.NONE) return error
    }
  }
  return ErrorCode.NONE
}

function recordsOf({ groupId, retentionTimeMs }: Commit, topics: readonly TopicCommit[], commitTimestamp: Timestamp): OffsetRecord[] {
  const expireTimestamp = retentionTimeMs === -1 ? noTimestamp : commitTimestamp + retentionTimeMs
  const records: OffsetRecord[] = []
  for (const { name: topic, topicId, partitions } of topics) {
    for (const { partitionIndex: partition, committedOffset: offset, committedLeaderEpoch: leaderEpoch, committedMetadata } of partitions) {
      records.push({
        type: 'offsetCommit',
        key: { group: groupId, topic, partition },
        value: { offset, leaderEpoch, metadata: committedMetadata ?? '', commitTimestamp, expireTimestamp, topicId },
      })
    }
  }
  return records
}

function respond(result: ResultBuilder, { ticket, request }: TicketedCommand<'offsetCommit'>, errorOf: ErrorOf): void {
  result.respond(ticket, { api: 'offsetCommit', response: { topics: resultsOf(request.topics, errorOf) } })
}

function resultsOf(topics: readonly Topic[], errorOf: ErrorOf) {
  return topics.map(({ name, topicId, partitions }) => ({
    name,
    topicId,
    partitions: partitions.map((partition) => ({ partitionIndex: partition.partitionIndex, errorCode: errorOf(partition) })),
  }))
}
