import type { Ticket } from '../../base/machine.ts'
import type { Epoch, Millis, NodeId, Offset } from '../../base/units.ts'
import type { ErrorCode } from '../../protocol/errors.ts'
import type { OffsetAndEpoch } from './log-shape.ts'
import type { VotersRecord } from './voter-set-history.ts'
import type { ReplicaKey, VersionRange, Voter, VoterEndpoint, VoterSet } from './voters.ts'

/** The inputs and effects of the Raft machine. Names and fields follow Kafka's Raft requests. */

export type RaftError = Extract<
  keyof typeof ErrorCode,
  | 'NONE'
  | 'FENCED_LEADER_EPOCH'
  | 'UNKNOWN_LEADER_EPOCH'
  | 'NOT_LEADER_OR_FOLLOWER'
  | 'BROKER_NOT_AVAILABLE'
  | 'INVALID_REQUEST'
  | 'INVALID_VOTER_KEY'
  | 'SNAPSHOT_NOT_FOUND'
  | 'POSITION_OUT_OF_RANGE'
  | 'INCONSISTENT_CLUSTER_ID'
  | 'UNKNOWN_SERVER_ERROR'
>

export interface VoteRequest {
  readonly kind: 'vote'
  /** The epoch of the election; for a pre-vote, the sender's current epoch. */
  readonly epoch: Epoch
  readonly candidate: ReplicaKey
  /** The intended recipient. The id is NO_NODE in versions without this field. */
  readonly voter: ReplicaKey
  readonly lastEpoch: Epoch
  readonly lastOffset: Offset
  readonly preVote: boolean
}

export interface BeginQuorumEpochRequest {
  readonly kind: 'beginQuorumEpoch'
  readonly epoch: Epoch
  readonly leaderId: NodeId
  readonly voter: ReplicaKey
}

export interface EndQuorumEpochRequest {
  readonly kind: 'endQuorumEpoch'
  readonly epoch: Epoch
  readonly leaderId: NodeId
  /** In order of preference. */
  readonly preferredCandidates: readonly ReplicaKey[]
}

export interface FetchRequest {
  readonly kind: 'fetch'
  readonly epoch: Epoch
  /** A negative id marks a reader that is not a replica. The leader does not track it. */
  readonly replica: ReplicaKey
  /** The replica has durably stored all records below this offset. */
  readonly fetchOffset: Offset
  readonly lastFetchedEpoch: Epoch
  /** The replica's high watermark (KIP-1166); Infinity in versions without this field. */
  readonly highWatermark: Offset
  readonly maxWaitMs: Millis
  /** The checksum of the replica's batch at offset 0, if known. The driver sets and compares it. */
  readonly firstBatchCrc?: number | undefined
  /** The same for the batch before `fetchOffset`. */
  readonly lastBatchCrc?: number | undefined
  /** The recipient has another batch in one of these places, so equal offsets and epochs do not mean equal records. */
  readonly hasOtherTimeline?: boolean
  /** The sender is a broker, so it is no voter, whatever its id. The driver sets it. */
  readonly isFromBroker?: boolean
}

export interface FetchSnapshotRequest {
  readonly kind: 'fetchSnapshot'
  readonly epoch: Epoch
  readonly replica: ReplicaKey
  readonly snapshotId: OffsetAndEpoch
  readonly position: number
}

export type RaftRequest = VoteRequest | BeginQuorumEpochRequest | EndQuorumEpochRequest | FetchRequest | FetchSnapshotRequest

/** The fields of every response: an error code, the responder's epoch, and the leader if known. */
export interface ReplyHeader {
  readonly error: RaftError
  readonly epoch: Epoch
  readonly leaderId: NodeId
}

export interface VoteReply extends ReplyHeader {
  readonly kind: 'vote'
  readonly granted: boolean
}

export interface BeginQuorumEpochReply extends ReplyHeader {
  readonly kind: 'beginQuorumEpoch'
}

export interface EndQuorumEpochReply extends ReplyHeader {
  readonly kind: 'endQuorumEpoch'
}

export interface FetchReply extends ReplyHeader {
  readonly kind: 'fetch'
  /** -1 unless this node is the leader and has committed a record in its epoch. */
  readonly highWatermark: Offset
  readonly logStartOffset: Offset
  readonly diverging: OffsetAndEpoch | null
  readonly snapshotId: OffsetAndEpoch | null
  /** The records to attach: at least the first batch at `from`, and none at or after `to`. Null if there are none. */
  readonly range: { readonly from: Offset; readonly to: Offset } | null
  /** The size of a large batch that the leader is about to compute. */
  readonly announcedRecords?: number
}

export interface FetchSnapshotReply extends ReplyHeader {
  readonly kind: 'fetchSnapshot'
  readonly snapshotId: OffsetAndEpoch
  /**
   * If the error is NONE, the driver sends bytes from this position, or changes the error to SNAPSHOT_NOT_FOUND or POSITION_OUT_OF_RANGE.
   */
  readonly position: number
}

