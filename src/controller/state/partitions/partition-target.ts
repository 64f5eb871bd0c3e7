// The inputs of `partitionChange`, besides the partition.
import type { NodeId, Uuid } from '../../../base/units.ts'

/**
 * - `preferred`: elect the preferred replica if it can lead.
 * - `online`: keep the current leader if it can lead, else elect cleanly.
 * - `unclean`: like `online`, but elect an out-of-sync replica as a last resort.
 * - `any`: like `unclean`, but also consider adding replicas, which may have no data yet.
 */
export type Election = 'preferred' | 'online' | 'unclean' | 'any'

/** The requested state of a partition. Omitted fields keep their value. */
export interface PartitionTarget {
  readonly isr?: readonly NodeId[]
  readonly replicas?: readonly NodeId[]
  readonly adding?: readonly NodeId[]
  readonly removing?: readonly NodeId[]
  readonly leaderRecoveryState?: number
  readonly election?: Election
  /** The replica with the most complete log. It becomes the only member of the ISR and ELR. */
  readonly mostComplete?: NodeId
  /** The logs show that `mostComplete` has every committed record, so the partition does not become RECOVERING. */
  readonly isLossless?: boolean
  /** Replicas that may have lost data, through a power loss or a failed directory. */
  readonly lossy?: readonly NodeId[]
  /** The `lossy` replicas have only lost power, and their flush claim shows that they had fsynced their acknowledged records. */
  readonly isFlushed?: boolean
  /** Replicas that left the ISR after the leader's last heartbeat (`UnconfirmedShrinks`). */
  readonly recentlyInSync?: readonly NodeId[]
  /** The replica that leaves the ISR because its broker has registered again. */
  readonly restarted?: NodeId
  /** The leader is about to acknowledge records with acks=1 that only the ISR has. */
  readonly revokesEligibility?: boolean
  /** Bumps the leader epoch even if the leader stays, to invalidate fetches from the current epoch. */
  readonly bumpEpoch?: boolean
  /** The directory that a broker reports for its replica. */
  readonly directory?: { readonly broker: NodeId; readonly id: Uuid }
}

/** The cluster state that a partition change depends on. */
export interface ChangeContext {
  readonly metadataVersion: number
  /** Whether a broker is allowed to lead. */
  readonly isActive: (broker: NodeId) => boolean
  /** Whether a broker is slow or has stalled repeatedly. It is then the last candidate of an election. */
  readonly isExcluded: (broker: NodeId) => boolean
  readonly isInMaintenance: (broker: NodeId) => boolean
  /** Whether the directory of the broker's replica is online. False after the disk was replaced. */
  readonly hasReplica: (broker: NodeId) => boolean
  readonly hostOf: (broker: NodeId) => NodeId
  /** The first candidate, unless maintenance or broken links between brokers make another one better. */
  readonly chooseLeader: (candidates: readonly NodeId[]) => NodeId | undefined
  /** The topic's effective `min.insync.replicas`. */
  readonly minIsr: number
  /** `eligible.leader.replicas.version` is 1 or higher. */
  readonly elrEnabled: boolean
  /** Whether the partition keeps the lists of `LastIsr`. */
  readonly tracksLastIsr: boolean
  /** Whether this controller has had a heartbeat from the broker's current registration. */
  readonly hasHeartbeat: (broker: NodeId) => boolean
  /** Whether `UncleanRecovery` will elect a leader if no replica is known to be complete. */
  readonly comparesLogs: () => boolean
  /** The directory to record for a new or re-replicated replica on the broker. */
  readonly directoryFor: (broker: NodeId) => Uuid
}

export function losesData({ lossy }: PartitionTarget, replica: NodeId): boolean {
  return lossy?.includes(replica) === true
}
