// The state of a cluster as plain data: the input of the health evaluation and of the planner.
import type { NodeId, TopicPartition } from '../../base/units.ts'
import type { DiskSpace } from '../../controller/state/balancer/placement-rules.ts'
import type { ClientFinding } from '../../protocol/client-findings.ts'
import type { HealthReport, TieredTopicHealth } from '../../protocol/health-fields.ts'
import type { UnreachableBroker } from '../../protocol/unreachable-brokers.ts'
import type { QuorumReplica } from '../quorum.ts'
import type { BlockedRepair } from '../../protocol/repair-fields.ts'
import type { MetadataConflict } from '../../metadata/timeline.ts'
import type { ClockOffset } from './clock-drift.ts'
import type { MirrorHealth } from './mirror-findings.ts'
import type { BrokerConfigs } from './setting-drift.ts'

export interface LogDirectoryState {
  readonly path: string
  readonly isOffline: boolean
  readonly isCordoned: boolean
  /** Missing for an offline directory, and before Kafka 3.3. */
  readonly space?: DiskSpace
  /** The directory rejects appends for lack of space. */
  readonly isFull?: boolean
}

export interface BrokerState {
  readonly id: NodeId
  /** Null for a broker that is known only from replica lists: it is unregistered, or fenced in a cluster older than Kafka 4.0. */
  readonly address: string | null
  readonly rack: string | null
  readonly isFenced: boolean
  /** Why an unfenced broker did not respond; otherwise null. */
  readonly failure: string | null
  readonly directories: readonly LogDirectoryState[]
  /** The unfenced brokers that this one cannot reach, if it responded. */
  readonly cannotReach?: readonly UnreachableBroker[]
  /** Missing if the broker did not respond, or runs Kafka. */
  readonly report?: HealthReport | undefined
  readonly tieredTopics?: readonly TieredTopicHealth[] | undefined
  readonly clientFindings?: readonly ClientFinding[] | undefined
  readonly inMaintenance?: boolean
}

export interface PartitionState extends TopicPartition {
  readonly leader: NodeId
  readonly replicas: readonly NodeId[]
  readonly isr: readonly NodeId[]
  /** Replicas that an ongoing reassignment adds and removes. Both are part of `replicas`. */
  readonly adding: readonly NodeId[]
  readonly removing: readonly NodeId[]
  /** The size of the largest replica. */
  readonly bytes: number
}

export interface VoterState extends Pick<QuorumReplica, 'id' | 'isCaughtUp' | 'lastCaughtUpAgoMs'> {
  /** Set if another disk has responded at the voter's address. An `observer` follows this quorum; a `stranger` does not. */
  readonly replacedBy?: 'observer' | 'stranger'
}

export type QuorumState =
  | { readonly kind: 'kraft'; readonly leader: NodeId; readonly epoch: number; readonly voters: readonly VoterState[] }
  | { readonly kind: 'zookeeper'; readonly leader: NodeId }
  | { readonly kind: 'unavailable' }

export interface ClusterState {
  readonly clusterId: string
  readonly brokers: readonly BrokerState[]
  readonly partitions: readonly PartitionState[]
  /** The host of each broker whose host is not its own id. Read only for the planner and for rolls. */
  readonly hosts?: ReadonlyMap<NodeId, NodeId>
}

export interface HealthState extends ClusterState {
  readonly quorum: QuorumState
  /** Null if the active controller runs Kafka; missing if it was not asked. */
  readonly controllerReport?: HealthReport | null
  readonly blockedRepairs?: readonly BlockedRepair[]
  readonly dataSettings?: BrokerConfigs
  readonly clocks?: readonly ClockOffset[]
  readonly mirrors?: MirrorHealth
  readonly metadataConflict?: MetadataConflict | null
  /** `min.insync.replicas` by topic. */
  readonly minIsr: ReadonlyMap<string, number>
}

export function isUp(broker: BrokerState): boolean {
  return !broker.isFenced && broker.failure === null
}

export function isInMaintenance({ brokers }: ClusterState, id: NodeId): boolean {
  return brokers.some((it) => it.id === id && it.inMaintenance === true)
}

/**
 * The further brokers that stop and start with a node (`odradek.server.brokers`). They have its host id and its host name. Other nodes can
 * share the host id alone, through `odradek.host.id`.
 */
export function furtherBrokers({ brokers, hosts }: ClusterState, id: NodeId): readonly BrokerState[] {
  const nameOf = (broker?: BrokerState): string | undefined => broker?.address?.replace(/:\d+$/, '')
  const [host, name] = [hosts?.get(id) ?? id, nameOf(brokers.find((it) => it.id === id))]
  return brokers.filter((it) => it.id > id && hosts?.get(it.id) === host && (nameOf(it) ?? name) === name)
}

export function isReassigning({ adding, removing }: PartitionState): boolean {
  return adding.length > 0 || removing.length > 0
}

export function isVoter({ quorum }: Pick<HealthState, 'quorum'>, id: NodeId): boolean {
  return quorum.kind === 'kraft' && quorum.voters.some((it) => it.id === id)
}
