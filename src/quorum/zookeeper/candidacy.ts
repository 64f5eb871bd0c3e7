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
  /** Of this node's controller listener, as others reach it. */
  readonly endpoint: QuorumEndpoint
  /** Whether this node has logs: then its cluster has metadata somewhere, and what is empty is not the place. */
  readonly holdsPartitions: () => boolean
}

export interface CandidacyEvents {
  /** The epoch in which this node leads; null when it does not. */
  reigning(): Epoch | null
  /** This node does not lead, whatever it holds itself for. */
  onLost(why: string): void
  /** Whom the ensemble names; null: nobody. */
  onActive(active: ActiveController | null): void
  onElected(zk: ZooKeeper, elected: Elected, loaded: LoadedCluster): void
  /** The ensemble is not of this cluster: nobody looks any more. */
  onForeign(error: ForeignEnsembleError): void
}

const retryMs: Millis = 100
/** Who gives leadership up lets others have it for so long. */
const standBackMs: Millis = 1_000
/** Each election raises the controller epoch, so a node that keeps failing to load the metadata waits longer each time, up to this limit. */
const standBackMsMax: Millis = 30_000

/** Looks who is the active controller, and takes it on if nobody is. One look at a time. */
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

  /** Something has changed, or may have. */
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

  /** True: it did not come to an end, and is to be tried again. */
  private async lookOnce(zk: ZooKeeper): Promise<boolean> {
    try {
      const [election, node] = await Promise.all([zk.exists(paths.controller), getOrNull(zk, paths.activeController)])
      if (!this.isCurrent(zk)) return false
      const own = (owner: bigint | undefined): boolean => owner === zk.sessionId
      const active = node === null ? null : activeControllerIn(textOf(node))
      if (own(election?.ephemeralOwner) || own(node?.stat.ephemeralOwner)) {
        const reigning = this.events.reigning()
        if (reigning !== null && reigning === active?.epoch && own(election?.ephemeralOwner)) return false
        this.events.onLost(`${paths.controller} is not what it made`)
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
        `the metadata in ZooKeeper cannot be read: ${error.message}. Nobody can lead until it is put right`,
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

  /** True: to be tried again. */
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

  /** What cannot be read is given up: another one may be able to. */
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
