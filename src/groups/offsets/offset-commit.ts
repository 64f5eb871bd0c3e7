import { NO_UUID, type Timestamp, type Uuid } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { refreshSession } from '../classic/session.ts'
import type { GroupRequest } from '../commands.ts'
import type { Group, OffsetsCaller } from '../group.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { fitInOneBatch } from './record-size.ts'

type Request = GroupRequest<'offsetCommit'>
type Topic = Request['topics'][number]
type Partition = Topic['partitions'][number]

/** The first version that returns GROUP_ID_NOT_FOUND for an unknown group. */
const versionThatNamesUnknownGroups = 9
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
  const { offsetMetadataMaxBytes, recordBatchBytesMax } = state.deps.settings
  const caller: OffsetsCaller = { ...request, version: context.version }
  const group = state.groups.get(request.groupId)
  const refusal = group === undefined ? errorWithoutGroup(caller) : group.commitError(caller, null)
  if (refusal !== ErrorCode.NONE) return respond(result, command, () => refusal)
  if (group?.type === 'classic') refreshSession(state, result, group, request.memberId)

  const isTooLarge = (partition: Partition): boolean => (partition.committedMetadata?.length ?? 0) > offsetMetadataMaxBytes
  const commits = request.topics.map((topic) => ({
    name: topic.name,
    topicId: topicIdOf(state, topic),
    partitions: topic.partitions.filter((partition) => !isTooLarge(partition)),
  }))
  const targetRefusal = group?.type === 'consumer' ? errorOfTargets(group, caller, commits) : ErrorCode.NONE
  if (targetRefusal !== ErrorCode.NONE) return respond(result, command, () => targetRefusal)

  const records = recordsOf(request, commits, state.deps.wallTime())
  if (!fitInOneBatch(records, recordBatchBytesMax)) return respond(result, command, () => ErrorCode.UNKNOWN_SERVER_ERROR)
  for (const record of records) result.write(record)
  respond(result, command, (partition) => (isTooLarge(partition) ? ErrorCode.OFFSET_METADATA_TOO_LARGE : ErrorCode.NONE))
}

interface TopicCommit {
  readonly name: string
  readonly topicId: Uuid
  readonly partitions: readonly Partition[]
}

function errorWithoutGroup({ generationIdOrMemberEpoch, version }: OffsetsCaller): ErrorCode {
  if (generationIdOrMemberEpoch < 0) return ErrorCode.NONE
  return version >= versionThatNamesUnknownGroups ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.ILLEGAL_GENERATION
}

/** Requests before version 10 have no topic id. The topic's current id is used, so that the offset does not outlive the topic. */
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

function recordsOf({ groupId, retentionTimeMs }: Request, topics: readonly TopicCommit[], commitTimestamp: Timestamp): GroupRecord[] {
  const expireTimestamp = retentionTimeMs === -1 ? noTimestamp : commitTimestamp + retentionTimeMs
  const records: GroupRecord[] = []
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

function respond(
  result: ResultBuilder,
  { ticket, request }: TicketedCommand<'offsetCommit'>,
  errorOf: (partition: Partition) => ErrorCode,
): void {
  const topics = request.topics.map(({ name, topicId, partitions }) => ({
    name,
    topicId,
    partitions: partitions.map((partition) => ({ partitionIndex: partition.partitionIndex, errorCode: errorOf(partition) })),
  }))
  result.respond(ticket, { api: 'offsetCommit', response: { topics } })
}
