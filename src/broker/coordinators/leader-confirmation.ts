import type { Clock, Timer } from '../../base/ports.ts'
import type { Epoch, Millis, NodeId } from '../../base/units.ts'
import { defaultMinIsr } from '../../config/default-min-isr.ts'
import type { TopicConfig } from '../../config/server-config.ts'
import { PeerError } from '../../network/client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { BrokerRequests } from '../channels/broker-channel.ts'

/** `deposed`: a later leader epoch exists. `unknown`: too few replicas responded. */
export type Confirmation = 'confirmed' | 'deposed' | 'unknown'

/** The part of `HostedPartition` that a confirmation reads. */
export interface LeaderReplica {
  readonly topic: string
  readonly partition: number
  readonly isLeader: boolean
  readonly addingReplicas: readonly NodeId[]
  readonly replica: {
    readonly leaderEpoch: Epoch
    readonly isr: readonly NodeId[]
    readonly followers: readonly { readonly brokerId: NodeId; readonly inMaximalIsr: boolean }[]
  }
}

/** Calls `done` exactly once. `confirmed` means that no successor had committed a record at the time of the call. */
export type ConfirmLeader = (partition: LeaderReplica, done: (result: Confirmation) => void) => void

export interface LeaderConfirmerDeps {
  readonly clock: Clock
  readonly brokerId: NodeId
  readonly brokers: BrokerRequests
  /** Until this time, the controller cannot have fenced this broker. It can still have moved a leadership. */
  leaseUntil(): Millis
  configOf(topic: string): Pick<TopicConfig, 'minInsyncReplicas' | 'uncleanLeaderElectionEnable'>
  isFenced(brokerId: NodeId): boolean
}

/** `failed`: the broker did not respond. `inconclusive`: it does not lead the partition, but may follow a successor. */
type Vote = 'pending' | 'agreed' | 'failed' | 'inconclusive' | 'refuted'

/** The callers that arrived for one partition before its first request was sent. */
interface Round {
  readonly partition: LeaderReplica
  readonly epoch: Epoch
  readonly startedAt: Millis
  readonly votes: Map<NodeId, Vote>
  readonly callers: ((result: Confirmation) => void)[]
}

interface Follower {
  /** The rounds for the next request. A request that was sent before a round began proves nothing for it. */
  readonly queued: Set<Round>
  isBusy: boolean
}

/** The same as the default commit timeouts of the coordinators. */
const confirmationTimeoutMs: Millis = 5_000
const requestTimeoutMs: Millis = 2_000
/** A stalled replica outside the ISR delays no write, so it delays a confirmation that does not need it only for this long. */
const outOfSyncWaitMs: Millis = 250
/** The interval at which unfinished rounds repeat failed requests, and notice changes of the ISR and the lease. */
const retryMs: Millis = 25

/**
 * Confirms that this broker still leads a partition, without a write and without the controller (decision 0012; compare Raft's ReadIndex).
 *
 * It sends the followers OffsetForLeaderEpoch with the next leader epoch. Every release of Odradek and Kafka returns UNKNOWN_LEADER_EPOCH
 * only if it has the replica and has not reached that epoch. Such a follower has neither led nor acknowledged records in a later epoch.
 * Each follower has one request in flight, which covers all partitions.
 */
export class LeaderConfirmer {
  private readonly deps: LeaderConfirmerDeps
  private readonly rounds = new Set<Round>()
  private readonly unsent = new Map<LeaderReplica, Round>()
  private readonly followers = new Map<NodeId, Follower>()
  private retryTimer: Timer | null = null
  private isSendScheduled = false
  private isStopped = false

  constructor(deps: LeaderConfirmerDeps) {
    this.deps = deps
  }

  readonly confirm: ConfirmLeader = (partition, done) => {
    if (this.isStopped || !partition.isLeader) return done('deposed')
    const { leaderEpoch: epoch, followers } = partition.replica
    if (followers.length === 0) return done('confirmed')
    const unsent = this.unsent.get(partition)
    if (unsent?.epoch === epoch) return void unsent.callers.push(done)
    const round: Round = { partition, epoch, startedAt: this.deps.clock.mono(), votes: new Map(), callers: [done] }
    this.rounds.add(round)
    this.unsent.set(partition, round)
    this.advance(round)
  }

  stop(): void {
    this.isStopped = true
    this.retryTimer?.cancel()
    for (const round of this.rounds) this.finish(round, 'deposed')
  }

  private advance(round: Round): void {
    if (!this.rounds.has(round)) return
    const next = this.evaluate(round)
    if (typeof next === 'string') return this.finish(round, next)
    if (this.deps.clock.mono() >= round.startedAt + confirmationTimeoutMs) return this.finish(round, 'unknown')
    for (const brokerId of next) if (!round.votes.has(brokerId)) this.enqueue(round, brokerId)
    this.retryTimer ??= this.deps.clock.after(retryMs, () => this.retry())
  }

