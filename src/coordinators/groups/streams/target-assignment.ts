import { isTimeToAssign } from '../consumer/target-assignment.ts'
import type { GroupRecord } from '../records/group-record.ts'
import type { GroupsState } from '../state.ts'
import { assignTasks } from './assignor/sticky.ts'
import { assignmentEpochRecord, targetRecord } from './records.ts'
import type { Configuration, StreamsGroup } from './streams-group.ts'
import type { StreamsMember } from './streams-member.ts'
import { isSameTasks, noTasks, type TaskIds, taskIdsOf, type TaskRole, type Tasks, tasksOf } from './tasks.ts'

export interface Targets {
  readonly byMember: ReadonlyMap<string, Tasks>
  /** The changed targets and the new assignment epoch. */
  readonly records: readonly GroupRecord[]
}

/** Computes the target assignment for `groupEpoch` (TargetAssignmentBuilder). Every target is empty while the topology is not ready. */
export function computeTargets(
  { deps }: GroupsState,
  group: StreamsGroup,
  groupEpoch: number,
  members: Iterable<StreamsMember>,
  { status, subtopologies }: Configuration,
): Targets {
  const { groupId } = group
  const specs = new Map(Array.from(members, (member) => [member.memberId, specOf(member, group.target(member.memberId))]))
  const { numStandbyReplicas } = deps.streamsConfig(groupId)
  const assigned = status === null && subtopologies !== null ? assignTasks({ members: specs, subtopologies, numStandbyReplicas }) : null
  const byMember = new Map<string, Tasks>()
  const records: GroupRecord[] = []
  for (const memberId of specs.keys()) {
    const own = assigned?.get(memberId)
    const tasks =
      own === undefined
        ? noTasks
        : tasksOf({ activeTasks: listOf(own.activeTasks), standbyTasks: listOf(own.standbyTasks), warmupTasks: [] })
    byMember.set(memberId, tasks)
    const before = group.targets.get(memberId)
    if (before === undefined || !isSameTasks(before, tasks)) records.push(targetRecord(groupId, memberId, tasks))
  }
  records.push(assignmentEpochRecord(groupId, groupEpoch, deps.wallTime()))
  return { byMember, records }
}

function specOf({ metadata }: StreamsMember, target: Tasks) {
  const mapOf = (role: TaskRole) => new Map(taskIdsOf(target, role).map((it) => [it.subtopologyId, it.partitions]))
  return { processId: metadata.processId, activeTasks: mapOf('active'), standbyTasks: mapOf('standby') }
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
