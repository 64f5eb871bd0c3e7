import { type CurrentAssignment, isReconciledTo } from './streams-member.ts'
import { containsAny, isSameTasks, noTasks, type Task, type Tasks } from './tasks.ts'

export interface Target {
  readonly epoch: number
  readonly tasks: Tasks
}

/**
 * Moves a member one step towards its target (CurrentAssignmentBuilder). Returns `current` itself if nothing changes. `owned` is null if
 * the heartbeat did not list the member's tasks.
 *
 *    stable, unreleased → unrevoked    the member may still run a task outside its target; its epoch stays
 *    unrevoked → unrevoked             it confirmed the revocation, but a newer target takes more tasks; its epoch rises by 1
 *    any → unreleased                  nothing to revoke, but a target task is still held; it gets the target's epoch and the free tasks
 *    any → stable                      it has exactly its target
 *
 * A member leaves `unrevoked` only with a heartbeat that lists none of the revoked tasks.
 */
export function reconcile(
  current: CurrentAssignment,
  target: Target,
  owned: Tasks | null,
  isHeld: (task: Task) => boolean,
): CurrentAssignment {
  if (isReconciledTo(current, target.epoch)) return current
  const mayOwn = (tasks: Tasks): boolean => tasks.size > 0 && (owned === null || containsAny(owned, tasks))
  const { state, memberEpoch: previousMemberEpoch } = current
  if (state === 'unrevoked' && (owned === null || mayOwn(current.pendingRevocation))) return current

  const assigned = new Map<string, Task>()
  const revoked = new Map<string, Task>()
  for (const [key, task] of current.assigned) (target.tasks.has(key) ? assigned : revoked).set(key, task)
  if (mayOwn(revoked)) {
    const memberEpoch = state === 'unrevoked' ? previousMemberEpoch + 1 : previousMemberEpoch
    return { state: 'unrevoked', memberEpoch, previousMemberEpoch, assigned, pendingRevocation: revoked }
  }

  for (const [key, task] of target.tasks) if (!assigned.has(key) && !isHeld(task)) assigned.set(key, { ...task, epoch: target.epoch })
  const next: CurrentAssignment = {
    state: assigned.size < target.tasks.size ? 'unreleased' : 'stable',
    memberEpoch: target.epoch,
    previousMemberEpoch,
    assigned,
    pendingRevocation: noTasks,
  }
  const isSameEpochs = target.epoch === previousMemberEpoch && previousMemberEpoch === current.previousMemberEpoch
  return next.state === state && isSameEpochs && isSameTasks(assigned, current.assigned) ? current : next
}
