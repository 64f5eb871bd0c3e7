import { ErrorCode } from '../../protocol/errors.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { BatchSpace } from './record-size.ts'
import { offsetTombstonesOf } from './tombstones.ts'

/**
 * DeleteGroups 0 to 2. Each group is deleted atomically with its offsets, in one batch for the whole request. As in Kafka, the empty group
 * id is valid. Errors per group: GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP, and UNKNOWN_SERVER_ERROR if its tombstones do not fit in the rest of
 * the batch (Kafka fails all groups of such a request).
 */
export function deleteGroups(state: GroupsState, result: ResultBuilder, { ticket, request }: TicketedCommand<'deleteGroups'>): void {
  const space = new BatchSpace(state.deps.settings.recordBatchBytesMax)
  const results = [...new Set(request.groupsNames)].map((groupId) => ({ groupId, errorCode: deleteGroup(state, result, space, groupId) }))
  result.respond(ticket, { api: 'deleteGroups', response: { results } })
}

function deleteGroup(state: GroupsState, result: ResultBuilder, space: BatchSpace, groupId: string): ErrorCode {
  const group = state.groups.get(groupId)
  const error = group?.deleteError() ?? ErrorCode.GROUP_ID_NOT_FOUND
  if (group === undefined || error !== ErrorCode.NONE) return error
  const records = [...offsetTombstonesOf(state.offsets, groupId), ...group.tombstones()]
  if (!space.take(records)) return ErrorCode.UNKNOWN_SERVER_ERROR
  for (const record of records) result.write(record)
  return ErrorCode.NONE
}
