import { AdaptiveTimeout } from '../../base/adaptive-timeout.ts'
import { BulkChanges } from '../../base/bulk-changes.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import type { RaftTiming } from './roles.ts'
import type { VoterSet } from './voters.ts'

/** Kafka's defaults in QuorumConfig, and its fixed fetch wait (KafkaRaftClient.MAX_FETCH_WAIT_MS). They allow for JVM pauses. */
export const kafkaTiming = { fetchTimeoutMs: 2000, electionTimeoutMs: 1000, fetchMaxWaitMs: 500 } as const

/**
 * The timeouts that apply to each peer (decision 0062). A peer that runs with Kafka's timing gets at least Kafka's default timeouts, and
 * every other peer gets the configured ones. A peer's latest fetch or fetch response decides, because a node can restart as the other program.
 * While disks, links or CPUs are slow, all timeouts have a common floor (decision 0120).
 */
export class PeerTimeouts {
  readonly adaptive: AdaptiveTimeout
  private readonly bulkChanges = new BulkChanges()
  /** The floor of the fetch timeout. It changes only in `update`, so that deadlines stay the same between two inputs. */
  floorMs: Millis = 0
  /** A second floor, during large metadata changes (decision 0120). It does not slow the election after a leader has died. */
  bulkMs: Millis = 0
  private readonly timing: RaftTiming
  private readonly withKafkaTiming = new Set<NodeId>()

  constructor(timing: RaftTiming) {
    this.timing = timing
    this.adaptive = new AdaptiveTimeout(timing.adaptiveTimeoutMaxMs)
  }

  update(now: Millis, hasLeader: boolean): void {
    if (!hasLeader) this.adaptive.onDeadlineMissed(now)
    this.floorMs = this.adaptive.floorMs(now)
    this.bulkMs = Math.min(this.timing.fetchTimeoutMs + this.bulkChanges.allowanceMs(now), this.timing.adaptiveTimeoutMaxMs)
  }

  onAnnounced(now: Millis, records: number): void {
    this.bulkChanges.onAnnounced(now, records)
    this.update(now, true)
  }

  /** A controller has appended a batch. */
  onBatch(now: Millis, records: number): void {
    this.bulkChanges.onBatch(now, records)
    this.update(now, true)
  }

  get requestTimeoutMs(): Millis {
    return Math.max(this.timing.requestTimeoutMs, this.floorMs)
  }

  /** A fetch without a wait is a probe for the leader, which shows nothing about the sender's timing. */
  onVoterFetch(id: NodeId, maxWaitMs: Millis): void {
    if (maxWaitMs > 0) this.set(id, maxWaitMs >= kafkaTiming.fetchMaxWaitMs)
  }

  set(id: NodeId, hasKafkaTiming: boolean): void {
    if (hasKafkaTiming) this.withKafkaTiming.add(id)
    else this.withKafkaTiming.delete(id)
  }

  fetchTimeoutMs(id: NodeId): Millis {
    return Math.max(this.timing.fetchTimeoutMs, this.floorMs, this.bulkMs, this.withKafkaTiming.has(id) ? kafkaTiming.fetchTimeoutMs : 0)
  }

  /** An election may need any voter's vote, so a round fits the slowest voter. */
  electionTimeoutMs({ voters }: VoterSet): Millis {
    const isMixed = voters.some(({ id }) => this.withKafkaTiming.has(id))
    return Math.max(this.timing.electionTimeoutMs, this.floorMs / 2, isMixed ? kafkaTiming.electionTimeoutMs : 0)
  }
}
