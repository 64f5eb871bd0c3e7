import { assert } from '../base/assert.ts'
import type { Uuid } from '../base/units.ts'
import type { ChangeLog, PartitionListener } from './changes.ts'
import { lastIsrTag, noLastIsr } from './last-isr.ts'
import { hasDirectories } from './metadata-version.ts'
import { newRecord } from './new-record.ts'
import { type PartitionImage, partitionAfter, partitionFromRecord, uncleanEpochTag } from './partition-image.ts'
import type { MetadataRecord } from './record-types.ts'
import type { ClearElrRecord, PartitionChangeRecord, PartitionRecord, RemoveTopicRecord, TopicRecord } from './records/topics.ts'

/** A topic. The object keeps its identity while the topic exists, and `partitions` is updated in place. */
export interface TopicImage {
  readonly name: string
  readonly id: Uuid
  /** By partition index. It has holes only temporarily, while the topic's records are being replayed. */
  readonly partitions: readonly (PartitionImage | undefined)[]
}

interface Topic extends TopicImage {
  readonly partitions: (PartitionImage | undefined)[]
}

export class TopicsImage {
  private readonly topicsByName = new Map<string, Topic>()
  private readonly topicsById = new Map<Uuid, Topic>()
  private count = 0

  byName(name: string): TopicImage | undefined {
    return this.topicsByName.get(name)
  }

  byId(id: Uuid): TopicImage | undefined {
    return this.topicsById.get(id)
  }

  partition(topicId: Uuid, partition: number): PartitionImage | undefined {
    return this.topicsById.get(topicId)?.partitions[partition]
  }

  /** In the order of creation. */
  all(): Iterable<TopicImage> {
    return this.topicsByName.values()
  }

  /** In the order of creation. */
  names(): Iterable<string> {
    return this.topicsByName.keys()
  }

  get size(): number {
    return this.topicsByName.size
  }

  get partitionCount(): number {
    return this.count
  }

  create(record: TopicRecord, changes: ChangeLog): void {
    assert(!this.topicsByName.has(record.name), `topic '${record.name}' already exists`)
    assert(!this.topicsById.has(record.topicId), `topic id ${record.topicId} already exists`)
    const topic: Topic = { name: record.name, id: record.topicId, partitions: [] }
    this.topicsByName.set(topic.name, topic)
    this.topicsById.set(topic.id, topic)
    changes.topicCreated(topic)
  }

  setPartition(record: PartitionRecord, changes: PartitionListener): void {
    const topic = this.topicOf(record.topicId)
    assert(record.partitionId >= 0, `invalid partition ${record.partitionId} of '${topic.name}'`)
    this.put(topic, topic.partitions[record.partitionId], partitionFromRecord(record, topic.id), changes)
  }

  changePartition(record: PartitionChangeRecord, changes: PartitionListener): void {
    const topic = this.topicOf(record.topicId)
    const before = topic.partitions[record.partitionId]
    assert(before !== undefined, `PartitionChangeRecord for unknown partition '${topic.name}-${record.partitionId}'`)
    this.put(topic, before, partitionAfter(before, record), changes)
  }

  private put(topic: Topic, before: PartitionImage | undefined, after: PartitionImage, changes: PartitionListener): void {
    topic.partitions[after.partition] = after
    if (before === undefined) this.count += 1
    changes.partitionChanged(topic, before, after)
  }

  /** Returns the removed topic. */
  remove(record: RemoveTopicRecord, changes: ChangeLog): TopicImage {
    const topic = this.topicOf(record.topicId)
    this.topicsByName.delete(topic.name)
    this.topicsById.delete(topic.id)
    topic.partitions.forEach(() => (this.count -= 1))
    changes.topicDeleted(topic)
    return topic
  }

  /** Clears the ELR of a topic's partitions, or of all topics if the name is empty (TopicDelta.maybeClearElr). */
  clearElr(record: ClearElrRecord, changes: ChangeLog): void {
    const topics = record.topicName === '' ? [...this.topicsByName.values()] : [this.topicsByName.get(record.topicName)]
    for (const topic of topics) {
      assert(topic !== undefined, `ClearElrRecord for unknown topic '${record.topicName}'`)
      topic.partitions.forEach((partition) => {
        if (partition === undefined || (partition.eligibleLeaderReplicas.length === 0 && partition.lastKnownElr.length === 0)) return
        const partitionEpoch = partition.partitionEpoch + 1
        this.put(
          topic,
          partition,
          { ...partition, eligibleLeaderReplicas: [], lastKnownElr: [], lastIsr: noLastIsr, partitionEpoch },
          changes,
        )
      })
    }
  }

  private topicOf(id: Uuid): Topic {
    const topic = this.topicsById.get(id)
    assert(topic !== undefined, `unknown topic id ${id}`)
    return topic
  }

  *toRecords(metadataVersion: number): Iterable<MetadataRecord> {
    for (const topic of this.topicsByName.values()) {
      yield newRecord('topic', metadataVersion, { name: topic.name, topicId: topic.id })
      for (const partition of topic.partitions) {
        if (partition !== undefined) yield partitionToRecord(partition, metadataVersion)
      }
    }
  }
}

/** A whole partition as a record (PartitionRegistration.toRecord). */
export function partitionToRecord(partition: PartitionImage, metadataVersion: number): MetadataRecord {
  const { eligibleLeaderReplicas: elr, lastKnownElr } = partition
  return newRecord('partition', metadataVersion, {
    partitionId: partition.partition,
    topicId: partition.topicId,
    replicas: partition.replicas,
    isr: partition.isr,
    removingReplicas: partition.removingReplicas,
    addingReplicas: partition.addingReplicas,
    leader: partition.leader,
    leaderRecoveryState: partition.leaderRecoveryState,
    leaderEpoch: partition.leaderEpoch,
    partitionEpoch: partition.partitionEpoch,
    directories: hasDirectories(metadataVersion) ? partition.directories : [],
    eligibleLeaderReplicas: elr.length === 0 ? null : elr,
    lastKnownElr: lastKnownElr.length === 0 ? null : lastKnownElr,
    ...lastIsrTag(partition.lastIsr, uncleanEpochTag(partition.uncleanEpoch, partition.lossyEpoch)),
  })
}
