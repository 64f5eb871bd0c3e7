import type { Uuid } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { GroupRequest, GroupResponse } from '../commands.ts'
import { fitInOneBatch } from '../offsets/record-size.ts'
import { ResultBuilder, type TicketedCommand } from '../result-builder.ts'
import { type GroupsState, reportRemoval } from '../state.ts'
import { cancelClassicTimeouts } from './classic/timeouts.ts'
import {
  type ConsumerMember,
  joinEpoch,
  leaveEpoch,
  type OwnedPartitions,
  staticLeaveEpoch,
  updatedMember,
  usesClassicProtocol,
} from './consumer-member.ts'
import { heartbeatRefusal } from './heartbeat-validation.ts'
import { fenceMembers, leaveTemporarily, notConsumerGroup, resolveSender } from './membership.ts'
import { isSamePartitions, maybeReconcile } from './reconcile.ts'
import { isRefusal, type Refusal, refusal } from './refusal.ts'
import { renewSession } from './sessions.ts'
import { existingMember } from './static-members.ts'
import { maybeBumpGroupEpoch, saveMember } from './subscriptions.ts'
import { maybeAssign } from './target-assignment.ts'

type Heartbeat = TicketedCommand<'consumerGroupHeartbeat'>
type Response = GroupResponse<'consumerGroupHeartbeat'>

/** ConsumerGroupHeartbeat. The steps run, and write their records, in Kafka's order (GroupMetadataManager.consumerGroupHeartbeat). */
export function consumerGroupHeartbeat(state: GroupsState, result: ResultBuilder, command: Heartbeat): void {
  const tentative = new ResultBuilder(result.now)
  const outcome = respond(state, tentative, command)
  const response = isRefusal(outcome) ? errorResponse(outcome) : writeIfFits(state, result, tentative, command.request.groupId, outcome)
  for (const { to, reply } of tentative.replies) result.respond(to, reply)
  result.respond(command.ticket, { api: 'consumerGroupHeartbeat', response })
}

/** Writes the records if they fit in one batch. Otherwise the group is unchanged, and the next heartbeat retries. */
function writeIfFits(
  { deps, groups }: GroupsState,
  result: ResultBuilder,
  { records }: ResultBuilder,
  groupId: string,
  response: Response,
): Response {
  if (records.length === 0 || fitInOneBatch(records, deps.settings.recordBatchBytesMax)) {
    for (const record of records) result.write(record)
    return response
  }
  const group = groups.get(groupId)
  if (group?.type === 'consumer') Object.assign(group.refresh, { metadata: true, regexes: true })
  return errorResponse(refusal('UNKNOWN_SERVER_ERROR', `The records of group ${groupId} exceed max.message.bytes of the offsets topic.`))
}

function respond(state: GroupsState, result: ResultBuilder, command: Heartbeat): Response | Refusal {
  const { request, context } = command
  const invalid = heartbeatRefusal(state.deps.settings, context.version, request)
  if (invalid !== null) return invalid
  const { memberEpoch } = request
  return memberEpoch === leaveEpoch || memberEpoch === staticLeaveEpoch
    ? leave(state, result, request)
    : handleHeartbeat(state, result, command)
}

/**
 * Handles a heartbeat that is not a leave:
 *
 *  1. Create or update the member. A changed subscription or changed topics bump the group epoch.
 *  2. If the group epoch is above the assignment epoch, compute a new target assignment.
 *  3. Reconcile the member towards its target.
 */
