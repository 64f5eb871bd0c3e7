import { existingQueueOf, groupAsPart } from '../../../metadata/queue-parts.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler } from '../../../network/server/handlers.ts'
import { withOwnerQueues } from '../owner-queue.ts'
import { groupCommand } from './group-command.ts'
import type { GroupHandlersContext } from './context.ts'

/**
 * ListGroups (16), versions 0–5: the groups that this broker coordinates. An error from any partition fails the request, so that a partial
 * list is never mistaken for a complete one.
 *
 * Kafka ignores partitions that return NOT_COORDINATOR (GroupCoordinatorService.listGroups). Here that error means that leadership has just
 * moved, or that the broker has long been out of contact with the controller, in which case every partition returns it.
 */
export function listGroupsHandler(broker: GroupHandlersContext): Handler<'listGroups'> {
  return async (request, context) => {
    const responses = await broker.groups.submitToAll(groupCommand('listGroups', request, context))
    const failure = responses.find((it) => it.errorCode !== ErrorCode.NONE)?.errorCode
    if (failure !== undefined) return { errorCode: retriable(failure), groups: [] }
    const { image } = broker
    const listed = responses.flatMap((it) => it.groups ?? [])
    const groups = withOwnerQueues(request, context, listed, (it) => existingQueueOf(image, groupAsPart(image, it.groupId)))
    return { errorCode: ErrorCode.NONE, groups }
  }
}

/** Clients do not expect NOT_COORDINATOR from ListGroups, but they retry on COORDINATOR_NOT_AVAILABLE. */
function retriable(errorCode: number): number {
  return errorCode === ErrorCode.NOT_COORDINATOR ? ErrorCode.COORDINATOR_NOT_AVAILABLE : errorCode
}
