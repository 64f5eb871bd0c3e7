import { type Millis, NEVER } from '../../base/units.ts'

/**
 * The result of one request on a new connection. The kernel of a busy broker still accepts connections, so `no connection` is much stronger
 * evidence than `no response`. A probe is `inconclusive` if the cause may be local or a late event loop, or if either broker has no session.
 */
export type ProbeResult = 'responded' | 'no connection' | 'no response' | 'inconclusive'

/** How long probes must fail in the same way. A broker whose disk stalls for 5 s keeps its session, and must keep its partitions too. */
const confirmationMs = { 'no connection': 900, 'no response': 6_000 } as const
/** The least time between the starts of two probes: while a failure is being confirmed, and otherwise. */
const confirmingIntervalMs: Millis = 300
const probeIntervalMs: Millis = 500

/**
 * Whether this broker can reach one other broker ("A broken link" in docs/internals/failover.md).
 *
 *   reachable          --a request is overdue-->                overdue
 *   reachable, overdue --a request fails-->                     failing
 *   overdue            --any response-->                        reachable
 *   overdue, failing   --probes fail for `confirmationMs`-->    unreachable
 *   any                --a probe gets a response-->             reachable
 *   unreachable        --a probe is inconclusive-->             failing
 *
 * Invariants:
 *  1. A reachable broker is never probed. Any other is probed until it responds, even if no request needs it any more.
 *  2. At most one probe is in flight, and one failed probe is never enough.
 *  3. After a failure, responses on older connections prove nothing: a firewall may block only new ones.
 */
export class LinkState {
  /** A request on an older connection has had a response since the latest probe began. */
  hasResponded = false
  private state: 'reachable' | 'overdue' | 'failing' | 'unreachable' = 'reachable'
  /** The current series of failed probes. */
  private failures: { readonly result: ProbeResult; readonly since: Millis } | null = null
  private probedAt: Millis = -Infinity
  private isProbing = false

  get isUnreachable(): boolean {
    return this.state === 'unreachable'
  }

  get hasFailedProbe(): boolean {
    return this.failures !== null
  }

  onOverdue(): void {
    if (this.state === 'reachable') this.state = 'overdue'
  }

  onFailure(): void {
    if (this.state !== 'unreachable') this.state = 'failing'
  }

  onResponse(): void {
    this.hasResponded = true
    if (this.state === 'overdue') this.becomeReachable()
  }

  nextProbeAt(): Millis {
    if (this.state === 'reachable' || this.isProbing) return NEVER
    return this.probedAt + (this.hasFailedProbe && !this.isUnreachable ? confirmingIntervalMs : probeIntervalMs)
  }

  onProbeStarted(now: Millis): void {
    this.isProbing = true
    this.hasResponded = false
    this.probedAt = now
  }

  /** `allowanceMs`: the time that late event loops may add to a response. The kernel accepts a connection without them. */
  onProbeResult(now: Millis, result: ProbeResult, allowanceMs: Millis = 0): void {
    this.isProbing = false
    if (result === 'responded' || this.state === 'reachable') return this.becomeReachable()
    if (result === 'inconclusive') {
      this.failures = null
      if (this.isUnreachable) this.state = 'failing'
    } else if (this.failures?.result !== result) this.failures = { result, since: this.probedAt }
    else if (now - this.failures.since >= confirmationMs[result] + (result === 'no response' ? allowanceMs : 0)) this.state = 'unreachable'
  }

  private becomeReachable(): void {
    this.state = 'reachable'
    this.failures = null
  }
}
