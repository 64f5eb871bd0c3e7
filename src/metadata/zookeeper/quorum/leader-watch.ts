import { AdaptiveTimeout } from '../../../base/adaptive-timeout.ts'
import { BulkChanges } from '../../../base/bulk-changes.ts'
import type { Clock, Ports, Timer } from '../../../base/ports.ts'
import type { Epoch, Millis, NodeId } from '../../../base/units.ts'
import { TimeoutLog } from '../../quorum/timeout-log.ts'
import type { ControllerSearch, KnownController } from './controller-search.ts'
import type { LogFollower } from './log-follower.ts'

/** The reason for a takeover: a majority of the controllers has lost the leader, or only this node knows that it refuses connections. */
export type LeaderLoss = 'majority' | 'refused'

export interface LeaderWatchOptions {
  readonly nodeId: NodeId
  /** The leader is suspected after this long without a response. */
  readonly timeoutMs: Millis
  readonly adaptiveTimeoutMaxMs: Millis
  readonly controllers: () => readonly KnownController[]
  readonly onLost: () => void
}

/** A node that stays cut off asks the others less and less often, down to this interval. */
const pollIntervalMsMax: Millis = 2_000

/**
 * Decides whether a standby may replace the leader, like Raft's pre-vote (decision 0075).
 *
 *   following ──silence or refusals──► suspecting ──a majority has lost the leader too──► lost
 *
 * A response from the leader, or a new epoch, leads back to following. The majority is counted among the leader, this node and the
 * controllers whose brokers are unfenced. A standby in a minority therefore never takes over. Two nodes have no such majority, so there
 * refusals alone decide.
 *
 * If responses are still late after a change of the leader, the slowness is general, and the timeout grows with it (decision 0120).
 */
export class LeaderWatch {
  private readonly clock: Clock
  private readonly follower: LogFollower
  private readonly search: ControllerSearch
  private readonly options: LeaderWatchOptions
  private readonly adaptive: AdaptiveTimeout
  private readonly bulkChanges = new BulkChanges()
  private readonly timeoutLog: TimeoutLog
  private hasResponded = false
  private leader: { readonly id: NodeId; readonly epoch: Epoch } | null = null
  private confirmedUntil: Millis = -Infinity
  private timer: Timer | null = null

  constructor({ clock, log }: Pick<Ports, 'clock' | 'log'>, follower: LogFollower, search: ControllerSearch, options: LeaderWatchOptions) {
    this.clock = clock
    this.follower = follower
    this.search = search
    this.options = options
    this.adaptive = new AdaptiveTimeout(options.adaptiveTimeoutMaxMs)
    this.timeoutLog = new TimeoutLog(log)
  }

  private get timeoutMs(): Millis {
    const { timeoutMs, adaptiveTimeoutMaxMs } = this.options
    const now = this.clock.mono()
    return Math.max(timeoutMs, this.adaptive.floorMs(now), Math.min(timeoutMs + this.bulkChanges.allowanceMs(now), adaptiveTimeoutMaxMs))
  }

  onAnnounced(records: number): void {
    this.bulkChanges.onAnnounced(this.clock.mono(), records)
  }

  onBatch(records: number): void {
    this.bulkChanges.onBatch(this.clock.mono(), records)
  }

  get extendedTimeoutMs(): Millis {
    const { timeoutMs } = this
    return timeoutMs > this.options.timeoutMs ? timeoutMs : 0
  }

  onDelay(delayMs: Millis): void {
    const now = this.clock.mono()
    // The change of the leader ends with its first response, because loading the metadata can take long.
    if (!this.hasResponded) this.adaptive.onDeadlineMissed(now)
    this.hasResponded = true
    this.adaptive.onDelay(now, delayMs)
    if (delayMs > 0) this.timeoutLog.onSlowResponse('the active controller', delayMs)
    this.logTimeoutChange()
  }

  logTimeoutChange(): void {
    this.timeoutLog.update(this.extendedTimeoutMs)
  }

  start(leader: { readonly id: NodeId; readonly epoch: Epoch }): void {
    this.stop()
    this.leader = leader
    this.hasResponded = false
    this.check()
  }

  /** This node has been elected. The delays that it saw as a standby now count for its brokers' sessions. */
  onElected(): void {
    this.stop()
    this.adaptive.onDeadlineMissed(this.clock.mono())
  }

  stop(): void {
    this.timer?.cancel()
    this.leader = null
    this.confirmedUntil = -Infinity
  }

  /** This node's response to another standby. Half the timeout suffices, because two standbys last fetched at different times. */
  get hasLostLeader(): boolean {
    return this.leader !== null && (!this.follower.isConnected || this.follower.unresponsiveForMs >= this.timeoutMs / 2)
  }

  lossOf(epoch: Epoch): LeaderLoss | null {
    if (this.leader?.epoch !== epoch || !this.isSuspected(epoch)) return null
    if (this.clock.mono() < this.confirmedUntil) return 'majority'
    return this.follower.isLeaderGone(epoch) && this.otherStandbys().length === 0 ? 'refused' : null
  }

  /** Runs on a timer, and after each refused connection. */
  check(): void {
    const { leader } = this
    if (leader === null) return
    const silentMs = this.follower.unresponsiveForMs
    const leftMs = this.timeoutMs - silentMs
    this.timer?.cancel()
    this.timer = this.clock.after(Math.ceil(leftMs > 0 ? leftMs : Math.min(silentMs / 8, pollIntervalMsMax)), () => this.check())
    if (this.isSuspected(leader.epoch)) void this.poll(leader.epoch)
  }

  private async poll(epoch: Epoch): Promise<void> {
    const others = this.otherStandbys()
    // With this node, that is a majority of the other standbys, this node and the leader.
    const needed = Math.floor(others.length / 2) + 1
    const isConfirmed = await this.search.haveLostLeader(others, epoch, needed)
    if (this.leader?.epoch !== epoch) return
    if (isConfirmed) this.confirmedUntil = this.clock.mono() + this.timeoutMs
    if (this.lossOf(epoch) !== null) this.options.onLost()
  }

  private isSuspected(epoch: Epoch): boolean {
    return this.follower.isLeaderGone(epoch) || this.follower.unresponsiveForMs >= this.timeoutMs
  }

  private otherStandbys(): readonly KnownController[] {
    return this.options.controllers().filter(({ id, isFenced }) => !isFenced && id !== this.options.nodeId && id !== this.leader?.id)
  }
}
