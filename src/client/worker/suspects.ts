import { OdradekError } from '../../base/odradek-error.ts'
import type { Millis } from '../../base/units.ts'
import { type HeldJob, placeOf } from './held-job.ts'
import type { ShareSession } from './share-session.ts'
import type { SuspectPermit } from './suspect-permit.ts'

/**
 * One worker's use of the process's `SuspectPermit`. A suspect is a job that may have crashed earlier workers.
 *
 *   free → fetching      a leader has reported suspects, and the session asks for one
 *   fetching → free      the fetch has brought none
 *   fetching → holding   it has brought one
 *   holding → free       the job is over, and its slot is free
 *
 * Invariant: every suspect has the permit, because a leader delivers at most one, and only to a fetch that asks for it.
 */
export class Suspects {
  private readonly permit: SuspectPermit
  private readonly warn: (error: OdradekError) => void
  /** Null without the permit. `job` is null during the fetch. */
  private taken: { readonly session: ShareSession; job: HeldJob | null } | null = null

  constructor(permit: SuspectPermit, warn: (error: OdradekError) => void) {
    this.permit = permit
    this.warn = warn
  }

  /** Whether the session's next fetch may bring a suspect. */
  tryTake(session: ShareSession, now: Millis): boolean {
    if (!this.permit.tryTake(session.memberId, now)) return false
    this.taken = { session, job: null }
    return true
  }

  /** Passes the permit from the fetch to its suspect. */
  onFetched(session: ShareSession, jobs: readonly HeldJob[]): void {
    const suspect = jobs.find((it) => it.isSuspect)
    if (suspect === undefined || this.taken?.session !== session) return
    this.taken.job = suspect
    const text = `Several workers crashed, stalled or closed while they held ${placeOf(suspect)}. This process runs one such job at a time. Other jobs continue.`
    this.warn(new OdradekError('JOB_RUNS_ALONE', text))
  }

  /** Call it after every change. Until the outcome is settled, a crash counts against the job. After a lost lock, its handler still runs. */
  update(hasSlot: (job: HeldJob) => boolean): void {
    if (this.taken === null) return
    const { session, job } = this.taken
    if (job === null ? !session.isFetching : job.state === 'over' && !hasSlot(job)) this.release()
  }

  release(): void {
    if (this.taken !== null) this.permit.release()
    this.taken = null
  }
}
