import { ErrorCode } from '../../../protocol/errors.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import { type GroupsState, reportRemoval } from '../state.ts'
import type { ClassicGroup } from './classic-group.ts'
import { maybeCompleteJoin, prepareRebalance, removeMember } from './rebalance.ts'
import { noMemberId } from './responses.ts'
import { endSession } from './session.ts'

type Leave = TicketedCommand<'leaveGroup'>

export interface LeavingMember {
  readonly memberId: string
  readonly groupInstanceId: string | null
}
export interface LeaveResult extends LeavingMember {
  readonly errorCode: ErrorCode
}

/** The first version in which several members can leave at once, static members by instance id alone (KIP-345). */
const versionOfMembers = 3

/** LeaveGroup 0 to 5. Each member gets its own error code. The reason (KIP-800) is ignored. */
export function leaveGroup(state: GroupsState, result: ResultBuilder, command: Leave): void {
  const { request } = command
  if (request.groupId === '') return respondToLeave(result, command, { errorCode: ErrorCode.INVALID_GROUP_ID, members: [] })
  const group = state.groups.get(request.groupId)
  const leavers = leavingMembers(command)
  if (group?.type !== 'classic') {
    const members = leavers.map((leaver) => ({ ...leaver, errorCode: ErrorCode.UNKNOWN_MEMBER_ID }))
    return respondToLeave(result, command, { errorCode: ErrorCode.NONE, members })
  }
  const members = leavers.map((leaver) => ({ ...leaver, errorCode: leave(state, result, group, leaver) }))
  respondToLeave(result, command, { errorCode: ErrorCode.NONE, members })
  if (members.every(({ errorCode }) => errorCode !== ErrorCode.NONE)) return
  if (group.state === 'PreparingRebalance') maybeCompleteJoin(state, result, group)
  else if (!group.isEmpty) prepareRebalance(state, result, group)
}

/** The members named in the request. Also used for consumer groups. */
export function leavingMembers({ request, context }: Leave): readonly LeavingMember[] {
  if (context.version < versionOfMembers) return [{ memberId: request.memberId, groupInstanceId: null }]
  return request.members.map(({ memberId, groupInstanceId }) => ({ memberId, groupInstanceId }))
}

function leave(state: GroupsState, result: ResultBuilder, group: ClassicGroup, { memberId, groupInstanceId }: LeavingMember): ErrorCode {
  const { members, groupId } = group
  if (members.pendingJoin.has(memberId)) {
    group.remove(memberId)
    endSession(state, groupId, memberId)
    return ErrorCode.NONE
  }
  const member = memberOf(group, memberId, groupInstanceId)
  if (typeof member === 'number') return member
  reportRemoval(state, groupId, member.memberId, 'left')
  removeMember(state, result, group, member)
  return ErrorCode.NONE
}

/** An admin client identifies a static member by its instance id alone. */
function memberOf({ members }: ClassicGroup, memberId: string, groupInstanceId: string | null) {
  const byInstance = groupInstanceId === null ? undefined : members.byInstance(groupInstanceId)
  if (memberId === noMemberId) return byInstance ?? ErrorCode.UNKNOWN_MEMBER_ID
  const unknown = members.validate(memberId, groupInstanceId)
  return unknown === ErrorCode.NONE ? (members.get(memberId) ?? ErrorCode.UNKNOWN_MEMBER_ID) : unknown
}

export interface Outcome {
  readonly errorCode: ErrorCode
  readonly members: readonly LeaveResult[]
}

/** Versions before 3 carry one member, whose error becomes the top-level error. */
export function respondToLeave(result: ResultBuilder, { ticket, context }: Leave, { errorCode, members }: Outcome): void {
  const response: { readonly errorCode: ErrorCode; readonly members?: readonly LeaveResult[] } =
    context.version >= versionOfMembers
      ? { errorCode, members }
      : { errorCode: errorCode === ErrorCode.NONE ? (members[0]?.errorCode ?? errorCode) : errorCode }
  result.respond(ticket, { api: 'leaveGroup', response })
}
