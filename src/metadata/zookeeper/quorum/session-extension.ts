import type { Ports, Timer } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { EnsembleSession } from './ensemble-session.ts'

/** Two lapses within this time are no accident. The longer session also lasts at least this long. */
const windowMs: Millis = 120_000
const timeoutFactor = 4

/**
 * Gives a controller a longer ZooKeeper session while the ensemble's writes are slow (decision 0120). A session's pings wait behind its
 * writes, so a write that takes a third of the timeout can end the term, and the same then happens to every successor.
 *
 * A session keeps its timeout, which `/odradek/controller` states for the whole term. So the timeout changes only with a new session, and
 * only on a standby.
 */
export class SessionExtension {
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly session: EnsembleSession
  private readonly maxMs: Millis
  /** Also true while an elected node loads the metadata. */
  private readonly isLeader: () => boolean
  private lapsedAt: Millis = -Infinity
  /** Runs while the session is extended. */
  private timer: Timer | null = null

  constructor(ports: Pick<Ports, 'clock' | 'log'>, session: EnsembleSession, maxMs: Millis, isLeader: () => boolean) {
    this.ports = ports
    this.session = session
    this.maxMs = maxMs
    this.isLeader = isLeader
  }

  /** A term or an election attempt has ended, because ZooKeeper did not respond in time. */
  onLapse(): void {
    const now = this.ports.clock.mono()
    const grantedMs = this.session.zk?.sessionTimeoutMs ?? 0
    const sinceMs = now - this.lapsedAt
    // One outage of the connection can end both a term and the next attempt.
    if (sinceMs < grantedMs / 2) return
    this.lapsedAt = now
    const timeoutMs = Math.min(this.maxMs, timeoutFactor * grantedMs)
    if (sinceMs > windowMs || timeoutMs <= grantedMs || this.timer !== null || this.isLeader()) return
    const message = `Extending the controller's ZooKeeper session timeout to ${timeoutMs} ms, because ZooKeeper keeps responding late. Check its disks and the network`
    this.ports.log.write('info', 'timeouts-extended', message, { timeoutMs })
    this.session.replace(timeoutMs)
    this.restoreLater()
  }

  stop(): void {
    this.timer?.cancel()
  }

  private restoreLater(): void {
    this.timer = this.ports.clock.after(windowMs, () => {
      if (this.isLeader()) return this.restoreLater()
      this.timer = null
      this.ports.log.write('info', 'timeouts-restored', 'The configured ZooKeeper session timeout applies again')
      this.session.replace(undefined)
    })
  }
}
