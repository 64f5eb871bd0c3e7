import type { Clock, Timer } from '../../base/ports.ts'
import { type Millis, NEVER } from '../../base/units.ts'
import { negotiate } from './negotiation.ts'
import type { Peer } from './peer.ts'

export interface MonitoredRequest {
  /** A broker responds to a `probe` at once. It may hold the others, and only a `repeatable` one is given up on suspicion. */
  readonly kind: 'probe' | 'repeatable' | 'other'
  readonly waitMs: Millis
}

const probeSilenceMs: Millis = 300
const requestSilenceMs: Millis = 1_000
/** The kernel does not show the progress of an upload, so a request gets the time that it needs at 64 kbit/s. */
const bytesPerMsMin = 8
/** A long poll's response can be large, and shows progress only after each TLS record. */
const tlsRecordBytes = 16_384
/** With each response, the slowest earlier one counts this much. */
const slowestDecay = 0.95
const comparisonTimeoutMs: Millis = 8_000
const graceMsMin: Millis = 100

/**
 * Closes a connection that a firewall or load balancer has dropped without notice (decision 0165). Silence alone does not show that: the
 * broker must respond on a second connection, while the first one still receives nothing.
 *
 * waiting → comparing (the oldest request is overdue) → waiting (a response, a failure of the second connection, or the disconnect).
 */
export class ConnectionMonitor {
  /** Added to every limit, for a connection whose loss is costly. */
  extraSilenceMs: Millis = 0
  private readonly clock: Clock
  private readonly peer: Peer
  private readonly createPeer: () => Peer
  private readonly latencyMs: () => Millis
  private readonly pending: MonitoredRequest[] = []
  /** The time at which the oldest request became the oldest. */
  private oldestSince: Millis = 0
  private slowestMs: Millis = 0
  private second: Peer | null = null
  private timer: Timer | null = null
  private checkAt: Millis = NEVER

  constructor(clock: Clock, peer: Peer, createPeer: () => Peer, latencyMs: () => Millis) {
    this.clock = clock
    this.peer = peer
    this.createPeer = createPeer
    this.latencyMs = latencyMs
  }

  onSent(request: MonitoredRequest): void {
    if (this.pending.push(request) === 1) this.watchOldest(this.clock.mono())
  }

  onSettled(request: MonitoredRequest): void {
    const now = this.clock.mono()
    const at = this.pending.indexOf(request)
    this.pending.splice(at, 1)
    if (at > 0) return
    if (request.kind !== 'probe') this.slowestMs = Math.max(this.slowestMs * slowestDecay, now - this.oldestSince - request.waitMs)
    if (this.second !== null) this.cancel()
    this.watchOldest(now)
  }

  /** Ends the current wait or comparison. */
  cancel(): void {
    this.timer?.cancel()
    this.checkAt = NEVER
    this.second?.close()
    this.second = null
  }

  private watchOldest(now: Millis): void {
    this.oldestSince = now
    const kind = this.pending[0]?.kind ?? 'other'
    if (kind !== 'other' && this.peer.connected) this.checkBy(now + (kind === 'probe' ? probeSilenceMs : requestSilenceMs))
  }

  private checkBy(at: Millis): void {
    if (at >= this.checkAt) return
    this.timer?.cancel()
    this.checkAt = at
    this.timer = this.clock.after(Math.ceil(at - this.clock.mono()), () => {
      this.checkAt = NEVER
      const overdueAt = this.overdueAt()
      if (overdueAt > this.clock.mono()) this.checkBy(overdueAt)
      else void this.compare()
    })
  }

  private overdueAt(): Millis {
    const { peer, pending } = this
    const [oldest] = pending
    if (oldest === undefined) return NEVER
    const dueAt = peer.silentFrom(this.oldestSince, oldest.waitMs) + this.latencyMs() + this.extraSilenceMs
    if (oldest.kind === 'probe') return dueAt + probeSilenceMs
    if (pending.some((it) => it.kind === 'other')) return NEVER
    const unseenBytes = peer.oldestRequestBytes + (oldest.waitMs > 0 ? tlsRecordBytes : 0)
    return dueAt + Math.max(requestSilenceMs, 2 * this.slowestMs) + unseenBytes / bytesPerMsMin
  }

  private async compare(): Promise<void> {
    const { clock } = this
    const startedAt = clock.mono()
    const second = (this.second = this.createPeer())
    const versions = await negotiate(second, { timeoutMs: comparisonTimeoutMs }).catch(() => null)
    second.close()
    if (this.second !== second) return
    // A broker or a link that has just recovered serves the two connections in any order.
    this.timer = clock.after(Math.max(graceMsMin, clock.mono() - startedAt), () => {
      this.second = null
      if (versions === null || this.overdueAt() > startedAt) this.checkBy(clock.mono() + requestSilenceMs)
      else this.peer.disconnect('the connection stayed silent, although the broker responded on a new one')
    })
  }
}
