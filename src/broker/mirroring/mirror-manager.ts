import { javaHashCode } from '../../base/java-hash.ts'
import type { MetricWriter } from '../../base/metrics/writer.ts'
import type { Timer } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import { interBrokerSecurity } from '../../config/node-security.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { isFetching, linksOf, type MirrorLink } from '../../metadata/mirrors.ts'
import { recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import { noCoordinator } from '../../metadata/promotions.ts'
import { AdminClient } from '../../network/client/admin-client.ts'
import { clientIdOf } from '../../protocol/senders.ts'
import { apis } from '../../protocol/apis.ts'
import type { inspectMirrorSourceRequest, LinkCoordinatorStatus } from '../../protocol/messages/mirrors.ts'
import type { Message } from '../../protocol/schema.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { ControllerChannel } from '../channels/controller-channel.ts'
import type { HostedPartition, OnDiskError } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import { collectLink } from './collect-link.ts'
import type { MirrorContext } from './context.ts'
import { LinkFetcher } from './fetch/link-fetcher.ts'
import { type FetchStatus, MirrorPartition } from './fetch/mirror-partition.ts'
import { inspectSource } from './inspect-source.ts'
import { LinkCoordinator } from './link-coordinator.ts'
import { connectToSource } from './source-client.ts'
import { mirrorStateOf } from '../replicas/features/replica-features.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'options' | 'identity' | 'view'>

export interface MirrorDeps {
  readonly hosted: HostedPartitions
  readonly controller: ControllerChannel
  readonly onDiskError: OnDiskError
}

const localTimeoutMs: Millis = 10_000
/** The changes of this interval share one scan of the replicas. */
const reconcileDelayMs: Millis = 20

/** Starts and stops this broker's fetchers and link coordinators as the metadata changes. */
export class MirrorManager {
  private readonly nodeId: NodeId
  private readonly context: MirrorContext
  private readonly deps: MirrorDeps
  private readonly fetchers = new Map<string, LinkFetcher>()
  private readonly coordinators = new Map<string, LinkCoordinator>()
  /** Includes stopped topics, because a failover reports their last known lag. */
  private partitions = new Map<HostedPartition, MirrorPartition>()
  private timer: Timer | null = null
  private isStopped = false

  constructor(broker: Context, deps: MirrorDeps) {
    this.nodeId = broker.config.nodeId
    this.context = createContext(broker, deps.controller)
    this.deps = deps
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    for (const it of [...this.fetchers.values(), ...this.coordinators.values()]) it.stop()
    this.context.local.close()
  }

  /** A replica can open long after its metadata has arrived. */
  onPartitionChanged(partition: HostedPartition): void {
    if (isFetching(mirrorStateOf(partition)) && !this.partitions.has(partition)) this.scheduleReconcile()
  }

  scheduleReconcile(): void {
    if (this.isStopped) return
    const { ports, view } = this.context
    this.timer ??= ports.clock.after(reconcileDelayMs, () => {
      this.timer = null
      try {
        const links = linksOf(view.image)
        this.reconcilePartitions()
        this.reconcileFetchers(links)
        this.reconcileCoordinators(links)
      } catch (error) {
        ports.containedErrors.report('task', 'Mirroring did not apply a metadata change; the next change retries it', error)
      }
    })
  }

  inspect(request: Message<typeof inspectMirrorSourceRequest>): ReturnType<typeof inspectSource> {
    return inspectSource(this.context, request, (it) => this.coordinators.get(it.link)?.check(it) ?? Promise.resolve([noCoordinator]))
  }

  fetchStatus(partition: HostedPartition): FetchStatus | undefined {
    return partition.isLeader ? this.partitions.get(partition)?.status() : undefined
  }

  coordinatorStatus(link: string): LinkCoordinatorStatus | undefined {
    return this.coordinators.get(link)?.status()
  }

  collectMetrics(writer: MetricWriter): void {
    for (const [name, fetcher] of this.fetchers) collectLink(writer, fetcher, this.coordinatorStatus(name))
  }

  private reconcilePartitions(): void {
    const before = this.partitions
    this.partitions = new Map()
    for (const hosted of this.deps.hosted.all()) {
      const mirror = mirrorStateOf(hosted)
      if (mirror === null) continue
      const known = before.get(hosted)
      this.partitions.set(
        hosted,
        known?.isCurrent === true ? known : new MirrorPartition(hosted, mirror, this.context.ports.clock, this.deps.onDiskError),
      )
    }
  }

  private reconcileFetchers(links: readonly MirrorLink[]): void {
    stopUnless(this.fetchers, (_, fetcher) => links.some((link) => fetcher.serves(link)))
    const byLink = Map.groupBy(this.partitions.values(), (it) => it.link)
    for (const link of links) {
      const fetcher = this.fetchers.get(link.name) ?? new LinkFetcher(this.context, link)
      this.fetchers.set(link.name, fetcher)
      const partitions = byLink.get(link.name) ?? []
      // Recovered metadata may lack the operator's choice to keep deleted records.
      const followsStart = !link.keepsDeletedRecords && recoveryOffsetOf(this.context.view.image) === null
      for (const it of partitions) it.followsStart = followsStart
      fetcher.assign(partitions)
    }
  }

  private reconcileCoordinators(links: readonly MirrorLink[]): void {
    const { image, isSuspended } = this.context.view
    const own = links.map((it) => it.name).filter((name) => !isSuspended && coordinatorOf(image, name) === this.nodeId)
    stopUnless(this.coordinators, (name) => own.includes(name))
    for (const name of own) if (!this.coordinators.has(name)) this.coordinators.set(name, new LinkCoordinator(this.context, name))
  }
}

/** The first active broker from a position that the link's name selects, so that the failure of another broker moves nothing. */
function coordinatorOf({ brokers }: ClusterImage, link: string): NodeId | undefined {
  const ids = Array.from(brokers.all(), (it) => it.id).sort((a, b) => a - b)
  return [...ids.slice(Math.abs(javaHashCode(link)) % ids.length), ...ids].find((id) => brokers.isActive(id))
}

function stopUnless<T extends { stop(): void }>(running: Map<string, T>, isNeeded: (name: string, item: T) => boolean): void {
  for (const [name, item] of running) {
    if (isNeeded(name, item)) continue
    running.delete(name)
    item.stop()
  }
}

function createContext(broker: Context, controller: ControllerChannel): MirrorContext {
  const { ports, view, identity, config } = broker
  const own = view.interBrokerEndpoint(config.nodeId)
  const api = apis.updateMirrorTopics
  return {
    ports,
    view,
    identity,
    local: new AdminClient(ports, {
      bootstrap: own === undefined ? [] : [own],
      security: interBrokerSecurity(config),
      clientId: clientIdOf('mirrorDestination', config.nodeId),
      timeoutMs: localTimeoutMs,
    }),
    connect: (source) => connectToSource(broker, source),
    updateTopics: (request) =>
      controller.request(api, api.versionMax, request, { timeoutMs: localTimeoutMs, errorOf: (it) => it.errorCode }),
  }
}
