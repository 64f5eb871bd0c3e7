import type { OdradekError } from '../../base/odradek-error.ts'
import { type Millis, NEVER } from '../../base/units.ts'
import { type HeldJob, lockLost } from './held-job.ts'

export interface JobHooks {
  /** `error` is null if the broker has confirmed the outcome. */
  readonly onSettled: (job: HeldJob, error: OdradekError | null) => void
  /** The job's handler is still running. */
  readonly onLost: (job: HeldJob, error: OdradekError) => void
}

/** The jobs that no session holds. The session with a job's leader claims it; until then its handler runs on, and its outcome waits. */
export class DetachedJobs {
  /** With the reason why each job has left its session. */
  private readonly jobs = new Map<HeldJob, string>()
  private readonly hooks: JobHooks

  constructor(hooks: JobHooks) {
    this.hooks = hooks
  }

  get size(): number {
    return this.jobs.size
  }

  /** The earliest end of a lock. */
  get deadline(): Millis {
    return this.all().reduce((least, it) => Math.min(least, it.expiresAt), NEVER)
  }

  all(): HeldJob[] {
    return [...this.jobs.keys()]
  }

  add(job: HeldJob, reason: string): void {
    job.holder = null
    this.jobs.set(job, reason)
  }

  /** False if the job is no longer detached. */
  take(job: HeldJob): boolean {
    return this.jobs.delete(job)
  }

  lose(job: HeldJob): void {
    const reason = this.jobs.get(job)
    if (reason === undefined) return
    const { state } = job
    this.jobs.delete(job)
    job.state = 'over'
    if (state === 'finished') this.hooks.onSettled(job, lockLost(job, reason))
    else if (state === 'running') this.hooks.onLost(job, lockLost(job, reason))
  }

  loseIf(isLost: (job: HeldJob) => boolean): void {
    for (const job of this.jobs.keys()) if (isLost(job)) this.lose(job)
  }
}
