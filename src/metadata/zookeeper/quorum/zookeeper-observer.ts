import type { Timer } from '../../../base/ports.ts'
import { type Epoch, type Millis, NO_NODE, type NodeId } from '../../../base/units.ts'
import { paths } from '../znodes/paths.ts'
import { type ActiveController, activeControllerIn, type AliveBroker, brokerIdPath, brokerIdText } from '../znodes/registration.ts'
import { ZnodeError } from '../znodes/json.ts'
import { type ZooKeeper, ZooKeeperError } from '../client/zookeeper.ts'
import type { MetadataObserver, ObservedCluster } from '../../quorum/metadata-observer.ts'
import { emptySnapshot, type QuorumLeader, type QuorumListener } from '../../quorum/metadata-quorum.ts'
import { ControllerSearch, type KnownController } from './controller-search.ts'
import { EnsembleSession, type OpenZooKeeper } from './ensemble-session.ts'
import { type FollowerPorts, LogFollower } from './log-follower.ts'
import { getOrNull, textOf } from './znode-load.ts'

export interface ZooKeeperObserverOptions {
  readonly nodeId: NodeId
  readonly clusterId: string
  readonly listenerName: string
  readonly fetchFields?: ObservedCluster['fetchFields']
  /** `odradek.adaptive.timeout.max.ms`; by default, timeouts are fixed. */
  readonly adaptiveTimeoutMaxMs?: Millis
  readonly open: OpenZooKeeper
  /** Startup fails if there is no connection within this time. */
  readonly connectionTimeoutMs: Millis
  /** The registered controllers in the metadata image. */
  readonly controllers: () => readonly KnownController[]
}

/** A starting node did not connect to ZooKeeper in time. */
export class EnsembleUnreachableError extends Error {
  override readonly name = 'EnsembleUnreachableError'
}

const retryMs: Millis = 100
const searchMs: Millis = 500
/** A leader responds to every fetch within 500 ms, so one that is silent for this long is down or has lost leadership. */
const silentMsMax: Millis = 1_500

/**
 * A broker's metadata observer in ZooKeeper mode. It fetches the metadata log from the controller that `/odradek/controller` names, and
 * keeps the ephemeral znode `/brokers/ids/<id>`.
 *
 * 1. The broker keeps working without ZooKeeper: it follows the last known controller, and serves its partitions under the known leader
 *    epochs. If that controller loses leadership too, the broker asks the other controllers for the new one (ControllerSearch). A broker
 *    that is partitioned only from ZooKeeper thus learns the new partition leaders and can redirect its clients.
 * 2. The znode is created after the controller has registered the broker, and again in every new session. It replaces a znode left by an
 *    earlier process with this id, because the controller's registration admits only one of two processes.
 * 3. `sessionUntil` is the earliest local time at which the session could expire. The active controller fences the broker on expiry.
 * 4. If the known controller is silent and a server with a quorum names one of an earlier epoch, the ensemble was restored. The observer then
 *    reloads the metadata from that controller.
 */
export class ZooKeeperObserver implements MetadataObserver {
  readonly kraftVersion = 0
  private readonly ports: FollowerPorts
  private readonly session: EnsembleSession
  private readonly follower: LogFollower
  private readonly search: ControllerSearch
  private searching: Timer | null = null
  private readonly nodeId: NodeId
  private listener: QuorumListener | null = null
  private known: QuorumLeader = { id: NO_NODE, epoch: 0, endpoint: null }
  private alive: AliveBroker | null = null
  private isRefreshing = false
  private again = false
  private registered = false
  private stopped = false
  private onConnected: () => void = () => {}
  private failStart: (problem: string) => void = () => {}
  private readonly connectionTimeoutMs: Millis

  constructor(ports: FollowerPorts, options: ZooKeeperObserverOptions) {
    this.ports = ports
    this.nodeId = options.nodeId
    this.connectionTimeoutMs = options.connectionTimeoutMs
    this.session = new EnsembleSession(ports, options.open, [paths.activeController, brokerIdPath(options.nodeId)], {
      onConnected: () => {
        this.onConnected()
        this.refresh()
      },
      onChange: () => this.refresh(),
      onEnded: () => {
        this.registered = false
      },
      onFirstLoginFailed: (problem) => this.failStart(problem),
    })
    const sender = { clusterId: options.clusterId, listenerName: options.listenerName, endpoint: null }
    this.search = new ControllerSearch(ports, sender, options.controllers)
    this.follower = new LogFollower(
      ports,
      { ...sender, fetchFields: options.fetchFields, onOtherTimeline: () => this.reload() },
      options.nodeId,
      {
        onCommitted: (batch) => this.listener?.onCommitted(batch),
        onSnapshot: (snapshot) => this.listener?.onSnapshot(snapshot),
      },
      options,
    )
  }

  get leader(): QuorumLeader {
    return this.known
  }

  get sessionUntil(): Millis {
    return this.registered ? this.session.aliveUntil : -Infinity
  }

