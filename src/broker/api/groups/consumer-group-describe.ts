import { ErrorCode } from '../../../protocol/errors.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import type { Handler, RequestContext } from '../../../network/server/handlers.ts'
import { operationsOmitted } from '../metadata/topic-entries.ts'
import { hasConsumerProtocol } from './enabled-protocols.ts'
import { groupCommand, isGroupId } from './group-command.ts'
import { byPartition } from './by-partition.ts'
import type { GroupHandlersContext } from './context.ts'
import { isHiddenMember } from './mover-heartbeats.ts'

/** ConsumerGroupDescribe (69), versions 0–1: groups of the consumer protocol (KIP-848). */
export function consumerGroupDescribeHandler(broker: GroupHandlersContext): Handler<'consumerGroupDescribe'> {
  return async (request, context) => {
    if (!hasConsumerProtocol(broker)) {
      return { groups: request.groupIds.map((groupId) => undescribedGroup(groupId, ErrorCode.UNSUPPORTED_VERSION)) }
    }
    return await describeModernGroups(broker, request, context, async (first, groupIds) => {
      const response = await broker.groups.submit(first, groupCommand('consumerGroupDescribe', { ...request, groupIds }, context))
      return response.groups.map((group) => ({
        ...group,
        members: group.members.filter((it) => !isHiddenMember(broker.image, group.groupId, it.clientId)),
      }))
    })
  }
}

/** Describes consumer or share groups in request order, and adds the authorized operations. `query` is called as in `byPartition`. */
export async function describeModernGroups<Described extends { readonly groupId: string; readonly errorCode: number }>(
  broker: GroupHandlersContext,
  request: { readonly groupIds: readonly string[]; readonly includeAuthorizedOperations: boolean },
  context: RequestContext,
  query: (first: string, groupIds: readonly string[]) => Promise<readonly Described[]>,
) {
  const found = await byPartition(broker.groups, request.groupIds.filter(isGroupId), query)
  const byName = new Map(found.map((it) => [it.groupId, it]))
  const groups = request.groupIds.map((groupId) => {
    const group = byName.get(groupId) ?? undescribedGroup(groupId, ErrorCode.INVALID_GROUP_ID)
    const hasOperations = request.includeAuthorizedOperations && group.errorCode === ErrorCode.NONE
    return { ...group, authorizedOperations: hasOperations ? accessOf(context).operations('Group', groupId) : operationsOmitted }
  })
  return { groups }
}

export function undescribedGroup(groupId: string, errorCode: ErrorCode) {
  return { errorCode, groupId, groupState: '', groupEpoch: 0, assignmentEpoch: 0, assignorName: '', members: [] }
}
