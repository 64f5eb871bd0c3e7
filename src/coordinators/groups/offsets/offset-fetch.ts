import { type Millis, NO_EPOCH, NO_OFFSET, NO_UUID, type Uuid } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { GroupRequest, GroupResponse } from '../commands.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { type CommittedOffset, isOfAnotherTopic, type TopicOffsets } from './topic-offsets.ts'

type RequestedGroup = GroupRequest<'offsetFetch'>['groups'][number]
type RequestedTopic = NonNullable<RequestedGroup['topics']>[number]
type GroupResult = NonNullable<GroupResponse<'offsetFetch'>['groups']>[number]
type TopicResult = NonNullable<GroupResult['topics']>[number]
type PartitionResult = NonNullable<TopicResult['partitions']>[number]

/** How long a restore may take from staging its offsets until this coordinator sees the topic, without any consumer missing them. */
const restoreWaitMs: Millis = 30_000

/**
 * OffsetFetch, in the shape of versions 8 to 10. A missing offset is -1 without an error, also for an unknown group. Only a coordinator
 * that has loaded the whole log responds, and the host holds the response until all records it depends on are committed.
 *
 * Group errors come from member validation (UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH, …). A partition gets UNSTABLE_OFFSET_COMMIT if
 * `requireStable` is set and an open transaction has an offset for it.
 *
 * An offset of a deleted topic is not returned for a new topic with the same name. The topic id comes from the request (version 10) or from
 * the cluster metadata. That metadata is never older than the metadata that accepted a stored offset, because this broker learned of its
 * leadership from the same metadata log.
 */
export function offsetFetch(state: GroupsState, result: ResultBuilder, { ticket, request }: TicketedCommand<'offsetFetch'>): void {
  const groups = request.groups.map((group) => fetchGroup(state, group, request.requireStable))
  result.respond(ticket, { api: 'offsetFetch', response: { groups } })
}

function fetchGroup(state: GroupsState, request: RequestedGroup, requireStable: boolean): GroupResult {
  const { groupId, memberId, memberEpoch, topics } = request
  const error = state.groups.get(groupId)?.fetchError(memberId, memberEpoch) ?? ErrorCode.GROUP_ID_NOT_FOUND
  const exists = error !== ErrorCode.GROUP_ID_NOT_FOUND
  if (exists && error !== ErrorCode.NONE) return { groupId, topics: [], errorCode: error }
  if (topics !== null && awaitsRestore(state, groupId, topics))
    return { groupId, topics: [], errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }
  const context = { state, groupId, requireStable, offsets: exists ? state.offsets.topicsOf(groupId) : new Map<string, TopicOffsets>() }
  return {
    groupId,
    topics: topics === null ? allTopics(context) : topics.map((topic) => requestedPartitions(context, topic)),
    errorCode: ErrorCode.NONE,
  }
}

/** A consumer can learn of a restored topic before its coordinator does. Without its offset, it would reset its position and skip records. */
function awaitsRestore(state: GroupsState, groupId: string, topics: readonly RequestedTopic[]): boolean {
  for (const { key, value } of state.offsets.kept.ofGroup(groupId)) {
    if (!value.isStaged || !topics.some((it) => it.name === value.topic)) continue
    const currentId = currentTopicId(state, value.topic)
    // The topic exists, but its offsets need more than one batch.
    if (currentId === key.topicId) return true
    if (currentId === value.replacedTopicId && Math.abs(state.deps.wallTime() - value.keptAt) < restoreWaitMs) return true
  }
  return false
}

interface FetchContext {
  readonly state: GroupsState
  readonly groupId: string
  readonly requireStable: boolean
  readonly offsets: ReadonlyMap<string, TopicOffsets>
}

function allTopics(context: FetchContext): TopicResult[] {
  const results: TopicResult[] = []
  for (const [name, offsets] of context.offsets) {
    const topicId = currentTopicId(context.state, name)
    const partitions: PartitionResult[] = []
    for (const [partition, committed] of offsets.entries()) {
      if (!isOfAnotherTopic(committed, topicId)) partitions.push(partitionResult(context, name, partition, committed))
    }
    if (partitions.length > 0) results.push({ name, topicId, partitions })
  }
  return results
}

function requestedPartitions(context: FetchContext, { name, topicId, partitionIndexes }: RequestedTopic): TopicResult {
  const offsets = context.offsets.get(name)
  const requestedId = topicId === NO_UUID ? currentTopicId(context.state, name) : topicId
  const partitions = partitionIndexes.map((partition) => {
    const committed = offsets?.get(partition) ?? null
    const counts = committed !== null && !isOfAnotherTopic(committed, requestedId)
    return partitionResult(context, name, partition, counts ? committed : null)
  })
  return { name, topicId, partitions }
}

function currentTopicId({ deps }: GroupsState, name: string): Uuid {
  return deps.topics.byName(name)?.id ?? NO_UUID
}

function partitionResult(
  { state, groupId, requireStable }: FetchContext,
  topic: string,
  partition: number,
  committed: CommittedOffset | null,
): PartitionResult {
  if (requireStable && state.offsets.isPending(groupId, topic, partition)) return none(partition, ErrorCode.UNSTABLE_OFFSET_COMMIT)
  if (committed === null) {
    // A lag monitor can ask for every topic, and must not see offsets in those that the group does not read.
    const isLost =
      state.deps.movedGroups?.isSwitchedTopic(topic) === true &&
      state.groups.get(groupId)?.isSubscribedTo(topic) === true &&
      state.deps.movedGroups.onMissingOffset(groupId, topic) === 'start'
    return { ...none(partition, ErrorCode.NONE), committedOffset: isLost ? 0 : NO_OFFSET }
  }
  const { offset: committedOffset, leaderEpoch: committedLeaderEpoch, metadata } = committed
  return { partitionIndex: partition, committedOffset, committedLeaderEpoch, metadata, errorCode: ErrorCode.NONE }
}

function none(partitionIndex: number, errorCode: ErrorCode): PartitionResult {
  return { partitionIndex, committedOffset: NO_OFFSET, committedLeaderEpoch: NO_EPOCH, metadata: '', errorCode }
}
