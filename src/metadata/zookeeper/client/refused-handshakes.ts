/**
 * Tells a restored ensemble from one without a leader. A server closes the connection of a client that has seen a higher zxid than its own,
 * and does the same while it cannot serve. A restored ensemble may never reach that zxid, and so would never report the session as expired.
 *
 * After each round of refusals, one handshake is a probe that names no zxid. Its connection is never used, because it could show older
 * znodes. If a server accepts the probe, and the next round is refused again, the ensemble is behind the session.
 */
export class RefusedHandshakes {
  private readonly servers: number
  /** Since the last probe or accepted handshake. */
  private refusals = 0
  private isProbing = false
  private wasProbeAccepted = false

  constructor(servers: number) {
    this.servers = servers
  }

  /** Within the session timeout, the only reachable server may just be a follower that lags. */
  startAttempt(hasSessionTimedOut: boolean): 'probe' | 'handshake' {
    this.isProbing = hasSessionTimedOut && this.refusals >= this.servers
    if (this.isProbing) this.refusals = 0
    return this.isProbing ? 'probe' : 'handshake'
  }

  onAccepted(): 'probe' | 'handshake' {
    this.refusals = 0
    this.wasProbeAccepted = this.isProbing
    return this.isProbing ? 'probe' : 'handshake'
  }

  onRefused(): 'retry' | 'ensembleIsBehind' {
    if (!this.isProbing) this.refusals += 1
    return this.wasProbeAccepted && this.refusals >= this.servers ? 'ensembleIsBehind' : 'retry'
  }
}
