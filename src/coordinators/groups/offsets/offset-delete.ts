import { ErrorCode } from '../../../protocol/errors.ts'
import type { GroupResponse } from '../commands.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { fitInOneBatch } from './record-size.ts'
import { offsetTombstone } from './tombstones.ts'

type Response = GroupResponse<'offsetDelete'>

/**
 * OffsetDelete 0. Partitions of a subscribed topic get GROUP_SUBSCRIBED_TO_TOPIC. Deleting a missing offset is not an error. Top-level
 * errors: INVALID_GROUP_ID, GROUP_ID_NOT_FOUND, the group's `offsetDeleteError`, and UNKNOWN_SERVER_ERROR if the tombstones do not fit in
 * one batch.
 */
export function offsetDelete(state: GroupsState, result: ResultBuilder, { ticket, request }: TicketedCommand<'offsetDelete'>): void {
  const { groupId } = request
  const group = state.groups.get(groupId)
  const error = groupId === '' ? ErrorCode.INVALID_GROUP_ID : (group?.offsetDeleteError() ?? ErrorCode.GROUP_ID_NOT_FOUND)
  const respond = (errorCode: ErrorCode, topics: Response['topics']): void =>
    result.respond(ticket, { api: 'offsetDelete', response: { errorCode, topics } })
  if (group === undefined || error !== ErrorCode.NONE) return respond(error, [])

  const records: GroupRecord[] = []
  const topics = request.topics.map(({ name, partitions }) => {
    const isSubscribed = group.isSubscribedTo(name)
    for (const { partitionIndex } of isSubscribed ? [] : partitions) {
      const exists = state.offsets.has(groupId, name, partitionIndex) || state.offsets.isPending(groupId, name, partitionIndex)
      if (exists) records.push(offsetTombstone(groupId, name, partitionIndex))
    }
    const errorCode = isSubscribed ? ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC : ErrorCode.NONE
    return { name, partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })) }
  })
  if (!fitInOneBatch(records, state.deps.settings.recordBatchBytesMax)) return respond(ErrorCode.UNKNOWN_SERVER_ERROR, [])
  for (const record of records) result.write(record)
  respond(ErrorCode.NONE, topics)
}