export type RaftReply = VoteReply | BeginQuorumEpochReply | EndQuorumEpochReply | FetchReply | FetchSnapshotReply

/** A run of fetched batches of one epoch. */
export interface BatchSpan {
  readonly epoch: Epoch
  readonly baseOffset: Offset
  /** Exclusive. */
  readonly endOffset: Offset
}

export interface FetchResponse extends ReplyHeader {
  readonly kind: 'fetch'
  readonly highWatermark: Offset
  readonly diverging: OffsetAndEpoch | null
  readonly snapshotId: OffsetAndEpoch | null
  readonly batches: readonly BatchSpan[]
  /** The VotersRecords in `batches`, in log order. */
  readonly votersRecords?: readonly VotersRecord[]
  readonly isFromKafka?: boolean
  readonly announcedRecords?: number
}

export interface FetchSnapshotResponse extends ReplyHeader {
  readonly kind: 'fetchSnapshot'
  readonly snapshotId: OffsetAndEpoch
  /** The size of the whole snapshot in bytes. */
  readonly size: number
  readonly position: number
  /** The number of bytes in this chunk. */
  readonly length: number
  /** The snapshot's VotersRecord, if it has one. Set on any chunk, at the latest on the last. */
  readonly voters?: VoterSet
}

export type RaftResponse = VoteReply | BeginQuorumEpochReply | EndQuorumEpochReply | FetchResponse | FetchSnapshotResponse

export interface AddVoter {
  readonly kind: 'addVoter'
  readonly voter: ReplicaKey
  readonly endpoints: readonly VoterEndpoint[]
  readonly timeoutMs: Millis
  /** If false, the result follows the append (KIP-1186). */
  readonly ackWhenCommitted: boolean
}

export interface RemoveVoter {
  readonly kind: 'removeVoter'
  readonly voter: ReplicaKey
}

export interface UpdateVoter {
  readonly kind: 'updateVoter'
  readonly epoch: Epoch
  readonly voter: Voter
}

export interface UpgradeKraftVersion {
  readonly kind: 'upgrade'
  readonly kraftVersion: number
  readonly validateOnly: boolean
}

/** The changes that have a request of their own. An upgrade arrives in UpdateFeatures. */
export type VoterRequest = AddVoter | RemoveVoter | UpdateVoter
export type VoterChange = VoterRequest | UpgradeKraftVersion

export type VoterChangeError = Extract<
  keyof typeof ErrorCode,
  | 'NONE'
  | 'NOT_LEADER_OR_FOLLOWER'
  | 'FENCED_LEADER_EPOCH'
  | 'UNKNOWN_LEADER_EPOCH'
  | 'REQUEST_TIMED_OUT'
  | 'UNSUPPORTED_VERSION'
  | 'DUPLICATE_VOTER'
  | 'VOTER_NOT_FOUND'
  | 'INVALID_REQUEST'
  | 'INVALID_UPDATE_VERSION'
>

export interface VoterChangeResult {
  readonly error: VoterChangeError
  readonly message: string | null
  readonly epoch: Epoch
  readonly leaderId: NodeId
}

/** Identifies an outbound request until its response arrives. */
export type CallId = number
/** Writes are numbered in order. The input `persisted` reports that a write and all earlier ones are durable. */
export type WriteId = number

export type RaftInput =
  /** A response took this long beyond the wait that its request allowed. Its call may have been abandoned. */
  | { readonly kind: 'slowResponse'; readonly delayMs: Millis }
  /** A write blocked this node for this long. The other voters' disks may be just as slow. */
  | { readonly kind: 'slowWrite'; readonly delayMs: Millis }
  /** The controller is about to compute a large batch. */
  | { readonly kind: 'announceBatch'; readonly records: number }
  /** The first input. Sent exactly once. */
  | { readonly kind: 'start' }
  | { readonly kind: 'request'; readonly ticket: Ticket; readonly request: RaftRequest }
  | { readonly kind: 'response'; readonly call: CallId; readonly response: RaftResponse }
  /** The request failed without a response. `refused` means that the peer refused the connection. */
  | { readonly kind: 'failed'; readonly call: CallId; readonly refused: boolean }
  /** A connection to this peer was refused outside of any call. */
  | { readonly kind: 'peerRefused'; readonly id: NodeId }
  /** Proposes one batch of `count` records. Allowed only while `leaderEpoch()` equals `epoch`. */
  | { readonly kind: 'propose'; readonly epoch: Epoch; readonly count: number }
  | { readonly kind: 'persisted'; readonly write: WriteId }
  /** This node has durably written a snapshot of committed records. */
  | { readonly kind: 'snapshotCreated'; readonly snapshotId: OffsetAndEpoch }
  /** Allowed in any role. Exactly one `voterChangeResult` follows. */
  | { readonly kind: 'changeVoters'; readonly ticket: Ticket; readonly change: VoterChange }
  /** The outcome of `probeVoter`; null if the request failed. */
  | { readonly kind: 'voterProbed'; readonly ticket: Ticket; readonly kraftVersions: VersionRange | null }
  /** The outcome of `sendVoterChange`. A change that was not accepted is sent again if it is still needed. */
  | { readonly kind: 'voterChangeResponse'; readonly call: CallId; readonly accepted: boolean }
  | { readonly kind: 'resign'; readonly epoch: Epoch }
  /** Transfers leadership if necessary, then emits `shutdownComplete`. */
  | { readonly kind: 'shutdown' }

