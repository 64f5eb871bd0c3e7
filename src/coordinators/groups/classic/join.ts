import { withOwnBytes } from '../../../base/own-bytes.ts'
import type { Entropy } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { stringBytesMax } from '../../../protocol/writer.ts'
import type { GroupRequest } from '../commands.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupSettings } from '../settings.ts'
import type { GroupsState } from '../state.ts'
import { ClassicGroup } from './classic-group.ts'
import { ClassicMember, type MemberProtocol, noBytes } from './classic-member.ts'
import type { JoinSettings } from './classic-members.ts'
import { createdMetadata, groupMetadataRecord } from './group-metadata.ts'
import { rejoinStatic } from './join-static.ts'
import { maybeCompleteJoin, rebalanceOrCompleteJoin, removeMember } from './rebalance.ts'
import { noMemberId, pendingResponse, refuseJoin, refuseMember, respondWithCurrentGeneration } from './responses.ts'
import { awaitPendingMember, renewSessionFor } from './session.ts'

type Join = TicketedCommand<'joinGroup'>

/** The first version in which a new dynamic member must rejoin with its assigned id (KIP-394). */
export const versionOfRequiredMemberId = 4
/** Before this version, the session timeout is also the rebalance timeout. */
const versionOfRebalanceTimeout = 1
/** How long a new member's first join may stay pending (GroupCoordinatorConfig.CLASSIC_GROUP_NEW_MEMBER_JOIN_TIMEOUT_MS). */
export const newMemberJoinTimeoutMs: Millis = 5 * 60_000

/**
 * JoinGroup 0 to 9. A member can join a new group, a simple group, or a group with the same protocol type and a protocol in common. The
 * response is deferred until the join phase of the rebalance completes. An empty consumer or streams group with the same id is replaced.
 */
export function joinGroup(state: GroupsState, result: ResultBuilder, command: Join): void {
  const { request } = command
  const invalid = joinError(state.deps.settings, request)
  if (invalid !== ErrorCode.NONE) return refuseJoin(result, pendingResponse(command), invalid, request.memberId)
  const group = state.groups.get(request.groupId)
  if (group?.type === 'classic') return joinTo(state, result, group, command)
  if (group !== undefined && (group.type === 'share' || !group.isEmpty)) {
    return refuseJoin(result, pendingResponse(command), ErrorCode.INCONSISTENT_GROUP_PROTOCOL, noMemberId)
  }
  if (request.memberId !== noMemberId) return refuseJoin(result, pendingResponse(command), ErrorCode.UNKNOWN_MEMBER_ID, request.memberId)
  const created = new ClassicGroup(request.groupId)
  if (group !== undefined) result.write(...group.tombstones())
  result.write(groupMetadataRecord(request.groupId, createdMetadata(state.deps.wallTime())))
  state.groups.set(request.groupId, created)
  joinTo(state, result, created, command)
}

/** Validates the request independently of the group's state. */
export function joinError(settings: GroupSettings, { groupId, sessionTimeoutMs }: GroupRequest<'joinGroup'>): ErrorCode {
  if (groupId === '') return ErrorCode.INVALID_GROUP_ID
  const { groupMinSessionTimeoutMs: minMs, groupMaxSessionTimeoutMs: maxMs } = settings
  return sessionTimeoutMs < minMs || sessionTimeoutMs > maxMs ? ErrorCode.INVALID_SESSION_TIMEOUT : ErrorCode.NONE
}

function joinTo(state: GroupsState, result: ResultBuilder, group: ClassicGroup, command: Join): void {
  const { memberId, groupInstanceId } = command.request
  // A static member that returns without its member id takes its own place
  const instance = groupInstanceId === null ? undefined : group.members.byInstance(groupInstanceId)
  if (!acceptsMember(group, instance?.memberId ?? memberId, state.deps.settings.groupMaxSize))
    return rejectOverMaxSize(state, result, group, command)
  if (memberId === noMemberId) joinAsNew(state, result, group, command)
  else joinAgain(state, result, group, command)
}

/**
 * Enforces `group.max.size` (GroupMetadataManager.acceptJoiningMember). In PreparingRebalance only rejoined members count, so a group whose
 * limit was lowered loses the members that rejoin last. In other states, existing members stay and new ones join up to the limit.
 */
function acceptsMember({ state, members }: ClassicGroup, memberId: string, sizeMax: number): boolean {
  switch (state) {
    case 'Empty':
    case 'Dead':
      return true
    case 'PreparingRebalance':
      return (members.get(memberId)?.awaitingJoin ?? null) !== null || members.awaitingJoinCount < sizeMax
    default:
      return members.has(memberId) || members.size < sizeMax
  }
}

function rejectOverMaxSize(state: GroupsState, result: ResultBuilder, group: ClassicGroup, command: Join): void {
  const { memberId } = command.request
  const member = group.members.get(memberId)
  if (member !== undefined) removeMember(state, result, group, member)
  else group.remove(memberId)
  refuseJoin(result, pendingResponse(command), ErrorCode.GROUP_MAX_SIZE_REACHED, noMemberId)
  // The rebalance may have been waiting only for this member
  maybeCompleteJoin(state, result, group)
}

