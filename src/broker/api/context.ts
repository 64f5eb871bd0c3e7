import type { Int64 } from '../../base/int64.ts'
import type { Entropy, TlsStores } from '../../base/ports.ts'
import type { Epoch, NodeId, Offset, Uuid } from '../../base/units.ts'
import type { BrokerLayers } from '../../config/layers.ts'
import type { ReadableLog } from '../../log/batch-checksum.ts'
import type { StoredLogs } from '../../protocol/messages/recover-metadata.ts'
import type { EpochEnd, ProducerDescription, TimestampedOffset } from '../../log/outcomes.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import type { PeerVersions } from '../../network/client/negotiation.ts'
import type { OffsetsRestore, StagedOnBroker } from '../../protocol/deleted-topics.ts'
import type { ErrorCode } from '../../protocol/errors.ts'
import type { NodeFinding, TieredTopicHealth } from '../../protocol/health-fields.ts'
import type { UnreachableBroker } from '../../protocol/unreachable-brokers.ts'
import type { RemoteStatus } from '../../protocol/remote-status.ts'
import type { ClusterClock } from '../channels/cluster-clock.ts'
import type { ForwardingContext } from '../channels/forwarding.ts'
import type { DeletedLogs } from '../log-dirs/deleted-logs.ts'
import type { SetAsideManager } from '../replicas/set-aside-manager.ts'
import type { Backlogs } from '../lag/backlogs.ts'
import type { HungPeers } from '../fitness/hung-peers.ts'
import type { ChangeRecorder } from '../metadata/change-recorder.ts'
import type { ReplicaExtension } from '../replicas/hosted-partition.ts'

/** The handlers' view of a local replica. `HostedPartition` implements it. */
export interface ServedPartition {
  readonly topic: string
  readonly partition: number
  readonly topicId: Uuid
  readonly isLeader: boolean
  readonly extension: Pick<ReplicaExtension, 'hasOwnEpochs'>
  readonly log: ReadableLog & {
    readonly logStartOffset: Offset
    readonly sizeBytes: number
    readonly corruption?: { readonly endOffset: Offset | null } | null
    endOffsetForEpoch(epoch: Epoch): EpochEnd
    lastStableOffset(highWatermark: Offset): Offset
    epochForOffset(offset: Offset): Epoch
    offsetForTimestamp(timestamp: Int64): Promise<TimestampedOffset | null>
    offsetOfMaxTimestamp(): Promise<TimestampedOffset | null>
    describeProducers(): readonly ProducerDescription[]
    readonly config: { readonly cleanupDelete: boolean; readonly cleanupCompact: boolean; readonly flushMessages?: number }
  }
  readonly replica: {
    readonly highWatermark: Offset
    readonly leaderEpoch: Epoch
    readonly epochStartOffset: Offset
    /** The lowest log start offset of the live replicas; -1 unless this broker is the leader. */
    readonly lowWatermark: Offset
    /** Validates the client's leader epoch (KIP-320). Can also return NOT_LEADER_OR_FOLLOWER. */
    epochError(currentLeaderEpoch: Epoch): ErrorCode
  }
  /** Advances the log start offset for DeleteRecords. @throws DiskError */
  moveLogStart(offset: Offset): void
  /** See `HostedPartition.confirmLogStart`. */
  confirmLogStart(): Offset
  /** Calls the listener when the low watermark advances or leadership is lost. Returns a function that unsubscribes. */
  watchLowWatermark(listener: () => void): () => void
}

/** A future replica: the copy that a move between log directories is building. */
export interface FutureReplica {
  readonly topic: string
  readonly partition: number
  readonly sizeBytes: number
  /** The number of offsets still to copy. */
  readonly lag: Offset
}

/** One entry of `log.dirs`, for DescribeLogDirs. */
export interface ServedDirectory {
  readonly path: string
  readonly id: Uuid | null
  /** The directory has failed. */
  readonly offline: boolean
  /** The directory is online, and rejects appends for lack of space. */
  readonly isFull: boolean
  readonly partitions: Iterable<ServedPartition>
  /** Undefined unless the partition is tiered. */
  remoteStatus?(partition: ServedPartition): RemoteStatus | undefined
  /** The future replicas being copied into this directory. */
  futures(): Iterable<FutureReplica>
  /** Free and total bytes of the file system, or null if unknown. */
  space(): { readonly free: number; readonly total: number } | null
}

/** The handlers' view of the broker. */
export interface HandlerContext extends ForwardingContext {
  readonly brokerId: NodeId
  readonly clusterId: string
  /** The metadata that this broker has applied. */
  readonly image: ClusterImage
  readonly layers: BrokerLayers
  /** -1 until the broker has registered. */
  readonly brokerEpoch: Offset
  readonly entropy: Entropy
  readonly tlsStores?: TlsStores | undefined
  readonly recentChanges?: Pick<ChangeRecorder, 'report'>
  readonly hungPeers?: Pick<HungPeers, 'onReport'>
  readonly clusterClock?: Pick<ClusterClock, 'earliest'>
  readonly backlogs?: Pick<Backlogs, 'measure'>
  readonly findings?: () => readonly NodeFinding[]
  /** See `BrokerOptions.restarts`. */
  readonly restarts?: number | undefined
  /** The active controller's API versions, if they are known. */
  readonly controllerVersions?: () => PeerVersions | null
  partition(topic: string, partition: number): ServedPartition | undefined
  readonly directories: readonly ServedDirectory[]
  readonly tieredTopicProblems?: () => readonly TieredTopicHealth[]
  /** `MetadataView.blockReason` */
  readonly blockReason?: () => 'conflict' | 'waiting' | null
  readonly storedLogs?: () => StoredLogs
  readonly unreachableBrokers?: () => readonly UnreachableBroker[]
  readonly deletedLogs?: Pick<DeletedLogs, 'drainRemovals' | 'list' | 'nameOf' | 'reserve' | 'sync' | 'purge' | 'reservations'>
  readonly stageOffsets?: (restore: OffsetsRestore) => Promise<StagedOnBroker>
  readonly setAside?: SetAsideManager
  /** Starts moving one replica for AlterReplicaLogDirs. */
  moveReplica(topic: string, partition: number, path: string): Promise<ErrorCode>
}
