import { assert } from '../../base/assert.ts'
import { backoffMs } from '../../base/backoff.ts'
import type { Ticket } from '../../base/machine.ts'
import { TurnoverMap } from '../../base/turnover-map.ts'
import { type Epoch, type Millis, NEVER, NO_NODE, NO_UUID, type NodeId, type Offset } from '../../base/units.ts'
import { LogShape, type OffsetAndEpoch } from './log-shape.ts'
import type {
  CallId,
  DurableState,
  LogLoss,
  RaftEffect,
  RaftError,
  RaftReply,
  RaftRequest,
  ReplyHeader,
  VoterChangeError,
} from './messages.ts'
import { PeerTimeouts } from './peer-timeouts.ts'
import {
  type Call,
  type Candidacy,
  earliest,
  type Follower,
  type Leader,
  type RaftOptions,
  type RaftTiming,
  type Role,
  unattached,
} from './roles.ts'
import { VoterSetHistory } from './voter-set-history.ts'
import type { VoterSurvey } from './voter-survey.ts'
import { type ReplicaKey, supportedKraftVersions, type Voter, type VoterSet } from './voters.ts'
import { Writes } from './writes.ts'

/** The state that all Raft rules share, the pending effects, and the simple role transitions. */
export class RaftCore {
  readonly local: ReplicaKey
  /** This controller's entry for a voter set; null if it lacks a directory id or endpoints. */
  readonly localVoter: Voter | null
  readonly isController: boolean
  readonly history: VoterSetHistory
  readonly bootstrapServers: number
  readonly timing: RaftTiming
  readonly timeouts: PeerTimeouts
  /** Auto-join is pending. It ends once this node is a voter, so that a running controller can be removed. */
  wantsToJoin: boolean
  /**
   * Set while the log lacks records that this voter acknowledged. It then neither becomes a candidate nor votes (but see `mayGrant` in election.ts), so
   * that no leader is elected without those records.
   */
  loss: LogLoss | null
  /** Set while a newly formatted voter may lack records that another voter holds. */
  survey: VoterSurvey | null = null
  readonly committedBeforeStart: Offset
  readonly log: LogShape
  readonly writes: Writes
  readonly calls = new TurnoverMap<CallId, Call>()
  epoch: Epoch
  /** The vote cast in this epoch, if any. */
  voted: ReplicaKey | null
  /** The leader of this epoch, once known; it does not change within an epoch. */
  leaderId: NodeId = NO_NODE
  /** This epoch's leader has stepped down: it resigned, or lost its leadership in a restart. */
  leaderEnded = false
  role: Role
  highWatermark: Offset
  /** Elections lost since the last contact with a leader. Each one lengthens the backoff. */
  lostElections = 0
  /** Set from this node's vote for itself until the epoch has a leader or ends. Never stored: a restarted node may have led the epoch. */
  candidacy: Candidacy | null = null
  /** After a slow vote, only its candidate gets a pre-vote until this time, so that an impatient third voter does not waste the write. */
  voteReservedUntil: Millis = -Infinity
  stopping = false
  /** Terms that ended in a failed check-quorum since another voter's election request last reached this node. */
  unreachedTerms = 0
  /** When this node first won a pre-vote and left the election to others; null after contact with a leader. */
  deferredSince: Millis | null = null
  /** The voter that an observer last probed for the leader. */
  lastProbed: NodeId = NO_NODE
  /** A leader that this observer timed out on. A response from another voter that names it does not make the observer follow it again. */
  silentLeader: { readonly id: NodeId; readonly epoch: Epoch; probeCall: CallId | null } | null = null
  /** A voter's last fetch from a bootstrap server. It outlives role changes, because an election can be lost before the response. */
  discoveryCall: CallId | null = null
  private readonly random: { below(limit: number): number }
  private effects: RaftEffect[] = []
  private held: RaftEffect[] = []
  private lastCallId = 0

  constructor(options: RaftOptions) {
    this.local = options.local
    const { records = [], bootstrapServers = 0, endpoints = [], autoJoin = false } = options.dynamic ?? {}
    this.isController = !options.observer
    const canBeListed = this.isController && endpoints.length > 0 && options.local.directoryId !== NO_UUID
    this.localVoter = canBeListed ? { ...options.local, endpoints, kraftVersions: supportedKraftVersions } : null
    this.history = new VoterSetHistory(options.voters, records)
    this.bootstrapServers = bootstrapServers
    this.wantsToJoin = autoJoin
    this.timing = options.timing
    this.timeouts = new PeerTimeouts(options.timing)
    assert(options.observer || this.isVoter || options.dynamic !== undefined, 'a controller of a static quorum is in the voter set')
    this.loss = options.loss
    assert(this.loss === null || this.voters.majority > 1 || options.dynamic !== undefined, 'other voters have the lost records')
    this.committedBeforeStart = options.committedBeforeStart ?? 0
    this.log = new LogShape(options.log)
    this.writes = new Writes(options.log.endOffset)
    // If the log's epoch is above the stored one, that epoch's leader wrote the log, and this node did not vote in it.
    const ahead = this.log.lastEpoch > options.state.epoch
    this.epoch = ahead ? this.log.lastEpoch : options.state.epoch
    this.voted = ahead ? null : options.state.voted
    this.highWatermark = options.log.latestSnapshot?.offset ?? 0
    this.random = options.random
    this.role = unattached(NEVER, NEVER)
  }

