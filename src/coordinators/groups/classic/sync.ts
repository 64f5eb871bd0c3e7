import { withOwnBytes } from '../../../base/own-bytes.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { GroupRequest } from '../commands.ts'
import type { ResultBuilder, TicketedCommand } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import type { ClassicGroup } from './classic-group.ts'
import type { ClassicMember } from './classic-member.ts'
import { assignedMetadata, fits, groupMetadataRecord } from './group-metadata.ts'
import { abortSyncs, prepareRebalance } from './rebalance.ts'
import { pendingResponse, refuseSync, respondToSync } from './responses.ts'
import { renewSession, syncKey } from './session.ts'

type Sync = TicketedCommand<'syncGroup'>

/**
 * SyncGroup 0 to 5. The leader sends all assignments, and each member gets its own once they are in the log. Followers wait for the leader.
 */
export function syncGroup(state: GroupsState, result: ResultBuilder, command: Sync): void {
  const { request } = command
  const to = pendingResponse(command)
  if (request.groupId === '') return refuseSync(result, to, ErrorCode.INVALID_GROUP_ID)
  const group = state.groups.get(request.groupId)
  if (group?.type !== 'classic' || group.isEmpty) return refuseSync(result, to, ErrorCode.UNKNOWN_MEMBER_ID)
  const error = errorOf(group, request)
  const member = group.members.get(request.memberId)
  if (error !== ErrorCode.NONE || member === undefined) return refuseSync(result, to, error)
  if (group.state === 'PreparingRebalance') return refuseSync(result, to, ErrorCode.REBALANCE_IN_PROGRESS)
  markSynced(state, group, member)
  if (group.state === 'Stable') return respondToSync(result, to, group.metadata, member.assignment)
  awaitSync(result, member, command)
  if (group.isLeader(member.memberId)) assign(state, result, group, request.assignments)
}

function errorOf(group: ClassicGroup, request: GroupRequest<'syncGroup'>): ErrorCode {
  const unknown = group.members.validate(request.memberId, request.groupInstanceId)
  if (unknown !== ErrorCode.NONE) return unknown
  if (request.generationId !== group.generationId) return ErrorCode.ILLEGAL_GENERATION
  const { protocolType, protocolName } = request
  if (protocolType !== null && protocolType !== group.protocolType) return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
  return protocolName !== null && protocolName !== group.protocolName ? ErrorCode.INCONSISTENT_GROUP_PROTOCOL : ErrorCode.NONE
}

function markSynced({ deadlines }: GroupsState, { groupId, members }: ClassicGroup, { memberId }: ClassicMember): void {
  members.pendingSync.delete(memberId)
  if (members.pendingSync.size === 0) deadlines.cancel(syncKey(groupId))
}

function awaitSync(result: ResultBuilder, member: ClassicMember, command: Sync): void {
  // Only the latest sync stays pending, as with joins
  if (member.awaitingSync !== null) refuseSync(result, member.awaitingSync, ErrorCode.REBALANCE_IN_PROGRESS)
  member.awaitingSync = pendingResponse(command)
}

/** Members that the leader omits get an empty assignment. Assignments to unknown members are dropped. */
function assign(
  state: GroupsState,
  result: ResultBuilder,
  group: ClassicGroup,
  assignments: GroupRequest<'syncGroup'>['assignments'],
): void {
  const byMember = new Map(assignments.map(({ memberId, assignment }) => [memberId, withOwnBytes(assignment)]))
  const metadata = assignedMetadata(group, byMember, state.deps.wallTime())
  const record = groupMetadataRecord(group.groupId, metadata)
  if (!fits(record, state.deps.settings.recordBatchBytesMax)) {
    abortSyncs(state, result, group, ErrorCode.UNKNOWN_SERVER_ERROR)
    return prepareRebalance(state, result, group)
  }
  result.write(record)
  for (const { memberId, assignment } of metadata.members) {
    const member = group.members.get(memberId)
    const sync = member?.awaitingSync ?? null
    if (member === undefined || sync === null) continue
    member.awaitingSync = null
    respondToSync(result, sync, metadata, assignment)
    // A session deadline that expired while the sync was pending was ignored, so set a new one
    renewSession(state, result.now, group.groupId, member)
  }
}
