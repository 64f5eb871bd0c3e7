import { ErrorCode } from '../../../protocol/errors.ts'
import { type Access, accessOf } from '../../../server/authorization/access.ts'
import type { Handler, ResponseDraftOf } from '../../../server/handlers.ts'
import { operationsOmitted } from '../topic-entries.ts'
import { groupCommand, isGroupId } from './group-command.ts'
import { byPartition } from './by-partition.ts'
import { hasConsumerProtocol } from './consumer-protocol.ts'
import type { GroupHandlersContext } from './context.ts'

type Described = NonNullable<ResponseDraftOf<'consumerGroupDescribe'>['groups']>[number]

/** ConsumerGroupDescribe (69), versions 0–1: groups of the consumer protocol (KIP-848). */
export function consumerGroupDescribeHandler(broker: GroupHandlersContext): Handler<'consumerGroupDescribe'> {
  return async (request, context) => {
    if (!hasConsumerProtocol(broker)) {
      return { groups: request.groupIds.map((groupId) => failed(groupId, ErrorCode.UNSUPPORTED_VERSION)) }
    }
    const named = request.groupIds.filter(isGroupId)
    const found = await byPartition(broker.groups, named, async (first, groupIds) => {
      const response = await broker.groups.submit(first, groupCommand('consumerGroupDescribe', { ...request, groupIds }, context))
      return response.groups
    })
    const byName = new Map(found.map((it) => [it.groupId, it]))
    const groups = request.groupIds.map((groupId) => byName.get(groupId) ?? failed(groupId, ErrorCode.INVALID_GROUP_ID))
    return { groups: groups.map((it) => withOperations(it, accessOf(context), request.includeAuthorizedOperations)) }
  }
}

function withOperations(group: Described, access: Access, isRequested: boolean): Described {
  return {
    ...group,
    authorizedOperations: isRequested && group.errorCode === ErrorCode.NONE ? access.operations('Group', group.groupId) : operationsOmitted,
  }
}

function failed(groupId: string, errorCode: ErrorCode): Described {
  return { errorCode, groupId, groupState: '', groupEpoch: 0, assignmentEpoch: 0, assignorName: '', members: [] }
}
