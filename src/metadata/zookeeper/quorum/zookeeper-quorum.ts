import { assert } from '../../../base/assert.ts'
import type { Timer } from '../../../base/ports.ts'
import { type Epoch, type Millis, NO_NODE, type NodeId, type Offset } from '../../../base/units.ts'
import type { IgnoredZnode } from '../../external-change.ts'
import type { RaftRequest, VoterChange, VoterChangeResult } from '../../raft/messages.ts'
import { paths } from '../znodes/paths.ts'
import type { ActiveController } from '../znodes/registration.ts'
import type { ZooKeeper } from '../client/zookeeper.ts'
import type { QuorumRole } from '../../quorum/controller-status.ts'
import type { BrokerSessions, ControllerQuorum } from '../../quorum/metadata-log-server.ts'
import {
  type CommittedBatch,
  emptySnapshot,
  type QuorumEndpoint,
  type QuorumLeader,
  type QuorumListener,
} from '../../quorum/metadata-quorum.ts'
import type { QuorumDescription, OutboundResponse, RaftVoter } from '../../quorum/raft-node-options.ts'
import { AliveBrokers } from './alive-brokers.ts'
import { Candidacy } from './candidacy.ts'
import { confirmElection, type Elected, type ForeignEnsembleError } from './election.ts'
import { ControllerSearch, type KnownController, registeredControllers } from './controller-search.ts'
import { EnsembleSession, type OpenZooKeeper } from './ensemble-session.ts'
import { FeedServer } from './feed-server.ts'
import { LeaderLease } from './leader-lease.ts'
import { LeaderWatch } from './leader-watch.ts'
import { type FollowerEvents, type FollowerPorts, LogFollower } from './log-follower.ts'
import type { MetadataFeed } from './metadata-feed.ts'
import type { LoadedCluster } from './cluster-load.ts'
import { ControllerTerm } from './controller-term.ts'
import { SessionExtension } from './session-extension.ts'
import { ZnodeReconciler } from './znode-reconciler.ts'
import { watchedPaths, ZnodeWatch } from './znode-watch.ts'
import type { WriteProblem } from './znode-writer.ts'

export interface ZooKeeperQuorumOptions {
  readonly nodeId: NodeId
  readonly clusterId: string
  readonly listenerName: string
  /** The advertised endpoint of this node's controller listener. */
  readonly endpoint: QuorumEndpoint
  /** Whether this node has partition logs. */
  readonly holdsPartitions: () => boolean
  /** `controller.quorum.fetch.timeout.ms` */
  readonly fetchTimeoutMs: Millis
  /** If false, a standby asks no other standby, and takes over only after refused connections. */
  readonly checksReachability: boolean
  /** `odradek.adaptive.timeout.max.ms`; by default, timeouts are fixed. */
  readonly adaptiveTimeoutMaxMs?: Millis
  readonly open: OpenZooKeeper
  /** The ensemble belongs to another cluster, so this node must stop. */
  readonly onForeign: (error: ForeignEnsembleError) => void
}

/**
 * A topic's assignment must fit into one znode (`znodeBytesMax`). 30 bytes per partition suffice for three replicas with five-digit ids.
 */
const partitionsPerTopicMax = 30_000

