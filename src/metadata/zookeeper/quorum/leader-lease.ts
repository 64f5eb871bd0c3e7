import type { Clock, Timer } from '../../../base/ports.ts'
import type { Millis, NodeId } from '../../../base/units.ts'
import { ZooKeeperError } from '../client/zookeeper.ts'

export interface LeaderLeaseOptions {
  readonly timeoutMs: Millis
  /** The other registered controllers. */
  readonly standbys: () => readonly NodeId[]
  /** Asks a quorum of ZooKeeper's servers whether this term is still the latest. Rejects with ZooKeeperError. */
  readonly isLatest: () => Promise<boolean>
}

/**
 * Limits how long a leader that a majority has replaced still responds to heartbeats, like KRaft's check-quorum (decision 0075). Fetches
 * from half of the controllers extend the lease, and so does a check in ZooKeeper. Only the check renews an expired lease, because a
 * process that resumes after a pause receives old fetches.
 */
export class LeaderLease {
  private readonly clock: Clock
  private readonly options: LeaderLeaseOptions
  private readonly fetchedAt = new Map<NodeId, Millis>()
  private renewedAt: Millis
  /** Each check is a write that delays the session's metadata writes, so only one is in flight. */
  private pendingCheck: Promise<void> | null = null
  private timer: Timer | null = null

  /** `confirmedAt` is the send time of a check that has confirmed the term. */
  constructor(clock: Clock, confirmedAt: Millis, options: LeaderLeaseOptions) {
    this.clock = clock
    this.options = options
    this.renewedAt = confirmedAt
    this.renew()
  }

  /** A single standby is no majority, so the leader then needs no lease. */
  private get isHeld(): boolean {
    return this.clock.mono() < this.renewedAt + this.options.timeoutMs || this.options.standbys().length < 2
  }

  /**
   * Whether no majority had replaced this leader at the time of the call. A slow check cannot keep the lease, which expires before the check
   * returns. It still justifies one heartbeat response, because a broker counts its own lease from the sending of the heartbeat.
   */
  async confirm(): Promise<boolean> {
    if (this.isHeld) return true
    const now = this.clock.mono()
    // A check that was sent before this call proves too little. The calls that wait for it share the next one.
    if (this.pendingCheck !== null) await this.pendingCheck
    if (this.renewedAt < now) await this.check()
    return this.renewedAt >= now
  }

  onFetch(id: NodeId): void {
    if (this.fetchedAt.has(id) || this.options.standbys().includes(id)) this.fetchedAt.set(id, this.clock.mono())
  }

  stop(): void {
    this.timer?.cancel()
  }

  private renew(): void {
    const { timeoutMs, standbys } = this.options
    const now = this.clock.mono()
    const latestFirst = [now, ...standbys().map((id) => this.fetchedAt.get(id) ?? this.renewedAt)].sort((a, b) => b - a)
    if (this.isHeld) this.renewedAt = Math.max(this.renewedAt, Math.min(...latestFirst.slice(0, Math.ceil(latestFirst.length / 2))))
    if (now - this.renewedAt >= timeoutMs / 2) void this.check()
    this.timer = this.clock.after(Math.ceil(timeoutMs / 4), () => this.renew())
  }

  private check(): Promise<void> {
    this.pendingCheck ??= this.sendCheck().finally(() => (this.pendingCheck = null))
    return this.pendingCheck
  }

  private async sendCheck(): Promise<void> {
    const sentAt = this.clock.mono()
    try {
      if (await this.options.isLatest()) this.renewedAt = Math.max(this.renewedAt, sentAt)
    } catch (error) {
      if (!(error instanceof ZooKeeperError)) throw error
    }
  }
}
