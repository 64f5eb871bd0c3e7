import { assert } from '../base/assert.ts'
import { TurnoverMap } from '../base/turnover-map.ts'
import { type Epoch, type Millis, NEVER, NO_NODE, type NodeId, type Offset } from '../base/units.ts'
import { LogShape } from './log-shape.ts'
import type { CallId, DurableState, LogLoss, RaftEffect, RaftError, RaftReply, RaftRequest, ReplyHeader } from './messages.ts'
import { type Call, earliest, type Follower, type Leader, type RaftOptions, type RaftTiming, type Role, unattached } from './roles.ts'
import type { ReplicaKey, VoterSet } from './voters.ts'
import { Writes } from './writes.ts'

/** The state that all Raft rules share, the pending effects, and the simple role transitions. */
export class RaftCore {
  readonly local: ReplicaKey
  readonly voters: VoterSet
  readonly timing: RaftTiming
  readonly isVoter: boolean
  /**
   * Set while the log lacks records that this voter acknowledged. It then neither becomes a candidate nor votes (but see `mayGrant`), so
   * that no leader is elected without those records.
   */
  loss: LogLoss | null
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
  stopping = false
  /** The voter that an observer last probed for the leader. */
  lastProbed: NodeId = NO_NODE
  /** A leader that this observer timed out on. A response from another voter that names it does not make the observer follow it again. */
  silentLeader: { readonly id: NodeId; readonly epoch: Epoch; probeCall: CallId | null } | null = null
  private readonly random: { below(limit: number): number }
  private effects: RaftEffect[] = []
  private held: RaftEffect[] = []
  private lastCallId = 0

  constructor(options: RaftOptions) {
    this.local = options.local
    this.voters = options.voters
    this.timing = options.timing
    this.isVoter = !options.observer && options.voters.has(options.local)
    assert(options.observer || this.isVoter, 'a node that is not an observer is in the voter set')
    this.loss = options.loss
    assert(this.loss === null || this.voters.majority > 1, 'other voters have the lost records')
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

  /** Whether this node may ask for votes. */
  get canBeCandidate(): boolean {
    return this.isVoter && !this.stopping && this.loss === null
  }

  /**
   * A voter that lost acknowledged records could help elect a log that lacks them, so it does not vote. The exception is a quorum in which
   * a commit needs every voter (two voters): the other voter has all committed records, and must be elected to restore them.
   */
  get mayGrant(): boolean {
    return this.loss === null || this.voters.majority === this.voters.voters.length
  }

  /** Whether this node finds the leader by probing the voters, instead of starting elections. */
  get probesForLeader(): boolean {
    return !this.isVoter || this.loss !== null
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

  send(now: Millis, to: NodeId, request: RaftRequest): CallId {
    assert(to !== this.local.id || !this.isVoter, 'a node sends no request to itself')
    this.lastCallId += 1
    const id = this.lastCallId
    const timeoutMs = this.timeoutOf(request)
    this.calls.set(id, { id, to, request, deadline: now + timeoutMs })
    this.emitWhenDurable({ kind: 'send', call: id, to, request, timeoutMs })
    return id
  }

  /**
   * A lost fetch must be retried before the leader gives up on this follower. Otherwise a follower that receives other messages from its
   * leader, while waiting for the old response, would fail check-quorum.
   */
  private timeoutOf(request: RaftRequest): Millis {
    const { requestTimeoutMs, fetchTimeoutMs } = this.timing
    return request.kind === 'fetch' ? Math.min(requestTimeoutMs, request.maxWaitMs + fetchTimeoutMs / 2) : requestTimeoutMs
  }

  reply(ticket: number, reply: RaftReply): void {
    assert(reply.kind !== 'fetch' || reply.range === null || this.writes.stateIsDurable, 'a leader was elected with durable votes')
    this.emitWhenDurable({ kind: 'reply', ticket, reply })
  }

  replyHeader(error: RaftError): ReplyHeader {
    return { error, epoch: this.epoch, leaderId: this.leaderEnded ? NO_NODE : this.leaderId }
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
    return now + this.between(this.timing.electionTimeoutMs, 2 * this.timing.electionTimeoutMs)
  }

  /** A random backoff that grows with the number of lost elections. */
  electionPause(): Millis {
    const longest = Math.min(this.timing.electionBackoffMaxMs, this.timing.firstElectionMs * 2 ** Math.min(this.lostElections, 10))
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
    this.calls.clear()
    this.role = role
    if (before.kind === 'leader') this.leave(before)
  }

  private leave(leader: Leader): void {
    for (const parked of leader.parked) this.reply(parked.ticket, this.noRecords('NOT_LEADER_OR_FOLLOWER'))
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
    this.voted = null
    this.leaderId = leaderId
    this.leaderEnded = false
  }

  learnLeader(leaderId: NodeId): void {
    if (this.leaderId === leaderId) return
    assert(this.leaderId === NO_NODE, `epoch ${this.epoch} has one leader: ${this.leaderId}, not ${leaderId}`)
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
