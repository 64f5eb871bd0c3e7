import type { NodeId, Uuid } from '../../../base/units.ts'
import { changedPartitions, type ClusterChanges, type PartitionListener } from '../../../metadata/changes.ts'
import { membersOf, noLastIsr } from '../../../metadata/last-isr.ts'
import { allowsLogComparison, hasPreferredLeader, isReassigning, type PartitionImage } from '../../../metadata/partition-image.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'

export interface PartitionKey {
  readonly topicId: Uuid
  readonly partition: number
}

/** A set of partitions, grouped by topic so that each topic id is stored once. */
class PartitionSet {
  private readonly byTopic = new Map<Uuid, Set<number>>()
  private count = 0

  get size(): number {
    return this.count
  }

  /** In insertion order, grouped by topic. */
  *all(): Iterable<PartitionKey> {
    for (const [topicId, partitions] of this.byTopic) {
      for (const partition of partitions) yield { topicId, partition }
    }
  }

  put(key: PartitionKey, present: boolean): void {
    if (present) this.add(key)
    else this.remove(key)
  }

  private add({ topicId, partition }: PartitionKey): void {
    const partitions = this.byTopic.getOrInsertComputed(topicId, () => new Set())
    if (partitions.has(partition)) return
    partitions.add(partition)
    this.count += 1
  }

  private remove({ topicId, partition }: PartitionKey): void {
    const partitions = this.byTopic.get(topicId)
    if (partitions === undefined || !partitions.delete(partition)) return
    this.count -= 1
    if (partitions.size === 0) this.byTopic.delete(topicId)
  }
}

const noReplicas: readonly NodeId[] = []

/** Maps each broker to the partitions that have it in one replica list, such as the ISR. */
class ReplicaSets {
  private readonly byBroker = new Map<NodeId, PartitionSet>()

  of(broker: NodeId): PartitionSet | undefined {
    return this.byBroker.get(broker)
  }

  follow(key: PartitionKey, before: readonly NodeId[] = noReplicas, after: readonly NodeId[] = noReplicas): void {
    if (before === after) return
    for (const broker of before) {
      if (!after.includes(broker)) this.byBroker.get(broker)?.put(key, false)
    }
    for (const broker of after) {
      if (before.includes(broker)) continue
      const partitions = this.byBroker.getOrInsertComputed(broker, () => new PartitionSet())
      partitions.put(key, true)
    }
  }
}

/** Indexes partitions by broker and by state, so that fencing and elections need no full scan. Updated from the image's changes. */
export class PartitionIndex implements PartitionListener {
  private readonly inIsr = new ReplicaSets()
  private readonly inElr = new ReplicaSets()
  private readonly inLastIsr = new ReplicaSets()
  private readonly leaderCounts = new Map<NodeId, number>()
  /** Has only the brokers with replicas, registered or not. */
  readonly replicaCounts = new Map<NodeId, number>()
  /** Partitions without a leader. */
  readonly leaderless = new PartitionSet()
  /** Leaderless partitions that a comparison of the logs may give a leader. */
  readonly withoutCandidates = new PartitionSet()
  /** Partitions whose leader is not the preferred replica, including leaderless ones. */
  readonly imbalanced = new PartitionSet()
  readonly reassigning = new PartitionSet()

  /** Partitions that have the broker in their ISR, including its leader partitions. */
  inIsrOf(broker: NodeId): Iterable<PartitionKey> {
    return this.inIsr.of(broker)?.all() ?? []
  }

  /** Partitions that have the broker in their ELR. Disjoint from `inIsrOf`. */
  inElrOf(broker: NodeId): Iterable<PartitionKey> {
    return this.inElr.of(broker)?.all() ?? []
  }

  inLastIsrOf(broker: NodeId): Iterable<PartitionKey> {
    return this.inLastIsr.of(broker)?.all() ?? []
  }

  inIsrCount(broker: NodeId): number {
    return this.inIsr.of(broker)?.size ?? 0
  }

  leaderships(broker: NodeId): number {
    return this.leaderCounts.get(broker) ?? 0
  }

  follow(changes: ClusterChanges): void {
    for (const { topic, before, after } of changedPartitions(changes)) this.partitionChanged(topic, before, after)
    for (const topic of changes.topicsDeleted.values()) this.forget(topic)
  }

  partitionChanged(topic: TopicImage, before: PartitionImage | undefined, after: PartitionImage): void {
    this.change({ topicId: topic.id, partition: after.partition }, before, after)
  }

  private forget(topic: TopicImage): void {
    topic.partitions.forEach((partition, at) => this.change({ topicId: topic.id, partition: at }, partition, undefined))
  }

  private change(key: PartitionKey, before: PartitionImage | undefined, after: PartitionImage | undefined): void {
    this.inIsr.follow(key, before?.isr, after?.isr)
    this.inElr.follow(key, before?.eligibleLeaderReplicas, after?.eligibleLeaderReplicas)
    this.inLastIsr.follow(key, membersOf(before?.lastIsr ?? noLastIsr), membersOf(after?.lastIsr ?? noLastIsr))
    if (before?.replicas !== after?.replicas) {
      this.countReplicas(after, 1)
      this.countReplicas(before, -1)
    }
    if (before?.leader !== after?.leader) {
      if (before !== undefined) this.countLeader(before.leader, -1)
      if (after !== undefined) this.countLeader(after.leader, 1)
    }
    this.leaderless.put(key, after !== undefined && after.leader < 0)
    this.withoutCandidates.put(key, after !== undefined && allowsLogComparison(after))
    this.imbalanced.put(key, after !== undefined && !hasPreferredLeader(after))
    this.reassigning.put(key, after !== undefined && isReassigning(after))
  }

  private countReplicas(partition: PartitionImage | undefined, by: number): void {
    for (const broker of partition?.replicas ?? noReplicas) {
      const count = (this.replicaCounts.get(broker) ?? 0) + by
      if (count > 0) this.replicaCounts.set(broker, count)
      else this.replicaCounts.delete(broker)
    }
  }

  private countLeader(broker: NodeId, by: number): void {
    if (broker >= 0) this.leaderCounts.set(broker, this.leaderships(broker) + by)
  }
}