/**
 * The ZooKeeper implementation of `MetadataQuorum`. ZooKeeper elects the leader and stores the metadata in znodes. The leader serves the
 * metadata log to all other nodes.
 *
 *            /controller is free,
 *   standby ──or its owner is gone──► electing ──one multi──► loading ──all znodes read──► leading ──┐
 *      ▲                                 │ another node won     │ the load fails;                    │ session ended or may have expired;
 *      └─────────────────────────────────┴──────────────────────┴─takeover───────────────────────────┘ takeover; resign; stop
 *
 * Standbys and brokers fetch the log from the leader that `/odradek/controller` names. When `LeaderWatch` finds that leader gone, a standby
 * takes over without waiting for the session to expire. A firewall or a pause looks the same as a crash, so no
 * rule assumes that the replaced leader is dead.
 *
 * 1. An epoch has one owner: a single multi creates `/controller` and increments `/controller_epoch` (ZK-1). In a takeover, that multi also
 *    deletes the previous election znodes. Every deletion of an election znode checks the version of `/controller_epoch`, so it never
 *    removes a successor's.
 * 2. Every batch is committed by a multi that checks the version of `/controller_epoch`, either directly or through the journal
 *    (ZnodeWriter). So batches commit in append order, and never after a later epoch has begun.
 * 3. A batch is delivered to the listener and served to followers once it is committed, which is when its last multi is acknowledged or
 *    found to have been executed while its epoch was still the latest.
 * 4. A new leader reads everything that earlier epochs committed, because it reads after its election, which ends those epochs. It reads
 *    nothing of a later epoch, because it checks `/controller_epoch` after its last read.
 * 5. Offsets continue across epochs (`/odradek/log`), so a committed position stays valid in all later epochs.
 * 6. `leads` is true only until this node sees another election, or its session could have expired. That time is measured on the local
 *    clock from the sending of the last acknowledged request, minus a margin for delays between the servers. So two nodes lead at once
 *    only after a takeover, and for less than the replaced leader's session timeout.
 * 7. `leads` guards only responses that need no record, such as those to heartbeats, which renew a broker's lease. After a takeover, the
 *    session of a broker that has not contacted the new leader therefore starts when the overlap of rule 6 ends (`replacedLeadsUntil`).
 *    A takeover that a majority confirmed does not wait, because the replaced leader's `LeaderLease` ends those responses.
 * 8. A batch that ZooKeeper rejects (size, quota or ACL) does not end the epoch. The listener drops its uncommitted state and continues.
 * 9. Takeovers do not sustain each other. Each needs a majority that has lost the leader, or a port that stops accepting connections.
 *    One process takes over at most once in `takeoverIntervalMs`.
 * 10. Only a leader that states its session timeout in `/odradek/controller` is taken over. Releases that do not state it rely on the
 *    session for rules 1, 3 and 4.
 * 11. Another program's write to a znode changes the metadata only through new records (`ZnodeReconciler`) or at a new offset
 *    (`loadCluster`).
 */
export class ZooKeeperQuorum implements ControllerQuorum {
  readonly usesVoting = false
  readonly kraftVersion = 0
  readonly partitionsPerTopicMax = partitionsPerTopicMax
  readonly brokerSessions: BrokerSessions
  private readonly ports: FollowerPorts
  private readonly options: ZooKeeperQuorumOptions
  private readonly session: EnsembleSession
  private readonly extension: SessionExtension
  private readonly follower: LogFollower
  private readonly server: FeedServer
  private readonly alive: AliveBrokers
  private readonly candidacy: Candidacy
  private readonly leaderWatch: LeaderWatch
  /** A fetch's wait at the leader, plus the fetch timeout. */
  private readonly silenceMsMax: Millis
  private lease: LeaderLease | null = null
  private controllers: () => readonly KnownController[] = () => []
  private listener: QuorumListener | null = null
  private known: QuorumLeader = { id: NO_NODE, epoch: 0, endpoint: null }
  private term: ControllerTerm | null = null
  /** From the start of the load until the end of the term. */
  private watch: ZnodeWatch | null = null
  private reconciler: ZnodeReconciler | null = null
  /** The epoch of the last delivered record. */
  private deliveredEpoch: Epoch = 0
  /** The log that this node last served as the leader. `redeliver` reads from it. */
  private feed: MetadataFeed | null = null
  private brokerLost: (broker: NodeId) => void = () => {}
  private deadline: Timer | null = null
  private status: 'new' | 'running' | 'stopped' = 'new'

