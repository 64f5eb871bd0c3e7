import type { Timestamp, Uuid } from '../../../base/units.ts'
import type { MemberAssignment } from '../assignors/assignment.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { ShareMember } from './share-member.ts'
import { type StatePartitions, statePartitionsValue } from './state-partitions.ts'

/** MemberState.STABLE, the only state of a share group's member. */
const stableMemberState = 0

export function epochRecord(groupId: string, epoch: number, metadataHash: number): GroupRecord {
  return { type: 'shareGroupMetadata', key: { groupId }, value: { epoch, metadataHash } }
}

export function memberRecord(groupId: string, { memberId, rackId, clientId, clientHost, subscribedTopicNames }: ShareMember): GroupRecord {
  return { type: 'shareGroupMemberMetadata', key: { groupId, memberId }, value: { rackId, clientId, clientHost, subscribedTopicNames } }
}

export function currentAssignmentRecord(
  groupId: string,
  { memberId, memberEpoch, previousMemberEpoch, assigned }: ShareMember,
): GroupRecord {
  const value = { memberEpoch, previousMemberEpoch, state: stableMemberState, assignedPartitions: topicPartitionsOf(assigned) }
  return { type: 'shareGroupCurrentMemberAssignment', key: { groupId, memberId }, value }
}

export function targetRecord(groupId: string, memberId: string, target: MemberAssignment): GroupRecord {
  return { type: 'shareGroupTargetAssignmentMember', key: { groupId, memberId }, value: { topicPartitions: topicPartitionsOf(target) } }
}

export function assignmentEpochRecord(groupId: string, assignmentEpoch: number, assignmentTimestamp: Timestamp): GroupRecord {
  return { type: 'shareGroupTargetAssignmentMetadata', key: { groupId }, value: { assignmentEpoch, assignmentTimestamp } }
}

export function statePartitionsRecord(groupId: string, partitions: StatePartitions): GroupRecord {
  return { type: 'shareGroupStatePartitionMetadata', key: { groupId }, value: statePartitionsValue(partitions) }
}

/** Kafka fails to load a log that has these tombstones in another order. */
export function memberTombstones(groupId: string, memberId: string): GroupRecord[] {
  const key = { groupId, memberId }
  return [
    { type: 'shareGroupCurrentMemberAssignment', key, value: null },
    { type: 'shareGroupTargetAssignmentMember', key, value: null },
    { type: 'shareGroupMemberMetadata', key, value: null },
  ]
}

export function groupTombstones(groupId: string, memberIds: readonly string[]): GroupRecord[] {
  const key = { groupId }
  return [
    ...memberIds.flatMap((memberId) => memberTombstones(groupId, memberId)),
    { type: 'shareGroupTargetAssignmentMetadata', key, value: null },
    { type: 'shareGroupStatePartitionMetadata', key, value: null },
    { type: 'shareGroupMetadata', key, value: null },
  ]
}

export function topicPartitionsOf(assignment: MemberAssignment): { topicId: Uuid; partitions: readonly number[] }[] {
  return [...assignment].map(([topicId, partitions]) => ({ topicId, partitions }))
}
