import { type Backoff, backoffMs } from '../../base/backoff.ts'
import type { ContainedErrors } from '../../base/containment.ts'
import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

const retryBackoff: Backoff = { firstMs: 1_000, maxMs: 5 * 60_000 }

export interface TaskFailureDeps {
  readonly clock: Clock
  readonly containedErrors: ContainedErrors
}

/** A partition or a log directory. */
export type TaskTarget = { readonly name: string } | { readonly path: string }

/** Contains the unexpected errors of one background task: the task backs off for the affected target and continues for all others. */
export class TaskFailures {
  private readonly deps: TaskFailureDeps
  private readonly task: string
  private readonly failing = new WeakMap<TaskTarget, { readonly failures: number; readonly retryAt: Millis }>()

  /** `task` starts the log line, as in "Retention failed for orders-0". */
  constructor(deps: TaskFailureDeps, task: string) {
    this.deps = deps
    this.task = task
  }

  isBackingOff(target: TaskTarget): boolean {
    const state = this.failing.get(target)
    return state !== undefined && this.deps.clock.mono() < state.retryAt
  }

  onSuccess(target: TaskTarget): void {
    this.failing.delete(target)
  }

  /** Returns the backoff. @throws the error itself if it is a FatalError */
  onError(target: TaskTarget, error: unknown): Millis {
    const failures = (this.failing.get(target)?.failures ?? 0) + 1
    const delayMs = backoffMs(retryBackoff, failures - 1)
    const name = 'name' in target ? target.name : target.path
    this.deps.containedErrors.report('task', `${this.task} failed for ${name}; retrying in ${delayMs} ms at the earliest`, error)
    this.failing.set(target, { failures, retryAt: this.deps.clock.mono() + delayMs })
    return delayMs
  }
}
