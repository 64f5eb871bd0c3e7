import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler } from '../../../network/server/handlers.ts'
import { groupCommand, isGroupId } from './group-command.ts'
import type { GroupHandlersContext } from './context.ts'

/**
 * Heartbeat (12), versions 0–4. A heartbeat succeeds while the coordinator is loading, because sessions restart after the load
 * (GroupCoordinatorService.heartbeat).
 */
export function heartbeatHandler(broker: GroupHandlersContext): Handler<'heartbeat'> {
  return async (request, context) => {
    if (!isGroupId(request.groupId)) return { errorCode: ErrorCode.INVALID_GROUP_ID }
    const response = await broker.groups.submit(request.groupId, groupCommand('heartbeat', request, context))
    return response.errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ? { ...response, errorCode: ErrorCode.NONE } : response
  }
}