function joinAsNew(state: GroupsState, result: ResultBuilder, group: ClassicGroup, command: Join): void {
  const { request, context } = command
  const { protocolType, protocols, groupInstanceId } = request
  if (!group.supportsProtocols(protocolType, protocols)) {
    return refuseJoin(result, pendingResponse(command), ErrorCode.INCONSISTENT_GROUP_PROTOCOL, noMemberId)
  }
  const memberId = newMemberId(state.deps.entropy, groupInstanceId ?? context.clientId)
  // The prefix alone may reach the protocol's string limit, so the full id can exceed it
  if (Buffer.byteLength(memberId) > stringBytesMax)
    return refuseJoin(result, pendingResponse(command), ErrorCode.INVALID_REQUEST, noMemberId)
  const instance = groupInstanceId === null ? undefined : group.members.byInstance(groupInstanceId)
  if (instance !== undefined)
    return rejoinStatic(state, result, group, { command, old: instance, newMemberId: memberId, settings: joinSettings(command) })
  if (groupInstanceId === null && context.version >= versionOfRequiredMemberId)
    return requireMemberId(state, result, group, command, memberId)
  addMember(state, result, group, command, memberId)
}

/** Formats the UUID as Java does. */
function newMemberId(entropy: Entropy, prefix: string): string {
  const hex = Buffer.from(entropy.uuid(), 'base64url').toString('hex')
  return [prefix, hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-')
}

function requireMemberId(state: GroupsState, result: ResultBuilder, group: ClassicGroup, command: Join, memberId: string): void {
  group.members.pendingJoin.add(memberId)
  awaitPendingMember(state, result.now, group.groupId, memberId, command.request.sessionTimeoutMs)
  refuseJoin(result, pendingResponse(command), ErrorCode.MEMBER_ID_REQUIRED, memberId)
}

/** The member's settings from the request. */
export function joinSettings({ request, context }: Join): JoinSettings {
  const { sessionTimeoutMs } = request
  const rebalanceTimeoutMs = context.version >= versionOfRebalanceTimeout ? request.rebalanceTimeoutMs : sessionTimeoutMs
  const protocols = request.protocols.map(({ name, metadata }) => ({ name, metadata }))
  return { protocols: withOwnBytes(protocols), rebalanceTimeoutMs, sessionTimeoutMs }
}

function addMember(state: GroupsState, result: ResultBuilder, group: ClassicGroup, command: Join, memberId: string): void {
  const { request, context } = command
  const { clientId, clientHost } = context
  const settings = joinSettings(command)
  const member = new ClassicMember({
    memberId,
    groupInstanceId: request.groupInstanceId,
    clientId,
    clientHost,
    ...settings,
    assignment: noBytes,
  })
  member.isNew = true
  if (group.initialJoin !== null) group.newMemberAdded = true
  group.add(member, request.protocolType)
  group.members.awaitJoin(member, pendingResponse(command))
  renewSessionFor(state, result.now, group.groupId, memberId, newMemberJoinTimeoutMs)
  rebalanceOrCompleteJoin(state, result, group)
}

function joinAgain(state: GroupsState, result: ResultBuilder, group: ClassicGroup, command: Join): void {
  const { memberId, groupInstanceId, protocolType, protocols } = command.request
  const to = pendingResponse(command)
  if (!group.supportsProtocols(protocolType, protocols)) return refuseJoin(result, to, ErrorCode.INCONSISTENT_GROUP_PROTOCOL, memberId)
  if (group.members.pendingJoin.has(memberId)) {
    // Only dynamic members have pending ids. Kafka returns the same error
    if (groupInstanceId !== null) return refuseJoin(result, to, ErrorCode.UNKNOWN_SERVER_ERROR, noMemberId)
    return addMember(state, result, group, command, memberId)
  }
  const unknown = group.members.validate(memberId, groupInstanceId)
  if (unknown !== ErrorCode.NONE) return refuseMember(result, to, unknown, memberId)
  const member = group.members.get(memberId)
  if (member === undefined || group.isEmpty) return refuseJoin(result, to, ErrorCode.UNKNOWN_MEMBER_ID, memberId)
  if (canKeepGeneration(group, member, protocols)) respondWithCurrentGeneration(result, to, group, memberId)
  else updateMember(state, result, group, member, command)
}

/**
 * Whether the join can be served from the current generation, whose response the member may have missed. A leader that rejoins a stable
 * group always starts a rebalance, because it may have seen changes, such as to topics, that the coordinator cannot see.
 */
function canKeepGeneration(group: ClassicGroup, member: ClassicMember, protocols: readonly MemberProtocol[]): boolean {
  if (group.state === 'PreparingRebalance' || !member.matches(protocols)) return false
  return group.state === 'CompletingRebalance' || !group.isLeader(member.memberId)
}

function updateMember(state: GroupsState, result: ResultBuilder, group: ClassicGroup, member: ClassicMember, command: Join): void {
  group.members.update(member, joinSettings(command))
  const before = group.members.awaitJoin(member, pendingResponse(command))
  // Only the latest join stays pending. The earlier one belongs to an abandoned connection, or to a client that will rejoin
  if (before !== null) refuseJoin(result, before, ErrorCode.REBALANCE_IN_PROGRESS, member.memberId)
  rebalanceOrCompleteJoin(state, result, group)
}
