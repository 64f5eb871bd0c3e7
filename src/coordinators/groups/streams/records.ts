import type { Timestamp } from '../../../base/units.ts'
import type { GroupRecord, GroupValue } from '../records/group-record.ts'
import type { CurrentAssignment, MemberState } from './streams-member.ts'
import { bySubtopology, taskIdsOf, taskListsOf, type TaskRole, type Tasks, tasksOf } from './tasks.ts'

type CurrentValue = GroupValue<'streamsGroupCurrentMemberAssignment'>

/** The codes of Kafka's streams MemberState, which differ from those of consumer groups. */
const stateCodes = { stable: 1, unrevoked: 2, unreleased: 3, unknown: 127 } as const
const knownStates: readonly MemberState[] = ['stable', 'unrevoked', 'unreleased']

export function currentAssignmentRecord(groupId: string, memberId: string, current: CurrentAssignment): GroupRecord {
  const { memberEpoch, previousMemberEpoch, assigned, pendingRevocation } = current
  const value = {
    memberEpoch,
    previousMemberEpoch,
    state: stateCodes[current.state],
    activeTasks: withEpochs(assigned),
    standbyTasks: withoutEpochs(assigned, 'standby'),
    warmupTasks: withoutEpochs(assigned, 'warmup'),
    activeTasksPendingRevocation: withEpochs(pendingRevocation),
    standbyTasksPendingRevocation: withoutEpochs(pendingRevocation, 'standby'),
    warmupTasksPendingRevocation: withoutEpochs(pendingRevocation, 'warmup'),
  }
  return { type: 'streamsGroupCurrentMemberAssignment', key: { groupId, memberId }, value }
}

function withEpochs(tasks: Tasks): CurrentValue['activeTasks'] {
  return bySubtopology(tasks, 'active').map(([subtopologyId, list]) => ({
    subtopologyId,
    partitions: list.map((it) => it.partition),
    assignmentEpochs: list.map((it) => it.epoch),
  }))
}

function withoutEpochs(tasks: Tasks, role: TaskRole): CurrentValue['standbyTasks'] {
  return taskIdsOf(tasks, role).map((it) => ({ ...it, assignmentEpochs: [] }))
}

export function currentAssignmentOf(value: CurrentValue): CurrentAssignment {
  const { memberEpoch, previousMemberEpoch } = value
  const pending = {
    activeTasks: value.activeTasksPendingRevocation,
    standbyTasks: value.standbyTasksPendingRevocation,
    warmupTasks: value.warmupTasksPendingRevocation,
  }
  return {
    state: knownStates.find((it) => stateCodes[it] === value.state) ?? 'unknown',
    memberEpoch,
    previousMemberEpoch,
    assigned: tasksOf(value, memberEpoch),
    pendingRevocation: tasksOf(pending, memberEpoch),
  }
}

export function targetRecord(groupId: string, memberId: string, tasks: Tasks): GroupRecord {
  return { type: 'streamsGroupTargetAssignmentMember', key: { groupId, memberId }, value: taskListsOf(tasks) }
}

export function assignmentEpochRecord(groupId: string, assignmentEpoch: number, assignmentTimestamp: Timestamp): GroupRecord {
  return { type: 'streamsGroupTargetAssignmentMetadata', key: { groupId }, value: { assignmentEpoch, assignmentTimestamp } }
}

/** Kafka's replay requires this order. */
export function memberTombstones(groupId: string, memberId: string): GroupRecord[] {
  const key = { groupId, memberId }
  return [
    { type: 'streamsGroupCurrentMemberAssignment', key, value: null },
    { type: 'streamsGroupTargetAssignmentMember', key, value: null },
    { type: 'streamsGroupMemberMetadata', key, value: null },
  ]
}

/** Kafka's replay requires the members' tombstones first, and that of the assignment epoch before that of the group epoch. */
export function groupTombstones(groupId: string, memberIds: Iterable<string>): GroupRecord[] {
  const key = { groupId }
  return [
    ...[...memberIds].flatMap((memberId) => memberTombstones(groupId, memberId)),
    { type: 'streamsGroupTargetAssignmentMetadata', key, value: null },
    { type: 'streamsGroupMetadata', key, value: null },
    { type: 'streamsGroupTopology', key, value: null },
  ]
}
