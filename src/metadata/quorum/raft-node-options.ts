import type { DiskError } from '../../base/ports.ts'
import type { Tagged } from '../../protocol/schema.ts'
import type { Epoch, Millis, NodeId, Offset, Timestamp, Uuid } from '../../base/units.ts'
import type { RaftReply } from '../raft/messages.ts'
import type { VoterEndpoint } from '../raft/voters.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { DirectoryIdentity } from '../../log/checkpoints.ts'
import { defaultTiming, type RaftTiming } from '../raft/roles.ts'
import type { QuorumEndpoint, QuorumLeader } from './metadata-quorum.ts'

/** A voter with the address of its controller listener. */
export interface RaftVoter {
  readonly id: NodeId
  readonly host: string
  readonly port: number
}

export interface RaftNodeOptions {
  readonly nodeId: NodeId
  readonly clusterId: string
  /** `directory.id` from meta.properties in the metadata log directory. */
  readonly directoryId: Uuid
  /** `controller.quorum.voters`. A voter set in the log overrides it. */
  readonly voters: readonly RaftVoter[]
  /** `controller.quorum.bootstrap.servers` */
  readonly bootstrapServers?: readonly QuorumEndpoint[]
  /** The advertised controller listeners. The leader stores them in the voter set. */
  readonly endpoints?: readonly VoterEndpoint[]
  /** `controller.quorum.auto.join.enable` */
  readonly autoJoin?: boolean
  /** `odradek.metadata.loss.check.enable`; true by default. */
  readonly checksForLoss?: boolean
  /** How long a voter waits for the others after a reboot, so that the newest of several restored copies is elected. */
  readonly rebootWaitMs?: number
  /** A controller keeps its log in `<directory>/__cluster_metadata-0`. Null for a broker, whose log is in memory only. */
  readonly directory: string | null
  /** The controller listener's name, from `controller.listener.names`. */
  readonly listenerName: string
  /** `controller.quorum.fetch.timeout.ms`. This and the following timeouts default to `defaultTiming`. */
  readonly fetchTimeoutMs?: number
  /** `controller.quorum.election.timeout.ms` */
  readonly electionTimeoutMs?: number
  /** `controller.quorum.election.backoff.max.ms` */
  readonly electionBackoffMaxMs?: number
  /** `controller.quorum.request.timeout.ms` */
  readonly requestTimeoutMs?: number
  /** `odradek.adaptive.timeout.max.ms` */
  readonly adaptiveTimeoutMaxMs?: number
  /** A broker's hooks for verifying the timeline of the metadata (decision 0106). */
  readonly observer?: {
    readonly fetchFields: (() => Tagged) | undefined
    /** A node has responded as the leader of an epoch. */
    onLeaderResponse(leaderId: NodeId, epoch: Epoch): void
    /** The leader lacks committed records, so this node cannot continue. */
    readonly onDiverged: () => void
  }
  /** `metadata.log.segment.bytes` */
  readonly segmentBytes?: number
  /**
   * Called after a disk failure. The node has left the quorum and must not be used any more. Without this callback, the error is thrown.
   */
  readonly onFailure?: (error: DiskError) => void
}

/** The options of a controller. `identity` comes from the metadata log directory. */
export function voterOptions(config: ServerConfig, identity: DirectoryIdentity): RaftNodeOptions {
  return {
    nodeId: config.nodeId,
    clusterId: identity.clusterId,
    directoryId: identity.directoryId,
    voters: config.controllerQuorumVoters,
    bootstrapServers: config.controllerQuorumBootstrapServers,
    endpoints: config.controllerAdvertisedListeners.map(({ name, host, port }) => ({ name, host, port })),
    autoJoin: config.controllerQuorumAutoJoinEnable,
    checksForLoss: config.metadataLossCheckEnable,
    rebootWaitMs: 5_000,
    directory: config.metadataLogDir,
    listenerName: config.controllerListenerNames[0] ?? 'CONTROLLER',
    fetchTimeoutMs: config.controllerQuorumFetchTimeoutMs,
    electionTimeoutMs: config.controllerQuorumElectionTimeoutMs,
    electionBackoffMaxMs: config.controllerQuorumElectionBackoffMaxMs,
    requestTimeoutMs: config.controllerQuorumRequestTimeoutMs,
    adaptiveTimeoutMaxMs: config.adaptiveTimeoutMaxMs,
    segmentBytes: config.metadataLogSegmentBytes,
  }
}

/** The response to a peer's request: the machine's reply, with the records or the snapshot chunk. */
export interface OutboundResponse {
  readonly reply: RaftReply
  readonly records: readonly Buffer[]
  readonly chunk: { readonly size: number; readonly bytes: Buffer } | null
}

export interface QuorumDescription {
  readonly leader: QuorumLeader
  readonly highWatermark: Offset
  readonly voters: readonly DescribedReplica[]
  readonly observers: readonly DescribedReplica[]
  /** All endpoints of each voter in the voter set. Absent in ZooKeeper mode. */
  readonly listeners?: ReadonlyMap<NodeId, readonly VoterEndpoint[]>
  /** The voters at whose address another node or disk has responded since their last fetch. */
  readonly replacedVoters?: readonly NodeId[]
}

export interface DescribedReplica {
  readonly id: NodeId
  readonly directoryId: Uuid
  readonly logEndOffset: Offset
  /** Wall-clock milliseconds; -1 when unknown. */
  readonly lastFetchAt: Timestamp
  readonly lastCaughtUpAt: Timestamp
}

/**
 * A fetch waits at the leader for a fraction of the fetch timeout, so that a follower gets a response from a live leader in time. An
 * observer waits for a larger fraction: it still gives up on a silent leader before the voters do, and on an idle cluster every response
 * wakes both ends.
 */
const fetchMaxWaitMs: Millis = 500
const voterWaitsShare = 1 / 4
const observerWaitsShare = 1 / 2

export function timingOf(options: RaftNodeOptions): RaftTiming {
  const { fetchTimeoutMs = defaultTiming.fetchTimeoutMs } = options
  const share = options.directory === null ? observerWaitsShare : voterWaitsShare
  return {
    ...defaultTiming,
    fetchTimeoutMs,
    adaptiveTimeoutMaxMs: options.adaptiveTimeoutMaxMs ?? defaultTiming.adaptiveTimeoutMaxMs,
    fetchMaxWaitMs: Math.min(fetchMaxWaitMs, Math.floor(fetchTimeoutMs * share)),
    electionTimeoutMs: options.electionTimeoutMs ?? defaultTiming.electionTimeoutMs,
    electionBackoffMaxMs: options.electionBackoffMaxMs ?? defaultTiming.electionBackoffMaxMs,
    requestTimeoutMs: options.requestTimeoutMs ?? defaultTiming.requestTimeoutMs,
  }
}
