import { ErrorCode } from '../../../protocol/errors.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import { startGroupDeletion } from '../share/admin.ts'
import type { ShareStateChange } from '../share/state-partitions.ts'
import type { GroupsState } from '../state.ts'
import { BatchSpace } from './record-size.ts'
import { offsetTombstonesOf } from './tombstones.ts'

const batchFullMessage =
  'The records that delete this group do not fit in one batch. Delete fewer groups per request, or raise max.message.bytes of __consumer_offsets.'

/**
 * DeleteGroups 0 to 3. Each group is deleted atomically with its offsets, in one batch for the whole request. As in Kafka, the empty group
 * id is valid. Errors per group: GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP, and UNKNOWN_SERVER_ERROR if its tombstones do not fit in the rest of
 * the batch (Kafka fails all groups of such a request). A share group is deleted in a second step, after its state.
 */
export function deleteGroups(state: GroupsState, result: ResultBuilder, { ticket, request }: TicketedCommand<'deleteGroups'>): void {
  const space = new BatchSpace(state.deps.settings.recordBatchBytesMax)
  const stateChanges: ShareStateChange[] = []
  const results = [...new Set(request.groupsNames)].map((groupId) => {
    const outcome = deleteGroup(state, result, space, groupId)
    if (outcome === ErrorCode.UNKNOWN_SERVER_ERROR) return { groupId, errorCode: outcome, errorMessage: batchFullMessage }
    if (typeof outcome === 'number') return { groupId, errorCode: outcome }
    stateChanges.push(outcome)
    return { groupId, errorCode: ErrorCode.NONE }
  })
  result.respond(ticket, { api: 'deleteGroups', response: { results }, ...(stateChanges.length > 0 && { stateChanges }) })
}

function deleteGroup(state: GroupsState, result: ResultBuilder, space: BatchSpace, groupId: string): ErrorCode | ShareStateChange {
  const group = state.groups.get(groupId)
  const error = group?.deleteError() ?? ErrorCode.GROUP_ID_NOT_FOUND
  if (group === undefined || error !== ErrorCode.NONE) return error
  state.deps.movedGroups?.onDeletion(groupId)
  if (group.type === 'share') return startGroupDeletion(state, result, space, group)
  const records = [...offsetTombstonesOf(state.offsets, groupId), ...group.tombstones()]
  if (!space.take(records)) return ErrorCode.UNKNOWN_SERVER_ERROR
  for (const record of records) result.write(record)
  return ErrorCode.NONE
}
