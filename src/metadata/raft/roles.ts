import { adaptiveTimeoutMaxMsDefault } from '../../base/adaptive-timeout.ts'
import type { Ticket } from '../../base/machine.ts'
import { type Epoch, type Millis, NEVER, type NodeId, type Offset } from '../../base/units.ts'
import type { LogOutline, OffsetAndEpoch } from './log-shape.ts'
import type { AddVoter, CallId, DurableState, LogLoss, RaftRequest, WriteId } from './messages.ts'
import type { VotersRecord } from './voter-set-history.ts'
import type { SurveyOptions } from './voter-survey.ts'
import { keyOf, type ReplicaKey, type VersionRange, type Voter, type VoterEndpoint, type VoterSet } from './voters.ts'

/** Timeouts and limits. Times are milliseconds on the machine's clock. */
export interface RaftTiming {
  /** A voter starts a pre-vote after this long without contact with the leader. */
  readonly fetchTimeoutMs: Millis
  /** The maximum wait of a fetch at the leader. It counts towards the fetch timeout, so it must be well below it. */
  readonly fetchMaxWaitMs: Millis
  /** An election round times out after one to two times this value. */
  readonly electionTimeoutMs: Millis
  /** After startup, the first election begins within this time unless a leader is found. */
  readonly firstElectionMs: Millis
  /** The upper limit of the random, doubling backoff after a lost election. */
  readonly electionBackoffMaxMs: Millis
  /** The minimum delay before a pre-vote after the leader refused a connection. */
  readonly refusedPauseMinMs: Millis
  /** The maximum delay before that pre-vote. */
  readonly refusedPauseMaxMs: Millis
  /** How long a leader that shuts down waits for a voter to catch up. */
  readonly leadershipTransferMs: Millis
  readonly requestTimeoutMs: Millis
  /** The limit up to which measured delays lengthen the timeouts. */
  readonly adaptiveTimeoutMaxMs: Millis
  readonly retryBackoffMs: Millis
  /** Fetches beyond this number get an immediate response instead of being parked. */
  readonly parkedFetchesMax: number
  /** The leader drops an observer that has not fetched for this long. */
  readonly observerSessionMs: Millis
  readonly observersMax: number
}

/**
 * Kafka defaults to a fetch timeout of 2 s and an election timeout of 1 s. Odradek must replace a frozen leader within about a second, so
 * its fetch timeout is 1 s and a fetch waits at most 250 ms. Stalls of that length (a slow fsync) do occur; pre-vote makes them harmless.
 */
export const defaultTiming: RaftTiming = {
  fetchTimeoutMs: 1000,
  fetchMaxWaitMs: 250,
  electionTimeoutMs: 500,
  firstElectionMs: 50,
  electionBackoffMaxMs: 500,
  refusedPauseMinMs: 20,
  refusedPauseMaxMs: 100,
  leadershipTransferMs: 100,
  requestTimeoutMs: 2000,
  adaptiveTimeoutMaxMs: adaptiveTimeoutMaxMsDefault,
  retryBackoffMs: 20,
  parkedFetchesMax: 1000,
  observerSessionMs: 300_000,
  observersMax: 1000,
}

/** Check-quorum: a leader resigns when no majority has fetched within this many fetch timeouts (KIP-595, LeaderState). */
export const checkQuorumFactor = 1.5

/** The options for a quorum whose voters can change (KIP-853). */
export interface DynamicQuorumOptions {
  /**
   * In log order: the set of the latest snapshot, at the snapshot's last offset, and the VotersRecords after it. Without a snapshot, the
   * set of the bootstrap checkpoint comes first, at `bootstrapOffset`.
   */
  readonly records: readonly VotersRecord[]
  /** The number of bootstrap servers. Requests address them by `bootstrapServerId`. */
  readonly bootstrapServers: number
  /** This controller's advertised listeners; empty on a broker. */
  readonly endpoints: readonly VoterEndpoint[]
  readonly autoJoin: boolean
}

export interface RaftOptions {
  readonly local: ReplicaKey
  /** The static voters, if configured. They apply until there is a VotersRecord. */
  readonly voters: VoterSet | null
  readonly dynamic?: DynamicQuorumOptions
  /** Set on a broker, which never votes, whatever its id. A controller is a voter whenever the voter set includes it. */
  readonly observer: boolean
  readonly timing: RaftTiming
  readonly state: DurableState
  readonly log: LogOutline
  /** Set if the log lacks records that this voter acknowledged. */
  readonly loss: LogLoss | null
  /** Set on a newly formatted or rebooted voter. */
  readonly survey?: SurveyOptions | null
  /** The records below this offset were known to be committed before the restart. */
  readonly committedBeforeStart?: Offset
  /** Seeded; draws whole numbers 0 <= n < limit. */
  readonly random: { below(limit: number): number }
}

export interface Unattached {
  readonly kind: 'unattached'
  /** When a voter starts the next election. */
  electionAt: Millis
  /** When an observer probes the next voter for the leader. */
  probeAt: Millis
  probing: CallId | null
}

/** Requests pre-votes, without changing the epoch or the vote (KIP-996). */
export interface Prospective {
  readonly kind: 'prospective'
  readonly granted: Set<NodeId>
  readonly refused: Set<NodeId>
  readonly deadline: Millis
  /** The previous Follower state in this epoch, which is restored if the pre-vote fails. */
  readonly left: Follower | null
}

