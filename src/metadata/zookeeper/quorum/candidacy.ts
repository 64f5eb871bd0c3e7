import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import type { Timer } from '../../../base/ports.ts'
import type { Epoch, Millis, NodeId } from '../../../base/units.ts'
import { ifReadable, ZnodeError } from '../znodes/json.ts'
import { paths } from '../znodes/paths.ts'
import { type ActiveController, activeControllerIn } from '../znodes/registration.ts'
import { type ZooKeeper, ZooKeeperError } from '../client/zookeeper.ts'
import type { QuorumEndpoint } from '../../quorum/metadata-quorum.ts'
import { type HeldMetadata, loadCluster, type LoadedCluster, type LoadPorts } from './cluster-load.ts'
import { clearElection, type Elected, ForeignEnsembleError, prepareEnsemble, readStoredLog, stepDown, tryElection } from './election.ts'
import type { EnsembleSession } from './ensemble-session.ts'
import type { LeaderLoss } from './leader-watch.ts'
import { withRetries } from './retry.ts'
import { getOrNull, textOf } from './znode-load.ts'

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
  activeEpoch(): Epoch | null
  /** ZooKeeper shows that this node is not the active controller, regardless of its local state. */
  onLost(why: string): void
  /** Reports the active controller that ZooKeeper names; null if there is none. */
  onActive(active: ActiveController | null): void
  /** The reason to take over from the controller of `epoch`; null if there is none. */
  lossOf(epoch: Epoch): LeaderLoss | null
  /** The highest controller epoch that this node has seen. */
  knownEpoch(): Epoch
  held(): HeldMetadata
  /** This node has won an election and starts to read the znodes, or it has failed to read them. */
  onLoading(isLoading: boolean): void
  onElected(zk: ZooKeeper, elected: Elected, loaded: LoadedCluster): void
  /** ZooKeeper served a read, and then left a write of the election without a response for a third of the session timeout. */
  onTimedOut(): void
  /** The ensemble belongs to another cluster. The check is not retried. */
  onForeign(error: ForeignEnsembleError): void
}

const retryMs: Millis = 100
/**
 * A node that resigns waits before it stands for election again, so that another node can win. Each election raises the controller epoch,
 * so a node that keeps failing to load the metadata waits longer each time.
 */
const electionBackoff: Backoff = { firstMs: 1_000, maxMs: 30_000 }
/** The shortest time between two takeovers by one process. A second one means that the process was itself replaced while it was running. */
const takeoverIntervalMs: Readonly<Record<LeaderLoss, Millis>> = { refused: 30_000, majority: 10_000 }

/** Reads the active controller from ZooKeeper, and stands for election if there is none or it is gone. Runs one check at a time. */
export class Candidacy {
  /** Until this time, a controller that this node took over from may still consider itself the leader. */
  replacedLeadsUntil: Millis = -Infinity
  takeovers = 0
  private readonly ports: LoadPorts
  private readonly session: EnsembleSession
  private readonly options: CandidacyOptions
  private readonly events: CandidacyEvents
  private isRefreshing = false
  private again = false
  private backOffUntil: Millis = -Infinity
  private lastTakeoverAt: Millis = -Infinity
  private failedLoads = 0
  /** Since when the election znodes have been in a state that no election leaves. */
  private malformedSince: Millis | null = null
  private retry: Timer | null = null
  private isStopped = false

  constructor(ports: LoadPorts, session: EnsembleSession, options: CandidacyOptions, events: CandidacyEvents) {
    this.ports = ports
    this.session = session
    this.options = options
    this.events = events
  }

  stop(): void {
    this.isStopped = true
    this.retry?.cancel()
  }

  backOff(): void {
    this.backOffUntil = this.ports.clock.mono() + backoffMs(electionBackoff, this.failedLoads)
  }

