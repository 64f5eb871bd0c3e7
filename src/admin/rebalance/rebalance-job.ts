// Runs the plan that a node's HTTP API has started, without the client that asked for it. A job that is lost leaves its current wave
// running and its throttle behind, and starts no further wave.
//
// running → finished | cancelled | failed. At most one job runs, and a new one replaces it. Only a running job has a client or a timer.
import { messageOf } from '../../base/log-text.ts'
import type { Log } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { isOutage, type Mover } from './mover.ts'

export interface JobStatus {
  /** `cancelled` means that a user cancelled the job, or that some partition ended on other replicas than planned. */
  readonly state: 'running' | 'finished' | 'cancelled' | 'failed'
  readonly partitions: number
  readonly bytes: number
  readonly bytesPerSecond: number | null
  readonly error: string | null
}

/** The job's own login. */
export interface JobLogin {
  readonly admin: AdminClient
  /** Aborts when the login ends. The reason is 'cancelled', or an Error with the cause. */
  readonly revoked: AbortSignal
  readonly end: () => void
}

const retryMs: Millis = 5000
/** How long a job retries while the cluster does not respond. */
export const outageMsMax: Millis = 60 * 60_000
/** Moves under a throttle below their write traffic never end. */
export const jobMsMax: Millis = 7 * 24 * 60 * 60_000
/** The time for a job to notice that its moves are over, and to remove their throttle. */
const finishMsMax: Millis = 3000
/** Another broker may refuse the job's login before this broker's metadata shows why it has ended. */
const revocationDelayMsMax: Millis = 2000

export class RebalanceJob {
  status: JobStatus | null = null
  /** Null unless a job is running. */
  mover: Mover | null = null
  private readonly log: Log
  private login: JobLogin | null = null
  private done: Promise<void> = Promise.resolve()

  constructor(log: Log) {
    this.log = log
  }

  /** Takes ownership of `login`. */
  start(login: JobLogin, mover: Mover, size: Pick<JobStatus, 'partitions' | 'bytes' | 'bytesPerSecond'>): void {
    this.stop()
    this.login = login
    this.mover = mover
    this.status = { ...size, state: 'running', error: null }
    const end = (state: JobStatus['state'], error: string | null): void => {
      if (this.login !== login) return
      const last = this.status ?? size
      this.stop()
      this.status = { ...last, partitions: Math.max(last.partitions, mover.moves.length), state, error }
      if (error === null) return
      const remedy =
        'The started moves continue. When they are over, run "odradek rebalance status" to remove their throttle, and plan again.'
      this.log.write('warn', 'rebalance-job-failed', `Stopped following a rebalance. ${error} ${remedy}`)
    }
    const { admin, revoked } = login
    const onRevoked = (): void => (revoked.reason === 'cancelled' ? end('cancelled', null) : end('failed', messageOf(revoked.reason)))
    if (revoked.aborted) return onRevoked()
    revoked.addEventListener('abort', onRevoked)
    this.done = this.run(admin, mover).then(
      (state) => end(state, null),
      (error: unknown) => end('failed', messageOf(error)),
    )
  }

  onRateChanged(bytesPerSecond: number): void {
    this.status &&= { ...this.status, bytesPerSecond }
  }

  /** Call this before starting new moves: a job that is finishing could remove their throttle rates. */
  async waitForEnd(client: AdminClient): Promise<void> {
    if (this.login !== null) await Promise.race([this.done, client.sleep(finishMsMax)])
  }

  readonly stop = (): void => {
    this.login?.end()
    this.login = null
    this.mover = null
    this.status = null
  }

  private async run(client: AdminClient, mover: Mover): Promise<'finished' | 'cancelled'> {
    const { clock } = client.ports
    const startedAt = clock.mono()
    let respondedAt = startedAt
    const onProgress = (): void => {
      respondedAt = clock.mono()
      if (respondedAt - startedAt > jobMsMax) throw new Error(`The moves did not finish within ${jobMsMax / 3_600_000} hours.`)
    }
    for (;;) {
      try {
        return (await mover.follow(client, onProgress)).notMoved.length === 0 ? 'finished' : 'cancelled'
      } catch (error) {
        if (hasCode(error, 'AUTHENTICATION_FAILED')) await client.sleep(revocationDelayMsMax)
        if (!isOutage(error) || clock.mono() - respondedAt > outageMsMax) throw error
      }
      await client.sleep(retryMs)
    }
  }
}
