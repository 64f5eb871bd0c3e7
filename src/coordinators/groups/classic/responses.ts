import { ErrorCode } from '../../../protocol/errors.ts'
import type { GroupResponse } from '../commands.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { ClassicGroup } from './classic-group.ts'
import { type ClassicMember, noBytes, type PendingResponse } from './classic-member.ts'
import type { GroupMetadata } from './group-metadata.ts'

type JoinResponse = GroupResponse<'joinGroup'>

/** The first JoinGroup version with a nullable protocol name. Older versions use ''. */
const versionOfNullProtocol = 7
/** The empty member id. In a response, it makes the client rejoin as a new member. */
export const noMemberId = ''
const noGeneration = -1
const noLeader = ''

export function pendingResponse({
  ticket,
  context,
}: Pick<TicketedCommand<'joinGroup' | 'syncGroup'>, 'ticket' | 'context'>): PendingResponse {
  return { ticket, version: context.version }
}

/** `protocolName` is '' in every version, as it is for most errors in Kafka. */
export function refuseJoin(result: ResultBuilder, to: PendingResponse, errorCode: ErrorCode, memberId: string): void {
  result.respond(to.ticket, {
    api: 'joinGroup',
    response: { errorCode, generationId: noGeneration, protocolName: '', leader: noLeader, memberId, members: [] },
  })
}

/** Rejects a fenced or unknown member. As in Kafka, `protocolName` is null in the versions that allow it. */
export function refuseMember(result: ResultBuilder, to: PendingResponse, errorCode: ErrorCode, memberId: string): void {
  const protocolName = to.version >= versionOfNullProtocol ? null : ''
  result.respond(to.ticket, {
    api: 'joinGroup',
    response: { errorCode, generationId: noGeneration, protocolName, leader: noLeader, memberId, members: [] },
  })
}

interface JoinResult {
  readonly memberId: string
  readonly leader: string | null
  /** Sent to the leader only. */
  readonly members?: JoinResponse['members']
  readonly skipAssignment?: boolean
}

/** Responds with the generation in `metadata`. */
export function respondToJoin(
  result: ResultBuilder,
  to: PendingResponse,
  metadata: GroupMetadata,
  { memberId, leader, members, skipAssignment }: JoinResult,
): void {
  const { generation, protocol, protocolType } = metadata
  result.respond(to.ticket, {
    api: 'joinGroup',
    response: {
      errorCode: ErrorCode.NONE,
      generationId: generation,
      protocolType,
      protocolName: protocol ?? (to.version >= versionOfNullProtocol ? null : ''),
      leader: leader ?? noLeader,
      memberId,
      members: members ?? [],
      // A leader on an older version computes the assignment again, which is harmless
      ...(skipAssignment === true ? { skipAssignment } : {}),
    },
  })
}

/** The member list for the leader, with each member's metadata for `protocol`. */
export function joinedMembers(group: ClassicGroup, protocol: string | null): JoinResponse['members'] {
  return [...group.members.all()].map((member) => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    metadata: member.metadata(protocol),
  }))
}

/** Responds to a member that repeats its JoinGroup for the current generation. */
export function respondWithCurrentGeneration(result: ResultBuilder, to: PendingResponse, group: ClassicGroup, memberId: string): void {
  const isLeader = group.state === 'CompletingRebalance' && group.isLeader(memberId)
  const members = isLeader ? joinedMembers(group, group.protocolName) : []
  respondToJoin(result, to, group.metadata, { memberId, leader: group.leaderId, members })
}

export function refuseSync(result: ResultBuilder, to: PendingResponse, errorCode: ErrorCode): void {
  result.respond(to.ticket, { api: 'syncGroup', response: { errorCode, assignment: noBytes } })
}

export function respondToSync(result: ResultBuilder, to: PendingResponse, metadata: GroupMetadata, assignment: Buffer): void {
  const { protocolType, protocol: protocolName } = metadata
  result.respond(to.ticket, { api: 'syncGroup', response: { errorCode: ErrorCode.NONE, protocolType, protocolName, assignment } })
}

/** Fails the member's pending JoinGroup and SyncGroup with `errorCode`. */
export function failPendingRequests(
  result: ResultBuilder,
  group: ClassicGroup,
  member: ClassicMember,
  errorCode: ErrorCode,
  memberId: string,
): void {
  const join = group.members.releaseJoin(member)
  if (join !== null) refuseJoin(result, join, errorCode, memberId)
  const sync = member.awaitingSync
  member.awaitingSync = null
  if (sync !== null) refuseSync(result, sync, errorCode)
}

/** Fails the pending requests of all members. Used when the group is upgraded to the consumer protocol. */
export function failAllPendingRequests(result: ResultBuilder, group: ClassicGroup, errorCode: ErrorCode): void {
  for (const member of group.members.all()) failPendingRequests(result, group, member, errorCode, member.memberId)
}