  /** Checks the election znodes. Called when they may have changed, or when the controller that they name is gone. */
  refresh(): void {
    if (this.isStopped) return
    if (this.isRefreshing) {
      this.again = true
      return
    }
    const { zk } = this.session
    if (zk === null) return
    this.isRefreshing = true
    void this.refreshOnce(zk).then((soon) => {
      this.isRefreshing = false
      const again = this.again
      this.again = false
      if (again) this.refresh()
      else if (soon) this.refreshLater(retryMs)
    })
  }

  private refreshLater(delay: Millis): void {
    this.retry?.cancel()
    if (!this.isStopped) this.retry = this.ports.clock.after(delay, () => this.refresh())
  }

  /** Returns true if the check must be retried. */
  private async refreshOnce(zk: ZooKeeper): Promise<boolean> {
    let readAt: Millis = Infinity
    try {
      const [election, node] = await Promise.all([zk.exists(paths.controller), getOrNull(zk, paths.activeController)])
      if (!this.isCurrent(zk)) return false
      readAt = this.ports.clock.mono()
      const own = (owner: bigint | undefined): boolean => owner === zk.sessionId
      const active = node === null ? null : ifReadable(() => activeControllerIn(textOf(node)))
      if (own(election?.ephemeralOwner) || own(node?.stat.ephemeralOwner)) {
        const activeEpoch = this.events.activeEpoch()
        if (activeEpoch !== null && activeEpoch === active?.epoch && own(election?.ephemeralOwner)) return false
        this.events.onLost(`${paths.controller} does not match this node's election`)
        await stepDown(zk)
        return true
      }
      this.events.onLost('another node was elected')
      const owner = election?.ephemeralOwner ?? 0n
      const isWellFormed = active !== null && owner !== 0n && owner === node?.stat.ephemeralOwner
      this.events.onActive(isWellFormed ? active : null)
      if (!isWellFormed && (election !== null || node !== null)) return await this.clearMalformedElection(zk)
      this.malformedSince = null
      if (active === null) return await this.campaign(zk, null)
      return this.mayTakeOver(active) && (await this.campaign(zk, active))
    } catch (error) {
      const isLate = this.ports.clock.mono() - readAt >= zk.sessionTimeoutMs / 3
      if (isLate && this.isCurrent(zk) && error instanceof ZooKeeperError && error.code === 'connectionLoss') this.events.onTimedOut()
      return this.onRefreshFailed(error)
    }
  }

  /**
   * Removes election znodes that another program wrote. A controller that steps down passes through such a state, and one that cannot step
   * down leads for at most its session timeout, so they are removed only after that time. Returns true, because the check must be retried.
   */
  private async clearMalformedElection(zk: ZooKeeper): Promise<true> {
    const now = this.ports.clock.mono()
    this.malformedSince ??= now
    if (now - this.malformedSince < zk.sessionTimeoutMs) return true
    this.malformedSince = null
    const [epoch, election, node] = await Promise.all([
      zk.exists(paths.controllerEpoch),
      zk.exists(paths.controller),
      zk.exists(paths.activeController),
    ])
    // An election creates both in one transaction.
    if (election?.czxid === node?.czxid && node?.version === 0) return true
    const text = `Deleting ${paths.controller} and ${paths.activeController}, which another program has written, to elect a controller`
    this.ports.log.write('warn', 'znode-restored', text)
    await clearElection(zk, epoch?.version)
    return true
  }

  private onRefreshFailed(error: unknown): boolean {
    if (error instanceof ForeignEnsembleError) {
      this.events.onForeign(error)
      return false
    }
    if (error instanceof ZnodeError) {
      this.session.logThrottled(
        'error',
        'znode-unreadable',
        `Cannot read the metadata in ZooKeeper: ${error.message}. No controller can become active until this is fixed`,
      )
      return true
    }
    if (!(error instanceof ZooKeeperError)) throw error
    this.session.onRequestFailed(error)
    return true
  }

  private isCurrent(zk: ZooKeeper): boolean {
    return !this.isStopped && this.session.zk === zk
  }