function handleHeartbeat(state: GroupsState, result: ResultBuilder, { request, context }: Heartbeat): Response | Refusal {
  const { groupId, rebalanceTimeoutMs } = request
  const memberId = request.memberId === '' ? state.deps.entropy.uuid() : request.memberId
  const outcome = resolveSender(state, result, request, memberId)
  if (isRefusal(outcome)) return outcome
  const { draft, member } = outcome
  const { clientId, clientHost } = context
  const update = { ...request, rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? null : rebalanceTimeoutMs, clientId, clientHost }
  // A join without an assignor withdraws the preference that a static member had before its restart
  const dropsAssignor = request.memberEpoch === joinEpoch && request.serverAssignor === null && member.serverAssignor !== null
  const updated = updatedMember(dropsAssignor ? { ...member, serverAssignor: null } : member, {
    ...update,
    ...subscriptionOf(request),
    classicMemberMetadata: null,
  })
  const change = saveMember(draft, member, updated, context.topicRights)
  maybeBumpGroupEpoch(draft, change.needsTarget)
  maybeAssign(draft)
  const reconciled = maybeReconcile(draft, updated, { owned: request.topicPartitions, subscriptionChanged: change.subscription })
  // The member has switched from the classic protocol, so its join and sync deadlines no longer apply
  if (usesClassicProtocol(member)) cancelClassicTimeouts(state, groupId, memberId)
  renewSession(state, result, groupId, reconciled)
  const includesAssignment = isFullRequest(request) || !isSamePartitions(member.assigned, reconciled.assigned)
  return successResponse(
    reconciled,
    state.deps.consumerConfig(groupId).heartbeatIntervalMs,
    includesAssignment ? reconciled.assigned : null,
  )
}

/**
 * Null means "unchanged", except when a static member joins: it is a new process that states its whole subscription, and must not inherit the
 * topic names or the regular expression of the member that it replaces.
 */
function subscriptionOf({ instanceId, memberEpoch, subscribedTopicNames, subscribedTopicRegex }: GroupRequest<'consumerGroupHeartbeat'>) {
  if (instanceId === null || memberEpoch !== joinEpoch) return { subscribedTopicNames, subscribedTopicRegex }
  return { subscribedTopicNames: subscribedTopicNames ?? [], subscribedTopicRegex: subscribedTopicRegex ?? '' }
}

/** Whether this is a full request, which a member sends when it joins or has lost a response. The response then includes the assignment. */
function isFullRequest(request: GroupRequest<'consumerGroupHeartbeat'>): boolean {
  const { memberEpoch, rebalanceTimeoutMs, subscribedTopicNames, subscribedTopicRegex, topicPartitions } = request
  if (memberEpoch === joinEpoch) return true
  return rebalanceTimeoutMs !== -1 && (subscribedTopicNames !== null || subscribedTopicRegex !== null) && topicPartitions !== null
}

function successResponse(
  { memberId, memberEpoch }: ConsumerMember,
  heartbeatIntervalMs: number,
  assigned: OwnedPartitions | null,
): Response {
  return {
    errorCode: ErrorCode.NONE,
    memberId,
    memberEpoch,
    heartbeatIntervalMs,
    assignment: assigned === null ? null : { topicPartitions: topicPartitions(assigned) },
  }
}

function topicPartitions(assigned: OwnedPartitions): { topicId: Uuid; partitions: number[] }[] {
  return [...assigned].map(([topicId, partitions]) => ({ topicId, partitions: [...partitions.keys()] }))
}

/** Handles a permanent leave, or a static member's temporary leave (GroupMetadataManager.consumerGroupLeave). */
function leave(state: GroupsState, result: ResultBuilder, request: GroupRequest<'consumerGroupHeartbeat'>): Response | Refusal {
  const { groupId, memberId, memberEpoch, instanceId } = request
  const group = state.groups.get(groupId)
  if (group === undefined) return refusal('GROUP_ID_NOT_FOUND', `Group ${groupId} not found.`)
  if (group.type !== 'consumer') return notConsumerGroup(groupId)
  const member = existingMember(group, memberId, instanceId)
  if (isRefusal(member)) return member
  if (memberEpoch !== staticLeaveEpoch) reportRemoval(state, groupId, member.memberId, 'left')
  if (memberEpoch === staticLeaveEpoch) leaveTemporarily(state, result, group, member)
  else fenceMembers(state, result, group, new Set([member.memberId]))
  return { errorCode: ErrorCode.NONE, memberId, memberEpoch, heartbeatIntervalMs: 0 }
}

function errorResponse({ error, message: errorMessage }: Refusal): Response {
  return { errorCode: ErrorCode[error], errorMessage, memberEpoch: 0, heartbeatIntervalMs: 0 }
}
