import type { MemberAssignment } from '../assignors/assignment.ts'
import type { GroupRecord, GroupRecordOf } from '../records/group-record.ts'
import type { GroupsState } from '../state.ts'
import { ConsumerGroup, initialEpoch } from './consumer-group.ts'
import { leaveEpoch, newMember, noPartitions, withCurrentAssignment, withMetadata } from './consumer-member.ts'
import type { ResolvedRegex } from './records.ts'

type ConsumerRecord = Extract<GroupRecord, { readonly type: `consumerGroup${string}` }>

export function isConsumerRecord(record: GroupRecord): record is ConsumerRecord {
  return record.type.startsWith('consumerGroup')
}

/**
 * Replays one record. In a compacted log, any record can be the first of its group or member. A classic group with the same id was deleted
 * by earlier tombstones, unless it is a simple group, which has no record and is replaced here.
 */
export function replayConsumerGroup(state: GroupsState, record: ConsumerRecord): void {
  const { groupId } = record.key
  const known = state.groups.get(groupId)
  if (known?.type === 'consumer') return apply(state, known, record)
  if (record.value === null) return
  const group = new ConsumerGroup(groupId)
  state.groups.set(groupId, group)
  apply(state, group, record)
}

function apply(state: GroupsState, group: ConsumerGroup, record: ConsumerRecord): void {
  switch (record.type) {
    case 'consumerGroupMetadata':
      if (record.value === null) state.groups.delete(group.groupId)
      else group.setEpoch(record.value.epoch, record.value.metadataHash)
      return
    case 'consumerGroupPartitionMetadata':
      group.hasPartitionMetadata = record.value !== null
      return
    case 'consumerGroupMemberMetadata':
      return applyMetadata(group, record)
    case 'consumerGroupCurrentMemberAssignment':
      return applyCurrentAssignment(group, record)
    case 'consumerGroupTargetAssignmentMember':
      return group.putTarget(record.key.memberId, record.value === null ? null : targetOf(record.value))
    case 'consumerGroupTargetAssignmentMetadata':
      return group.setAssignmentEpoch(record.value?.assignmentEpoch ?? initialEpoch, record.value?.assignmentTimestamp ?? 0)
    case 'consumerGroupRegularExpression':
      return group.putRegex(record.key.regularExpression, record.value === null ? null : resolvedOf(record.value))
  }
}

function applyMetadata(group: ConsumerGroup, { key, value }: GroupRecordOf<'consumerGroupMemberMetadata'>): void {
  if (value === null) return group.removeMember(key.memberId)
  group.putMember(withMetadata(group.members.get(key.memberId) ?? newMember(key.memberId), value))
}

function applyCurrentAssignment(group: ConsumerGroup, { key, value }: GroupRecordOf<'consumerGroupCurrentMemberAssignment'>): void {
  const known = group.members.get(key.memberId)
  if (value !== null) return group.putMember(withCurrentAssignment(known ?? newMember(key.memberId), value))
  if (known === undefined) return
  const none = { memberEpoch: leaveEpoch, previousMemberEpoch: leaveEpoch, assigned: noPartitions, pendingRevocation: noPartitions }
  group.putMember({ ...known, ...none })
}

function resolvedOf({ topics, version, timestamp }: NonNullable<GroupRecordOf<'consumerGroupRegularExpression'>['value']>): ResolvedRegex {
  return { topics: new Set(topics), version, timestamp }
}

export function targetOf({
  topicPartitions,
}: NonNullable<GroupRecordOf<'consumerGroupTargetAssignmentMember'>['value']>): MemberAssignment {
  return new Map(topicPartitions.map(({ topicId, partitions }) => [topicId, [...partitions].sort((a, b) => a - b)]))
}
