import { assert } from '../../../../base/assert.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { consumerProtocolType } from '../../classic/group-metadata.ts'
import { type LeavingMember, leavingMembers, respondToLeave } from '../../classic/leave.ts'
import { pendingResponse, refuseSync } from '../../classic/responses.ts'
import type { GroupRequest } from '../../commands.ts'
import type { ResultBuilder, TicketedCommand } from '../../result-builder.ts'
import { type GroupsState, reportRemoval } from '../../state.ts'
import type { ConsumerGroup } from '../consumer-group.ts'
import type { ConsumerMember } from '../consumer-member.ts'
import { GroupDraft } from '../group-draft.ts'
import { fenceMembers } from '../membership.ts'
import { renewSession } from '../sessions.ts'
import { maybeBumpGroupEpoch } from '../subscriptions.ts'
import { maybeAssign } from '../target-assignment.ts'
import { assignmentBytes, classicOf, protocolOf, withoutEpochs } from './assignment.ts'
import { join } from './join.ts'
import { hasToRejoin, memberInGeneration, memberOf } from './members.ts'
import { awaitJoin, cancelSyncDeadline } from './timeouts.ts'

/** The state machine calls the handlers in this file only for a consumer group with members. */
function groupOf(state: GroupsState, groupId: string): ConsumerGroup {
  const group = state.groups.get(groupId)
  assert(group?.type === 'consumer', `${groupId} is not a consumer group`)
  return group
}

/** JoinGroup 0 to 9. The response is never deferred, because the assignment does not depend on other members rejoining. */
export function joinAsClassicMember(state: GroupsState, result: ResultBuilder, command: TicketedCommand<'joinGroup'>): void {
  join(state, result, groupOf(state, command.request.groupId), command)
}

/** LeaveGroup 0 to 5. Each member gets its own error code. */
export function leaveAsClassicMember(state: GroupsState, result: ResultBuilder, command: TicketedCommand<'leaveGroup'>): void {
  leave(state, result, groupOf(state, command.request.groupId), command)
}

/** Heartbeat 0 to 4. A heartbeat that returns REBALANCE_IN_PROGRESS still renews the session. */
export function heartbeatOfClassicMember(
  state: GroupsState,
  result: ResultBuilder,
  { ticket, request }: TicketedCommand<'heartbeat'>,
): void {
  const errorCode = handleHeartbeat(state, result, groupOf(state, request.groupId), request)
  result.respond(ticket, { api: 'heartbeat', response: { errorCode } })
}

function handleHeartbeat(state: GroupsState, result: ResultBuilder, group: ConsumerGroup, request: GroupRequest<'heartbeat'>): ErrorCode {
  const member = memberInGeneration(group, request)
  if (typeof member === 'number') return member
  renewSession(state, result, group.groupId, member)
  if (!hasToRejoin(group, member) && member.memberEpoch >= refreshTargetAssignment(state, result, group)) return ErrorCode.NONE
  awaitJoin(state, result, group.groupId, member)
  return ErrorCode.REBALANCE_IN_PROGRESS
}

/**
 * Updates the target assignment of a group that has only classic members, and returns the assignment epoch. Normally consumer-protocol
 * heartbeats do this. Without it, new partitions and those of departed members would stay unassigned until a member rejoined for another
 * reason, as they do in Kafka 4.3.
 */
function refreshTargetAssignment(state: GroupsState, result: ResultBuilder, group: ConsumerGroup): number {
  if (group.classicMemberCount < group.members.size) return group.assignmentEpoch
  const draft = new GroupDraft(state, result, group)
  maybeBumpGroupEpoch(draft, false)
  maybeAssign(draft)
  return draft.assignmentEpoch
}

/**
 * SyncGroup 0 to 5. Returns the member's assignment as a ConsumerProtocolAssignment. No member is the leader, so assignments in the request
 * are ignored.
 */
export function syncAsClassicMember(state: GroupsState, result: ResultBuilder, command: TicketedCommand<'syncGroup'>): void {
  const { request, ticket } = command
  const group = groupOf(state, request.groupId)
  const member = memberToSync(state, result, group, request)
  if (typeof member === 'number') return refuseSync(result, pendingResponse(command), member)
  cancelSyncDeadline(state, group.groupId, member.memberId)
  renewSession(state, result, group.groupId, member)
  const { protocolType, protocolName } = request
  const assignment = assignmentBytes(state.deps.topics, withoutEpochs(member.assigned), protocolOf(classicOf(member)).metadata)
  result.respond(ticket, { api: 'syncGroup', response: { errorCode: ErrorCode.NONE, protocolType, protocolName, assignment } })
}

function memberToSync(
  state: GroupsState,
  result: ResultBuilder,
  group: ConsumerGroup,
  request: GroupRequest<'syncGroup'>,
): ConsumerMember | ErrorCode {
  const member = memberInGeneration(group, request)
  if (typeof member === 'number') return member
  const { protocolType, protocolName } = request
  if (protocolType !== null && protocolType !== consumerProtocolType) return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
  if (protocolName !== null && protocolName !== protocolOf(classicOf(member)).name) return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
  // A member that must revoke partitions syncs first, to learn which ones it keeps
  if (member.memberEpoch >= group.assignmentEpoch || member.state === 'unrevoked') return member
  awaitJoin(state, result, group.groupId, member)
  return ErrorCode.REBALANCE_IN_PROGRESS
}

/**
 * LeaveGroup for a consumer group (GroupMetadataManager.classicGroupLeaveToConsumerGroup). It applies to members of both protocols, because
 * admin clients remove members with this request. A static member may be named by its instance id alone.
 */
function leave(state: GroupsState, result: ResultBuilder, group: ConsumerGroup, command: TicketedCommand<'leaveGroup'>): void {
  const removed = new Set<string>()
  const members = leavingMembers(command).map((leaver) => {
    const member = memberToLeave(group, leaver)
    if (typeof member === 'number') return { ...leaver, errorCode: member }
    removed.add(member.memberId)
    return { ...leaver, errorCode: ErrorCode.NONE }
  })
  respondToLeave(result, command, { errorCode: ErrorCode.NONE, members })
  for (const memberId of removed) reportRemoval(state, group.groupId, memberId, 'left')
  if (removed.size > 0) fenceMembers(state, result, group, removed)
}

function memberToLeave(group: ConsumerGroup, { memberId, groupInstanceId }: LeavingMember): ConsumerMember | ErrorCode {
  const instance = groupInstanceId === null ? undefined : group.staticMemberId(groupInstanceId)
  return memberOf(group, { memberId: memberId === '' && instance !== undefined ? instance : memberId, groupInstanceId })
}
