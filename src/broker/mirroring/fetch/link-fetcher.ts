import { addressOf } from '../../../base/address.ts'
import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import { LogRateLimiter } from '../../../base/log-rate-limiter.ts'
import { type Millis, NEVER } from '../../../base/units.ts'
import type { MirrorLink } from '../../../metadata/mirrors.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import type { MetadataResponse } from '../../../protocol/messages/metadata.ts'
import type { MirrorContext } from '../context.ts'
import { isExpected, problemOf, SourceError } from '../source-error.ts'
import { ControllerReporter } from './controller-reporter.ts'
import { LinkThrottle } from './link-throttle.ts'
import type { MirrorPartition } from './mirror-partition.ts'
import { QueueDeletions } from './queue-deletions.ts'
import { RepeatingTask } from '../../scheduling/repeating-task.ts'
import { SourceConnection } from './source-connection.ts'
import { SourceFetcher } from './source-fetcher.ts'
import { type Route, sourceRoutes } from './source-routes.ts'

const checkIntervalMs: Millis = 250
/** A deposed leader can keep responding without an error, so the metadata is also read while all fetches succeed. */
const metadataAgeMsMax: Millis = 3_000
/** Short at first, to leave a hung broker quickly. */
const metadataTimeout: Backoff = { firstMs: 1_000, maxMs: 8_000 }
const unreachableBackoff: Backoff = { firstMs: 50, maxMs: 500 }
/** For problems that usually need an operator. */
const errorBackoff: Backoff = { firstMs: 50, maxMs: 3_000 }
/** A leader change at the source needs fewer retries, and is not logged. */
const quietRetries = 5
const logIntervalMs: Millis = 60_000
const logLinesMax = 5

/**
 * Assigns this broker's leader partitions of one link to a fetcher per source broker. After any error a partition leaves its fetcher, and
 * returns only when new metadata has confirmed the source's cluster id, topic id and leader.
 */
export class LinkFetcher {
  readonly link: MirrorLink
  readonly throttle: LinkThrottle
  readonly reporter: ControllerReporter
  partitions: readonly MirrorPartition[] = []
  private readonly context: MirrorContext
  private readonly task: RepeatingTask
  private readonly deletions: QueueDeletions
  private readonly byAddress = new Map<string, SourceFetcher>()
  private readonly fetcherOf = new Map<MirrorPartition, SourceFetcher>()
  private readonly limiter = new LogRateLimiter(logIntervalMs, logLinesMax)
  private client: AdminClient | null = null
  /** The client is kept otherwise, because it knows more brokers than the bootstrap servers. */
  private needsCredentials = true
  private refreshAt: Millis = -Infinity
  private metadataFailures = 0

  constructor(context: MirrorContext, link: MirrorLink) {
    this.context = context
    this.link = link
    this.throttle = new LinkThrottle(link.bytesPerSecond, context.view.config.memory.mirrorLinkBytes)
    this.reporter = new ControllerReporter(context, link.name)
    this.deletions = new QueueDeletions(context, link, () => this.client)
    this.task = new RepeatingTask(context.ports, `The leader lookup of mirror link ${link.name}`, () => this.step())
  }

  /** False if the link's settings need a new fetcher. */
  serves(link: MirrorLink): boolean {
    const keyOf = (it: MirrorLink) => JSON.stringify([it.name, it.bootstrapServers, it.credentials, it.sourceClusterId, it.bytesPerSecond])
    return keyOf(link) === keyOf(this.link)
  }

  /** Takes all local replicas of the link's topics, in any role and state. */
  assign(partitions: readonly MirrorPartition[]): void {
    this.partitions = partitions
    for (const partition of partitions) partition.onMetadataChanged()
    const active = new Set(partitions.filter((it) => it.isActive))
    for (const partition of this.fetcherOf.keys()) if (!active.has(partition)) this.detach(partition)
    this.task.wake()
  }

  stop(): void {
    this.task.stop()
    this.reporter.stop()
    this.deletions.stop()
    for (const partition of this.fetcherOf.keys()) this.detach(partition)
    this.partitions = []
    this.client?.close()
  }

