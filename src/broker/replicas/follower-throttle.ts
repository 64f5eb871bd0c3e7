import type { Clock } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import type { HostedPartition } from './hosted-partition.ts'
import { ReplicationQuota } from './replication-quota.ts'
import type { TopicSettingsCache } from './topic-settings.ts'

/**
 * Enforces `follower.replication.throttled.rate` on the partitions in `follower.replication.throttled.replicas`, across all leaders
 * (KIP-73; RemoteLeaderEndPoint.shouldFollowerThrottle).
 */
export class FollowerThrottle {
  private readonly settings: TopicSettingsCache
  private readonly quota: ReplicationQuota<HostedPartition>
  /** The high watermark in the leader's last response, for the listed partitions. */
  private readonly leaderHighWatermarks = new WeakMap<HostedPartition, Offset>()

  constructor(clock: Clock, settings: TopicSettingsCache) {
    this.settings = settings
    this.quota = new ReplicationQuota(clock, settings, 'follower.replication.throttled.rate')
  }

  /** A replica without lag is in sync, even if the metadata does not show it in the ISR. */
  isThrottled(partition: HostedPartition): boolean {
    if (!this.isListed(partition) || partition.replica.isInSyncFollower) return false
    return partition.log.logEndOffset < (this.leaderHighWatermarks.get(partition) ?? Infinity)
  }

  /** The most that a throttled partition may fetch now, or 0 if it must wait for `wake`. */
  acquire(partition: HostedPartition, bytesMax: number, wake: () => void): number {
    return this.quota.acquire(partition, { bytesMax, isThrottled: () => this.isThrottled(partition), wake })
  }

  /** Records fetched by in-sync replicas count too. An empty response keeps the grant, because the leader may be throttling as well. */
  onFetched(partition: HostedPartition, bytes: number, highWatermark: Offset): void {
    if (!this.isListed(partition)) return
    this.leaderHighWatermarks.set(partition, highWatermark)
    if (bytes > 0 || !this.isThrottled(partition)) this.quota.settle(partition, bytes)
  }

  /** The partition is not fetched any more, or is fetched in another leader epoch. */
  forget(partition: HostedPartition): void {
    this.leaderHighWatermarks.delete(partition)
    this.quota.cancel(partition)
  }

  stop(): void {
    this.quota.stop()
  }

  private isListed({ topic, partition }: HostedPartition): boolean {
    return this.quota.isLimited && this.settings.of(topic).isFollowerThrottled(partition)
  }
}
