import type { NodeId, Uuid } from '../base/units.ts'
import type { BrokerImage } from './brokers-image.ts'
import type { ConfigResource } from './configs-image.ts'
import type { PartitionImage } from './partition-image.ts'
import type { TopicImage } from './topics-image.ts'

export interface PartitionChange {
  readonly topic: TopicImage
  readonly partition: number
  /** Undefined for a new partition. */
  readonly before: PartitionImage | undefined
  readonly after: PartitionImage
}

export interface BrokerChange {
  readonly id: NodeId
  readonly before: BrokerImage | undefined
  /** Undefined if the broker was unregistered. */
  readonly after: BrokerImage | undefined
}

/**
 * The changes to an image since the last `takeChanges`, like Kafka's MetadataDelta. It holds the first and last state of each object, not
 * intermediate ones.
 */
export interface ClusterChanges {
  /** Their partitions also appear in `partitions`. */
  readonly topicsCreated: ReadonlyMap<Uuid, TopicImage>
  /** The final state of each deleted topic. A topic that was both created and deleted appears in neither map. */
  readonly topicsDeleted: ReadonlyMap<Uuid, TopicImage>
  /** By topic id, then partition. Excludes deleted topics. */
  readonly partitions: ReadonlyMap<Uuid, ReadonlyMap<number, PartitionChange>>
  readonly brokers: ReadonlyMap<NodeId, BrokerChange>
  /** Resources whose configs changed, including deleted topics. */
  readonly configs: readonly ConfigResource[]
  readonly controllersChanged: boolean
  readonly featuresChanged: boolean
  readonly quotasChanged: boolean
  readonly securityChanged: boolean
  readonly producerIdsChanged: boolean
}

/** Iterates over the changed partitions of all topics. */
export function* changedPartitions(changes: ClusterChanges): Iterable<PartitionChange> {
  for (const ofTopic of changes.partitions.values()) yield* ofTopic.values()
}

/** Receives each change of a partition. `before` is undefined for a new partition. */
export interface PartitionListener {
  partitionChanged(topic: TopicImage, before: PartitionImage | undefined, after: PartitionImage): void
}

/** Gathers changes while records are applied. */
export class ChangeLog implements ClusterChanges, PartitionListener {
  readonly topicsCreated = new Map<Uuid, TopicImage>()
  readonly topicsDeleted = new Map<Uuid, TopicImage>()
  readonly partitions = new Map<Uuid, Map<number, PartitionChange>>()
  readonly brokers = new Map<NodeId, BrokerChange>()
  private readonly configsByKey = new Map<string, ConfigResource>()
  controllersChanged = false
  featuresChanged = false
  quotasChanged = false
  securityChanged = false
  producerIdsChanged = false

  get configs(): readonly ConfigResource[] {
    return [...this.configsByKey.values()]
  }

  topicCreated(topic: TopicImage): void {
    this.topicsCreated.set(topic.id, topic)
  }

  topicDeleted(topic: TopicImage): void {
    this.partitions.delete(topic.id)
    if (!this.topicsCreated.delete(topic.id)) this.topicsDeleted.set(topic.id, topic)
  }

  partitionChanged(topic: TopicImage, before: PartitionImage | undefined, after: PartitionImage): void {
    let ofTopic = this.partitions.get(topic.id)
    if (ofTopic === undefined) this.partitions.set(topic.id, (ofTopic = new Map()))
    const earlier = ofTopic.get(after.partition)
    const first = earlier === undefined ? before : earlier.before
    ofTopic.set(after.partition, { topic, partition: after.partition, before: first, after })
  }

  brokerChanged(id: NodeId, before: BrokerImage | undefined, after: BrokerImage | undefined): void {
    const earlier = this.brokers.get(id)
    this.brokers.set(id, { id, before: earlier === undefined ? before : earlier.before, after })
  }

  configChanged(resource: ConfigResource): void {
    this.configsByKey.set(`${resource.type}:${resource.name}`, resource)
  }
}
