export const taskRoles = ['active', 'standby', 'warmup'] as const
export type TaskRole = (typeof taskRoles)[number]

/** One partition of a subtopology, in the role that a member has for it. */
export interface Task {
  readonly role: TaskRole
  readonly subtopologyId: string
  readonly partition: number
  /** The member epoch since which the member has had the task (KIP-1251). Meaningful only for an active task in a current assignment. */
  readonly epoch: number
}

/** Tasks by `taskKey`. */
export type Tasks = ReadonlyMap<string, Task>

/** The form of tasks in requests, responses and records. */
export interface TaskIds {
  readonly subtopologyId: string
  readonly partitions: readonly number[]
  readonly assignmentEpochs?: readonly number[] | null
}

export type TaskLists = Readonly<Record<`${TaskRole}Tasks`, readonly TaskIds[]>>

export const noTasks: Tasks = new Map()

export function taskKey(role: TaskRole, subtopologyId: string, partition: number): string {
  return `${role}:${partition}:${subtopologyId}`
}

/** A task without a stored assignment epoch, as Kafka before 4.2 wrote it, gets `defaultEpoch`. */
export function tasksOf(lists: TaskLists, defaultEpoch = 0): Tasks {
  const tasks = new Map<string, Task>()
  for (const role of taskRoles) {
    for (const { subtopologyId, partitions, assignmentEpochs } of lists[`${role}Tasks`]) {
      const epochs = assignmentEpochs?.length === partitions.length ? assignmentEpochs : []
      partitions.forEach((partition, i) => {
        tasks.set(taskKey(role, subtopologyId, partition), { role, subtopologyId, partition, epoch: epochs[i] ?? defaultEpoch })
      })
    }
  }
  return tasks
}

/** The tasks of one role by subtopology, sorted by subtopology and partition. */
export function bySubtopology(tasks: Tasks, role: TaskRole): [subtopologyId: string, tasks: Task[]][] {
  const grouped = new Map<string, Task[]>()
  for (const task of tasks.values()) {
    if (task.role !== role) continue
    grouped.getOrInsert(task.subtopologyId, []).push(task)
  }
  for (const list of grouped.values()) list.sort((a, b) => a.partition - b.partition)
  return [...grouped].sort(([a], [b]) => compareText(a, b))
}

export function taskIdsOf(tasks: Tasks, role: TaskRole): TaskIds[] {
  return bySubtopology(tasks, role).map(([subtopologyId, list]) => ({ subtopologyId, partitions: list.map((it) => it.partition) }))
}

export function taskListsOf(tasks: Tasks): TaskLists {
  return { activeTasks: taskIdsOf(tasks, 'active'), standbyTasks: taskIdsOf(tasks, 'standby'), warmupTasks: taskIdsOf(tasks, 'warmup') }
}

export function containsAll(tasks: Tasks, others: Tasks): boolean {
  for (const key of others.keys()) if (!tasks.has(key)) return false
  return true
}

export function containsAny(tasks: Tasks, others: Tasks): boolean {
  for (const key of others.keys()) if (tasks.has(key)) return true
  return false
}

/** Ignores epochs. */
export function isSameTasks(a: Tasks, b: Tasks): boolean {
  return a === b || (a.size === b.size && containsAll(a, b))
}

/** The order of Java's String.compareTo. */
export function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}
