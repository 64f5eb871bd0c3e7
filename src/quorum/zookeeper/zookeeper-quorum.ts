import { assert } from '../../base/assert.ts'
import type { Timer } from '../../base/ports.ts'
import { type Epoch, NO_NODE, type NodeId, type Offset } from '../../base/units.ts'
import type { RaftRequest } from '../../raft/messages.ts'
import { paths } from '../../znodes/paths.ts'
import type { ActiveController } from '../../znodes/registration.ts'
import type { ZooKeeper } from '../../zookeeper/zookeeper.ts'
import type { BrokerSessions, ControllerQuorum } from '../metadata-log-server.ts'
import type { CommittedBatch, MetadataSnapshot, QuorumEndpoint, QuorumLeader, QuorumListener } from '../metadata-quorum.ts'
import type { QuorumDescription, RaftOutcome, RaftVoter } from '../raft-node-options.ts'
import { AliveBrokers } from './alive-brokers.ts'
import { Candidacy } from './candidacy.ts'
import type { Elected, ForeignEnsembleError } from './election.ts'
import { EnsembleSession, type OpenZooKeeper } from './ensemble-session.ts'
import { FeedServer } from './feed-server.ts'
import { type FollowerPorts, LogFollower } from './log-follower.ts'
import type { MetadataFeed } from './metadata-feed.ts'
import { type LoadedCluster, Reign } from './reign.ts'
import type { WriteProblem } from './znode-writer.ts'

export interface ZooKeeperQuorumOptions {
  readonly nodeId: NodeId
  readonly clusterId: string
  readonly listenerName: string
  /** Of this node's controller listener, as others reach it. */
  readonly endpoint: QuorumEndpoint
  /** Whether this node has logs. */
  readonly holdsPartitions: () => boolean
  readonly open: OpenZooKeeper
  /** The ensemble is not of this cluster: this node must not go on. */
  readonly onForeign: (error: ForeignEnsembleError) => void
}

/** The assignment of a topic is one znode (`znodeBytesMax`): 30 bytes for each partition are enough for three replicas with ids of five digits. */
const partitionsPerTopicMax = 30_000

/**
 * `MetadataQuorum` over a ZooKeeper ensemble: it elects, the znodes are the metadata, and whoever is elected serves the log of it to all others.
 *
 *   standby ──/controller is free──► electing ──one multi──► loading ──all znodes read──► leading ──┐
 *      ▲                                │ another was faster   │ znodes cannot be read              │ session may have expired, or is over;
 *      └────────────────────────────────┴──────────────────────┴────────────────────────────────────┘ refused by the guard; resign; stop
 *
 * A standby (and every broker) follows the log at the leader that `/odradek/controller` names.
 *
 *  1. An epoch has one owner: `/controller` is made and `/controller_epoch` raised by one in the same multi (ZK-1).
 *  2. Every batch is one multi that checks the version of `/controller_epoch`, or a journal that is committed by one (ZnodeWriter). So no batch of an epoch
 *     is committed after a later epoch began, and batches are committed in the order in which they were appended.
 *  3. A batch is told to the listener, and shown to those who follow, when it is committed: when its last multi was answered, or was found to be carried out.
 *  4. What a new leader reads holds all that earlier epochs committed: it reads after its election, with which all earlier epochs ended.
 *  5. Offsets go on from epoch to epoch (`/odradek/log`): a position that was committed in one is a position of all later ones.
 *  6. A leader holds itself for one (`leads`) only until its session may have expired by its own clock, counted from when its last answered word was sent, less a
 *     reserve for what the servers among themselves may be late;
 *     the ensemble lets nobody else be elected before the session is over, or `/controller` was deleted by its owner, who had stopped leading.
 *  7. Nothing is fenced by a session alone: `leads` decides about answers that need no record, the guard of rule 2 about all others.
 *  8. A batch that the ensemble rejects (its size, a quota, an ACL) does not end the epoch. The listener drops its uncommitted state and continues.
 */
export class ZooKeeperQuorum implements ControllerQuorum {
  readonly votes = false
  readonly partitionsPerTopicMax = partitionsPerTopicMax
  readonly brokerSessions: BrokerSessions
  private readonly ports: FollowerPorts
  private readonly options: ZooKeeperQuorumOptions
  private readonly session: EnsembleSession
  private readonly follower: LogFollower
  private readonly server: FeedServer
  private readonly alive: AliveBrokers
  private readonly candidacy: Candidacy
  private listener: QuorumListener | null = null
  private known: QuorumLeader = { id: NO_NODE, epoch: 0, endpoint: null }
  private reign: Reign | null = null
  /** What was last delivered as a leader: it is what `redeliver` gives. */
  private feed: MetadataFeed | null = null
  private brokerLost: (broker: NodeId) => void = () => {}
  private deadline: Timer | null = null
  private status: 'new' | 'running' | 'stopped' = 'new'