  private mayTakeOver({ epoch, sessionTimeoutMs }: ActiveController): boolean {
    const loss = this.events.lossOf(epoch)
    return sessionTimeoutMs !== null && loss !== null && this.ports.clock.mono() >= this.lastTakeoverAt + takeoverIntervalMs[loss]
  }

  /** Returns true if the election must be retried. `gone` is the controller to take over from. */
  private async campaign(zk: ZooKeeper, gone: ActiveController | null): Promise<boolean> {
    const wait = this.backOffUntil - this.ports.clock.mono()
    if (wait > 0) {
      this.refreshLater(wait)
      return false
    }
    const { nodeId, endpoint } = this.options
    await this.prepare(zk)
    const known = { knownEpoch: this.events.knownEpoch() }
    const elected = await (gone === null ? tryElection(zk, nodeId, endpoint, this.ports.clock.wall(), known) : this.takeOver(zk, gone))
    if (elected === null || !this.isCurrent(zk)) return true
    const loaded = await this.load(zk, elected)
    if (!this.isCurrent(zk)) return false
    if (loaded === null) return true
    this.events.onElected(zk, elected, loaded)
    return false
  }

  /** A node that has followed its cluster through this ensemble does not stop because of a changed cluster id. */
  private async prepare(zk: ZooKeeper): Promise<void> {
    const { clusterId, holdsPartitions } = this.options
    const requests = withRetries(this.ports.clock, zk)
    try {
      await prepareEnsemble(requests, clusterId, () => !holdsPartitions())
    } catch (error) {
      const { offset, epoch } = this.events.held()
      if (!(error instanceof ForeignEnsembleError) || offset === 0) throw error
      const stored = await readStoredLog(requests)
      if (stored?.endOffset !== offset || stored.epoch !== epoch) throw new ZnodeError(paths.clusterId, error.message)
    }
  }

  /** An attempt that fails with an error counts as a takeover, because its multi may have been executed, or an ACL may forbid it. */
  private async takeOver(zk: ZooKeeper, gone: ActiveController): Promise<Elected | null> {
    if (!this.mayTakeOver(gone)) return null
    const { clock, log } = this.ports
    const { nodeId, endpoint } = this.options
    const hasMajority = this.events.lossOf(gone.epoch) === 'majority'
    this.lastTakeoverAt = clock.mono()
    const elected = await tryElection(zk, nodeId, endpoint, clock.wall(), { replacedEpoch: gone.epoch })
    if (elected === null) {
      this.lastTakeoverAt = -Infinity
      return null
    }
    this.takeovers += 1
    if (!hasMajority || !gone.checksQuorum) this.replacedLeadsUntil = clock.mono() + (gone.sessionTimeoutMs ?? 0)
    const problem = hasMajority ? 'does not serve a majority of the controllers' : 'refuses connections'
    const text = `Node ${nodeId} took over from controller ${gone.id}, whose listener ${gone.host}:${gone.port} ${problem}`
    log.write('info', 'controller-takeover', text, { nodeId, epoch: elected.epoch })
    return elected
  }

  /**
   * Loads the metadata. Returns null if another node took over meanwhile, because its writes make the reads inconsistent. On failure this
   * node backs off, because another node may be able to read the metadata.
   */
  private async load(zk: ZooKeeper, elected: Elected): Promise<LoadedCluster | null> {
    try {
      this.events.onLoading(true)
      const candidate = { clusterId: this.options.clusterId, isRetry: this.failedLoads > 0, held: () => this.events.held() }
      const loaded = await loadCluster(this.ports, zk, elected, candidate)
      if (loaded === null) this.events.onLoading(false)
      else this.failedLoads = 0
      return loaded
    } catch (error) {
      this.events.onLoading(false)
      this.backOff()
      if (!(error instanceof ZooKeeperError) || error.code === 'noAuth') this.failedLoads += 1
      throw error
    }
  }
}
