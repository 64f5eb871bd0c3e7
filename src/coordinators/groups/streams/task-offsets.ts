import { compareText } from './tasks.ts'
import type { ConfiguredTopology } from './topology/configure.ts'

/** The sum of the offsets of a task's changelog partitions. */
export interface TaskOffset {
  readonly subtopologyId: string
  readonly partition: number
  readonly offset: number
}

/** The positions of a member's local state, and the ends of the changelogs, as the member last reported them. */
export type ReportedOffsets = Readonly<Record<'taskOffsets' | 'taskEndOffsets', readonly TaskOffset[]>>

export const noOffsets: ReportedOffsets = { taskOffsets: [], taskEndOffsets: [] }

/** Applies a heartbeat, in which null means "unchanged". */
export function updatedOffsets(
  before: ReportedOffsets,
  { taskOffsets, taskEndOffsets }: Readonly<Record<keyof ReportedOffsets, readonly TaskOffset[] | null>>,
  topology: ConfiguredTopology,
): ReportedOffsets {
  return {
    taskOffsets: taskOffsets === null ? before.taskOffsets : ofKnownTasks(taskOffsets, topology),
    taskEndOffsets: taskEndOffsets === null ? before.taskEndOffsets : ofKnownTasks(taskEndOffsets, topology),
  }
}

/** Keeps one offset per task of the topology, which bounds the memory. A state directory can also hold tasks of an earlier topology. */
function ofKnownTasks(offsets: readonly TaskOffset[], { subtopologies }: ConfiguredTopology): TaskOffset[] {
  const byTask = new Map<string, TaskOffset>()
  for (const { subtopologyId, partition, offset } of offsets) {
    const taskCount = subtopologies?.get(subtopologyId)?.taskCount ?? 0
    if (partition >= 0 && partition < taskCount) byTask.set(`${partition}:${subtopologyId}`, { subtopologyId, partition, offset })
  }
  return [...byTask.values()].sort((a, b) => compareText(a.subtopologyId, b.subtopologyId) || a.partition - b.partition)
}