  /** Rejects with EnsembleUnreachableError. */
  start(listener: QuorumListener): Promise<void> {
    this.listener = listener
    this.searchLater()
    return new Promise((resolve, reject) => {
      const timer = this.ports.clock.after(this.connectionTimeoutMs, () =>
        this.failStart(`No ZooKeeper session was established within ${this.connectionTimeoutMs} ms. ${this.session.connectProblem}`),
      )
      this.failStart = (problem) => {
        timer.cancel()
        reject(new EnsembleUnreachableError(problem))
      }
      this.onConnected = () => {
        timer.cancel()
        resolve()
      }
      this.session.start()
    })
  }

  /** The controller has accepted the registration, so the broker's znode can be created. */
  onRegistered(broker: AliveBroker): void {
    this.alive = broker
    this.registered = false
    this.refresh()
  }

  reload(): void {
    if (this.stopped) return
    this.follower.reset()
    this.known = { id: NO_NODE, epoch: 0, endpoint: null }
    this.listener?.onSnapshot(emptySnapshot)
    this.refresh()
  }

  /** Closes the session, which deletes `/brokers/ids/<id>`. */
  async stop(): Promise<void> {
    this.stopped = true
    this.searching?.cancel()
    this.follower.stop()
    await this.session.stop()
  }

  abandon(): void {
    this.stopped = true
    this.searching?.cancel()
    this.follower.stop()
    this.session.abandon()
  }

  /** Reads the active controller, and creates this broker's znode if necessary. Runs one refresh at a time. */
  private refresh(): void {
    const { zk } = this.session
    if (zk === null || this.stopped) return
    if (this.isRefreshing) {
      this.again = true
      return
    }
    this.isRefreshing = true
    void this.refreshOnce(zk).then((done) => {
      this.isRefreshing = false
      const again = this.again
      this.again = false
      if (again) this.refresh()
      else if (!done) this.ports.clock.after(retryMs, () => this.refresh())
    })
  }

  private async refreshOnce(zk: ZooKeeper): Promise<boolean> {
    try {
      const [node, own] = await Promise.all([getOrNull(zk, paths.activeController), zk.exists(brokerIdPath(this.nodeId))])
      if (zk !== this.session.zk || this.stopped) return true
      if (own === null) this.registered = false
      try {
        if (node !== null) await this.onActive(zk, activeControllerIn(textOf(node)))
      } finally {
        if (this.alive !== null && !this.registered) await this.createZnode(zk, this.alive)
      }
      return true
    } catch (error) {
      if (error instanceof ZnodeError) {
        this.session.logThrottled('error', 'znode-unreadable', error.message)
        return false
      }
      if (!(error instanceof ZooKeeperError)) throw error
      this.session.onRequestFailed(error)
      return false
    }
  }

  /** Rule 1. */
  private searchLater(): void {
    this.searching = this.ports.clock.after(searchMs, () => {
      this.searchLater()
      if (this.follower.silentForMs < silentMsMax) return
      this.refresh()
      void this.search.findAfter(this.known.epoch).then((found) => {
        if (found !== null && !this.stopped && found.epoch > this.known.epoch) this.followLeader(found)
      })
    })
  }

  private async onActive(zk: ZooKeeper, active: ActiveController): Promise<void> {
    const { id, epoch, host, port } = active
    if (epoch > this.known.epoch) this.followLeader({ id, epoch, endpoint: { host, port } })
    else if (this.suggestsRestore(active)) await this.reloadIfRestored(zk)
  }

  private suggestsRestore({ id, epoch }: ActiveController): boolean {
    const { known } = this
    if (known.id === NO_NODE || this.follower.silentForMs < silentMsMax) return false
    return epoch < known.epoch || (epoch === known.epoch && id !== known.id)
  }

  /** Rule 4. A stale server also names an earlier controller, so this reads the znode again after a quorum operation. */
  private async reloadIfRestored(zk: ZooKeeper): Promise<void> {
    const { known } = this
    await zk.multi([{ op: 'check', path: paths.activeController, version: -1 }])
    const node = await getOrNull(zk, paths.activeController)
    if (node === null || known !== this.known || zk !== this.session.zk) return
    if (this.suggestsRestore(activeControllerIn(textOf(node)))) this.reload()
  }

  /** Callers pass only higher epochs, so the observer returns to an earlier one only through `reload` (ZK-2). */
  private followLeader(leader: QuorumLeader & { readonly epoch: Epoch }): void {
    this.known = leader
    this.follower.follow(leader)
    this.listener?.onLeaderChange(leader)
  }

  private async createZnode(zk: ZooKeeper, broker: AliveBroker): Promise<void> {
    const path = brokerIdPath(this.nodeId)
    const data = Buffer.from(brokerIdText(broker))
    const stat = await zk.exists(path)
    if (stat?.ephemeralOwner === zk.sessionId) await zk.set(path, data, stat.version)
    else {
      const gone = stat === null ? [] : [{ op: 'delete' as const, path, version: stat.version }]
      await zk.multi([...gone, { op: 'create', path, data, mode: 'ephemeral' }])
    }
    if (zk === this.session.zk && broker === this.alive) this.registered = true
  }
}