  /** Returns the result, or the followers whose votes are still needed. */
  private evaluate({ partition, epoch, startedAt, votes }: Round): Confirmation | readonly NodeId[] {
    const { deps } = this
    const { leaderEpoch, followers, isr } = partition.replica
    if (!partition.isLeader || leaderEpoch !== epoch || [...votes.values()].includes('refuted')) return 'deposed'
    const missing = followers.filter((it) => votes.get(it.brokerId) !== 'agreed')
    if (missing.length === 0) return 'confirmed'
    const hasLease = deps.clock.mono() < deps.leaseUntil()
    const { minInsyncReplicas, uncleanLeaderElectionEnable } = deps.configOf(partition.topic)
    const minIsr = Math.min(
      minInsyncReplicas ?? defaultMinIsr(followers.length + 1 - partition.addingReplicas.length),
      followers.length + 1,
    )
    // A successor commits only with this many replicas. Without the lease, the known replicas and minimum may be long outdated.
    const committingMin = Math.min(minIsr, followers.length + 1 - partition.addingReplicas.length)
    if (hasLease && missing.length < committingMin && missing.length < followers.length) return 'confirmed'
    const isBelowMinimum = isr.length < minIsr
    const voteFrom = (it: { readonly brokerId: NodeId }): Vote => votes.get(it.brokerId) ?? 'pending'
    const awaiting = (awaited: typeof missing) => (awaited.length === 0 ? 'confirmed' : awaited.map((it) => it.brokerId))
    if (hasLease) {
      // The controller soon fences a dead follower. If only its link is broken, it can be elected as an eligible leader replica.
      const mayLead = (it: (typeof missing)[number]): boolean => !deps.isFenced(it.brokerId) && voteFrom(it) !== 'inconclusive'
      return awaiting(missing.filter((it) => it.inMaximalIsr || (isBelowMinimum && mayLead(it))))
    }
    const required = isBelowMinimum || uncleanLeaderElectionEnable ? missing : missing.filter((it) => it.inMaximalIsr)
    if (required.some((it) => voteFrom(it) !== 'pending')) return 'unknown'
    // Only an operator's unclean election can choose one of the other replicas.
    return awaiting(deps.clock.mono() < startedAt + outOfSyncWaitMs ? missing.filter((it) => voteFrom(it) === 'pending') : required)
  }

  private finish(round: Round, result: Confirmation): void {
    this.rounds.delete(round)
    if (this.unsent.get(round.partition) === round) this.unsent.delete(round.partition)
    for (const brokerId of round.votes.keys()) this.followers.get(brokerId)?.queued.delete(round)
    for (const done of round.callers) done(result)
  }

  private retry(): void {
    this.retryTimer = null
    for (const round of Array.from(this.rounds)) {
      for (const { brokerId, inMaximalIsr } of round.partition.replica.followers) {
        const vote = round.votes.get(brokerId)
        if (vote === 'failed' || (vote === 'inconclusive' && inMaximalIsr)) round.votes.delete(brokerId)
      }
      this.advance(round)
    }
  }

  private enqueue(round: Round, brokerId: NodeId): void {
    const follower = this.followers.get(brokerId) ?? { queued: new Set(), isBusy: false }
    this.followers.set(brokerId, follower)
    follower.queued.add(round)
    round.votes.set(brokerId, 'pending')
    this.scheduleSend()
  }

  private scheduleSend(): void {
    if (this.isSendScheduled) return
    this.isSendScheduled = true
    this.deps.clock.endOfIteration(() => {
      this.isSendScheduled = false
      for (const [brokerId, follower] of this.followers)
        if (!follower.isBusy && follower.queued.size > 0) void this.poll(brokerId, follower)
    })
  }

  private async poll(brokerId: NodeId, follower: Follower): Promise<void> {
    // A round of an earlier epoch ends at the next retry. It would put its partition into the request twice.
    const rounds = [...follower.queued].filter((it) => it.epoch === it.partition.replica.leaderEpoch)
    follower.queued.clear()
    for (const { partition } of rounds) this.unsent.delete(partition)
    follower.isBusy = true
    const errorOf = await this.request(brokerId, new Set(rounds.map((it) => it.partition)))
    follower.isBusy = false
    if (follower.queued.size > 0) this.scheduleSend()
    for (const round of rounds) {
      round.votes.set(brokerId, voteOf(errorOf(round.partition)))
      this.advance(round)
    }
  }

  private async request(brokerId: NodeId, all: ReadonlySet<LeaderReplica>): Promise<(partition: LeaderReplica) => number | undefined> {
    const topics = Array.from(
      Map.groupBy(all, (it) => it.topic),
      ([topic, partitions]) => ({
        topic,
        partitions: partitions.map(({ partition, replica: { leaderEpoch } }) => ({
          partition,
          currentLeaderEpoch: leaderEpoch + 1,
          leaderEpoch,
        })),
      }),
    )
    try {
      const request = { replicaId: this.deps.brokerId, topics }
      const response = await this.deps.brokers.request(brokerId, apis.offsetForLeaderEpoch, request, { timeoutMs: requestTimeoutMs })
      const errors = new Map(response.topics.map((it) => [it.topic, new Map(it.partitions.map((one) => [one.partition, one.errorCode]))]))
      return ({ topic, partition }) => errors.get(topic)?.get(partition)
    } catch (error) {
      if (!(error instanceof PeerError)) throw error
      return () => undefined
    }
  }
}

/** NOT_LEADER_OR_FOLLOWER is ambiguous: the broker follows in the next epoch, or has not opened the replica. */
function voteOf(errorCode: number | undefined): Vote {
  if (errorCode === undefined) return 'failed'
  if (errorCode === ErrorCode.UNKNOWN_LEADER_EPOCH) return 'agreed'
  return errorCode === ErrorCode.NONE || errorCode === ErrorCode.FENCED_LEADER_EPOCH ? 'refuted' : 'inconclusive'
}
