import { assert } from '../../base/assert.ts'
import type { Clock } from '../../base/ports.ts'
import { Prng } from '../../base/prng.ts'
import type { Millis } from '../../base/units.ts'
import { numberOf } from '../../metadata/zookeeper/client/wire/errors.ts'
import type { Request } from '../../metadata/zookeeper/client/wire/requests.ts'
import { type Acl, worldAll } from '../../metadata/zookeeper/client/wire/records.ts'
import type { MemoryNetwork } from '../memory-network.ts'
import { Channel } from './channel.ts'
import { decideAll, decideOne, type Decision } from './decide.ts'
import { type LeaderSide, ModelMember } from './model-member.ts'
import { ModelSessions, type SessionTable } from './model-sessions.ts'
import type { Identity } from './acls.ts'
import { defaultServerSettings, quotaCheck, type ServerSettings } from './server-settings.ts'
import type { Origin, Transaction } from './transaction.ts'
import { Tree } from './tree.ts'

export interface ModelOptions {
  /** The servers' places on the network and their host names are `name-1`, `name-2`, and so on. Defaults to `zk`. */
  readonly name?: string
  readonly size?: number
  /** `tickTime`. Session timeouts range from 2 to 20 ticks, and sessions expire at tick boundaries. Defaults to 500. */
  readonly tickMs?: Millis
  /** A follower without its leader, or a leader without a majority, drops its clients after this time. Defaults to two ticks. */
  readonly syncLimitMs?: Millis
  /** The minimum duration of an election. Defaults to 100. */
  readonly electionMs?: Millis
  /** The maximum random delay with which a follower applies a transaction. Defaults to 5. */
  readonly lagMsMax?: Millis
  readonly seed?: number
  readonly settings?: Partial<ServerSettings>
  /** Called for each transaction, in commit order. */
  readonly onCommitted?: (transaction: Transaction) => void
}

interface Proposal {
  readonly from: number
  readonly kind: Transaction['kind']
  readonly session: bigint
  readonly timeoutMs: Millis
  readonly identities: readonly Identity[]
  readonly request: Request | null
  readonly origin: Origin | null
  /** The servers that have logged this uncommitted proposal. It survives a leader change if the next leader is one of them. */
  readonly heldBy: ReadonlySet<number>
}

/** A backup of the servers' data directories. */
export interface EnsembleImage {
  readonly order: readonly Transaction[]
  readonly epoch: number
  readonly sessions: SessionTable
}

const firstPort = 2181
const oneWayMs: Millis = 0.5

/**
 * A model of a ZooKeeper ensemble that serves the real client protocol on a simulated network.
 *
 * There is one transaction log. A transaction commits when the leader reaches a majority, and each server applies it to its own tree, in
 * order and with a delay. The leader validates writes and expires sessions. It is replaced when it is killed, partitioned or paused, and
 * its uncommitted proposals survive if the next leader has them. Messages between servers are function calls that respect network
 * partitions. A run is deterministic for a given seed.
 */
export class ModelEnsemble implements LeaderSide {
  readonly members: readonly ModelMember[]
  readonly order: Transaction[] = []
  readonly settings: ServerSettings
  /** Starts as `ModelOptions.lagMsMax`; a test may change it. */
  lagMsMax: Millis
  /** The time of one fsync of the transaction log. The later requests of a session, including its pings, wait for its write. */
  syncMs: () => Millis = () => 0
  private readonly clock: Clock
  private readonly network: MemoryNetwork
  private readonly options: ModelOptions
  private readonly prng: Prng
  private readonly tickMs: Millis
  private readonly sessions: ModelSessions
  /** The tree with all committed transactions applied. */
  private committedTree = new Tree([worldAll])
  private leadingAt = -1
  private epoch = 0
  private counter = 0
  private proposals: Proposal[] = []
  private commits: Channel | null = null

  constructor(network: MemoryNetwork, clock: Clock, options: ModelOptions = {}) {
    this.network = network
    this.clock = clock
    this.options = options
    this.settings = { ...defaultServerSettings, ...options.settings }
    this.tickMs = options.tickMs ?? 500
    this.lagMsMax = options.lagMsMax ?? 5
    this.prng = new Prng(options.seed ?? 1)
    this.sessions = new ModelSessions(this.tickMs, this.prng)
    const name = options.name ?? 'zk'
    this.members = Array.from({ length: options.size ?? 3 }, (_, at) => {
      const place = `${name}-${at + 1}`
      return new ModelMember({ at, place, host: place, port: firstPort + at }, this, () => this.delay())
    })
  }