  constructor(ports: FollowerPorts, options: ZooKeeperQuorumOptions) {
    this.ports = ports
    this.options = options
    this.session = new EnsembleSession(ports, options.open, [paths.controller, paths.activeController, paths.brokerIds], {
      onConnected: () => {
        this.candidacy.refresh()
        this.alive.refresh()
        this.reconciler?.sweep()
      },
      onChange: (_, path) => {
        if (path.startsWith(paths.brokerIds)) this.alive.refresh()
        else if (path === paths.controller || path === paths.activeController) this.candidacy.refresh()
        else if (path === paths.log) this.term?.onPositionChanged()
        this.watch?.onEvent(path, this.session.hasRecursiveWatches)
      },
      onEnded: () => this.endTerm('its ZooKeeper session ended'),
    })
    this.extension = new SessionExtension(ports, this.session, options.adaptiveTimeoutMaxMs ?? 0, () => this.watch !== null)
    this.candidacy = new Candidacy(ports, this.session, options, {
      activeEpoch: () => this.term?.epoch ?? null,
      onLost: (why) => this.endTerm(why),
      onActive: (active) => this.onActive(active),
      lossOf: (epoch) => this.leaderWatch.lossOf(epoch),
      knownEpoch: () => this.known.epoch,
      held: () => ({
        offset: this.follower.endOffset,
        epoch: this.deliveredEpoch,
        image: () => this.listener?.committedImage?.() ?? null,
      }),
      onLoading: (isLoading) => this.watchMetadata(isLoading),
      onElected: (zk, elected, loaded) => this.beginTerm(zk, elected, loaded),
      onTimedOut: () => this.extension.onLapse(),
      onForeign: (error) => {
        this.abandon()
        options.onForeign(error)
      },
    })
    const sender = { ...options, endpoint: null }
    const fetchWaitMs = Math.ceil(options.fetchTimeoutMs / 4)
    this.silenceMsMax = fetchWaitMs + options.fetchTimeoutMs
    const events: FollowerEvents = {
      onCommitted: (batch) => {
        this.deliveredEpoch = batch.epoch
        this.leaderWatch.onBatch(batch.lastOffset + 1 - batch.baseOffset)
        this.listener?.onCommitted(batch)
      },
      onSnapshot: (snapshot) => {
        this.deliveredEpoch = snapshot.epoch
        this.listener?.onSnapshot(snapshot)
      },
      onLeaderGone: () => this.leaderWatch.check(),
      onAnnounced: (records) => this.leaderWatch.onAnnounced(records),
      onDelay: (delayMs) => this.leaderWatch.onDelay(delayMs),
    }
    this.follower = new LogFollower(ports, sender, options.nodeId, events, { ...options, maxWaitMs: fetchWaitMs })
    const controllers = () => (options.checksReachability ? this.controllers() : [])
    this.leaderWatch = new LeaderWatch(ports, this.follower, new ControllerSearch(ports, sender, controllers), {
      nodeId: options.nodeId,
      timeoutMs: this.silenceMsMax,
      adaptiveTimeoutMaxMs: options.adaptiveTimeoutMaxMs ?? 0,
      controllers,
      onLost: () => this.candidacy.refresh(),
    })
    this.server = new FeedServer(ports.clock, () => ({
      leader: this.leaderWatch.hasLostLeader ? { id: NO_NODE, epoch: this.known.epoch, endpoint: null } : this.known,
      feed: this.term === null || !this.leads(this.term.epoch) ? null : this.feed,
    }))
    this.alive = new AliveBrokers(ports.clock, (broker) => this.brokerLost(broker))
    this.brokerSessions = {
      isLost: (broker) => this.alive.isLost(broker),
      onLost: (listener) => {
        this.brokerLost = listener
      },
      replacedLeadsUntil: () => this.candidacy.replacedLeadsUntil,
      mayRenewLeases: () => (this.term === null || this.lease === null ? Promise.resolve(false) : this.lease.confirm()),
      takeovers: () => this.candidacy.takeovers,
      useImage: (image) => {
        this.controllers = () => registeredControllers(image(), options.listenerName)
      },
    }
  }

  get clusterId(): string {
    return this.options.clusterId
  }

  get listenerName(): string {
    return this.options.listenerName
  }

  /** Only the leader is listed, because ZooKeeper does the voting. */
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

  get role(): QuorumRole {
    if (this.term !== null && this.leads(this.term.epoch)) return 'leader'
    return this.known.id === NO_NODE || this.known.id === this.options.nodeId ? 'unattached' : 'follower'
  }

  get isCaughtUp(): boolean {
    return this.role === 'leader' || this.follower.isCaughtUp
  }

  get extendedTimeoutMs(): Millis {
    return this.leaderWatch.extendedTimeoutMs
  }

  get highWatermark(): Offset {
    return this.term === null ? this.follower.highWatermark : (this.feed?.endOffset ?? 0)
  }

  get logEndOffset(): Offset {
    return this.term?.endOffset ?? this.follower.endOffset
  }

  get bytesSinceSnapshot(): number {
    return this.term === null ? 0 : (this.feed?.bytesSinceSnapshot ?? 0)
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
    this.endTerm('it is shutting down')
    this.status = 'stopped'
    this.follower.stop()
    await this.session.stop()
  }

  /** Stops immediately, as if the process had crashed. */
  abandon(): void {
    this.abandonTimers()
    this.status = 'stopped'
    this.watchMetadata(false)
    this.term?.stop()
    this.term = null
    this.follower.stop()
    this.alive.stop()
    this.session.abandon()
  }

