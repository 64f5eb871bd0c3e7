import type { CertificateStatus, StoreProblem } from '../../base/tls-settings.ts'
import type { Epoch, Millis, NodeId, Offset } from '../../base/units.ts'
import type { Role } from '../raft/roles.ts'
import type { ControllerCounts } from './controller-stats.ts'
import type { QuorumEndpoint } from './metadata-quorum.ts'
import type { QuorumDescription } from './raft-node-options.ts'
import type { RepairStatus } from '../../controller/state/repair/replica-repair.ts'
import type { Degradation } from '../../protocol/degradations.ts'

/** The values of Kafka's `current-state` metric. With ZooKeeper, a controller is `leader`, `follower` or `unattached`. */
export type QuorumRole = Role['kind'] | 'observer'

/** A snapshot of one controller, for metrics and health checks. It is plain data, so it can be posted between threads. */
export interface ControllerStatus {
  readonly nodeId: NodeId
  readonly isActive: boolean
  readonly quorum: QuorumStatus
  readonly cluster: ClusterCounts
  /** Null on a standby. */
  readonly repair: RepairStatus | null
  /** Empty on a standby. */
  readonly degradations?: readonly Degradation[]
  readonly counts: ControllerCounts
  readonly certificates: readonly CertificateStatus[]
  readonly storeProblems?: readonly StoreProblem[]
  /** This node's resignations because brokers did not reach it (KRaft), or its takeovers (ZooKeeper). */
  readonly unreachableFailovers: number
  /** The quorum's fetch timeout and the longest broker session while slowness extends them; otherwise 0. */
  readonly extendedTimeoutsMs?: { readonly fetch: Millis; readonly session: Millis }
  /** Znodes that another program wrote and that are not in effect. */
  readonly ignoredZnodes?: number
  /** The exclusive end offset of the replayed records. */
  readonly appliedOffset: Offset
  /** The age of the last replayed record while committed records wait to be replayed; otherwise 0. */
  readonly appliedLagMs: Millis
  /** Commands that wait for their decision or for its commit. */
  readonly waitingCommands: number
  /** Requests that failed with an unexpected error. */
  readonly errors: number
}

export interface QuorumStatus {
  readonly store: 'kraft' | 'zookeeper'
  readonly role: QuorumRole
  /** NO_NODE while no leader is known. */
  readonly leaderId: NodeId
  readonly leaderEndpoint: QuorumEndpoint | null
  /** Whether this node is the leader, or has all records that the leader last reported as committed. */
  readonly isCaughtUp: boolean
  readonly epoch: Epoch
  readonly highWatermark: Offset
  readonly logEndOffset: Offset
  /** With ZooKeeper, only the leader. */
  readonly voters: readonly NodeId[]
  /** Whether this voter is newly formatted, and waits for other voters. */
  readonly awaitsVoters: boolean
  /** The progress of the voters and observers. Only the leader knows it. */
  readonly progress: QuorumDescription | null
}

/** Counts over the metadata that this controller has replayed. */
export interface ClusterCounts {
  readonly topics: number
  readonly partitions: number
  readonly offlinePartitions: number
  /** Partitions whose leader is not the preferred replica. */
  readonly imbalancedPartitions: number
  readonly activeBrokers: number
  readonly fencedBrokers: number
  readonly brokersInMaintenance: number
}
