import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler, RequestOf, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { groupCommand, isGroupId } from './group-command.ts'
import type { GroupHandlersContext } from './context.ts'

/** SyncGroup (14), versions 0–5. Version 5 requires the protocol type and name (KIP-559). */
export function syncGroupHandler(broker: GroupHandlersContext): Handler<'syncGroup'> {
  return async (request, context) => {
    if (!hasProtocolFields(request, context.apiVersion)) return failed(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    if (!isGroupId(request.groupId)) return failed(ErrorCode.INVALID_GROUP_ID)
    return await broker.groups.submit(request.groupId, groupCommand('syncGroup', request, context))
  }
}

function hasProtocolFields(request: RequestOf<'syncGroup'>, version: number): boolean {
  return version < 5 || (request.protocolType !== null && request.protocolName !== null)
}

function failed(errorCode: ErrorCode): ResponseDraftOf<'syncGroup'> {
  return { errorCode, assignment: Buffer.alloc(0) }
}
