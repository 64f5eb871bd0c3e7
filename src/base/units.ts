/**
 * Branded types keep offsets, epochs and node ids from being mixed up, at no run-time cost. Kafka's int64 is a plain `number` here, checked
 * to be a safe integer where that matters.
 */
declare const brand: unique symbol
type Branded<T, Name extends string> = T & { readonly [brand]?: Name }

/** A position in a partition's log; -1 means none. */
export type Offset = Branded<number, 'Offset'>
/** A partition's leader epoch, or the epoch of the metadata quorum; -1 means unknown. */
export type Epoch = Branded<number, 'Epoch'>
/** `node.id`; -1 means none. */
export type NodeId = Branded<number, 'NodeId'>
/** A duration, or an instant of the monotonic clock, in milliseconds (may have a fraction). */
export type Millis = Branded<number, 'Millis'>
/** Wall-clock milliseconds since 1970, as Kafka's timestamps. */
export type Timestamp = Branded<number, 'Timestamp'>
/** Kafka's text form of a UUID: 22 characters of base64url. */
export type Uuid = Branded<string, 'Uuid'>

export const NO_UUID: Uuid = 'AAAAAAAAAAAAAAAAAAAAAA'
/** The reserved topic id of `__cluster_metadata` (org.apache.kafka.common.Uuid.METADATA_TOPIC_ID). */
export const METADATA_TOPIC_ID: Uuid = 'AAAAAAAAAAAAAAAAAAAAAQ'
export const NO_OFFSET: Offset = -1
export const NO_EPOCH: Epoch = -1
export const NO_NODE: NodeId = -1
/** The value of `wakeAt()` when there is no deadline. */
export const NEVER: Millis = Infinity

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** `topic-partition`: Kafka's name for a partition's directory, also used as a map key. */
export function partitionName(topic: string, partition: number): string {
  return `${topic}-${partition}`
}

export function byTopicAndPartition(a: TopicPartition, b: TopicPartition): number {
  if (a.topic === b.topic) return a.partition - b.partition
  return a.topic < b.topic ? -1 : 1
}
