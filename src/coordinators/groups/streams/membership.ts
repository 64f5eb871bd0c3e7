import type { GroupRequest } from '../commands.ts'
import { joinEpoch, staticLeaveEpoch } from '../consumer/consumer-member.ts'
import { isRefusal, type Refusal, refusal } from '../consumer/refusal.ts'
import { existingMember, instanceOwner, unreleasedInstance } from '../consumer/static-members.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { resetRevocationDeadline } from './deadlines.ts'
import { currentAssignmentRecord, memberTombstones, targetRecord } from './records.ts'
import type { StreamsGroup } from './streams-group.ts'
import { isAway, newMember, type StreamsMember } from './streams-member.ts'
import { noTasks } from './tasks.ts'

type Request = GroupRequest<'streamsGroupHeartbeat'>

export interface ResolvedMember {
  readonly member: StreamsMember
  /** The id under which the group has the member's tasks and target. It differs from the member's id if it replaces a static member. */
  readonly storedId: string
}

/** Finds the sender of a heartbeat. A join creates a member, or takes the place of a static member that has left temporarily. */
export function resolveMember({ deps }: GroupsState, group: StreamsGroup, request: Request): ResolvedMember | Refusal {
  const { memberId, memberEpoch, instanceId } = request
  if (memberEpoch !== joinEpoch) {
    const member = existingMember(group, memberId, instanceId)
    return isRefusal(member) ? member : { member, storedId: memberId }
  }
  const known = instanceOwner(group, instanceId) ?? group.members.get(memberId)
  if (known === undefined) {
    const { maxSize } = deps.streamsConfig(group.groupId)
    if (group.members.size < maxSize) return { member: newMember(memberId), storedId: memberId }
    return refusal('GROUP_MAX_SIZE_REACHED', `The streams group has reached its maximum capacity of ${maxSize} members.`)
  }
  // The replacement would overwrite the sender's own target, and no member would get those tasks
  if (isAway(known) && known.memberId !== memberId && group.members.has(memberId)) {
    return refusal('INVALID_REQUEST', `Member ${memberId} is already in the group, so it cannot take over instance id ${instanceId}.`)
  }
  if (isAway(known)) return { member: successorOf(group, known, request), storedId: known.memberId }
  if (instanceId !== null && known.memberId !== memberId) return unreleasedInstance(memberId, instanceId, known.memberId)
  // The owner of an instance id may join again, after a lost response or a fenced epoch. Kafka refuses that, which stops the client.
  return { member: known, storedId: memberId }
}

/** The successor may run in another process. It inherits no task that another thread of that process has. */
function successorOf(group: StreamsGroup, { memberId, metadata, current }: StreamsMember, request: Request): StreamsMember {
  const processId = request.processId ?? metadata.processId
  const assigned = new Map([...current.assigned].filter(([, task]) => !group.isHeldInProcess(task, memberId, processId)))
  return { memberId: request.memberId, metadata, current: { ...current, memberEpoch: joinEpoch, previousMemberEpoch: joinEpoch, assigned } }
}

/** Moves a static member's records to its new id (GroupMetadataManager.replaceStreamsMember). Empty for any other member. */
export function replacementRecords(group: StreamsGroup, { member, storedId }: ResolvedMember): GroupRecord[] {
  const { groupId } = group
  const { memberId, metadata, current } = member
  if (storedId === memberId) return []
  return [
    ...memberTombstones(groupId, storedId),
    { type: 'streamsGroupMemberMetadata', key: { groupId, memberId }, value: metadata },
    targetRecord(groupId, memberId, group.target(storedId)),
    currentAssignmentRecord(groupId, memberId, current),
  ]
}

/**
 * A static member's assigned tasks stay reserved, and those pending revocation are freed. Its session keeps running. The assignment epochs
 * become 0, the epoch at which its successor starts.
 */
export function leaveTemporarily(state: GroupsState, result: ResultBuilder, groupId: string, member: StreamsMember): void {
  const assigned = new Map(Array.from(member.current.assigned, ([key, task]) => [key, { ...task, epoch: joinEpoch }]))
  const current = { ...member.current, memberEpoch: staticLeaveEpoch, assigned, pendingRevocation: noTasks }
  result.write(currentAssignmentRecord(groupId, member.memberId, current))
  resetRevocationDeadline(state, result, groupId, { ...member, current })
}
