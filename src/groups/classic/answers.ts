import { ErrorCode } from '../../protocol/errors.ts'
import type { GroupResponse } from '../commands.ts'
import type { Asked, Turn } from '../turn.ts'
import type { ClassicGroup } from './classic-group.ts'
import { type ClassicMember, noBytes, type Waiting } from './classic-member.ts'
import type { GroupMetadata } from './group-metadata.ts'

type JoinResponse = GroupResponse<'joinGroup'>

/** The first JoinGroup version with a nullable protocol name. Older versions use ''. */
const versionOfNullProtocol = 7
/** The empty member id. In a response, it makes the client rejoin as a new member. */
export const noMemberId = ''
const noGeneration = -1
const noLeader = ''

export function waitingOf({ ticket, context }: Pick<Asked<'joinGroup' | 'syncGroup'>, 'ticket' | 'context'>): Waiting {
  return { ticket, version: context.version }
}

/** `protocolName` is '' in every version, as it is for most errors in Kafka. */
export function refuseJoin(turn: Turn, to: Waiting, errorCode: ErrorCode, memberId: string): void {
  turn.answer(to.ticket, {
    api: 'joinGroup',
    response: { errorCode, generationId: noGeneration, protocolName: '', leader: noLeader, memberId, members: [] },
  })
}

/** Rejects a fenced or unknown member. As in Kafka, `protocolName` is null in the versions that allow it. */
export function refuseMember(turn: Turn, to: Waiting, errorCode: ErrorCode, memberId: string): void {
  const protocolName = to.version >= versionOfNullProtocol ? null : ''
  turn.answer(to.ticket, {
    api: 'joinGroup',
    response: { errorCode, generationId: noGeneration, protocolName, leader: noLeader, memberId, members: [] },
  })
}

interface JoinAnswer {
  readonly memberId: string
  readonly leader: string | null
  /** Sent to the leader only. */
  readonly members?: JoinResponse['members']
  readonly skipAssignment?: boolean
}

/** Responds with the generation in `metadata`. */
export function answerJoin(
  turn: Turn,
  to: Waiting,
  metadata: GroupMetadata,
  { memberId, leader, members, skipAssignment }: JoinAnswer,
): void {
  const { generation, protocol, protocolType } = metadata
  turn.answer(to.ticket, {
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
export function answerPresentGeneration(turn: Turn, to: Waiting, group: ClassicGroup, memberId: string): void {
  const isLeader = group.state === 'CompletingRebalance' && group.isLeader(memberId)
  const members = isLeader ? joinedMembers(group, group.protocolName) : []
  answerJoin(turn, to, group.metadata, { memberId, leader: group.leaderId, members })
}

export function refuseSync(turn: Turn, to: Waiting, errorCode: ErrorCode): void {
  turn.answer(to.ticket, { api: 'syncGroup', response: { errorCode, assignment: noBytes } })
}

export function answerSync(turn: Turn, to: Waiting, metadata: GroupMetadata, assignment: Buffer): void {
  const { protocolType, protocol: protocolName } = metadata
  turn.answer(to.ticket, { api: 'syncGroup', response: { errorCode: ErrorCode.NONE, protocolType, protocolName, assignment } })
}

/** Fails the member's pending JoinGroup and SyncGroup with `errorCode`. */
export function refuseWaiting(turn: Turn, group: ClassicGroup, member: ClassicMember, errorCode: ErrorCode, memberId: string): void {
  const join = group.members.releaseJoin(member)
  if (join !== null) refuseJoin(turn, join, errorCode, memberId)
  const sync = member.awaitingSync
  member.awaitingSync = null
  if (sync !== null) refuseSync(turn, sync, errorCode)
}

/** Fails the pending requests of all members. Used when the group is upgraded to the consumer protocol. */
export function refuseAllWaiting(turn: Turn, group: ClassicGroup, errorCode: ErrorCode): void {
  for (const member of group.members.all()) refuseWaiting(turn, group, member, errorCode, member.memberId)
}
