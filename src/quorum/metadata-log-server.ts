import type { Epoch, NodeId } from '../base/units.ts'
import type { RaftRequest } from '../raft/messages.ts'
import type { MetadataQuorum, QuorumEndpoint } from './metadata-quorum.ts'
import type { QuorumDescription, OutboundResponse, RaftVoter } from './raft-node-options.ts'

/** The source for the Fetch, FetchSnapshot and DescribeQuorum handlers of a controller listener. */
export interface MetadataLogServer {
  readonly clusterId: string
  readonly listenerName: string
  /** With their endpoints, for DescribeQuorum. */
  readonly voters: readonly RaftVoter[]
  handleRequest(request: RaftRequest, maxBytes: number): Promise<OutboundResponse>
  /** Returns null when this node is not the leader. */
  describeQuorum(): QuorumDescription | null
  endpointOf(id: NodeId): QuorumEndpoint | null
}

/** The quorum as a controller uses it: it elects the leader, and serves the log to followers and observers. */
export interface ControllerQuorum extends MetadataQuorum, MetadataLogServer {
  /** The highest epoch that this node has seen; -1 before the log is open. */
  readonly epoch: Epoch
  /** Whether this quorum uses Vote, BeginQuorumEpoch and EndQuorumEpoch. */
  readonly usesVoting: boolean
  /** The most partitions per topic that the metadata store can hold. */
  readonly partitionsPerTopicMax: number
  /** Null when heartbeats alone determine which brokers are alive. */
  readonly brokerSessions: BrokerSessions | null
  /** Whether this node is the leader of `epoch` right now. False as soon as another node could be the leader. */
  leads(epoch: Epoch): boolean
}

/** Broker liveness according to an external service (ZooKeeper). Only the leader tracks it. */
export interface BrokerSessions {
  /** Whether the broker's session has ended and it has not started a new one. */
  isLost(broker: NodeId): boolean
  /** While this node is the leader, calls `listener` for each broker whose session ends. */
  onLost(listener: (broker: NodeId) => void): void
}