/** The election state that must survive a crash. It is stored in `quorum-state`. */
export interface DurableState {
  readonly epoch: Epoch
  /** NO_NODE when not known at the time of writing. */
  readonly leaderId: NodeId
  /** Null: no vote in this epoch. */
  readonly voted: ReplicaKey | null
}

/** Describes records that a voter acknowledged and then lost to disk corruption. */
export interface LogLoss {
  /** The voter acknowledged no record at or above this offset. */
  readonly endOffset: Offset
  /** No lost record was acknowledged in a later epoch. */
  readonly epoch: Epoch
}

export type RaftEffect =
  | { readonly kind: 'send'; readonly call: CallId; readonly to: NodeId; readonly request: RaftRequest; readonly timeoutMs: Millis }
  | { readonly kind: 'reply'; readonly ticket: Ticket; readonly reply: RaftReply }
  | { readonly kind: 'persistState'; readonly write: WriteId; readonly state: DurableState }
  /** Append the batch that was just proposed. */
  | { readonly kind: 'append'; readonly write: WriteId; readonly epoch: Epoch; readonly baseOffset: Offset; readonly endOffset: Offset }
  /** The first record of an epoch: the LEADER_CHANGE control batch. */
  | {
      readonly kind: 'appendLeaderChange'
      readonly write: WriteId
      readonly epoch: Epoch
      readonly offset: Offset
      readonly voters: readonly ReplicaKey[]
      readonly granting: readonly ReplicaKey[]
      /** If set, the batch also has a KRaftVersionRecord and a VotersRecord with this set. */
      readonly bootstrapVoters: VoterSet | null
    }
  /** Append one control batch: a KRaftVersionRecord if `withVersion` is set, and a VotersRecord. */
  | {
      readonly kind: 'appendVoters'
      readonly write: WriteId
      readonly epoch: Epoch
      readonly baseOffset: Offset
      readonly voters: VoterSet
      readonly withVersion: boolean
    }
  /** Another voter set is in effect. Null: this node knows no voters. */
  | { readonly kind: 'votersChanged'; readonly voters: VoterSet | null; readonly kraftVersion: number }
  | { readonly kind: 'voterChangeResult'; readonly ticket: Ticket; readonly result: VoterChangeResult }
  /** Send ApiVersions to a controller that is about to become a voter. */
  | {
      readonly kind: 'probeVoter'
      readonly ticket: Ticket
      readonly id: NodeId
      readonly endpoints: readonly VoterEndpoint[]
      readonly timeoutMs: Millis
    }
  | {
      readonly kind: 'sendVoterChange'
      readonly call: CallId
      readonly to: NodeId
      readonly change: VoterRequest
      readonly timeoutMs: Millis
    }
  /** Append the batches in [baseOffset, endOffset) from this call's response. */
  | {
      readonly kind: 'appendFetched'
      readonly write: WriteId
      readonly call: CallId
      readonly baseOffset: Offset
      readonly endOffset: Offset
    }
  | { readonly kind: 'truncate'; readonly write: WriteId; readonly endOffset: Offset }
  /** Store the chunk from this call's response at `position` of the snapshot. Position 0 restarts the transfer. */
  | { readonly kind: 'snapshotChunk'; readonly call: CallId; readonly snapshotId: OffsetAndEpoch; readonly position: number }
  /** The fetched snapshot is complete. Replace the log with it. */
  | { readonly kind: 'installSnapshot'; readonly write: WriteId; readonly snapshotId: OffsetAndEpoch }
  /** Delete the log before this snapshot, and all older snapshots. */
  | { readonly kind: 'deletePrefix'; readonly start: OffsetAndEpoch }
  | { readonly kind: 'highWatermark'; readonly offset: Offset }
  | { readonly kind: 'leaderChange'; readonly leaderId: NodeId; readonly epoch: Epoch }
  /** This node is the leader, and all records of earlier epochs are committed. */
  | { readonly kind: 'leading'; readonly epoch: Epoch }
  /** This node has stepped down. Emitted only after `leading` for the same epoch. */
  | { readonly kind: 'resigned'; readonly epoch: Epoch }
  /** The log contains all committed records again, so the `LogLoss` can be cleared. */
  | { readonly kind: 'restored' }
  /** The `VoterSurvey` has ended, and need not be repeated after a restart. */
  | { readonly kind: 'surveyed' }
  | { readonly kind: 'shutdownComplete' }

/** One replica's state for DescribeQuorum. Times are on the machine's clock; -1 when unknown. */
export interface ReplicaState {
  readonly replica: ReplicaKey
  readonly logEndOffset: Offset
  readonly lastFetchAt: Millis
  readonly lastCaughtUpAt: Millis
}
