import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { refuseSync, waitingOf } from '../../classic/answers.ts'
import { consumerProtocolType } from '../../classic/commit-rules.ts'
import type { GroupRequest } from '../../commands.ts'
import type { GroupsState } from '../../state.ts'
import type { Asked, Turn } from '../../turn.ts'
import type { ConsumerGroup } from '../consumer-group.ts'
import type { ConsumerMember } from '../consumer-member.ts'
import { GroupDraft } from '../group-draft.ts'
import { keepMember } from '../sessions.ts'
import { maybeBumpGroupEpoch } from '../subscribing.ts'
import { maybeAssign } from '../target-assignment.ts'

import { assignmentBytes, classicOf, protocolOf, withoutEpochs } from './assignment.ts'
import { join } from './join.ts'
import { leave } from './leave.ts'
import { hasToRejoin, memberInGeneration } from './members.ts'
import { awaitJoin, hasSynced } from './timeouts.ts'

/** The state machine calls the handlers in this file only for a consumer group with members. */
function groupOf(state: GroupsState, groupId: string): ConsumerGroup {
  const group = state.groups.get(groupId)
  assert(group?.type === 'consumer', `${groupId} is not a consumer group`)
  return group
}

/** JoinGroup 0 to 9. The response is never deferred, because the assignment does not depend on other members rejoining. */
export function joinAsClassicMember(state: GroupsState, turn: Turn, asked: Asked<'joinGroup'>): void {
  join(state, turn, groupOf(state, asked.request.groupId), asked)
}

/** LeaveGroup 0 to 5. Each member gets its own error code. */
export function leaveAsClassicMember(state: GroupsState, turn: Turn, asked: Asked<'leaveGroup'>): void {
  leave(state, turn, groupOf(state, asked.request.groupId), asked)
}

/** Heartbeat 0 to 4. A heartbeat that returns REBALANCE_IN_PROGRESS still renews the session. */
export function heartbeatOfClassicMember(state: GroupsState, turn: Turn, { ticket, request }: Asked<'heartbeat'>): void {
  const errorCode = beat(state, turn, groupOf(state, request.groupId), request)
  turn.answer(ticket, { api: 'heartbeat', response: { errorCode } })
}

function beat(state: GroupsState, turn: Turn, group: ConsumerGroup, request: GroupRequest<'heartbeat'>): ErrorCode {
  const member = memberInGeneration(group, request)
  if (typeof member === 'number') return member
  keepMember(state, turn, group.groupId, member)
  if (!hasToRejoin(group, member) && member.memberEpoch >= upToDate(state, turn, group)) return ErrorCode.NONE
  awaitJoin(state, turn, group.groupId, member)
  return ErrorCode.REBALANCE_IN_PROGRESS
}

/**
 * Updates the target assignment of a group that has only classic members, and returns the assignment epoch. Normally consumer-protocol
 * heartbeats do this. Without it, new partitions and those of departed members would stay unassigned until a member rejoined for another
 * reason, as they do in Kafka 4.3.
 */
function upToDate(state: GroupsState, turn: Turn, group: ConsumerGroup): number {
  if (group.classicMemberCount < group.members.size) return group.assignmentEpoch
  const draft = new GroupDraft(state, turn, group)
  maybeBumpGroupEpoch(draft, false)
  maybeAssign(draft)
  return draft.assignmentEpoch
}

/**
 * SyncGroup 0 to 5. Returns the member's assignment as a ConsumerProtocolAssignment. No member is the leader, so assignments in the request
 * are ignored.
 */
export function syncAsClassicMember(state: GroupsState, turn: Turn, asked: Asked<'syncGroup'>): void {
  const { request, ticket } = asked
  const group = groupOf(state, request.groupId)
  const member = memberToSync(state, turn, group, request)
  if (typeof member === 'number') return refuseSync(turn, waitingOf(asked), member)
  hasSynced(state, group.groupId, member.memberId)
  keepMember(state, turn, group.groupId, member)
  const { protocolType, protocolName } = request
  const assignment = assignmentBytes(state.world.topics, withoutEpochs(member.assigned), protocolOf(classicOf(member)).metadata)
  turn.answer(ticket, { api: 'syncGroup', response: { errorCode: ErrorCode.NONE, protocolType, protocolName, assignment } })
}

function memberToSync(
  state: GroupsState,
  turn: Turn,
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
  awaitJoin(state, turn, group.groupId, member)
  return ErrorCode.REBALANCE_IN_PROGRESS
}
