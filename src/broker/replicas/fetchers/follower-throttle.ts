import type { Clock } from '../../../base/ports.ts'
import type { Offset } from '../../../base/units.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { ReplicationQuota } from '../replication-quota.ts'
import type { TopicSettingsCache } from '../../metadata/topic-settings.ts'

/** A part of an automatic move: the copy up to the leader's high watermark at the start of that part. */
interface Pass {
  readonly endOffset: Offset
  /** The share of the fetched bytes that counts against the rate. 0 once the copy has caught up, because acks=all then waits for it. */
  readonly weight: number
}

/**
 * Enforces `follower.replication.throttled.rate` on the partitions in `follower.replication.throttled.replicas`, across all leaders
 * (KIP-73; RemoteLeaderEndPoint.shouldFollowerThrottle). The controller's automatic moves have a quota of their own, which applies unless
 * the operator's does.
 */
export class FollowerThrottle {
  private readonly settings: TopicSettingsCache
  private readonly quota: ReplicationQuota<HostedPartition>
  private readonly repairQuota: ReplicationQuota<HostedPartition>
  /** The high watermark in the leader's last response, for the partitions that have a quota. */
  private readonly leaderHighWatermarks = new WeakMap<HostedPartition, Offset>()
  private readonly passes = new WeakMap<HostedPartition, Pass>()

  constructor(clock: Clock, settings: TopicSettingsCache) {
    this.settings = settings
    this.quota = new ReplicationQuota(clock, settings, 'follower.replication.throttled.rate')
    this.repairQuota = new ReplicationQuota(clock, settings, () => settings.repairBytesPerSecond)
  }

  /** A replica without lag is in sync, even if the metadata does not show it in the ISR. */
  isThrottled(partition: HostedPartition): boolean {
    if (this.quotaOf(partition) === null || partition.replica.isInSyncFollower || this.passes.get(partition)?.weight === 0) return false
    return partition.log.logEndOffset < (this.leaderHighWatermarks.get(partition) ?? Infinity)
  }

  /** The most that a throttled partition may fetch now, or 0 if it must wait for `wake`. */
  acquire(partition: HostedPartition, bytesMax: number, wake: () => void): number {
    const quota = this.quotaOf(partition)
    const isThrottled = (): boolean => this.quotaOf(partition) === quota && this.isThrottled(partition)
    return quota?.acquire(partition, { bytesMax, isThrottled, wake }) ?? bytesMax
  }

  /** Records fetched by in-sync replicas count too. An empty response keeps the grant, because the leader may be throttling as well. */
  onFetched(partition: HostedPartition, bytes: number, highWatermark: Offset): void {
    const quota = this.quotaOf(partition)
    if (quota === null) return
    this.leaderHighWatermarks.set(partition, highWatermark)
    const weight = quota === this.repairQuota ? this.advancePass(partition, highWatermark) : 1
    if (bytes > 0 || !this.isThrottled(partition)) quota.settle(partition, bytes * weight)
  }

  /** The partition is not fetched any more, or is fetched in another leader epoch. */
  forget(partition: HostedPartition): void {
    this.leaderHighWatermarks.delete(partition)
    this.passes.delete(partition)
    this.quota.cancel(partition)
    this.repairQuota.cancel(partition)
  }

  stop(): void {
    this.quota.stop()
    this.repairQuota.stop()
  }

  /** Returns the weight of the last fetch. It halves with each pass, so a move ends even if producers write faster than the rate. */
  private advancePass(partition: HostedPartition, highWatermark: Offset): number {
    const pass = this.passes.get(partition) ?? { endOffset: highWatermark, weight: 1 }
    const { logEndOffset } = partition.log
    const weight = logEndOffset < highWatermark ? pass.weight / 2 : 0
    this.passes.set(partition, logEndOffset < pass.endOffset ? pass : { endOffset: highWatermark, weight })
    return pass.weight
  }

  private quotaOf({ topic, topicId, partition }: HostedPartition): ReplicationQuota<HostedPartition> | null {
    if (this.quota.isLimited && this.settings.of(topic).isFollowerThrottled(partition)) return this.quota
    return this.repairQuota.isLimited && this.settings.isAutomaticCopy(topicId, partition) ? this.repairQuota : null
  }
}