  /** For `zookeeper.connect`. */
  get connect(): string {
    return this.members.map(({ where }) => `${where.host}:${where.port}`).join(',')
  }

  /** The servers' places on the simulated network. */
  get places(): readonly string[] {
    return this.members.map(({ where }) => where.place)
  }

  /** The index of the serving leader; -1 if there is none. */
  get leader(): number {
    return this.leadingAt
  }

  /** The committed znodes. */
  get nodes(): Tree {
    return this.committedTree
  }

  launchAll(): void {
    for (const { where } of this.members) this.launch(where.at)
  }

  launch(at: number): void {
    const member = this.member(at)
    if (member.role !== 'down') return
    member.startLooking(this.clock)
    void member.listen(this.network.from(member.where.place))
    this.beatSoon(member, member.generation)
  }

  /** Simulates `kill -9`. The server's disk survives. */
  kill(at: number): void {
    const member = this.member(at)
    if (at === this.leadingAt) this.loseLeader()
    member.die()
    this.network.kill(member.where.host, member.where.port)
  }

  image(): EnsembleImage {
    return { order: [...this.order], epoch: this.epoch, sessions: this.sessions.table }
  }

  /** Returns all servers to an image. Epochs and zxids then repeat, as after a real restore. */
  restore({ order, epoch, sessions }: EnsembleImage): void {
    assert(
      this.members.every((it) => it.role === 'down'),
      'all servers are down',
    )
    this.order.splice(0, Infinity, ...order)
    this.epoch = epoch
    this.proposals = []
    this.sessions.table = sessions
    this.committedTree = new Tree([worldAll])
    for (const { effects, zxid, time } of order) for (const effect of effects) this.committedTree.apply(effect, zxid, time)
    for (const member of this.members) member.restore(order)
  }

  /** Simulates SIGSTOP; `resume` simulates SIGCONT. */
  pause(at: number): void {
    const { where } = this.member(at)
    this.member(at).isPaused = true
    this.network.freeze(where.host, where.port)
  }

  resume(at: number): void {
    const { where } = this.member(at)
    this.member(at).isPaused = false
    this.network.thaw(where.host, where.port)
  }

  /**
   * Cuts the leader off from the other servers, whose connections to it are reset. They elect a successor at once. The old leader notices
   * only after `syncLimitMs`, and until then responds to reads and syncs from its own data (Leader.processSync asks no follower).
   */
  cutOffLeader(): void {
    const leader = this.member(this.leadingAt)
    leader.isolatedUntil = this.clock.mono() + this.syncLimitMs
    this.loseLeader()
    for (const member of this.members) if (member.role === 'following') member.startLooking(this.clock)
  }

  /** Makes the leader expire a session early. Returns whether it did. */
  expire(session: bigint): boolean {
    if (this.leadingAt === -1 || !this.sessions.takeOne(session)) return false
    this.hold(this.proposal({ from: -1, kind: 'closeSession', session }))
    return true
  }

  /** Deletes a znode as an administrator. Returns false if there is no leader to take the request. */
  remove(path: string): boolean {
    if (this.leadingAt === -1) return false
    this.hold(this.proposal({ from: -1, kind: 'operations', request: { op: 'delete', path, version: -1 } }))
    return true
  }

  /** An administrator creates an empty znode with this ACL. */
  create(path: string, acl: readonly Acl[]): void {
    const request: Request = { op: 'create', path, data: Buffer.alloc(0), acl, mode: 'persistent', withStat: false }
    this.hold(this.proposal({ from: -1, kind: 'operations', request }))
  }

  /** Whether there is a leader and every running server is serving. */
  get isHealthy(): boolean {
    return this.leadingAt !== -1 && this.members.every((it) => it.role === 'down' || (it.isServing && it.epoch === this.epoch))
  }

  private member(at: number): ModelMember {
    const member = this.members[at]
    assert(member !== undefined, `the ensemble has no server ${at}`)
    return member
  }

  private get majority(): number {
    return Math.floor(this.members.length / 2) + 1
  }

  private delay(): Millis {
    return oneWayMs + this.prng.fraction() * oneWayMs
  }

