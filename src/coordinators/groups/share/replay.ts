import { initialEpoch } from '../consumer/consumer-group.ts'
import { leaveEpoch } from '../consumer/consumer-member.ts'
import { targetOf } from '../consumer/replay.ts'
import type { GroupLogRecord, GroupRecord, GroupRecordOf } from '../records/group-record.ts'
import type { GroupsState } from '../state.ts'
import { ShareGroup } from './share-group.ts'
import { newShareMember, noAssignment } from './share-member.ts'
import { noStatePartitions, statePartitionsOf } from './state-partitions.ts'

type ShareRecord = Extract<GroupRecord, { readonly type: `shareGroup${string}` }>

export function isShareRecord(record: GroupLogRecord): record is ShareRecord {
  return record.type.startsWith('shareGroup')
}

/** Replays one record. In a compacted log, any record can be the first of its group or member. */
export function replayShareGroup(state: GroupsState, record: ShareRecord): void {
  const { groupId } = record.key
  const known = state.groups.get(groupId)
  if (known?.type === 'share') return apply(state, known, record)
  if (record.value === null) return
  const group = new ShareGroup(groupId)
  state.groups.set(groupId, group)
  apply(state, group, record)
}

function apply(state: GroupsState, group: ShareGroup, record: ShareRecord): void {
  group.isUpToDate = false
  switch (record.type) {
    case 'shareGroupMetadata':
      if (record.value === null) return void state.groups.delete(group.groupId)
      group.groupEpoch = record.value.epoch
      group.metadataHash = record.value.metadataHash
      return
    case 'shareGroupMemberMetadata':
      return applyMetadata(group, record)
    case 'shareGroupCurrentMemberAssignment':
      return applyCurrentAssignment(group, record)
    case 'shareGroupTargetAssignmentMember':
      if (record.value === null) group.targets.delete(record.key.memberId)
      else group.targets.set(record.key.memberId, targetOf(record.value))
      return
    case 'shareGroupTargetAssignmentMetadata':
      group.assignmentEpoch = record.value?.assignmentEpoch ?? initialEpoch
      group.assignmentTimestamp = record.value?.assignmentTimestamp ?? 0
      return
    case 'shareGroupStatePartitionMetadata':
      group.statePartitions = record.value === null ? noStatePartitions : statePartitionsOf(record.value)
  }
}

function applyMetadata({ members }: ShareGroup, { key: { memberId }, value }: GroupRecordOf<'shareGroupMemberMetadata'>): void {
  if (value === null) return void members.delete(memberId)
  const subscribedTopicNames = [...new Set(value.subscribedTopicNames)].sort()
  members.set(memberId, { ...(members.get(memberId) ?? newShareMember(memberId)), ...value, subscribedTopicNames })
}

function applyCurrentAssignment(
  { members }: ShareGroup,
  { key: { memberId }, value }: GroupRecordOf<'shareGroupCurrentMemberAssignment'>,
): void {
  const known = members.get(memberId)
  if (value !== null) {
    const { memberEpoch, previousMemberEpoch, assignedPartitions } = value
    const assigned = targetOf({ topicPartitions: assignedPartitions })
    members.set(memberId, { ...(known ?? newShareMember(memberId)), memberEpoch, previousMemberEpoch, assigned })
  } else if (known !== undefined) {
    members.set(memberId, { ...known, memberEpoch: leaveEpoch, previousMemberEpoch: leaveEpoch, assigned: noAssignment })
  }
}
