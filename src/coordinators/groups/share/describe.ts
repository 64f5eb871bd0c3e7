import { NO_EPOCH, NO_OFFSET } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { GroupResponse } from '../commands.ts'
import { named, undescribed } from '../consumer/describe.ts'
import { isRefusal, type Refusal, refusal } from '../consumer/refusal.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import type { ShareGroup } from './share-group.ts'

export function findShareGroup({ groups }: GroupsState, groupId: string): ShareGroup | Refusal {
  const group = groups.get(groupId)
  if (group?.type === 'share') return group
  return refusal('GROUP_ID_NOT_FOUND', group === undefined ? `Group ${groupId} not found.` : `Group ${groupId} is not a share group.`)
}

/** ShareGroupDescribe. A group of another type gets GROUP_ID_NOT_FOUND. */
export function shareGroupDescribe(
  state: GroupsState,
  result: ResultBuilder,
  { ticket, request }: TicketedCommand<'shareGroupDescribe'>,
): void {
  const groups = request.groupIds.map((groupId) => describe(state, groupId))
  result.respond(ticket, { api: 'shareGroupDescribe', response: { groups } })
}

function describe(state: GroupsState, groupId: string): GroupResponse<'shareGroupDescribe'>['groups'][number] {
  const group = findShareGroup(state, groupId)
  if (isRefusal(group)) return undescribed(groupId, ErrorCode[group.error], group.message)
  const members = [...group.members.values()].map(
    ({ memberId, rackId, memberEpoch, clientId, clientHost, subscribedTopicNames, assigned }) => {
      const assignment = { topicPartitions: named(state.deps.topics, assigned, (partitions) => partitions) }
      return { memberId, rackId, memberEpoch, clientId, clientHost, subscribedTopicNames, assignment }
    },
  )
  const { stateName: groupState, groupEpoch, assignmentEpoch } = group
  return { errorCode: ErrorCode.NONE, groupId, groupState, groupEpoch, assignmentEpoch, assignorName: 'simple', members }
}

/**
 * The first step of DescribeShareGroupOffsets for all topics: lists the initialized partitions. The handler adds their offsets. As in
 * Kafka, an unknown group has no partitions and no error.
 */
export function listSharePartitions(
  state: GroupsState,
  result: ResultBuilder,
  command: TicketedCommand<'describeShareGroupOffsets'>,
): void {
  const groups = command.request.groups.map(({ groupId }) => {
    const group = findShareGroup(state, groupId)
    const initialized = isRefusal(group) ? [] : named(state.deps.topics, group.statePartitions.initialized, (it) => it.partitions)
    const topics = initialized.map((topic) => ({
      ...topic,
      partitions: topic.partitions.map((partitionIndex) => ({
        partitionIndex,
        startOffset: NO_OFFSET,
        leaderEpoch: NO_EPOCH,
        errorCode: ErrorCode.NONE,
      })),
    }))
    return { groupId, topics, errorCode: ErrorCode.NONE }
  })
  result.respond(command.ticket, { api: 'describeShareGroupOffsets', response: { groups } })
}
