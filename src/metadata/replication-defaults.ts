// The replication of topics whose settings do not choose one (decision 0203).
import { defaultMinIsr, MIN_ISR, safeMinIsr, safeReplicationFactor } from '../config/default-min-isr.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { hostOf } from './hosts.ts'
import type { ClusterImage } from './image.ts'
import type { PartitionImage } from './partition-image.ts'
import type { RegisteredFeature } from './session-times.ts'

const DEFAULT_MIN_ISR = 'odradek.default.min.isr'
const EXPECTED_HOSTS = 'odradek.expected.hosts'

/**
 * The part of a broker's file that the controller needs, for its registration (decision 0062). An `offsets.topic.replication.factor` is a
 * sign of the cluster's planned size.
 */
export function replicationFeatures({ staticConfig, offsetsTopicReplicationFactor: hosts }: ServerConfig): RegisteredFeature[] {
  const feature = (name: string, level: number): RegisteredFeature => ({ name, minSupportedVersion: 0, maxSupportedVersion: level })
  return [
    ...(Number(staticConfig.get(MIN_ISR)) === 1 ? [] : [feature(DEFAULT_MIN_ISR, 1)]),
    ...(hosts === null ? [] : [feature(EXPECTED_HOSTS, hosts)]),
  ]
}

/** Whether the broker knows the mark of a stored default, and its file does not ask for a minimum of 1. */
export function acceptsDefaultMinIsr(features: readonly RegisteredFeature[]): boolean {
  return features.some((it) => it.name === DEFAULT_MIN_ISR)
}

export function expectedHostsOf(features: readonly RegisteredFeature[]): number | null {
  return features.find((it) => it.name === EXPECTED_HOSTS)?.maxSupportedVersion ?? null
}

/** Fenced and cordoned brokers count, so that a topic never gets fewer replicas because a host is away or full. */
export function hostCount({ brokers }: Pick<ClusterImage, 'brokers'>): number {
  return new Set(Array.from(brokers.all(), hostOf)).size
}

export function replicationFactorFor(hosts: number): number {
  return Math.max(1, Math.min(safeReplicationFactor, hosts))
}

/** `chosen` is the topic's `min.insync.replicas`, or null if it is not set. A reassignment changes the result only when it completes. */
export function minIsrOf(chosen: number | null, partition: Pick<PartitionImage, 'replicas' | 'addingReplicas'>): number {
  return chosen ?? defaultMinIsr(partition.replicas.length - partition.addingReplicas.length)
}

/**
 * The minimum with which a leader commits. Kafka's controller uses the stored default for two replicas too, and below it lists a replica
 * that leaves the ISR as complete. The leader then commits nothing without that replica.
 */
export function leaderMinIsrOf(chosen: number | null, partition: PartitionImage): number {
  const hasCompleteReplica = partition.eligibleLeaderReplicas.length + partition.lastIsr.complete.length > 0
  return chosen === null && hasCompleteReplica && partition.isr.length > 0 ? safeMinIsr : minIsrOf(chosen, partition)
}

/** For displays, which have one value for a topic. */
export function topicReplicationFactor({ topics }: Pick<ClusterImage, 'topics'>, topic: string): number {
  const first = topics.byName(topic)?.partitions[0]
  return first === undefined ? safeReplicationFactor : first.replicas.length - first.addingReplicas.length
}
