import type { NodeId, Uuid } from '../../../base/units.ts'
import type { BrokerImage, EndpointImage } from '../../../metadata/brokers-image.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { DIRECTORY_LOST, directoryOf, isReservedDirectory, type PartitionImage } from '../../../metadata/partition-image.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { isValidTopicName } from '../../../protocol/topic-names.ts'

/** A broker as the clients of one listener see it (org.apache.kafka.metadata.KRaftMetadataCache). */

export interface BrokerEntry {
  readonly nodeId: NodeId
  readonly host: string
  readonly port: number
  readonly rack: string | null
  readonly fenced: boolean
}

export interface PartitionEntry {
  readonly errorCode: ErrorCode
  readonly partitionIndex: number
  readonly leaderId: NodeId
  readonly leaderEpoch: number
  readonly replicaNodes: readonly NodeId[]
  readonly isrNodes: readonly NodeId[]
  readonly offlineReplicas: readonly NodeId[]
}

const noLeaderId: NodeId = -1

/** The error for a topic that does not exist. */
export function absentTopicError(name: string): ErrorCode {
  return isValidTopicName(name) ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.INVALID_TOPIC_EXCEPTION
}

/** The value when the client did not request authorized operations. */
export const operationsOmitted = -0x8000_0000

export function endpointOf(broker: BrokerImage | undefined, listener: string): EndpointImage | undefined {
  return broker?.endpoints.find((it) => it.name === listener)
}

/** The brokers that have the listener, sorted by id. Includes fenced brokers, which Metadata filters out. */
export function brokersOf(image: ClusterImage, listener: string): readonly BrokerEntry[] {
  const found: BrokerEntry[] = []
  for (const broker of image.brokers.all()) {
    const endpoint = endpointOf(broker, listener)
    if (endpoint === undefined) continue
    found.push({ nodeId: broker.id, host: endpoint.host, port: endpoint.port, rack: broker.rack, fenced: broker.fenced })
  }
  return found.sort((a, b) => a.nodeId - b.nodeId)
}

/**
 * The controller id reported to clients: a random live broker, which forwards controller requests
 * (KRaftMetadataCache.getRandomAliveBrokerId), or -1 if there is none. `random` is any non-negative integer.
 */
export function advertisedController(alive: readonly BrokerEntry[], random: number): NodeId {
  return alive[random % Math.max(1, alive.length)]?.nodeId ?? noLeaderId
}

export interface EntryOptions {
  readonly listener: string
  /** Metadata v0: replicas without the listener are omitted, and the partition gets REPLICA_NOT_AVAILABLE. */
  readonly onlyReachable: boolean
  /** From Metadata v6, a leader without the listener gives LISTENER_NOT_FOUND instead of LEADER_NOT_AVAILABLE. */
  readonly reportsMissingListener: boolean
}

export function partitionEntry(image: ClusterImage, partition: PartitionImage, options: EntryOptions): PartitionEntry {
  const { listener, onlyReachable } = options
  const reachable = (ids: readonly NodeId[]): readonly NodeId[] =>
    onlyReachable ? ids.filter((id) => endpointOf(image.brokers.byId(id), listener) !== undefined) : ids
  const replicaNodes = reachable(partition.replicas)
  const isrNodes = reachable(partition.isr)
  const short = replicaNodes.length < partition.replicas.length || isrNodes.length < partition.isr.length
  const hasLeader = endpointOf(image.brokers.byId(partition.leader), listener) !== undefined
  const present = short ? ErrorCode.REPLICA_NOT_AVAILABLE : ErrorCode.NONE
  return {
    errorCode: hasLeader ? present : missingLeaderError(image, partition, options),
    partitionIndex: partition.partition,
    leaderId: hasLeader ? partition.leader : noLeaderId,
    leaderEpoch: partition.leaderEpoch,
    replicaNodes,
    isrNodes,
    offlineReplicas: partition.replicas.filter((id) => isOffline(image, partition, id, listener)),
  }
}

function missingLeaderError(image: ClusterImage, partition: PartitionImage, options: EntryOptions): ErrorCode {
  const exists = image.brokers.byId(partition.leader) !== undefined
  return exists && options.reportsMissingListener ? ErrorCode.LISTENER_NOT_FOUND : ErrorCode.LEADER_NOT_AVAILABLE
}

function isOffline(image: ClusterImage, partition: PartitionImage, id: NodeId, listener: string): boolean {
  const broker = image.brokers.byId(id)
  if (broker === undefined || broker.fenced || endpointOf(broker, listener) === undefined) return true
  return !hasDirectory(broker, directoryOf(partition, id))
}

/** DirectoryId.isOnline. An unassigned replica counts as online, and so does any directory of a broker that registered none. */
function hasDirectory(broker: BrokerImage, directory: Uuid | undefined): boolean {
  if (directory === undefined) return true
  if (directory === DIRECTORY_LOST) return false
  if (isReservedDirectory(directory) || broker.logDirs.length === 0) return true
  return broker.logDirs.includes(directory)
}

/** The entry of a topic that is missing or refused. */
export function absentEntry(name: string | null, topicId: Uuid, errorCode: ErrorCode) {
  return {
    errorCode,
    name,
    topicId,
    isInternal: name !== null && isInternalTopic(name),
    partitions: [],
    topicAuthorizedOperations: operationsOmitted,
  }
}
