import { isTimeToAssign } from '../consumer/target-assignment.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { GroupsState } from '../state.ts'
import { assignTasks } from './assignor/sticky.ts'
import { assignmentEpochRecord, targetRecord } from './records.ts'
import type { Configuration, StreamsGroup } from './streams-group.ts'
import type { TaskOffset } from './task-offsets.ts'
import { isSameTasks, noTasks, type TaskIds, taskIdsOf, type TaskRole, type Tasks, tasksOf } from './tasks.ts'

export interface Targets {
  readonly byMember: ReadonlyMap<string, Tasks>
  /** The changed targets and the new assignment epoch. */
  readonly records: readonly GroupRecord[]
}

/** The assignor's input about one member. */
export interface Assignee {
  readonly processId: string
  /** Undefined if the member has no target record yet. */
  readonly target: Tasks | undefined
  readonly taskOffsets: readonly TaskOffset[]
}

/** By member id. */
export function assigneesOf(group: StreamsGroup): Map<string, Assignee> {
  const assignees = new Map<string, Assignee>()
  for (const { memberId, metadata } of group.members.values()) {
    const { taskOffsets } = group.reportedOffsets(memberId)
    assignees.set(memberId, { processId: metadata.processId, target: group.targets.get(memberId), taskOffsets })
  }
  return assignees
}

/** Computes the target assignment for `groupEpoch` (TargetAssignmentBuilder). Every target is empty while the topology is not ready. */
export function computeTargets(
  { deps }: GroupsState,
  group: StreamsGroup,
  groupEpoch: number,
  assignees: ReadonlyMap<string, Assignee>,
  { status, subtopologies }: Configuration,
): Targets {
  const { groupId } = group
  const specs = new Map(Array.from(assignees, ([memberId, assignee]) => [memberId, specOf(assignee)]))
  const { numStandbyReplicas } = deps.streamsConfig(groupId)
  const assigned = status === null && subtopologies !== null ? assignTasks({ members: specs, subtopologies, numStandbyReplicas }) : null
  const byMember = new Map<string, Tasks>()
  const records: GroupRecord[] = []
  for (const [memberId, { target: before }] of assignees) {
    const own = assigned?.get(memberId)
    const tasks =
      own === undefined
        ? noTasks
        : tasksOf({ activeTasks: listOf(own.activeTasks), standbyTasks: listOf(own.standbyTasks), warmupTasks: [] })
    byMember.set(memberId, tasks)
    if (before === undefined || !isSameTasks(before, tasks)) records.push(targetRecord(groupId, memberId, tasks))
  }
  records.push(assignmentEpochRecord(groupId, groupEpoch, deps.wallTime()))
  return { byMember, records }
}

function specOf({ processId, target = noTasks, taskOffsets }: Assignee) {
  const mapOf = (role: TaskRole) => new Map(taskIdsOf(target, role).map((it) => [it.subtopologyId, it.partitions]))
  return { processId, taskOffsets, activeTasks: mapOf('active'), standbyTasks: mapOf('standby') }
}

function listOf(tasks: ReadonlyMap<string, readonly number[]>): TaskIds[] {
  return Array.from(tasks, ([subtopologyId, partitions]) => ({ subtopologyId, partitions }))
}

/** Whether `streams.assignment.interval.ms` has passed. */
export function hasAssignmentIntervalPassed({ deps }: GroupsState, group: StreamsGroup): boolean {
  // Without targets, the stored time is when the last member left
  if (group.targets.size === 0) return true
  return isTimeToAssign(group.assignmentTimestamp, deps.streamsConfig(group.groupId).assignmentIntervalMs, deps.wallTime())
}
