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

/** Limits the checks that wait for an unreachable ensemble. */
const checksMax = 1_000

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
  private checks = 0
  private timer: Timer | null = null

  /** The caller has just confirmed that its term is the latest. */
  constructor(clock: Clock, options: LeaderLeaseOptions) {
    this.clock = clock
    this.options = options
    this.renewedAt = clock.mono()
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
    if (this.checks < checksMax) await this.check(now)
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
    if (now - this.renewedAt >= timeoutMs / 2 && this.checks === 0) void this.check(now)
    this.timer = this.clock.after(Math.ceil(timeoutMs / 4), () => this.renew())
  }

  private async check(sentAt: Millis): Promise<void> {
    this.checks += 1
    try {
      if (await this.options.isLatest()) this.renewedAt = Math.max(this.renewedAt, sentAt)
    } catch (error) {
      if (!(error instanceof ZooKeeperError)) throw error
    } finally {
      this.checks -= 1
    }
  }
}