  /** The voter set in effect, committed or not. */
  get voters(): VoterSet {
    return this.history.latest
  }

  get knownVoters(): VoterSet | null {
    return this.voters.voters.length > 0 ? this.voters : null
  }

  get otherVoterIds(): readonly NodeId[] {
    return this.voters.others(this.local.id).map(({ id }) => id)
  }

  get durableEnd(): OffsetAndEpoch {
    const offset = this.writes.persistedOffset
    return { offset, epoch: this.log.epochBefore(offset) }
  }

  get isVoter(): boolean {
    return this.isController && this.voters.has(this.local)
  }

  get isOnlyVoter(): boolean {
    return this.isVoter && this.voters.majority === 1
  }

  /**
   * A voter stays electable until its removal is committed, without counting its own vote. It may have the only copy of that record, and
   * the others may need its vote, which their shorter logs cannot get (Ongaro's dissertation, section 4.2.2).
   */
  get isElectable(): boolean {
    if (this.isVoter) return true
    return this.isController && !this.history.isCommitted(this.highWatermark) && this.history.previous.has(this.local)
  }

  get committedKraftVersion(): number {
    return this.history.recordBefore(this.highWatermark) === null ? 0 : 1
  }

  /** Whether this node may ask for votes. */
  get canBeCandidate(): boolean {
    return this.isElectable && !this.stopping && this.loss === null
  }

  /** Whether this node finds the leader by probing the voters, instead of starting elections. */
  get probesForLeader(): boolean {
    return !this.isElectable || this.loss !== null
  }

  // --- effects ---

  emit(effect: RaftEffect): void {
    this.effects.push(effect)
  }

  /** Holds a message until the epoch and vote that it carries are durable. */
  private emitWhenDurable(effect: RaftEffect): void {
    if (this.writes.stateIsDurable) this.effects.push(effect)
    else this.held.push(effect)
  }

  nextCallId(): CallId {
    this.lastCallId += 1
    return this.lastCallId
  }

  send(now: Millis, to: NodeId, request: RaftRequest): CallId {
    assert(to !== this.local.id || !this.isVoter, 'a node sends no request to itself')
    const id = this.nextCallId()
    const timeoutMs = this.timeoutOf(to, request)
    this.calls.set(id, { id, to, request, deadline: now + timeoutMs })
    this.emitWhenDurable({ kind: 'send', call: id, to, request, timeoutMs })
    return id
  }

  /**
   * A lost fetch must be retried before the leader gives up on this follower. Otherwise a follower that receives other messages from its
   * leader, while waiting for the old response, would fail check-quorum.
   */
  private timeoutOf(to: NodeId, request: RaftRequest): Millis {
    const { requestTimeoutMs } = this.timeouts
    const fetchTimeoutMs = this.timeouts.fetchTimeoutMs(to)
    return request.kind === 'fetch' ? Math.min(requestTimeoutMs, request.maxWaitMs + fetchTimeoutMs / 2) : requestTimeoutMs
  }

  reply(ticket: number, reply: RaftReply): void {
    assert(reply.kind !== 'fetch' || reply.range === null || this.writes.stateIsDurable, 'a leader was elected with durable votes')
    this.emitWhenDurable({ kind: 'reply', ticket, reply })
  }

  replyHeader(error: RaftError): ReplyHeader {
    return { error, epoch: this.epoch, leaderId: this.leaderEnded ? NO_NODE : this.leaderId }
  }

  finishVoterChange(ticket: Ticket, error: VoterChangeError, message: string | null): void {
    const { epoch, leaderId } = this.replyHeader('NONE')
    this.emitWhenDurable({ kind: 'voterChangeResult', ticket, result: { error, message, epoch, leaderId } })
  }

  /** Applies a change of the log to the voter history, and reports the new voter set if there is one. */
  changeHistory(change: (history: VoterSetHistory) => void): void {
    const before = this.voters
    change(this.history)
    if (this.voters !== before) this.emit({ kind: 'votersChanged', voters: this.knownVoters, kraftVersion: this.history.kraftVersion })
  }