  private reaches(one: ModelMember, other: ModelMember): boolean {
    if (!one.isUp || !other.isUp) return false
    const now = this.clock.mono()
    const { links } = this.network
    return !links.isQuiet(one.where.place, other.where.place, now) && !links.isQuiet(other.where.place, one.where.place, now)
  }

  private beatSoon(member: ModelMember, generation: number): void {
    this.clock.after(this.tickMs / 2, () => {
      if (member.generation !== generation) return
      if (!member.isPaused) this.beat(member)
      this.beatSoon(member, generation)
    })
  }

  private beat(member: ModelMember): void {
    if (member.role === 'leading') this.beatOfLeader(member)
    else if (member.role === 'following') this.beatOfFollower(member)
    else this.beatOfLooking(member)
  }

  private beatOfLeader(leader: ModelMember): void {
    const now = this.clock.mono()
    if (now < leader.isolatedUntil) return
    let followers = 1
    for (const member of this.members) {
      if (member.role !== 'following' || member.epoch !== leader.epoch) continue
      if (this.reaches(leader, member)) member.lastContactAt = now
      if (now - member.lastContactAt <= this.syncLimitMs) followers += 1
    }
    if (followers < this.majority) return this.depose(leader)
    for (const session of this.sessions.takeExpired(now)) this.hold(this.proposal({ from: -1, kind: 'closeSession', session }))
  }

  private get syncLimitMs(): Millis {
    return this.options.syncLimitMs ?? 2 * this.tickMs
  }

  private depose(leader: ModelMember): void {
    if (leader.where.at === this.leadingAt) this.loseLeader()
    leader.startLooking(this.clock)
  }

  private loseLeader(): void {
    this.leadingAt = -1
    this.commits?.close()
    this.commits = null
  }

  private beatOfFollower(member: ModelMember): void {
    const leader = this.members.find((it) => it.role === 'leading' && it.epoch === member.epoch)
    const now = this.clock.mono()
    // A closed connection is noticed immediately; silence only after a timeout.
    if (leader === undefined) return member.startLooking(this.clock)
    if (this.reaches(member, leader)) member.lastContactAt = now
    if (now - member.lastContactAt > this.syncLimitMs) return member.startLooking(this.clock)
    member.relayTouches()
  }

  private beatOfLooking(member: ModelMember): void {
    const leader = this.members[this.leadingAt]
    if (leader !== undefined && this.reaches(member, leader)) return this.join(member, leader)
    const voters = this.members.filter((it) => it.role === 'looking' && (it === member || this.reaches(it, member)))
    const since = this.clock.mono() - (this.options.electionMs ?? 100)
    if (voters.length < this.majority || voters.some((it) => it.lookingSince > since)) return
    const best = voters.reduce((most, it) => (it.logged >= most.logged ? it : most), member)
    if (best === member || best.logged === member.logged) this.elect(member, voters)
  }

  /** The server with the longest log wins. A majority has every committed transaction, so the winner has them all. */
  private elect(leader: ModelMember, voters: readonly ModelMember[]): void {
    assert(leader.logged === this.order.length, 'the new leader has all committed transactions')
    this.loseLeader()
    this.epoch += 1
    this.counter = 0
    this.leadingAt = leader.where.at
    this.sessions.resetTimeouts(this.clock.mono())
    leader.role = 'leading'
    this.commits = new Channel(this.clock, () => leader.isUp && this.hasMajority(leader))
    const { proposals } = this
    this.proposals = []
    for (const proposal of proposals) {
      if (!proposal.heldBy.has(leader.where.at)) break
      this.commit(proposal)
    }
    for (const voter of voters) this.join(voter, leader)
  }

  private hasMajority(leader: ModelMember): boolean {
    return this.reachedBy(leader).length >= this.majority
  }

  private reachedBy(leader: ModelMember): readonly ModelMember[] {
    return this.members.filter((it) => it === leader || (it.epoch === leader.epoch && it.isServing && this.reaches(leader, it)))
  }

  private join(member: ModelMember, leader: ModelMember): void {
    member.role = member === leader ? 'leading' : 'following'
    member.epoch = this.epoch
    member.lastContactAt = this.clock.mono()
    const isOpen = (): boolean => (member === leader ? member.isUp : this.reaches(member, leader))
    member.toLeader = new Channel(this.clock, isOpen)
    member.fromLeader = new Channel(this.clock, isOpen)
    member.execute(this.order, this.order.length)
  }

