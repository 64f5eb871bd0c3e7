import type { Clock } from '../../base/ports.ts'
import type { NodeId, Offset } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { HostedPartition } from './hosted-partition.ts'
import { ReplicationQuota } from './replication-quota.ts'
import type { TopicSettingsCache } from '../metadata/topic-settings.ts'

export interface LeaderThrottleDeps {
  readonly clock: Clock
  readonly settings: TopicSettingsCache
  isAlive(broker: NodeId): boolean
  /** Makes the followers' fetches read the partition again. */
  wakeFollowers(partition: HostedPartition): void
}

/**
 * Enforces `leader.replication.throttled.rate` on the partitions in `leader.replication.throttled.replicas` (KIP-73;
 * ReplicaManager.shouldLeaderThrottle). A fetch skips a partition that waits for quota, and serves its other partitions as usual.
 */
export class LeaderThrottle {
  private readonly deps: LeaderThrottleDeps
  private readonly quota: ReplicationQuota<string>

  constructor(deps: LeaderThrottleDeps) {
    this.deps = deps
    this.quota = new ReplicationQuota(deps.clock, deps.settings, 'leader.replication.throttled.rate')
  }

  get isLimited(): boolean {
    return this.quota.isLimited
  }

  /** The most that the follower may read from the partition now: Infinity if it is not throttled, and 0 if it must wait. */
  allowance(partition: HostedPartition, follower: NodeId, fetchOffset: Offset, bytesMax: number): number {
    if (!this.isLimited || !this.isListed(partition)) return Infinity
    const { replica } = partition
    // A follower that has reached the high watermark is about to join the ISR, and would then delay acks=all.
    if (replica.maximalIsr.includes(follower) || fetchOffset >= replica.highWatermark) return Infinity
    return this.quota.acquire(keyOf(partition, follower), {
      bytesMax,
      isThrottled: () =>
        this.isListed(partition) && this.deps.isAlive(follower) && replica.fetchError(follower, -1, replica.leaderEpoch) === ErrorCode.NONE,
      wake: () => this.deps.wakeFollowers(partition),
    })
  }

  /** Records sent to in-sync followers count too. */
  onSent(partition: HostedPartition, follower: NodeId, bytes: number): void {
    if (this.isListed(partition)) this.quota.settle(keyOf(partition, follower), bytes)
  }

  stop(): void {
    this.quota.stop()
  }

  private isListed({ topic, partition }: HostedPartition): boolean {
    return this.deps.settings.of(topic).isLeaderThrottled(partition)
  }
}

function keyOf({ topicId, partition }: HostedPartition, follower: NodeId): string {
  return `${topicId}-${partition}-${follower}`
}