  releaseHeld(): void {
    if (!this.writes.stateIsDurable) return
    for (const effect of this.held) {
      // Drop requests from a role that has ended since. Replies remain valid.
      if (effect.kind !== 'send' || this.calls.has(effect.call)) this.effects.push(effect)
    }
    this.held = []
  }

  takeEffects(): readonly RaftEffect[] {
    const effects = this.effects
    this.effects = []
    return effects
  }

  // --- time and randomness ---

  /** A random whole number of milliseconds in [low, high]. */
  between(low: Millis, high: Millis): Millis {
    return low + this.random.below(Math.max(0, Math.floor(high - low)) + 1)
  }

  pick<T>(items: readonly T[]): T {
    const item = items[this.random.below(items.length)]
    assert(item !== undefined, 'the list is not empty')
    return item
  }

  electionRoundEnds(now: Millis): Millis {
    const timeoutMs = this.timeouts.electionTimeoutMs(this.voters)
    return now + this.between(timeoutMs, 2 * timeoutMs)
  }

  /** A random backoff that grows with the number of lost elections. */
  electionPause(): Millis {
    const { firstElectionMs: firstMs, electionBackoffMaxMs: maxMs } = this.timing
    const longest = Math.max(backoffMs({ firstMs, maxMs }, Math.min(this.lostElections, 10)), this.timeouts.floorMs / 4)
    return this.between(Math.floor(longest / 4), longest)
  }

  nextCallDeadline(): Millis {
    return earliest(...[...this.calls.values()].map((call) => call.deadline))
  }

  // --- epoch, vote, role ---

  persistState(): number {
    const write = this.writes.state()
    const state: DurableState = { epoch: this.epoch, leaderId: this.leaderId, voted: this.voted }
    this.emit({ kind: 'persistState', write, state })
    return write
  }

  /** Changes the role, and abandons all requests of the previous one. */
  enter(role: Role): void {
    const before = this.role
    const discovery = this.discoveryCall === null ? undefined : this.calls.get(this.discoveryCall)
    this.calls.clear()
    if (discovery !== undefined) this.calls.set(discovery.id, discovery)
    this.role = role
    if (before.kind === 'leader') this.leave(before)
  }

  private leave(leader: Leader): void {
    for (const parked of leader.parked) this.reply(parked.ticket, this.noRecords('NOT_LEADER_OR_FOLLOWER'))
    if (leader.change !== null) {
      this.finishVoterChange(leader.change.ticket, 'NOT_LEADER_OR_FOLLOWER', 'The leader changed. The voter change may still take effect.')
    }
    if (leader.established) this.emit({ kind: 'resigned', epoch: leader.epoch })
  }

  noRecords(error: RaftError): RaftReply {
    return {
      kind: 'fetch',
      ...this.replyHeader(error),
      highWatermark: -1,
      logStartOffset: -1,
      diverging: null,
      snapshotId: null,
      range: null,
    }
  }

  /** Epochs only increase (RAFT-2). The caller persists the state and enters a role. */
  moveToEpoch(epoch: Epoch, leaderId: NodeId): void {
    assert(epoch > this.epoch, `the epoch increases: ${epoch} > ${this.epoch}`)
    this.epoch = epoch
    this.deferredSince = null
    this.candidacy = null
    this.voted = null
    this.leaderId = leaderId
    this.leaderEnded = false
  }

  learnLeader(leaderId: NodeId): void {
    if (this.leaderId === leaderId) return
    assert(this.leaderId === NO_NODE, `epoch ${this.epoch} has one leader: ${this.leaderId}, not ${leaderId}`)
    this.candidacy = null
    this.leaderId = leaderId
  }

  announceLeader(): void {
    this.emit({ kind: 'leaderChange', leaderId: this.leaderEnded ? NO_NODE : this.leaderId, epoch: this.epoch })
  }

  becomeUnattached(electionAt: Millis, probeAt: Millis): void {
    this.enter(unattached(this.canBeCandidate ? electionAt : NEVER, this.probesForLeader ? probeAt : NEVER))
  }

  becomeFollower(now: Millis, leaderId: NodeId, electionAt: Millis): Follower {
    assert(leaderId === this.leaderId && !this.leaderEnded, 'a follower follows the leader of the current epoch')
    const role: Follower = {
      kind: 'follower',
      leaderId,
      lastContactAt: now,
      leaderRefused: false,
      electionAt: this.canBeCandidate ? electionAt : NEVER,
      fetching: null,
      fetchAt: now,
      failures: 0,
      download: null,
      isCaughtUp: false,
      voterRequest: null,
      voterRequestAt: now,
      reported: false,
    }
    this.enter(role)
    return role
  }

  advanceHighWatermark(offset: Offset): boolean {
    if (offset <= this.highWatermark) return false
    assert(offset <= this.log.endOffset, 'the high watermark is within the local log')
    this.highWatermark = offset
    this.emit({ kind: 'highWatermark', offset })
    return true
  }
}
