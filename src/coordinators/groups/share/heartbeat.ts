import { sameList } from '../../../base/lists.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ApiReplyOf, GroupRequest } from '../commands.ts'
import { joinEpoch, leaveEpoch } from '../consumer/consumer-member.ts'
import { isBlank } from '../consumer/heartbeat-validation.ts'
import { isRefusal, type Refusal, refusal, unknownMember } from '../consumer/refusal.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupsState, GroupTopics } from '../state.ts'
import { findShareGroup } from './describe.ts'
import { isSameAssignment, noRebalance, type Rebalance, rebalance } from './rebalance.ts'
import { currentAssignmentRecord, memberRecord, topicPartitionsOf } from './records.ts'
import { removeMember, renewShareSession } from './sessions.ts'
import { ShareGroup } from './share-group.ts'
import { newShareMember, noAssignment, type ShareMember } from './share-member.ts'
import { writeAndStart } from './state-change.ts'

type Heartbeat = TicketedCommand<'shareGroupHeartbeat'>
type Request = GroupRequest<'shareGroupHeartbeat'>
type Reply = ApiReplyOf<'shareGroupHeartbeat'>

const api = 'shareGroupHeartbeat'
/** The length of a UUID in its long form (KafkaApis.isMemberIdValid). */
const memberIdLengthMax = 36
const pendingHeartbeatIntervalMsMin = 50

/** ShareGroupHeartbeat, with Kafka's order of checks and records (GroupMetadataManager.shareGroupHeartbeat). */
export function shareGroupHeartbeat(state: GroupsState, result: ResultBuilder, command: Heartbeat): void {
  const outcome = respond(state, result, command)
  if (!isRefusal(outcome)) return result.respond(command.ticket, outcome)
  const response = { errorCode: ErrorCode[outcome.error], errorMessage: outcome.message, memberEpoch: 0, heartbeatIntervalMs: 0 }
  result.respond(command.ticket, { api, response })
}

function respond(state: GroupsState, result: ResultBuilder, command: Heartbeat): Reply | Refusal {
  const { request } = command
  if (request.memberId === '' || request.memberId.length > memberIdLengthMax) return refusal('INVALID_REQUEST')
  const invalid = invalidField(request)
  if (invalid !== null) return refusal('INVALID_REQUEST', invalid)
  if (request.memberEpoch === leaveEpoch) return leave(state, result, request)
  const group = state.groups.has(request.groupId) ? findShareGroup(state, request.groupId) : createGroup(request)
  if (isRefusal(group)) return group
  const member = resolveSender(state, group, request)
  return isRefusal(member) ? member : handleHeartbeat(state, result, command, group, member)
}

function invalidField({ groupId, memberId, memberEpoch, rackId, subscribedTopicNames }: Request): string | null {
  if (isBlank(memberId)) return "MemberId can't be empty."
  if (isBlank(groupId)) return "GroupId can't be empty."
  if (rackId !== null && isBlank(rackId)) return "RackId can't be empty."
  if (memberEpoch === joinEpoch && (subscribedTopicNames ?? []).length === 0) return 'SubscribedTopicNames must be set in first request.'
  return memberEpoch < leaveEpoch ? 'MemberEpoch is invalid.' : null
}

function createGroup({ groupId, memberEpoch }: Request): ShareGroup | Refusal {
  return memberEpoch === joinEpoch ? new ShareGroup(groupId) : refusal('GROUP_ID_NOT_FOUND', `Share group ${groupId} not found.`)
}

function resolveSender({ deps }: GroupsState, group: ShareGroup, { groupId, memberId, memberEpoch }: Request): ShareMember | Refusal {
  const member = group.members.get(memberId)
  if (member !== undefined) return epochRefusal(member, memberEpoch) ?? member
  const { maxSize } = deps.shareConfig(groupId)
  if (group.members.size >= maxSize) {
    return refusal('GROUP_MAX_SIZE_REACHED', `The share group has reached its maximum capacity of ${maxSize} members.`)
  }
  return memberEpoch === joinEpoch ? newShareMember(memberId) : unknownMember(groupId, memberId)
}

/** The previous epoch is accepted, because the response with the current one may have been lost. */
function epochRefusal({ memberEpoch, previousMemberEpoch }: ShareMember, received: number): Refusal | null {
  if (received === joinEpoch || received === memberEpoch || received === previousMemberEpoch) return null
  const known = `member epoch (${received}) than the one known by the group coordinator (${memberEpoch})`
  const mismatch =
    received > memberEpoch
      ? `greater ${known}`
      : `smaller ${known}, and it does not match the previous member epoch (${previousMemberEpoch})`
  return refusal('FENCED_MEMBER_EPOCH', `The share group member has a ${mismatch}. The member must abandon all its partitions and rejoin.`)
}