  constructor(ports: FollowerPorts, options: ZooKeeperQuorumOptions) {
    this.ports = ports
    this.options = options
    this.session = new EnsembleSession(ports, options.open, [paths.controller, paths.activeController, paths.brokerIds], {
      onConnected: () => {
        this.candidacy.look()
        this.alive.look()
      },
      onChange: (_, path) => {
        if (path.startsWith(paths.brokerIds)) this.alive.look()
        else this.candidacy.look()
      },
      onEnded: () => this.endReign('its session is over'),
    })
    this.candidacy = new Candidacy(ports, this.session, options, {
      reigning: () => this.reign?.epoch ?? null,
      onLost: (why) => this.endReign(why),
      onActive: (active) => this.onActive(active),
      onElected: (zk, elected, loaded) => this.beginReign(zk, elected, loaded),
      onForeign: (error) => {
        this.abandon()
        options.onForeign(error)
      },
    })
    this.follower = new LogFollower(ports, { ...options, endpoint: null }, options.nodeId, {
      onCommitted: (batch) => this.listener?.onCommitted(batch),
      onSnapshot: (snapshot) => this.listener?.onSnapshot(snapshot),
    })
    this.server = new FeedServer(ports.clock, () => ({
      leader: this.known,
      feed: this.reign === null || !this.leads(this.reign.epoch) ? null : this.feed,
    }))
    this.alive = new AliveBrokers(ports.clock, (broker) => this.brokerLost(broker))
    this.brokerSessions = {
      isLost: (broker) => this.alive.isLost(broker),
      onLost: (listener) => {
        this.brokerLost = listener
      },
    }
  }

  get clusterId(): string {
    return this.options.clusterId
  }

  get listenerName(): string {
    return this.options.listenerName
  }

  /** The leader alone: the ensemble is who votes. */
  get voters(): readonly RaftVoter[] {
    const { id, endpoint } = this.known
    return endpoint === null ? [] : [{ id, ...endpoint }]
  }

  get leader(): QuorumLeader {
    return this.known
  }

  get epoch(): Epoch {
    return this.status === 'new' ? -1 : this.known.epoch
  }

  get highWatermark(): Offset {
    return this.reign === null ? this.follower.highWatermark : (this.feed?.endOffset ?? 0)
  }

  get logEndOffset(): Offset {
    return this.reign?.endOffset ?? this.follower.endOffset
  }

  get bytesSinceSnapshot(): number {
    return this.reign === null ? 0 : (this.feed?.bytesSinceSnapshot ?? 0)
  }

  /** Does not wait for the ensemble. */
  start(listener: QuorumListener): Promise<void> {
    assert(this.status === 'new', 'a node starts once')
    this.listener = listener
    this.status = 'running'
    this.session.start()
    return Promise.resolve()
  }

  async stop(): Promise<void> {
    if (this.status === 'stopped') return
    this.abandonTimers()
    this.endReign('it stops')
    this.status = 'stopped'
    this.follower.stop()
    await this.session.stop()
  }

  /** As if the process had died. */
  abandon(): void {
    this.abandonTimers()
    this.status = 'stopped'
    this.reign?.stop()
    this.reign = null
    this.follower.stop()
    this.alive.stop()
    this.session.abandon()
  }

  private abandonTimers(): void {
    this.deadline?.cancel()
    this.candidacy.stop()
  }

  leads(epoch: Epoch): boolean {
    return this.reign?.epoch === epoch && this.ports.clock.mono() < this.session.aliveUntil
  }

  // --- what a leader does ---

  append(epoch: Epoch, values: readonly Buffer[]): Offset | null {
    assert(values.length > 0, 'an append has records')
    return this.reign !== null && this.leads(epoch) ? this.reign.append(values) : null
  }

  private onCommitted(batches: readonly CommittedBatch[]): void {
    for (const batch of batches) this.listener?.onCommitted(batch)
    this.server.onChange()
  }

  resign(epoch: Epoch): void {
    if (this.reign?.epoch !== epoch) return
    this.candidacy.standBack()
    this.endReign('it was told to')
    this.candidacy.look()
  }

  /** The snapshot is for those who follow: the znodes need none. */
  writeSnapshot(endOffset: Offset, batches: Iterable<readonly Buffer[]>): Promise<void> {
    if (this.reign !== null) this.feed?.putSnapshot(endOffset, batches)
    return Promise.resolve()
  }

  redeliver(): void {
    const { feed, listener } = this
    if (listener === null) return
    if (feed === null) {
      this.follower.goOnFrom({ offset: 0, epoch: 0 })
      listener.onSnapshot(emptySnapshot)
      return
    }
    listener.onSnapshot(feed.latestSnapshot)
    for (const batch of feed.sinceSnapshot()) listener.onCommitted(batch)
  }