  private async step(): Promise<Millis> {
    const { clock } = this.context.ports
    const active = this.partitions.filter((it) => it.isActive)
    if (active.length === 0) {
      this.client?.close()
      this.needsCredentials = true
      return NEVER
    }
    const now = clock.mono()
    const unrouted = active.filter((it) => !this.fetcherOf.has(it))
    const dueAt = unrouted.reduce((least, it) => Math.min(least, it.retryAt), this.refreshAt)
    if (now < dueAt && ![...this.byAddress.values()].some((it) => it.isOverdue)) return Math.min(checkIntervalMs, Math.ceil(dueAt - now))
    this.refreshAt = now + metadataAgeMsMax
    try {
      const client = await this.connected()
      await this.routeAll(client, await this.readMetadata(client, active), active)
    } catch (error) {
      this.metadataFailures += 1
      this.retry(
        active.filter((it) => this.fetcherOf.get(it)?.isSilent !== false),
        error,
      )
    }
    return checkIntervalMs
  }

  private async connected(): Promise<AdminClient> {
    if (this.client !== null && !this.needsCredentials) return this.client
    this.client?.close()
    this.client = await this.context.connect(this.link)
    if (this.task.isStopped) this.client.close()
    return this.client
  }

  private async readMetadata(client: AdminClient, partitions: readonly MirrorPartition[]): Promise<MetadataResponse> {
    const topics = [...new Set(partitions.map((it) => it.hosted.topic))]
    const metadata = await client.metadata(topics, { retry: false, timeoutMs: backoffMs(metadataTimeout, this.metadataFailures) })
    const { sourceClusterId } = this.link
    if (metadata.clusterId !== sourceClusterId)
      throw new SourceError('source-cluster-changed', `The source has the cluster id ${metadata.clusterId} instead of ${sourceClusterId}.`)
    this.metadataFailures = 0
    this.needsCredentials = false
    return metadata
  }

  private async routeAll(client: AdminClient, metadata: MetadataResponse, partitions: readonly MirrorPartition[]): Promise<void> {
    const routeOf = sourceRoutes(metadata)
    // Partitions that are nearly due share this metadata.
    const dueBy = this.context.ports.clock.mono() + checkIntervalMs
    for (const partition of partitions) {
      if (!partition.isActive || partition.retryAt > dueBy) continue
      try {
        await partition.estimateLag()
        this.attach(client, partition, routeOf(partition))
      } catch (error) {
        this.retry([partition], error)
      }
    }
  }

  private attach(client: AdminClient, partition: MirrorPartition, route: Route): void {
    if (this.task.isStopped || !partition.isActive || this.fetcherOf.get(partition)?.isUpToDate(partition, route) === true) return
    this.detach(partition)
    const address = addressOf(route.endpoint)
    const fetcher =
      this.byAddress.get(address) ??
      new SourceFetcher(new SourceConnection(client, route.endpoint), {
        ports: this.context.ports,
        throttle: this.throttle,
        reporter: this.reporter,
        fetchers: this.byAddress,
        retry: (partitions, error) => this.retry(partitions, error),
      })
    this.byAddress.set(address, fetcher)
    this.fetcherOf.set(partition, fetcher)
    partition.sourceEpoch = route.leaderEpoch
    partition.allowedStart = (sourceStart) => this.deletions.allowedStart(partition, sourceStart)
    fetcher.add(partition, route)
  }

  private detach(partition: MirrorPartition): void {
    const fetcher = this.fetcherOf.get(partition)
    this.fetcherOf.delete(partition)
    fetcher?.remove(partition)
    if (fetcher?.isEmpty !== true) return
    fetcher.stop()
    this.byAddress.delete(fetcher.address)
  }

  private retry(partitions: readonly MirrorPartition[], error: unknown): void {
    if (this.task.isStopped) return
    const { clock, log, containedErrors } = this.context.ports
    const link = this.link.name
    if (!isExpected(error)) containedErrors.report('task', `A fetch of mirror link ${link} failed and will be retried`, error)
    const { problem, detail } = problemOf(error)
    const now = clock.mono()
    this.needsCredentials ||= problem === 'authentication-failed' || problem === 'source-cluster-changed'
    for (const partition of partitions) {
      this.detach(partition)
      partition.problem = { problem, detail }
      partition.retryAt = now + backoffMs(problem === 'source-unreachable' ? unreachableBackoff : errorBackoff, partition.retries)
      partition.retries += 1
      if (partition.retries > quietRetries && this.limiter.admit(now, problem))
        log.write(
          'warn',
          'mirror-fetch-failed',
          `Link ${link} cannot fetch ${partition.hosted.name} and keeps retrying (${problem}): ${detail}`,
          { link, problem },
        )
    }
    this.task.wake(unreachableBackoff.firstMs)
  }
}