  propose(from: ModelMember, origin: Origin, session: bigint, identities: readonly Identity[], request: Request): void {
    const kind = request.op === 'closeSession' ? 'closeSession' : 'operations'
    if (from.epoch === this.epoch) this.hold(this.proposal({ from: from.where.at, kind, session, identities, request, origin }))
  }

  createSession(from: ModelMember, origin: Origin, timeoutMs: Millis): void {
    if (from.epoch === this.epoch) this.hold(this.proposal({ from: from.where.at, kind: 'createSession', timeoutMs, origin }))
  }

  revalidate(from: ModelMember, session: bigint, password: Buffer): Millis {
    return from.epoch === this.epoch ? this.sessions.move(session, password, from.where.at, this.clock.mono()) : 0
  }

  touch(sessions: readonly bigint[]): void {
    for (const session of sessions) this.sessions.touch(session, this.clock.mono())
  }

  passwordOf(session: bigint): Buffer {
    return this.sessions.passwordOf(session)
  }

  grant(timeoutMs: Millis): Millis {
    return Math.min(20 * this.tickMs, Math.max(2 * this.tickMs, timeoutMs))
  }

  private proposal(it: Pick<Proposal, 'from' | 'kind'> & Partial<Proposal>): Proposal {
    const leader = this.members[this.leadingAt]
    const holders = leader === undefined ? [] : this.reachedBy(leader).filter((other) => other === leader || this.prng.chance(0.5))
    const heldBy = new Set(holders.map(({ where }) => where.at))
    return { session: 0n, timeoutMs: 0, identities: [], request: null, origin: null, heldBy, ...it }
  }

  private hold(proposal: Proposal): void {
    if (this.commits === null) return
    this.proposals.push(proposal)
    this.commits.send(this.delay() * 2 + this.syncMs(), () => {
      this.proposals.shift()
      this.commit(proposal)
    })
  }

  private commit(proposal: Proposal): void {
    this.counter += 1
    const zxid = (BigInt(this.epoch) << 32n) | BigInt(this.counter)
    const transaction = this.decide(proposal, zxid)
    this.order.push(transaction)
    this.options.onCommitted?.(transaction)
    const leader = this.member(this.leadingAt)
    const end = this.order.length
    for (const member of this.reachedBy(leader)) member.logged = Math.max(member.logged, end)
    leader.execute(this.order, end)
    for (const member of this.members) {
      if (member === leader || member.epoch !== this.epoch) continue
      const lag = this.prng.fraction() * this.lagMsMax
      member.fromLeader?.send(this.delay() + lag, () => member.execute(this.order, end))
    }
  }

  private decide(proposal: Proposal, zxid: bigint): Transaction {
    const time = this.clock.wall()
    const now = this.clock.mono()
    const { kind, origin, from } = proposal
    const session = kind === 'createSession' ? this.sessions.create(from, proposal.timeoutMs, now) : proposal.session
    const check = from === -1 ? 'ok' : this.sessions.check(session, from)
    const decision = check === 'ok' ? this.decisionOf(proposal, session, zxid) : { effects: [], error: numberOf(check), response: null }
    if (kind === 'closeSession' && check === 'ok') this.sessions.close(session)
    return { zxid, time, session, kind: check === 'ok' ? kind : 'operations', origin, ...decision }
  }

  private decisionOf({ kind, identities, request }: Proposal, session: bigint, zxid: bigint): Decision {
    const time = this.clock.wall()
    const requester = { session, identities, zxid, time, isWithinQuota: quotaCheck(this.committedTree, this.settings.quota) }
    if (kind === 'closeSession') {
      const effects = this.committedTree.ephemeralsOf(session).map((path) => ({ type: 'delete', path }) as const)
      for (const effect of effects) this.committedTree.apply(effect, zxid, time)
      return { effects, error: 0, response: { op: 'closeSession' } }
    }
    if (request === null) return { effects: [], error: 0, response: null }
    if (request.op === 'multi') return decideAll(this.committedTree, request.operations, requester)
    if (request.op === 'create' || request.op === 'set' || request.op === 'delete' || request.op === 'check')
      return decideOne(this.committedTree, request, requester)
    return { effects: [], error: numberOf('unimplemented'), response: null }
  }
}
