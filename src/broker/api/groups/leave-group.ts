import { mirrorOf } from '../../../metadata/mirrors.ts'
import { truncatedTopicsField } from '../../../protocol/mirrored-offsets.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler, RequestOf, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { groupCommand, isGroupId } from './group-command.ts'
import type { GroupHandlersContext } from './context.ts'

/** LeaveGroup (13), versions 0–5. Before version 3, a request has one member, and one error code covers group and member. */
export function leaveGroupHandler(broker: GroupHandlersContext): Handler<'leaveGroup'> {
  return async (request, context) => {
    const truncated = truncatedTopicsField.read(request)?.topics
    if (truncated !== undefined) {
      const isCurrent = truncated.every((it) => mirrorOf(broker.image, it)?.state === 'truncating')
      return { errorCode: isCurrent ? await broker.groups.removeReaders(request.groupId, truncated) : ErrorCode.INVALID_UPDATE_VERSION }
    }
    if (!isGroupId(request.groupId)) return { errorCode: ErrorCode.INVALID_GROUP_ID, members: [] }
    const version = context.apiVersion
    const response = await broker.groups.submit(request.groupId, groupCommand('leaveGroup', normalized(request, version), context))
    return version >= 3 ? response : single(response)
  }
}

/** LeaveGroupRequest.normalizedData */
function normalized(request: RequestOf<'leaveGroup'>, version: number): RequestOf<'leaveGroup'> {
  return version >= 3 ? request : { ...request, members: [{ memberId: request.memberId, groupInstanceId: null, reason: null }] }
}

function single(response: ResponseDraftOf<'leaveGroup'>): ResponseDraftOf<'leaveGroup'> {
  const errorCode = response.errorCode === ErrorCode.NONE ? (response.members?.[0]?.errorCode ?? ErrorCode.NONE) : response.errorCode
  return { errorCode, members: [] }
}
