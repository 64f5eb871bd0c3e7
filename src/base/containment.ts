import { messageOf } from './log-text.ts'
import { DiskError, type Log } from './ports.ts'

/**
 * Replicas run the same code on the same bytes, so a bug that a record or a setting triggers would stop every replica at once, and again after each
 * restart. An unexpected error therefore fails only the unit of work that it occurred in. Each kind of unit has its own log event.
 */
const eventOfScope = {
  request: 'request-failed',
  task: 'background-task-failed',
  coordinator: 'coordinator-failed',
} as const

export type ContainmentScope = keyof typeof eventOfScope

/** Log events that report a contained bug. Simulations and test clusters fail when they see one. */
export const containedErrorEvents: ReadonlySet<string> = new Set(Object.values(eventOfScope))

/** Consensus, replication or log state may be half updated. It is never contained: the process must exit, because continuing could lose data. */
export class FatalError extends Error {
  override readonly name = 'FatalError'

  constructor(component: string, cause: unknown) {
    super(`${component}: ${messageOf(cause)}`, { cause })
    this.stack = `FatalError in ${component}: ${stackOf(cause)}`
  }
}

/** The error to rethrow from code whose failure must end the process. A DiskError stays as it is: it fails a log directory, not the process. */
export function asFatal(component: string, error: unknown): Error {
  return error instanceof FatalError || error instanceof DiskError ? error : new FatalError(component, error)
}

export function stackOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error)
}

/** Logs and counts contained errors. */
export class ContainedErrors {
  private readonly log: Pick<Log, 'write'>
  private readonly counts: Record<ContainmentScope, number> = { request: 0, task: 0, coordinator: 0 }

  constructor(log: Pick<Log, 'write'>) {
    this.log = log
  }

  count(scope: ContainmentScope): number {
    return this.counts[scope]
  }

  /** `outcome` says which work failed and what happens next. @throws the error itself if it is a FatalError */
  report(scope: ContainmentScope, outcome: string, error: unknown): void {
    if (error instanceof FatalError) throw error
    this.counts[scope] += 1
    const count = this.counts[scope]
    const message = `${outcome}. This is a bug in Odradek (${scope} error ${count} since startup); please report it: ${stackOf(error)}`
    this.log.write('error', eventOfScope[scope], message, { count })
  }
}
