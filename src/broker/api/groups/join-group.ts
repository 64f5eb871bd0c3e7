import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { groupCommand, isGroupId } from './group-command.ts'
import type { GroupHandlersContext } from './context.ts'

/**
 * JoinGroup (11), versions 0–9. Version 0 uses the session timeout as the rebalance timeout
 * (JoinGroupRequest.maybeOverrideRebalanceTimeout).
 */
export function joinGroupHandler(broker: GroupHandlersContext): Handler<'joinGroup'> {
  return async (request, context) => {
    const version = context.apiVersion
    if (!isGroupId(request.groupId)) {
      const errorCode = ErrorCode.INVALID_GROUP_ID
      return inVersion({ errorCode, protocolName: null, leader: '', memberId: request.memberId, members: [] }, version)
    }
    const rebalanceTimeoutMs = version >= 1 ? request.rebalanceTimeoutMs : request.sessionTimeoutMs
    const response = await broker.groups.submit(request.groupId, groupCommand('joinGroup', { ...request, rebalanceTimeoutMs }, context))
    return inVersion(response, version)
  }
}

/** A missing protocol name is empty before version 7, and null from version 7 (the constructor of JoinGroupResponse). */
function inVersion(response: ResponseDraftOf<'joinGroup'>, version: number): ResponseDraftOf<'joinGroup'> {
  const name = response.protocolName ?? ''
  return { ...response, protocolName: name === '' && version >= 7 ? null : name }
}