  private abandonTimers(): void {
    this.deadline?.cancel()
    this.candidacy.stop()
    this.extension.stop()
    this.leaderWatch.stop()
    this.lease?.stop()
  }

  leads(epoch: Epoch): boolean {
    return this.term?.epoch === epoch && this.ports.clock.mono() < this.session.aliveUntil
  }

  // --- leading ---

  append(epoch: Epoch, values: readonly Buffer[]): Offset | null {
    assert(values.length > 0, 'an append has records')
    return this.term !== null && this.leads(epoch) ? this.term.append(values) : null
  }

  private onCommitted(batches: readonly CommittedBatch[]): void {
    for (const batch of batches) this.listener?.onCommitted(batch)
    this.server.onChange()
  }

  announceBatch(records: number): void {
    this.server.announceBatch(records)
  }

  resign(epoch: Epoch): void {
    if (this.term?.epoch !== epoch) return
    this.candidacy.backOff()
    this.endTerm('it was asked to resign')
    this.candidacy.refresh()
  }

  /** Only followers need the snapshot; the znodes do not. */
  async writeSnapshot(endOffset: Offset, batches: Iterable<readonly Buffer[]>): Promise<void> {
    if (this.term !== null) await this.feed?.putSnapshot(this.ports.clock, endOffset, batches)
  }

  redeliver(): void {
    const { feed, listener } = this
    if (listener === null) return
    if (feed === null) {
      this.follower.seek({ offset: 0, epoch: 0 })
      this.deliveredEpoch = 0
      listener.onSnapshot(emptySnapshot)
      return
    }
    listener.onSnapshot(feed.latestSnapshot)
    for (const batch of feed.sinceSnapshot()) listener.onCommitted(batch)
  }

  handleRequest(request: RaftRequest, maxBytes: number): Promise<OutboundResponse> {
    if (request.kind === 'fetch' && request.epoch === this.term?.epoch) this.lease?.onFetch(request.replica.id)
    this.leaderWatch.logTimeoutChange()
    return this.server.handleRequest(request, maxBytes)
  }

  changeVoters({ kind }: VoterChange): Promise<VoterChangeResult> {
    const error = kind === 'upgrade' ? 'INVALID_UPDATE_VERSION' : 'UNSUPPORTED_VERSION'
    const message = 'This cluster keeps its metadata in ZooKeeper, so it has no voters and no kraft.version.'
    return Promise.resolve({ error, message, epoch: this.known.epoch, leaderId: this.known.id })
  }

  endpointOf(id: NodeId): QuorumEndpoint | null {
    return id === this.known.id ? this.known.endpoint : null
  }

  describeQuorum(): QuorumDescription | null {
    if (this.term === null || this.feed === null || !this.leads(this.term.epoch)) return null
    const [leader, ...observers] = this.server.describe(this.options.nodeId)
    return { leader: this.known, highWatermark: this.feed.endOffset, voters: leader === undefined ? [] : [leader], observers }
  }

  ignoredZnodes(): readonly IgnoredZnode[] {
    return this.reconciler?.ignored ?? []
  }

  /** The watches precede the load's reads, so no write falls between the two. */
  private watchMetadata(isWatching: boolean): void {
    this.reconciler?.stop()
    this.reconciler = null
    this.watch = isWatching ? new ZnodeWatch(this.ports.clock) : null
    this.session.watchAlso(isWatching ? watchedPaths(this.session.hasRecursiveWatches) : [])
  }

  // --- leader changes ---

  private onActive(active: ActiveController | null): void {
    const { known } = this
    if (active === null) {
      // The epoch has ended and the next has not begun. The follower keeps fetching from the previous leader.
      if (known.id !== NO_NODE) this.notifyLeader({ id: NO_NODE, epoch: known.epoch, endpoint: null })
      return
    }
    const { id, epoch, host, port } = active
    if (epoch === known.epoch && known.id === id) return
    // A session never reads an older state than this node has seen, so the ensemble was restored from a backup.
    if (epoch < known.epoch || (epoch === known.epoch && known.id !== NO_NODE)) {
      this.follower.reset()
      this.listener?.onSnapshot(emptySnapshot)
    }
    this.notifyLeader({ id, epoch, endpoint: { host, port } })
    if (id === this.options.nodeId) return
    this.follower.follow(this.known)
    this.leaderWatch.start(active)
  }

