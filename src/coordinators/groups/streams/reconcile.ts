import { type CurrentAssignment, isReconciledTo } from './streams-member.ts'
import { containsAll, containsAny, isSameTasks, noTasks, type Task, taskKey, type TaskRole, type Tasks } from './tasks.ts'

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
 *
 * A task that changes between standby and active on one member does so in one response. Kafka Streams then reuses the state store, whereas
 * it would close the store of a revoked task and restore an in-memory one from the changelog.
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

  const { assigned, revoked } = splitByTarget(current.assigned, target, owned)
  if (mayOwn(revoked)) {
    const memberEpoch = state === 'unrevoked' ? previousMemberEpoch + 1 : previousMemberEpoch
    return { state: 'unrevoked', memberEpoch, previousMemberEpoch, assigned, pendingRevocation: revoked }
  }

  for (const [key, task] of target.tasks) {
    if (assigned.has(key) || isHeld(task)) continue
    assigned.delete(keyAs('standby', task))
    assigned.set(key, { ...task, epoch: target.epoch })
  }
  const next: CurrentAssignment = {
    state: containsAll(assigned, target.tasks) ? 'stable' : 'unreleased',
    memberEpoch: target.epoch,
    previousMemberEpoch,
    assigned,
    pendingRevocation: noTasks,
  }
  const isSameEpochs = target.epoch === previousMemberEpoch && previousMemberEpoch === current.previousMemberEpoch
  return next.state === state && isSameEpochs && isSameTasks(assigned, current.assigned) ? current : next
}

/** A standby stays until its promotion, and a demoted task becomes a standby at once. */
function splitByTarget(tasks: Tasks, target: Target, owned: Tasks | null): Record<'assigned' | 'revoked', Map<string, Task>> {
  const assigned = new Map<string, Task>()
  const revoked = new Map<string, Task>()
  for (const [key, task] of tasks) {
    if (target.tasks.has(key) || (task.role === 'standby' && target.tasks.has(keyAs('active', task)))) {
      assigned.set(key, task)
      continue
    }
    revoked.set(key, task)
    if (task.role !== 'active') continue
    const standby: Task = { ...task, role: 'standby' }
    const standbyKey = keyAs('standby', task)
    if (target.tasks.has(standbyKey)) assigned.set(standbyKey, standby)
    // The member has not applied the promotion, so it still uses the state directory
    else if (owned?.has(standbyKey) === true) revoked.set(standbyKey, standby)
  }
  return { assigned, revoked }
}

function keyAs(role: TaskRole, { subtopologyId, partition }: Task): string {
  return taskKey(role, subtopologyId, partition)
}
