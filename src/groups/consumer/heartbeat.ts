import type { Uuid } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { GroupRequest, GroupResponse } from '../commands.ts'
import type { GroupsState } from '../state.ts'
import { fitInOneBatch } from '../offsets/record-size.ts'
import { type Asked, Turn } from '../turn.ts'
import { cancelClassicTimeouts } from './classic/timeouts.ts'
import {
  type ConsumerMember,
  joinEpoch,
  leaveEpoch,
  type OwnedPartitions,
  speaksClassic,
  staticLeaveEpoch,
  updatedMember,
} from './consumer-member.ts'
import { heartbeatRefusal } from './heartbeat-rules.ts'
import { beating, notConsumers, staticMember, unknownMember } from './joining.ts'
import { fenceMembers, leaveForAWhile } from './leaving.ts'
import { isSamePartitions } from './reconcile.ts'
import { maybeReconcile } from './reconciling.ts'
import { isRefusal, type Refusal, refusal } from './refusal.ts'
import { keepMember } from './sessions.ts'
import { maybeBumpGroupEpoch, saveMember } from './subscribing.ts'
import { maybeAssign } from './target-assignment.ts'

type Heartbeat = Asked<'consumerGroupHeartbeat'>
type Response = GroupResponse<'consumerGroupHeartbeat'>

/** ConsumerGroupHeartbeat. The steps run, and write their records, in Kafka's order (GroupMetadataManager.consumerGroupHeartbeat). */
export function consumerGroupHeartbeat(state: GroupsState, turn: Turn, asked: Heartbeat): void {
  const trial = new Turn(turn.now)
  const outcome = respond(state, trial, asked)
  const response = isRefusal(outcome) ? refused(outcome) : written(state, turn, trial, asked.request.groupId, outcome)
  for (const { to, reply } of trial.answers) turn.answer(to, reply)
  turn.answer(asked.ticket, { api: 'consumerGroupHeartbeat', response })
}

/** Writes the records if they fit in one batch. Otherwise the group is unchanged, and the next heartbeat retries. */
function written({ world, groups }: GroupsState, turn: Turn, { records }: Turn, groupId: string, response: Response): Response {
  if (records.length === 0 || fitInOneBatch(records, world.settings.recordBatchBytesMax)) {
    for (const record of records) turn.write(record)
    return response
  }
  const group = groups.get(groupId)
  if (group?.type === 'consumer') Object.assign(group.refresh, { metadata: true, regexes: true })
  return refused(refusal('UNKNOWN_SERVER_ERROR', `What is to be written of group ${groupId} is larger than a batch of records may be.`))
}

function respond(state: GroupsState, turn: Turn, asked: Heartbeat): Response | Refusal {
  const { request, context } = asked
  const invalid = heartbeatRefusal(state.world.settings, context.version, request)
  if (invalid !== null) return invalid
  const { memberEpoch } = request
  return memberEpoch === leaveEpoch || memberEpoch === staticLeaveEpoch ? leave(state, turn, request) : beat(state, turn, asked)
}

/**
 * Handles a heartbeat that is not a leave:
 *
 *  1. Create or update the member. A changed subscription or changed topics bump the group epoch.
 *  2. If the group epoch is above the assignment epoch, compute a new target assignment.
 *  3. Reconcile the member towards its target.
 */
function beat(state: GroupsState, turn: Turn, { request, context }: Heartbeat): Response | Refusal {
  const { groupId, rebalanceTimeoutMs } = request
  const memberId = request.memberId === '' ? state.world.entropy.uuid() : request.memberId
  const outcome = beating(state, turn, request, memberId)
  if (isRefusal(outcome)) return outcome
  const { draft, member } = outcome
  const { clientId, clientHost } = context
  const update = { ...request, rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? null : rebalanceTimeoutMs, clientId, clientHost }
  const updated = updatedMember(member, { ...update, ...subscriptionOf(request), classicMemberMetadata: null })
  const change = saveMember(draft, member, updated)
  maybeBumpGroupEpoch(draft, change.needsTarget)
  maybeAssign(draft)
  const reconciled = maybeReconcile(draft, updated, { owned: request.topicPartitions, subscriptionChanged: change.subscription })
  // The member has switched from the classic protocol, so its join and sync deadlines no longer apply
  if (speaksClassic(member)) cancelClassicTimeouts(state, groupId, memberId)
  keepMember(state, turn, groupId, reconciled)
  const isToBeTold = isFull(request) || !isSamePartitions(member.assigned, reconciled.assigned)
  return answered(reconciled, state.world.consumerConfig(groupId).heartbeatIntervalMs, isToBeTold ? reconciled.assigned : null)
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
function isFull(request: GroupRequest<'consumerGroupHeartbeat'>): boolean {
  const { memberEpoch, rebalanceTimeoutMs, subscribedTopicNames, subscribedTopicRegex, topicPartitions } = request
  if (memberEpoch === joinEpoch) return true
  return rebalanceTimeoutMs !== -1 && (subscribedTopicNames !== null || subscribedTopicRegex !== null) && topicPartitions !== null
}

function answered({ memberId, memberEpoch }: ConsumerMember, heartbeatIntervalMs: number, assigned: OwnedPartitions | null): Response {
  return {
    throttleTimeMs: 0,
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
function leave(state: GroupsState, turn: Turn, request: GroupRequest<'consumerGroupHeartbeat'>): Response | Refusal {
  const { groupId, memberId, memberEpoch, instanceId } = request
  const group = state.groups.get(groupId)
  if (group === undefined) return refusal('GROUP_ID_NOT_FOUND', `Group ${groupId} not found.`)
  if (group.type === 'classic') return notConsumers(groupId)
  const member =
    instanceId === null ? (group.members.get(memberId) ?? unknownMember(groupId, memberId)) : staticMember(group, instanceId, memberId)
  if (isRefusal(member)) return member
  if (memberEpoch === staticLeaveEpoch) leaveForAWhile(state, turn, group, member)
  else fenceMembers(state, turn, group, new Set([member.memberId]))
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, memberId, memberEpoch, heartbeatIntervalMs: 0 }
}

function refused({ error, message: errorMessage }: Refusal): Response {
  return { throttleTimeMs: 0, errorCode: ErrorCode[error], errorMessage, memberEpoch: 0, heartbeatIntervalMs: 0 }
}