  private notifyLeader(leader: QuorumLeader): void {
    this.known = leader
    const text = leader.id === NO_NODE ? 'No controller is elected' : `Node ${leader.id} is the quorum leader in epoch ${leader.epoch}`
    this.ports.log.write('info', 'quorum-leader', text, { nodeId: this.options.nodeId, leader: leader.id, epoch: leader.epoch })
    this.listener?.onLeaderChange(leader)
  }

  private beginTerm(zk: ZooKeeper, elected: Elected, loaded: LoadedCluster): void {
    const { epoch } = elected
    this.follower.stop()
    this.leaderWatch.onElected()
    this.lease = new LeaderLease(this.ports.clock, loaded.confirmedAt, {
      timeoutMs: this.silenceMsMax,
      standbys: () => this.controllers().flatMap(({ id }) => (id === this.options.nodeId ? [] : [id])),
      isLatest: () => confirmElection(zk, elected.epochVersion),
    })
    const { clock, log } = this.ports
    const { watch } = this
    assert(watch !== null, 'the load has set the watches')
    const term = new ControllerTerm({ clock, zk, watch }, elected, loaded, {
      onCommitted: (batches) => this.onCommitted(batches),
      onDeposed: (why) => this.onDeposed(epoch, why),
      onRejected: (endOffset, problem) => this.onRejected(epoch, endOffset, problem),
      onDelayed: ({ cause, message }) =>
        this.session.logThrottled('warn', 'zookeeper-write-delayed', `A metadata write is delayed: ${message}`, cause),
    })
    this.term = term
    this.reconciler = new ZnodeReconciler({
      clock,
      log,
      zk,
      term,
      watch,
      hasRecursiveWatches: () => this.session.hasRecursiveWatches,
      adopt: (change) => this.listener?.onExternalChange?.(change) ?? Promise.resolve('This node adopts no changes.'),
      isUpgrade: loaded.stored.checksum === undefined,
    })
    this.reconciler.start()
    this.feed = term.feed
    this.follower.seek(term.feed.snapshotId)
    this.armDeadline()
    this.notifyLeader({ id: this.options.nodeId, epoch, endpoint: this.options.endpoint })
    this.listener?.onSnapshot(term.feed.latestSnapshot)
    this.alive.start(zk, term.activeBrokerIds, zk.sessionTimeoutMs)
    if (this.leads(epoch)) this.listener?.onLeader(epoch)
    else this.endTerm('its ZooKeeper session may have expired')
  }

  private onRejected(epoch: Epoch, endOffset: Offset, { cause, message }: WriteProblem): void {
    const reason = `The metadata change was not stored in ZooKeeper: ${message}.`
    this.ports.log.write('error', cause === 'tooLarge' ? 'znode-too-large' : 'zookeeper-write-rejected', reason)
    if (this.listener?.onRejected === undefined) this.resign(epoch)
    else this.listener.onRejected(endOffset, reason)
  }

  private onDeposed(epoch: Epoch, why: string): void {
    if (this.term?.epoch !== epoch) return
    this.ports.log.write('warn', 'controller-deposed', `ZooKeeper rejected a write by the controller of epoch ${epoch}: ${why}`)
    this.endTerm('ZooKeeper rejected its write')
    this.candidacy.refresh()
  }

  /** Steps down. Committed records stay delivered, and the follower continues after them. */
  private endTerm(why: string): void {
    const { term, feed } = this
    if (term === null) return
    this.deadline?.cancel()
    this.watchMetadata(false)
    term.stop()
    this.lease?.stop()
    this.alive.stop()
    this.term = null
    if (feed !== null) this.follower.seek({ offset: feed.endOffset, epoch: feed.endEpoch })
    this.deliveredEpoch = term.feed.endEpoch
    this.server.onChange()
    this.ports.log.write(
      'info',
      'controller-resigned',
      `Node ${this.options.nodeId} resigned as the controller of epoch ${term.epoch}: ${why}`,
    )
    this.listener?.onResigned(term.epoch)
    this.notifyLeader({ id: NO_NODE, epoch: term.epoch, endpoint: null })
  }

  /** Enforces rule 6: steps down when the session could have expired, without waiting for ZooKeeper. */
  private armDeadline(): void {
    const wait = this.session.aliveUntil - this.ports.clock.mono()
    this.deadline = this.ports.clock.after(Math.max(0, wait), () => {
      if (this.term === null) return
      if (this.session.aliveUntil > this.ports.clock.mono()) return this.armDeadline()
      this.endTerm('its ZooKeeper session may have expired')
      this.extension.onLapse()
      this.candidacy.refresh()
    })
  }
}
