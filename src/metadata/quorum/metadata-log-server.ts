import type { Epoch, Millis, NodeId } from '../../base/units.ts'
import type { IgnoredZnode } from '../external-change.ts'
import type { ClusterImage } from '../image.ts'
import type { RaftRequest, VoterChange, VoterChangeResult } from '../raft/messages.ts'
import type { AwaitedVoters } from '../raft/voter-survey.ts'
import type { QuorumRole } from './controller-status.ts'
import type { MetadataQuorum, QuorumEndpoint, QuorumLeader } from './metadata-quorum.ts'
import type { QuorumDescription, OutboundResponse, RaftVoter } from './raft-node-options.ts'

/** The source for the Fetch, FetchSnapshot and DescribeQuorum handlers of a controller listener. */
export interface MetadataLogServer {
  readonly clusterId: string
  readonly listenerName: string
  /** With their endpoints, for DescribeQuorum. */
  readonly voters: readonly RaftVoter[]
  /** `leaderEndpoint` is the sender's address in BeginQuorumEpoch and EndQuorumEpoch. */
  handleRequest(request: RaftRequest, maxBytes: number, leaderEndpoint?: QuorumEndpoint | null): Promise<OutboundResponse>
  /** Returns null when this node is not the leader. */
  describeQuorum(): QuorumDescription | null
  endpointOf(id: NodeId): QuorumEndpoint | null
}

/** The target of the requests that change the voters or kraft.version (KIP-853). */
export interface VoterAdmin {
  readonly clusterId: string
  readonly listenerName: string
  readonly leader: QuorumLeader
  /** The committed level of kraft.version: 1 if the log holds the voter set, otherwise 0. */
  readonly kraftVersion: number
  changeVoters(change: VoterChange): Promise<VoterChangeResult>
}

/** The quorum as a controller uses it: it elects the leader, and serves the log to followers and observers. */
export interface ControllerQuorum extends MetadataQuorum, MetadataLogServer, VoterAdmin {
  /** Extends the followers' timeouts, because this leader is about to compute a large batch. They are notified when the caller yields. */
  announceBatch(records: number): void
  /** The highest epoch that this node has seen; -1 before the log is open. */
  readonly epoch: Epoch
  readonly role: QuorumRole
  /** Whether this node is the leader, or has all records that the leader last reported as committed. */
  readonly isCaughtUp: boolean
  /** The fetch timeout while slowness keeps it above the configured one; otherwise 0. */
  readonly extendedTimeoutMs: Millis
  /** Set while a newly formatted voter waits for other voters. */
  readonly awaitedVoters?: AwaitedVoters | null
  /** Whether this quorum uses Vote, BeginQuorumEpoch and EndQuorumEpoch. */
  readonly usesVoting: boolean
  /** The most partitions per topic that the metadata store can hold. */
  readonly partitionsPerTopicMax: number
  /** Null when heartbeats alone determine which brokers are alive. */
  readonly brokerSessions: BrokerSessions | null
  /** Whether this node is the leader of `epoch` right now. False once another could be, except as `replacedLeadsUntil` allows. */
  leads(epoch: Epoch): boolean
  /** Only the leader over ZooKeeper has any. */
  ignoredZnodes?(): readonly IgnoredZnode[]
}

/** Broker liveness according to an external service (ZooKeeper). Only the leader tracks it. */
export interface BrokerSessions {
  /** Whether the broker's session has ended and it has not started a new one. */
  isLost(broker: NodeId): boolean
  /** While this node is the leader, calls `listener` for each broker whose session ends. */
  onLost(listener: (broker: NodeId) => void): void
  /** The monotonic time until which a leader that this node took over from may still respond to heartbeats. */
  replacedLeadsUntil(): Millis
  /** Resolves to false if this leader may have been replaced before the call. It must then not respond to the heartbeat. */
  mayRenewLeases(): Promise<boolean>
  /** The number of leaders that this process has replaced before their sessions expired. */
  takeovers(): number
  /** Supplies the metadata image, which lists the nodes that confirm a takeover. */
  useImage(image: () => ClusterImage): void
}
