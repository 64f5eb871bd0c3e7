import { ErrorCode } from '../../../protocol/errors.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import type { Handler } from '../../../network/server/handlers.ts'
import { operationsOmitted } from '../metadata/topic-entries.ts'
import { groupCommand } from './group-command.ts'
import { byPartition } from './by-partition.ts'
import type { GroupHandlersContext } from './context.ts'

/** DescribeGroups (15), versions 0–6: groups of the classic protocol. */
export function describeGroupsHandler(broker: GroupHandlersContext): Handler<'describeGroups'> {
  return async (request, context) => {
    const described = await byPartition(broker.groups, request.groups, async (first, groups) => {
      const response = await broker.groups.submit(first, groupCommand('describeGroups', { ...request, groups }, context))
      return response.groups ?? []
    })
    const includesOperations = context.apiVersion >= 3 && request.includeAuthorizedOperations
    const groups = described.map((group) => {
      const authorizedOperations =
        includesOperations && group.errorCode === ErrorCode.NONE ? accessOf(context).operations('Group', group.groupId) : operationsOmitted
      return { ...group, authorizedOperations }
    })
    return { groups }
  }
}
