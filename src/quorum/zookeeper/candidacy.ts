import type { Clock, Timer } from '../../base/ports.ts'
import type { Epoch, Millis, NodeId } from '../../base/units.ts'
import { ImageInZnodes } from '../../znodes/image-in-znodes.ts'
import { ZnodeError } from '../../znodes/json.ts'
import { paths } from '../../znodes/paths.ts'
import { type ActiveController, activeControllerIn } from '../../znodes/registration.ts'
import { type ZooKeeper, ZooKeeperError } from '../../zookeeper/zookeeper.ts'
import type { QuorumEndpoint } from '../metadata-quorum.ts'
import { type Elected, ForeignEnsembleError, prepareEnsemble, stepDown, tryElection } from './election.ts'
import type { EnsembleSession } from './ensemble-session.ts'
import type { LoadedCluster } from './reign.ts'
import { withRetries } from './retry.ts'
import { getOrNull, loadZnodes, textOf } from './znode-load.ts'

export interface CandidacyOptions {
  readonly nodeId: NodeId
  readonly clusterId: string
  /** The advertised endpoint of this node's controller listener. */
  readonly endpoint: QuorumEndpoint
  /** Whether this node has partition logs. If so, the cluster's metadata exists somewhere, and an empty ensemble is the wrong one. */
  readonly holdsPartitions: () => boolean
}

export interface CandidacyEvents {
  /** The epoch in which this node is the active controller; null if it is not. */
  reigning(): Epoch | null
  /** ZooKeeper shows that this node is not the active controller, regardless of its local state. */
  onLost(why: string): void
  /** Reports the active controller that ZooKeeper names; null if there is none. */
  onActive(active: ActiveController | null): void
  onElected(zk: ZooKeeper, elected: Elected, loaded: LoadedCluster): void
  /** The ensemble belongs to another cluster. The check is not retried. */
  onForeign(error: ForeignEnsembleError): void
}

const retryMs: Millis = 100
/** A node that resigns waits this long before it stands for election again, so that another node can win. */
const standBackMs: Millis = 1_000
/** Each election raises the controller epoch, so a node that keeps failing to load the metadata waits longer each time, up to this limit. */
const standBackMsMax: Millis = 30_000

/** Reads the active controller from ZooKeeper, and stands for election if there is none. Runs one check at a time. */
export class Candidacy {
  private readonly ports: { readonly clock: Clock }
  private readonly session: EnsembleSession
  private readonly options: CandidacyOptions
  private readonly events: CandidacyEvents
  private looking = false
  private again = false
  private standBackUntil: Millis = -Infinity
  private failedLoads = 0
  private retry: Timer | null = null
  private isOver = false

  constructor(ports: { readonly clock: Clock }, session: EnsembleSession, options: CandidacyOptions, events: CandidacyEvents) {
    this.ports = ports
    this.session = session
    this.options = options
    this.events = events
  }

  stop(): void {
    this.isOver = true
    this.retry?.cancel()
  }

  standBack(): void {
    this.standBackUntil = this.ports.clock.mono() + Math.min(standBackMsMax, standBackMs * 2 ** this.failedLoads)
  }

  /** Checks the election znodes. Called when they may have changed. */
  look(): void {
    if (this.isOver) return
    if (this.looking) {
      this.again = true
      return
    }
    const { zk } = this.session
    if (zk === null) return
    this.looking = true
    void this.lookOnce(zk).then((soon) => {
      this.looking = false
      const again = this.again
      this.again = false
      if (again) this.look()
      else if (soon) this.lookLater(retryMs)
    })
  }

  private lookLater(delay: Millis): void {
    this.retry?.cancel()
    if (!this.isOver) this.retry = this.ports.clock.after(delay, () => this.look())
  }

  /** Returns true if the check must be retried. */
  private async lookOnce(zk: ZooKeeper): Promise<boolean> {
    try {
      const [election, node] = await Promise.all([zk.exists(paths.controller), getOrNull(zk, paths.activeController)])
      if (!this.isCurrent(zk)) return false
      const own = (owner: bigint | undefined): boolean => owner === zk.sessionId
      const active = node === null ? null : activeControllerIn(textOf(node))
      if (own(election?.ephemeralOwner) || own(node?.stat.ephemeralOwner)) {
        const reigning = this.events.reigning()
        if (reigning !== null && reigning === active?.epoch && own(election?.ephemeralOwner)) return false
        this.events.onLost(`${paths.controller} does not match this node's election`)
        await stepDown(zk)
        return true
      }
      this.events.onLost('another node was elected')
      this.events.onActive(active)
      return election === null && node === null ? await this.campaign(zk) : active === null
    } catch (error) {
      return this.onLookFailed(error)
    }
  }

  private onLookFailed(error: unknown): boolean {
    if (error instanceof ForeignEnsembleError) {
      this.events.onForeign(error)
      return false
    }
    if (error instanceof ZnodeError) {
      this.session.tell(
        'error',
        'znode-unreadable',
        `Cannot read the metadata in ZooKeeper: ${error.message}. No controller can become active until this is fixed`,
      )
      return true
    }
    if (!(error instanceof ZooKeeperError)) throw error
    this.session.onRefused(error)
    return true
  }

  private isCurrent(zk: ZooKeeper): boolean {
    return !this.isOver && this.session.zk === zk
  }

  /** Returns true if the election must be retried. */
  private async campaign(zk: ZooKeeper): Promise<boolean> {
    const wait = this.standBackUntil - this.ports.clock.mono()
    if (wait > 0) {
      this.lookLater(wait)
      return false
    }
    const { clusterId, nodeId, endpoint, holdsPartitions } = this.options
    await prepareEnsemble(withRetries(this.ports.clock, zk), clusterId, () => !holdsPartitions())
    const elected = await tryElection(zk, nodeId, endpoint, this.ports.clock.wall())
    if (elected === null || !this.isCurrent(zk)) return true
    const loaded = await this.load(zk)
    if (!this.isCurrent(zk)) return false
    this.events.onElected(zk, elected, loaded)
    return false
  }

  /** Loads the metadata. On failure this node backs off, because another node may be able to read it. */
  private async load(zk: ZooKeeper): Promise<LoadedCluster> {
    try {
      const loaded = await loadZnodes(withRetries(this.ports.clock, zk))
      const image = new ImageInZnodes(loaded.tree)
      this.failedLoads = 0
      return { ...loaded, image }
    } catch (error) {
      this.standBack()
      if (!(error instanceof ZooKeeperError) || error.code === 'noAuth') this.failedLoads += 1
      throw error
    }
  }
}
