/**
 * The `sticky` task assignor of streams groups. Invariants, for a group with members:
 *
 * 1. Every task is active on exactly one member, and the members' counts of active tasks differ by at most one.
 * 2. As many active tasks stay in place as (1) allows. A task that moves prefers a member that has its standby, and then the member
 *    that reports the most recent local state.
 * 3. Every stateful task has min(numStandbyReplicas, processes - 1) standbys, and no process holds two copies of a task.
 * 4. A standby prefers a member that has the task's state. It moves only to a member with at least two tasks fewer.
 * 5. The result does not depend on the order of the input.
 */
import type { TaskOffset } from '../task-offsets.ts'
import { type Member, MemberLoads } from './member-loads.ts'

/** Sorted partitions by subtopology id. No list is empty. */
export type Tasks = ReadonlyMap<string, readonly number[]>

export interface AssignmentMember {
  readonly processId: string
  /** The previous target assignment. Tasks that no longer exist are ignored. */
  readonly activeTasks: ReadonlyMap<string, Iterable<number>>
  readonly standbyTasks: ReadonlyMap<string, Iterable<number>>
  /** The member's local state, which can remain from before a restart. */
  readonly taskOffsets?: readonly TaskOffset[]
}

export interface AssignmentSpec {
  readonly members: ReadonlyMap<string, AssignmentMember>
  readonly subtopologies: ReadonlyMap<string, { readonly taskCount: number; readonly isStateful: boolean }>
  readonly numStandbyReplicas: number
}

export interface MemberTasks {
  readonly activeTasks: Tasks
  readonly standbyTasks: Tasks
}

/** Bounds the time spent on balancing standbys. The next assignment continues from an unfinished result. */
const balancingPassesMax = 16

interface Task {
  readonly subtopologyId: string
  readonly partition: number
  readonly isStateful: boolean
  previousActive: Member | null
  readonly previousStandbys: Member[]
  /** Sorted by offset, the highest first. */
  readonly localStates: { readonly member: Member; readonly offset: number }[]
  active: Member | null
  readonly standbys: Member[]
}

export function assignTasks(spec: AssignmentSpec): Map<string, MemberTasks> {
  const loads = new MemberLoads(spec.members)
  if (loads.members.length === 0) return new Map()
  const tasks = listTasks(spec, loads.members)
  assignActive(tasks, loads)
  const replicas = Math.min(spec.numStandbyReplicas, loads.processCount - 1)
  if (replicas > 0) {
    const stateful = tasks.filter((task) => task.isStateful)
    assignStandbys(stateful, replicas, loads)
    for (let pass = 0; pass < balancingPassesMax; pass++) if (!balanceStandbys(stateful, loads)) break
  }
  return collect(tasks, loads.members)
}

/** Sorted by subtopology and then by partition. */
function listTasks(spec: AssignmentSpec, members: readonly Member[]): Task[] {
  const bySubtopology = new Map<string, Task[]>()
  for (const [subtopologyId, { taskCount, isStateful }] of [...spec.subtopologies].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const tasks = Array.from({ length: taskCount }, (_, partition): Task => {
      return {
        subtopologyId,
        partition,
        isStateful,
        previousActive: null,
        previousStandbys: [],
        localStates: [],
        active: null,
        standbys: [],
      }
    })
    bySubtopology.set(subtopologyId, tasks)
  }
  const existing = (ids: AssignmentMember['activeTasks'] | undefined): Task[] =>
    [...(ids ?? [])].flatMap(([id, partitions]) => [...partitions].flatMap((partition) => bySubtopology.get(id)?.[partition] ?? []))
  for (const member of members) {
    const previous = spec.members.get(member.id)
    for (const task of existing(previous?.activeTasks)) task.previousActive = member
    for (const task of existing(previous?.standbyTasks)) task.previousStandbys.push(member)
    for (const { subtopologyId, partition, offset } of previous?.taskOffsets ?? []) {
      bySubtopology.get(subtopologyId)?.[partition]?.localStates.push({ member, offset })
    }
  }
  const tasks = [...bySubtopology.values()].flat()
  for (const { localStates } of tasks) localStates.sort((a, b) => b.offset - a.offset)
  return tasks
}

function assignActive(tasks: readonly Task[], loads: MemberLoads): void {
  const quota = Math.floor(tasks.length / loads.members.length)
  /** The number of members that may still take one task above the quota. */
  let extras = tasks.length % loads.members.length
  const hasCapacity = (member: Member): boolean => member.load < quota || (member.load === quota && extras > 0)
  const offer = (task: Task, member: Member | null): void => {
    if (member === null || !hasCapacity(member)) return
    if (member.load === quota) extras--
    task.active = member
    loads.add(member, 1)
  }

  // In partition order, a member above its quota gives up a share of each subtopology, and not one subtopology entirely.
  const byPartition = [...tasks].sort((a, b) => a.partition - b.partition)
  for (const task of byPartition) offer(task, task.previousActive)
  for (const task of byPartition) if (task.active === null) offer(task, byLoad(task.previousStandbys)[0] ?? null)
  for (const task of byPartition) if (task.active === null) offer(task, membersWithState(task).find(hasCapacity) ?? null)
  for (const task of tasks) if (task.active === null) offer(task, loads.leastLoaded())
}

function assignStandbys(tasks: readonly Task[], replicas: number, loads: MemberLoads): void {
  const add = (task: Task, member: Member): void => {
    task.standbys.push(member)
    loads.add(member, 1)
  }
  for (const task of tasks) {
    for (const member of [task.previousActive, ...byLoad(task.previousStandbys), ...membersWithState(task)]) {
      if (member !== null && task.standbys.length < replicas && !holds(member.process, task)) add(task, member)
    }
  }
  for (const task of tasks) {
    while (task.standbys.length < replicas) {
      const member = loads.leastLoaded((process) => holds(process, task))
      if (member === null) break
      add(task, member)
    }
  }
}

/** Returns true if a standby moved. Each move lowers the sum of the squared loads, so repeated passes converge. */
function balanceStandbys(tasks: readonly Task[], loads: MemberLoads): boolean {
  let hasMoved = false
  for (const task of tasks) {
    for (const [index, from] of task.standbys.entries()) {
      if (from.load - (loads.leastLoaded()?.load ?? 0) < 2) continue
      const to = loads.leastLoaded((process) => process !== from.process && holds(process, task))
      if (to === null || from.load - to.load < 2) continue
      task.standbys[index] = to
      loads.add(from, -1)
      loads.add(to, 1)
      hasMoved = true
    }
  }
  return hasMoved
}

function holds(process: Member['process'], task: Task): boolean {
  return task.active?.process === process || task.standbys.some((member) => member.process === process)
}

function membersWithState({ localStates }: Task): Member[] {
  return localStates.map(({ member }) => member)
}

function byLoad(members: readonly Member[]): Member[] {
  return [...members].sort((a, b) => a.load - b.load)
}

function collect(tasks: readonly Task[], members: readonly Member[]): Map<string, MemberTasks> {
  const result = new Map(
    members.map(({ id }) => [id, { activeTasks: new Map<string, number[]>(), standbyTasks: new Map<string, number[]>() }]),
  )
  for (const { subtopologyId, partition, active, standbys } of tasks) {
    const add = (assigned: Map<string, number[]> | undefined): void => {
      const partitions = assigned?.get(subtopologyId)
      if (partitions === undefined) assigned?.set(subtopologyId, [partition])
      else partitions.push(partition)
    }
    if (active !== null) add(result.get(active.id)?.activeTasks)
    for (const standby of standbys) add(result.get(standby.id)?.standbyTasks)
  }
  return result
}
