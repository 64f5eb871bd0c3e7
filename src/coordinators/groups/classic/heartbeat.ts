import { ErrorCode } from '../../../protocol/errors.ts'
import type { GroupRequest } from '../commands.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { renewSession } from './session.ts'

/** Heartbeat 0 to 4. A heartbeat that returns REBALANCE_IN_PROGRESS still renews the session. */
export function heartbeat(state: GroupsState, result: ResultBuilder, { ticket, request }: TicketedCommand<'heartbeat'>): void {
  result.respond(ticket, { api: 'heartbeat', response: { errorCode: handleHeartbeat(state, result, request) } })
}

function handleHeartbeat(state: GroupsState, result: ResultBuilder, request: GroupRequest<'heartbeat'>): ErrorCode {
  if (request.groupId === '') return ErrorCode.INVALID_GROUP_ID
  const group = state.groups.get(request.groupId)
  if (group?.type !== 'classic') return ErrorCode.UNKNOWN_MEMBER_ID
  const unknown = group.members.validate(request.memberId, request.groupInstanceId)
  if (unknown !== ErrorCode.NONE) return unknown
  if (request.generationId !== group.generationId) return ErrorCode.ILLEGAL_GENERATION
  const member = group.members.get(request.memberId)
  if (member === undefined || group.isEmpty) return ErrorCode.UNKNOWN_MEMBER_ID
  renewSession(state, result.now, group.groupId, member)
  return group.state === 'PreparingRebalance' ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
}
