import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler } from '../../../server/handlers.ts'
import { asked } from './asked.ts'
import type { GroupHandlersContext } from './context.ts'

/**
 * ListGroups (16), versions 0–5: the groups that this broker coordinates. A partition that cannot tell fails the whole, so that nobody takes a part for
 * all. Kafka leaves out those that are not coordinated here (GroupCoordinatorService.listGroups); here none of these is asked but one that has gone this
 * very moment, and a broker that has not heard of any controller for long says NOT_COORDINATOR of all of them.
 */
export function listGroupsHandler(broker: GroupHandlersContext): Handler<'listGroups'> {
  return async (request, context) => {
    const answers = await broker.groups.askAll(asked('listGroups', request, context))
    const failure = answers.find((it) => it.errorCode !== ErrorCode.NONE)?.errorCode
    if (failure !== undefined) return { throttleTimeMs: 0, errorCode: repeated(failure), groups: [] }
    return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, groups: answers.flatMap((it) => it.groups ?? []) }
  }
}

/** No broker is looked for with this request, so clients do not expect to be sent to another one: they ask again for COORDINATOR_NOT_AVAILABLE. */
function repeated(errorCode: number): number {
  return errorCode === ErrorCode.NOT_COORDINATOR ? ErrorCode.COORDINATOR_NOT_AVAILABLE : errorCode
}
