// Records which topics get more replicas as hosts join (decision 0203).
//
// A mark is a config of the controller's private resource, by topic id. As a topic config, Kafka and 0.8.0 would show it to clients. A topic
// has a mark only if it differs from its kind: ordinary topics do not grow, and internal ones do unless a broker sets their key.
import type { Uuid } from '../base/units.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { OFFSETS_TOPIC, SCHEMAS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from '../protocol/internal-topics.ts'
import type { BrokerImage } from './brokers-image.ts'
import type { ClusterImage } from './image.ts'
import type { RegisteredFeature } from './session-times.ts'
import { timelineResource } from './timeline.ts'
import type { TopicImage } from './topics-image.ts'

const keyPrefix = 'odradek.grow.'
/** With ZooKeeper, all marks share one znode, of which they take 45 bytes each. */
const marksMax = 10_000

/** Its level has the bit of each internal topic whose replication factor the broker's file sets. */
const REPLICA_GROWTH = 'odradek.replica.growth'
const internalTopics = new Map<string, { readonly bit: number; readonly setting: keyof ServerConfig }>([
  [OFFSETS_TOPIC, { bit: 1, setting: 'offsetsTopicReplicationFactor' }],
  [SCHEMAS_TOPIC, { bit: 1, setting: 'offsetsTopicReplicationFactor' }],
  [TRANSACTIONS_TOPIC, { bit: 2, setting: 'transactionStateLogReplicationFactor' }],
  [SHARE_STATE_TOPIC, { bit: 4, setting: 'shareCoordinatorStateTopicReplicationFactor' }],
])

export function growthFeature(config: ServerConfig): RegisteredFeature {
  const level = internalTopics.values().reduce((bits, { bit, setting }) => (config[setting] === null ? bits : bits | bit), 0)
  return { name: REPLICA_GROWTH, minSupportedVersion: 0, maxSupportedVersion: level }
}

function growthLevelOf({ features }: BrokerImage): number | undefined {
  return features.find((it) => it.name === REPLICA_GROWTH)?.maxSupportedVersion
}

/** Kafka and 0.8.0 would not throttle the copies. They also ignore the mark of the default minimum ISR, and would need both of two replicas. */
export function brokersSupportGrowth({ brokers }: ClusterImage): boolean {
  return [...brokers.all()].every((it) => growthLevelOf(it) !== undefined)
}

export function isGrowthKey(name: string): boolean {
  return name.startsWith(keyPrefix)
}

/** Whether nobody has chosen the topic's replication factor. */
export function followsHosts(image: ClusterImage, { id, name }: Pick<TopicImage, 'id' | 'name'>): boolean {
  const mark = privateConfigs(image).get(keyPrefix + id)
  if (mark !== undefined) return mark === 'true'
  const bit = internalTopics.get(name)?.bit
  return bit !== undefined && [...image.brokers.all()].every((it) => ((growthLevelOf(it) ?? bit) & bit) === 0)
}

/** The topics that may follow the hosts, by their mark or by their kind. */
export function growthCandidates(image: ClusterImage): ReadonlySet<TopicImage> {
  const internal = Array.from(internalTopics.keys(), (name) => image.topics.byName(name))
  return new Set([...internal, ...markedTopicIds(image).map((id) => image.topics.byId(id))].filter((it) => it !== undefined))
}

/** May include deleted topics. */
export function markedTopicIds(image: ClusterImage): Uuid[] {
  return [...privateConfigs(image).keys()].filter(isGrowthKey).map((key) => key.slice(keyPrefix.length))
}

/** It counts the resource's few other keys too, which saves a scan for each new topic. */
export function hasSpaceForMarks(image: ClusterImage): boolean {
  return privateConfigs(image).size < marksMax
}

/** The ConfigRecord of a mark. Null removes it. */
export function growthMarkRecord(topicId: Uuid, follows: boolean | null) {
  const value = follows === null ? null : String(follows)
  return { resourceType: timelineResource.type, resourceName: timelineResource.name, name: keyPrefix + topicId, value }
}

export function isInternalForGrowth(topic: string): boolean {
  return internalTopics.has(topic)
}

function privateConfigs({ configs }: ClusterImage): ReadonlyMap<string, string> {
  return configs.of(timelineResource.type, timelineResource.name)
}
