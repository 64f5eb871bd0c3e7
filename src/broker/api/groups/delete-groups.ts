import type { Handler } from '../../../network/server/handlers.ts'
import { groupCommand } from './group-command.ts'
import { byPartition } from './by-partition.ts'
import type { GroupHandlersContext } from './context.ts'

/** DeleteGroups (42), versions 0–2. A duplicate group id gets one result. */
export function deleteGroupsHandler(broker: GroupHandlersContext): Handler<'deleteGroups'> {
  return async (request, context) => {
    const results = await byPartition(broker.groups, [...new Set(request.groupsNames)], async (first, groupsNames) => {
      const response = await broker.groups.submit(first, groupCommand('deleteGroups', { groupsNames }, context))
      return response.results
    })
    return { results }
  }
}
