import type { GroupRecord } from '../records/group-record.ts'
import type { GroupsState } from '../state.ts'
import { currentAssignmentOf } from './records.ts'
import { initialAssignment, StreamsGroup } from './streams-group.ts'
import { newMember, noAssignment } from './streams-member.ts'
import { tasksOf } from './tasks.ts'

type StreamsRecord = Extract<GroupRecord, { readonly type: `streamsGroup${string}` }>

export function isStreamsRecord(record: GroupRecord): record is StreamsRecord {
  return record.type.startsWith('streamsGroup')
}

/** Replays one record. In a compacted log, any record can be the first of its group or member. */
export function replayStreamsGroup(state: GroupsState, record: StreamsRecord): void {
  const { groupId } = record.key
  const known = state.groups.get(groupId)
  if (known?.type === 'streams') return apply(state, known, record)
  if (record.value === null) return
  const group = new StreamsGroup(groupId)
  state.groups.set(groupId, group)
  apply(state, group, record)
}

function apply(state: GroupsState, group: StreamsGroup, { type, key, value }: StreamsRecord): void {
  switch (type) {
    case 'streamsGroupMetadata':
      if (value === null) state.groups.delete(group.groupId)
      else group.setMetadata(value)
      return
    case 'streamsGroupTopology':
      return group.setTopology(value)
    case 'streamsGroupTargetAssignmentMetadata':
      return group.setAssignment(value ?? initialAssignment)
    case 'streamsGroupTargetAssignmentMember':
      return group.putTarget(key.memberId, value === null ? null : tasksOf(value))
    case 'streamsGroupMemberMetadata':
      if (value === null) return group.removeMember(key.memberId)
      return group.putMember({ ...(group.members.get(key.memberId) ?? newMember(key.memberId)), metadata: value })
    case 'streamsGroupCurrentMemberAssignment': {
      const known = group.members.get(key.memberId)
      if (value !== null) group.putMember({ ...(known ?? newMember(key.memberId)), current: currentAssignmentOf(value) })
      else if (known !== undefined) group.putMember({ ...known, current: noAssignment })
    }
  }
}