function handleHeartbeat(
  state: GroupsState,
  result: ResultBuilder,
  command: Heartbeat,
  group: ShareGroup,
  before: ShareMember,
): Reply | Refusal {
  const { deps } = state
  const { request } = command
  const { groupId, memberId } = request
  const updated = updatedMember(before, command)
  const resubscribed = !sameList(before.subscribedTopicNames, updated.subscribedTopicNames)
  const plan = group.isUpToDate && !resubscribed ? noRebalance(group) : rebalance(deps, result.now, group, updated, resubscribed)
  const member = reconciled(deps.topics, updated, plan, resubscribed)
  const records = [
    ...(updated === before ? [] : [memberRecord(groupId, updated)]),
    ...plan.records,
    ...(member === updated ? [] : [currentAssignmentRecord(groupId, member)]),
  ]
  const refused = writeAndStart(state, result, group, records, plan.change)
  if (refused !== null) return refused
  group.isUpToDate = plan.isComplete
  group.incompleteSince = plan.isComplete ? null : (group.incompleteSince ?? result.now)
  // A member that awaits its first partitions asks again soon, and less often the longer that takes
  const pendingMs = group.incompleteSince === null || member.assigned.size > 0 ? Infinity : result.now - group.incompleteSince
  const pendingIntervalMs = Math.max(pendingHeartbeatIntervalMsMin, Math.floor(pendingMs / 4))
  renewShareSession(state, result, groupId, memberId)
  // A member that sends its previous epoch has missed a response, and with it an assignment
  const sendsAssignment =
    request.subscribedTopicNames !== null ||
    request.memberEpoch !== before.memberEpoch ||
    !isSameAssignment(before.assigned, member.assigned)
  const response = {
    errorCode: ErrorCode.NONE,
    memberId,
    memberEpoch: member.memberEpoch,
    heartbeatIntervalMs: Math.min(deps.shareConfig(groupId).heartbeatIntervalMs, pendingIntervalMs),
    assignment: sendsAssignment ? { topicPartitions: topicPartitionsOf(member.assigned) } : null,
  }
  return plan.change === null ? { api, response } : { api, response, stateChanges: [plan.change] }
}

/** Returns the same object if the request changes nothing. A null field is unchanged. */
function updatedMember(member: ShareMember, { request, context: { clientId, clientHost } }: Heartbeat): ShareMember {
  const rackId = request.rackId ?? member.rackId
  const names = request.subscribedTopicNames === null ? member.subscribedTopicNames : [...new Set(request.subscribedTopicNames)].sort()
  const isSameClient = rackId === member.rackId && clientId === member.clientId && clientHost === member.clientHost
  if (isSameClient && sameList(names, member.subscribedTopicNames)) return member
  return { ...member, rackId, clientId, clientHost, subscribedTopicNames: names }
}

/** Moves the member to its target, without the topics that it no longer subscribes to (ShareGroupAssignmentBuilder). */
function reconciled(topics: GroupTopics, member: ShareMember, plan: Rebalance, resubscribed: boolean): ShareMember {
  const isBehind = member.memberEpoch !== plan.assignmentEpoch
  if (!isBehind && !resubscribed && plan.records.length === 0) return member
  const subscribed = new Set(member.subscribedTopicNames.map((name) => topics.byName(name)?.id))
  const assigned = new Map([...(plan.targets.get(member.memberId) ?? noAssignment)].filter(([topicId]) => subscribed.has(topicId)))
  if (isBehind) return { ...member, assigned, memberEpoch: plan.assignmentEpoch, previousMemberEpoch: member.memberEpoch }
  return isSameAssignment(assigned, member.assigned) ? member : { ...member, assigned }
}

function leave(state: GroupsState, result: ResultBuilder, { groupId, memberId, memberEpoch }: Request): Reply | Refusal {
  const group = findShareGroup(state, groupId)
  if (isRefusal(group)) return group
  if (!group.members.has(memberId)) return unknownMember(groupId, memberId)
  removeMember(state, result, group, memberId, 'left')
  return { api, response: { errorCode: ErrorCode.NONE, memberId, memberEpoch, heartbeatIntervalMs: 0 } }
}
