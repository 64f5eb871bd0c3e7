import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import { quoted } from '../../base/log-text.ts'
import { shareFamilies } from '../../base/metrics/families/share-groups.ts'
import type { MetricWriter } from '../../base/metrics/writer.ts'
import type { OdradekError } from '../../base/odradek-error.ts'
import { type Millis, NEVER, NO_NODE, partitionName } from '../../base/units.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import type { ClusterChanges } from '../../metadata/changes.ts'
import { timerTopicOf, timerTopicSuffix } from '../../protocol/queues/job-timers.ts'
import { reasonToWait } from '../api/groups/mover-heartbeats.ts'
import { acceptsMoves, moverHostOf } from '../metadata/mover-placement.ts'
import { RepeatingTask } from '../scheduling/repeating-task.ts'
import type { MovedQueue } from './mover.ts'
import type { MoverClient, MoverContext } from './mover-client.ts'
import { deadLetterTopicOfQueue, queueOfTimerTopic } from '../metadata/queues.ts'
import { destinationOf } from '../share/dead-letters/destination.ts'
import { parseRetryNow, retryNowKey } from '../../protocol/queues/retry-now.ts'

export interface MoverModule {
  readonly MoverClient: typeof MoverClient
}

interface Plan extends MovedQueue {
  /** The mover restarts when this changes. */
  readonly version: string
}

const checkIntervalMs: Millis = 1_000
const warnings = { intervalMs: 60_000, linesMax: 20 }

/**
 * Runs the movers of the queues whose group `Q:timers` this broker coordinates (decision 0188). It loads the client with the first one.
 * A mover is absent → running → closing → absent. The group's epochs fence it, so a stale image cannot duplicate a job.
 */
export class MoverHost {
  private readonly context: MoverContext
  private readonly task: RepeatingTask
  /** The topics that are named like timer topics, with the time of their creation if this broker has seen it. */
  private topics = new Map<string, Millis>()
  private readonly movers = new Map<string, Plan & { readonly abort: AbortController; readonly closed: Promise<void> }>()
  private readonly limiter = new LogRateLimiter(warnings.intervalMs, warnings.linesMax)
  private module: MoverModule | undefined
  private client: MoverClient | null = null
  private errors = 0

  constructor(context: MoverContext, preloaded?: MoverModule) {
    this.context = context
    this.module = preloaded
    this.task = new RepeatingTask(context.ports, 'Starting the movers of delayed jobs', () => this.reconcile())
  }

  start(): void {
    this.context.view.subscribe((changes) => this.onMetadata(changes))
    this.onMetadata(null)
  }

  /** Ends the transactions, which would otherwise hold up ordinary jobs. It takes at most a few seconds. */
  async stop(): Promise<void> {
    this.task.stop()
    for (const { abort } of this.movers.values()) abort.abort()
    await Promise.all(Array.from(this.movers.values(), (it) => it.closed))
    await this.client?.close()
  }

  collectMetrics(writer: MetricWriter): void {
    if (this.topics.size === 0) return
    writer.add(shareFamilies.movers, this.movers.size)
    writer.add(shareFamilies.moverErrors, this.errors)
  }

  private onMetadata(changes: ClusterChanges | null): void {
    const { view, ports } = this.context
    if (changes === null) this.topics = new Map()
    for (const { name } of changes?.topicsDeleted.values() ?? []) this.topics.delete(name)
    for (const { name } of changes?.topicsCreated.values() ?? view.image.topics.all())
      if (name.endsWith(timerTopicSuffix)) this.topics.set(name, changes === null ? -Infinity : ports.clock.mono())
    if (this.topics.size + this.movers.size > 0) this.task.wake()
  }

  private async reconcile(): Promise<Millis> {
    const { view, config, clusterClock } = this.context
    clusterClock.update([...this.topics.keys()].some((it) => queueOfTimerTopic(view.image, it) !== null))
    const plans = new Map([...this.topics.keys()].flatMap((it) => this.planOf(it) ?? []).map((it) => [it.name, it]))
    for (const { name, version, abort } of this.movers.values()) if (plans.get(name)?.version !== version) abort.abort()
    const endpoint = view.interBrokerEndpoint(config.nodeId)
    if (plans.size > 0 && endpoint !== undefined) {
      if (this.module === undefined) {
        this.module = await import('./mover-client.ts')
        return 0
      }
      this.client ??= new this.module.MoverClient(this.context, endpoint)
      for (const plan of plans.values()) if (!this.movers.has(plan.name)) this.startMover(this.client, plan)
    } else if (this.movers.size === 0) {
      void this.client?.close()
      this.client = null
    }
    return this.topics.size > 0 ? checkIntervalMs : NEVER
  }

  /** Null unless this broker should move the topic's jobs now. */
  private planOf(topic: string): Plan | null {
    const { image, config, isSuspended } = this.context.view
    const name = queueOfTimerTopic(image, topic)
    if (name === null || isSuspended || moverHostOf(image, name) !== config.nodeId) return null
    const named = deadLetterTopicOfQueue(image, name)
    if (named === null || !acceptsMoves(image, name) || reasonToWait(image, name) !== null) return null
    if (this.client?.isInOtherCluster === true) return null
    // The group's setting could name any topic, and the mover writes with the broker's rights.
    const destination = destinationOf(image, this.context.settings, name, 0)
    const isAllowed = destination.type === 'ready' || (destination.type === 'blocked' && destination.problem.mayPass === true)
    const deadLetterTopic = isAllowed ? named : undefined
    const offline = [name, topic].flatMap(
      (it) => image.topics.byName(it)?.partitions.flatMap((own, at) => (own?.leader === NO_NODE ? partitionName(it, at) : [])) ?? [],
    )
    const retryNow = image.configs.of(ResourceType.GROUP, name).get(retryNowKey)
    const version = [
      deadLetterTopic,
      image.topics.byName(topic)?.id,
      image.topics.byName(name)?.partitions.length,
      offline,
      retryNow,
    ].join()
    return { name, deadLetterTopic, version, retryNow: parseRetryNow(retryNow), offline: offline.length > 0 ? new Set(offline) : undefined }
  }

  private startMover(client: MoverClient, plan: Plan): void {
    const { log, clock, containedErrors } = this.context.ports
    const { name } = plan
    const jobs = `the delayed jobs of queue ${quoted(name)}`
    const abort = new AbortController()
    const topicAgeMs = (): Millis => clock.mono() - (this.topics.get(timerTopicOf(name)) ?? -Infinity)
    log.write('info', 'queue-mover-started', `Started moving ${jobs}`, { groupId: name })
    const closed = client
      .run(plan, { signal: abort.signal, onError: (error) => this.onError(name, error), topicAgeMs })
      .catch((error: unknown) => containedErrors.report('task', `Moving ${jobs} failed and will be retried`, error))
      .then(() => {
        log.write('info', 'queue-mover-stopped', `Stopped moving ${jobs}`, { groupId: name })
        this.movers.delete(name)
        this.task.wake(abort.signal.aborted ? 0 : checkIntervalMs)
      })
    this.movers.set(name, { ...plan, abort, closed })
  }

  /** A mover reports a transient error only when it has lasted or repeated. */
  private onError(queue: string, { code, message }: OdradekError): void {
    const { log, clock } = this.context.ports
    this.errors += 1
    if (this.limiter.admit(clock.mono(), `${queue} ${code}`))
      log.write('warn', 'queue-mover-failed', `The mover of queue ${quoted(queue)} reports ${code}: ${message}`, { groupId: queue })
  }
}
