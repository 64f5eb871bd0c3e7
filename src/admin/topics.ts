import { type NodeId, partitionName, type TopicPartition } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError, check, onlyResult } from '../network/client/admin-error.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { ownerQueueField, ownerQueueQuery } from '../protocol/queues/owner-queue.ts'
import type { Tagged } from '../protocol/schema.ts'

export interface PartitionDescription {
  readonly partition: number
  readonly leader: NodeId | null
  readonly leaderEpoch: number
  readonly replicas: readonly NodeId[]
  readonly isr: readonly NodeId[]
  readonly offlineReplicas: readonly NodeId[]
}

export interface TopicDescription {
  readonly name: string
  readonly id: string
  readonly isInternal: boolean
  /** Only from `listTopics`: the queue of which this topic is a part. */
  readonly queue?: string
  /** Ordered by partition. */
  readonly partitions: readonly PartitionDescription[]
}

/** Ordered by name. Null describes every topic that the user may describe. Rejects if a named topic does not exist. */
export async function describeTopics(client: AdminClient, names: readonly string[] | null, tags: Tagged = {}): Promise<TopicDescription[]> {
  const { topics } = await client.metadata(names, {}, tags)
  const described = topics.map((topic): TopicDescription => {
    const name = topic.name ?? ''
    if (names !== null) check(topic.errorCode, `describe topic ${name}`)
    const partitions = topic.partitions.map((it) => ({
      partition: it.partitionIndex,
      leader: it.leaderId < 0 ? null : it.leaderId,
      leaderEpoch: it.leaderEpoch,
      replicas: [...it.replicaNodes],
      isr: [...it.isrNodes],
      offlineReplicas: [...it.offlineReplicas],
    }))
    return {
      name,
      id: topic.topicId,
      isInternal: topic.isInternal,
      ...ownerQueueField.read(topic),
      partitions: partitions.sort((a, b) => a.partition - b.partition),
    }
  })
  return described.sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Every topic that the user may describe. Kafka names no queues. */
export function listTopics(client: AdminClient): Promise<TopicDescription[]> {
  return describeTopics(client, null, ownerQueueQuery)
}

/** Metadata omits the topics that the user may not describe. The refusal of an arbitrary name shows that there can be some. */
export async function mayHideTopics(client: AdminClient): Promise<boolean> {
  return (await client.metadata(['__odradek_any_topic'])).topics[0]?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
}

export async function describeTopic(client: AdminClient, name: string): Promise<TopicDescription> {
  return onlyResult(await describeTopics(client, [name]), `describe topic ${name}`)
}

export function nameOf({ topic, partition }: TopicPartition): string {
  return partitionName(topic, partition)
}

export function partitionsIn(topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[]): TopicPartition[] {
  return topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
}

/** Without `topic`, the partitions of every topic that the user may describe. */
export interface PartitionScope {
  readonly topic?: string | undefined
  readonly partition?: readonly number[] | undefined
}

/** Rejects if a named topic or partition does not exist. */
export async function describePartitions(
  client: AdminClient,
  { topic, partition }: PartitionScope,
): Promise<(PartitionDescription & TopicPartition)[]> {
  if (topic === undefined && partition !== undefined) throw new AdminError('INVALID_ARGUMENT', 'A partition needs a topic.')
  const topics = await describeTopics(client, topic === undefined ? null : [topic])
  const all = topics.flatMap(({ name, partitions }) => partitions.map((it) => ({ topic: name, ...it })))
  const missing = partition?.find((it) => it >= all.length)
  if (missing !== undefined) throw new AdminError('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${topic} has no partition ${missing}.`)
  return all.filter((it) => partition?.includes(it.partition) ?? true)
}