  ask(request: RaftRequest, maxBytes: number): Promise<RaftOutcome> {
    return this.server.ask(request, maxBytes)
  }

  endpointOf(id: NodeId): QuorumEndpoint | null {
    return id === this.known.id ? this.known.endpoint : null
  }

  describeQuorum(): QuorumDescription | null {
    if (this.reign === null || this.feed === null || !this.leads(this.reign.epoch)) return null
    const [leader, ...observers] = this.server.describe(this.options.nodeId)
    return { leader: this.known, highWatermark: this.feed.endOffset, voters: leader === undefined ? [] : [leader], observers }
  }

  // --- who leads ---

  private onActive(active: ActiveController | null): void {
    const { known } = this
    if (active === null) {
      // The epoch has ended and nobody has begun the next: its log may still be read where it was
      if (known.id !== NO_NODE) this.tellLeader({ id: NO_NODE, epoch: known.epoch, endpoint: null })
      return
    }
    const { id, epoch, host, port } = active
    if (epoch < known.epoch || (epoch === known.epoch && known.id === id)) return
    this.tellLeader({ id, epoch, endpoint: { host, port } })
    if (id !== this.options.nodeId) this.follower.follow(this.known)
  }

  private tellLeader(leader: QuorumLeader): void {
    this.known = leader
    const text = leader.id === NO_NODE ? 'no controller is elected' : `node ${leader.id} is elected (epoch ${leader.epoch})`
    this.ports.log.write('info', 'quorum-leader', text, { nodeId: this.options.nodeId, leader: leader.id, epoch: leader.epoch })
    this.listener?.onLeaderChange(leader)
  }

  private beginReign(zk: ZooKeeper, elected: Elected, loaded: LoadedCluster): void {
    const { epoch } = elected
    this.follower.stop()
    const reign = new Reign(this.ports, zk, elected, loaded, {
      onCommitted: (batches) => this.onCommitted(batches),
      onDeposed: (why) => this.onDeposed(epoch, why),
      onRejected: (endOffset, problem) => this.onRejected(epoch, endOffset, problem),
      onDelayed: ({ cause, message }) =>
        this.session.tell('warn', 'zookeeper-write-delayed', `A metadata write is delayed: ${message}`, cause),
    })
    this.reign = reign
    this.feed = reign.feed
    this.follower.goOnFrom(reign.feed.snapshotId)
    this.armDeadline()
    this.tellLeader({ id: this.options.nodeId, epoch, endpoint: this.options.endpoint })
    this.listener?.onSnapshot(reign.feed.latestSnapshot)
    this.alive.start(zk, reign.inService, zk.sessionTimeoutMs)
    if (this.leads(epoch)) this.listener?.onLeader(epoch)
    else this.endReign('its session may have expired')
  }

  private onRejected(epoch: Epoch, endOffset: Offset, { cause, message }: WriteProblem): void {
    const reason = `The metadata change was not stored in ZooKeeper: ${message}.`
    this.ports.log.write('error', cause === 'tooLarge' ? 'znode-too-large' : 'zookeeper-write-rejected', reason)
    if (this.listener?.onRejected === undefined) this.resign(epoch)
    else this.listener.onRejected(endOffset, reason)
  }

  private onDeposed(epoch: Epoch, why: string): void {
    if (this.reign?.epoch !== epoch) return
    this.ports.log.write('warn', 'controller-deposed', `ZooKeeper refuses what the controller of epoch ${epoch} writes: ${why}`)
    this.endReign('it was refused')
    this.candidacy.look()
  }

  /** What was committed stays delivered; the follower goes on from there. */
  private endReign(why: string): void {
    const { reign, feed } = this
    if (reign === null) return
    this.deadline?.cancel()
    reign.stop()
    this.alive.stop()
    this.reign = null
    if (feed !== null) this.follower.goOnFrom({ offset: feed.endOffset, epoch: feed.endEpoch })
    this.server.onChange()
    this.ports.log.write(
      'info',
      'controller-resigned',
      `node ${this.options.nodeId} is no longer the controller of epoch ${reign.epoch}: ${why}`,
    )
    this.listener?.onResigned(reign.epoch)
    this.tellLeader({ id: NO_NODE, epoch: reign.epoch, endpoint: null })
  }

  /** Rule 6: when the session may have expired, whatever the ensemble will say. */
  private armDeadline(): void {
    const wait = this.session.aliveUntil - this.ports.clock.mono()
    this.deadline = this.ports.clock.after(Math.max(0, wait), () => {
      if (this.reign === null) return
      if (this.session.aliveUntil > this.ports.clock.mono()) return this.armDeadline()
      this.endReign('its session may have expired')
      this.candidacy.look()
    })
  }
}

const emptySnapshot: MetadataSnapshot = { endOffset: 0, epoch: 0, lastContainedTimestamp: -1, batches: () => [] }