export interface Candidate {
  readonly kind: 'candidate'
  readonly granted: Set<NodeId>
  readonly refused: Set<NodeId>
  deadline: Millis
  readonly candidacy: Candidacy
}

/** This node's bid for one epoch, which can take several rounds. */
export interface Candidacy {
  readonly startedAt: Millis
  /** The write of the candidate's own vote, which counts once it is durable. */
  readonly ownVote: WriteId
  /** The voters that responded without granting their vote. */
  readonly denied: Set<NodeId>
}

export interface Progress {
  readonly replica: ReplicaKey
  /** The replica has durably stored all records below this offset; -1 until it fetches in this epoch. */
  endOffset: Offset
  lastFetchAt: Millis
  lastFetchEnd: Offset
  lastCaughtUpAt: Millis
}

export interface VoterProgress extends Progress {
  /** When to send the next BeginQuorumEpoch. */
  beginAt: Millis
  beginning: CallId | null
}

export interface ParkedFetch {
  readonly ticket: Ticket
  readonly replicaId: NodeId
  readonly fetchOffset: Offset
  readonly highWatermark: Offset
  /**
   * After this time the fetch is completed together with any other that is due, so that an idle leader serves all followers in one wakeup.
   */
  readonly nearlyDueAt: Millis
  readonly deadline: Millis
}

interface PendingResult {
  readonly ticket: Ticket
  readonly deadline: Millis
}

interface PendingAddition extends PendingResult {
  readonly request: AddVoter
  /** The deadline of the committing phase. */
  readonly requestDeadline: Millis
}

/** A voter change that has no result yet. */
export type PendingVoterChange =
  | (PendingAddition & { readonly phase: 'probing' })
  | (PendingAddition & { readonly phase: 'catchingUp'; readonly kraftVersions: VersionRange })
  | (PendingResult & { readonly phase: 'committing' })

export interface Leader {
  readonly kind: 'leader'
  readonly epoch: Epoch
  /** The offset of this epoch's LEADER_CHANGE record. The high watermark advances only once that record is committed (Raft §5.4.2). */
  readonly epochStart: Offset
  readonly voters: Map<NodeId, VoterProgress>
  readonly observers: Map<string, Progress>
  parked: ParkedFetch[]
  announced: { readonly records: number; readonly until: Millis } | null
  change: PendingVoterChange | null
  /** The UpdateRaftVoter requests of static voters in this epoch. */
  readonly reported: Map<NodeId, Voter>
  /** Whether the `leading` effect has been emitted. */
  established: boolean
  /** Until the leader is established, check-quorum does not end its term before this time. */
  readonly establishBy: Millis
  /**
   * The deadline of a leadership transfer, or NEVER. During the transfer the leader accepts no proposals, and resigns as soon as a voter
   * catches up.
   */
  resignsAt: Millis
}

export interface SnapshotDownload {
  readonly id: OffsetAndEpoch
  position: number
  voters: VoterSet | null
}

export interface Follower {
  readonly kind: 'follower'
  readonly leaderId: NodeId
  /** The time of the leader's last response, or the time at which the leader became known. */
  lastContactAt: Millis
  /** The leader refused a connection and has not responded since. */
  leaderRefused: boolean
  /** When a voter starts the next election; NEVER for an observer. */
  electionAt: Millis
  fetching: CallId | null
  /** When to fetch next, if no fetch is in flight. */
  fetchAt: Millis
  /** The number of consecutive failed fetches. */
  failures: number
  download: SnapshotDownload | null
  /** Whether the last Fetch response brought the log up to the leader's high watermark. */
  isCaughtUp: boolean
  /** The voter change that this controller has requested for itself, and the earliest time for the next. */
  voterRequest: CallId | null
  voterRequestAt: Millis
  /** Whether the leader accepted the last such request. */
  reported: boolean
}

/** The former leader of this epoch. It sends EndQuorumEpoch, so that the voters need not wait for a timeout. */
export interface Resigned {
  readonly kind: 'resigned'
  readonly deadline: Millis
  readonly preferred: readonly ReplicaKey[]
  /** The voters that have not acknowledged EndQuorumEpoch, and when to send it to each. */
  readonly unacknowledged: Map<NodeId, { sendAt: Millis; inFlight: CallId | null }>
}

export type Role = Unattached | Prospective | Candidate | Leader | Follower | Resigned

/** An outbound request in flight. */
export interface Call {
  readonly id: CallId
  readonly to: NodeId
  readonly request: RaftRequest
  readonly deadline: Millis
}

export function unattached(electionAt: Millis, probeAt: Millis): Unattached {
  return { kind: 'unattached', electionAt, probeAt, probing: null }
}

export function newVoterProgress(voter: ReplicaKey, now: Millis): VoterProgress {
  return { replica: keyOf(voter), endOffset: -1, lastFetchAt: now, lastFetchEnd: -1, lastCaughtUpAt: -1, beginAt: now, beginning: null }
}

export function observerKey(replica: ReplicaKey): string {
  return `${replica.id}/${replica.directoryId}`
}

export function earliest(...times: readonly Millis[]): Millis {
  return times.reduce((a, b) => Math.min(a, b), NEVER)
}
