import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import type { Millis } from '../../base/units.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { creatableTimerTopic, mayHaveTimers, queueOfTimerName } from '../../metadata/timer-topics.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'
import { timersTag } from '../../protocol/queues/holds-timers.ts'
import { timerTopicOf } from '../../protocol/queues/job-timers.ts'
import type { Message } from '../../protocol/schema.ts'
import type { RequestContext, RequestOf } from '../../network/server/handlers.ts'
import { SCHEMAS_TOPIC, isInternalTopic } from '../../protocol/internal-topics.ts'
import { isValidTopicName } from '../../protocol/topic-names.ts'
import { waitAtMost, waitUntil } from '../../base/concurrency/bounded-waits.ts'
import { controllerDefault, creatableTopic } from './creatable-topics.ts'
import { CreationObstacles, type Obstacle, type Refusal } from './creation-obstacles.ts'
import { forward, type ForwardingContext } from './forwarding.ts'

/** Limits on auto-created topics per request and in flight. Topics beyond them are created when the client retries. */
const topicsPerRequestMax = 100
const topicsInFlightMax = 1000
/** Counts from the start of a creation, so an unreachable controller delays only the requests that arrive in this time. */
export const creationWaitMsMax: Millis = 1_000
const clusterMetadataTopic = '__cluster_metadata'
/** Every starting client triggers creation of its coordinator's topic, so retries and warnings after a failure are rate-limited. */
const coordinatorTopicRetryMs: Millis = 250
const coordinatorTopicWarningIntervalMs: Millis = 30_000

type CreatorContext = ForwardingContext & { readonly image: ClusterImage }

/**
 * Auto-creates missing topics (DefaultAutoTopicCreationManager) by forwarding a CreateTopics request. Each topic has at most one request in
 * flight.
 */
export class AutoTopicCreator {
  private readonly obstacles: CreationObstacles
  private readonly broker: CreatorContext
  /** The bounded wait for each topic that is being created. */
  private readonly inFlight = new Map<string, Promise<void>>()
  /** The latest failure to create each coordinator's topic or timer topic. */
  private readonly failures = new Map<string, { readonly retryAt: Millis; readonly warning: string; readonly limiter: LogRateLimiter }>()

  constructor(broker: CreatorContext) {
    this.broker = broker
    this.obstacles = new CreationObstacles(broker)
  }

  /**
   * Creates the topics, and resolves when this broker's metadata has them, their creation has failed, or `creationWaitMsMax` has passed.
   * The result holds the topics that a retry may still find. Skips invalid names. The controller
   * authorizes the client of `context`, or this broker if it is null.
   */
  async createMissing(names: readonly string[], context: RequestContext | null): Promise<ReadonlySet<string>> {
    const capacity = Math.min(topicsPerRequestMax, topicsInFlightMax - this.inFlight.size)
    const wanted = names.filter((name) => !this.inFlight.has(name) && this.isCreatable(name))
    this.start(wanted.slice(0, capacity), context)
    await Promise.all(new Set(names.flatMap((name) => this.inFlight.get(name) ?? [])))
    return new Set([...wanted.slice(capacity), ...names.filter((name) => this.inFlight.has(name))])
  }

  /** Resolves within `creationWaitMsMax`, with whether this broker knows a usable timer topic by then. */
  async createTimerTopic(queue: string): Promise<boolean> {
    const name = timerTopicOf(queue)
    if (this.broker.image.topics.byName(name) === undefined && this.mayHaveTimers(queue)) await this.createMissing([name], null)
    return this.broker.image.topics.byName(name) !== undefined && this.mayHaveTimers(queue)
  }

  /** Whether the queue has a usable timer topic, or can get one. */
  mayHaveTimers(queue: string): boolean {
    return mayHaveTimers(this.broker.image, queue, this.broker.config.transactionStateLogReplicationFactor ?? 1)
  }

  private start(names: readonly string[], context: RequestContext | null): void {
    if (names.length === 0) return
    const creation = this.create(names, context)
      .catch((error: unknown) => names.forEach((name) => this.warn(name, String(error))))
      .finally(() => names.forEach((name) => this.inFlight.delete(name)))
    const wait = waitAtMost(this.broker.clock, creationWaitMsMax, creation)
    for (const name of names) this.inFlight.set(name, wait)
  }

  private isCreatable(name: string): boolean {
    if (this.broker.clock.mono() < (this.failures.get(name)?.retryAt ?? -Infinity)) return false
    if (isInternalTopic(name)) return true
    const queue = queueOfTimerName(this.broker.image, name)
    if (queue !== null) return this.mayHaveTimers(queue)
    return isValidTopicName(name) && name !== clusterMetadataTopic
  }

  private async create(names: readonly string[], context: RequestContext | null): Promise<void> {
    const { config, image } = this.broker
    const topics = names.map((name) => {
      const queue = queueOfTimerName(image, name)
      return queue === null ? creatableTopic(name, config) : { ...creatableTimerTopic(image, queue), ...timersTag }
    })
    const request = { topics, timeoutMs: config.requestTimeoutMs, validateOnly: false }
    const outcome =
      context === null
        ? { response: await this.createAsBroker(request) }
        : await forward(this.broker, apis.createTopics, request, creationContext(context))
    if ('error' in outcome) throw new Error(errorName(outcome.error))
    const created: string[] = []
    for (const { name, errorCode, errorMessage } of outcome.response.topics) {
      const replicationFactor = topics.find((it) => it.name === name)?.replicationFactor ?? controllerDefault
      // TOPIC_ALREADY_EXISTS is harmless: another broker created the topic first.
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) created.push(name)
      else this.onRefused(name, { errorCode, replicationFactor, reason: reasonOf(name, errorCode, errorMessage) })
    }
    for (const name of created) if (this.followsSetting(name)) this.obstacles.onCreated(name)
    await waitUntil(this.broker.clock, creationWaitMsMax, () =>
      created.every((name) => this.broker.image.topics.byName(name) !== undefined),
    )
  }

  private createAsBroker(request: RequestOf<'createTopics'>): Promise<Message<typeof apis.createTopics.response>> {
    return this.broker.controller.request(apis.createTopics, apis.createTopics.versionMax, request, {
      timeoutMs: request.timeoutMs,
      errorOf: (response) => response.topics[0]?.errorCode ?? ErrorCode.NONE,
    })
  }

  /** The reason why a client that has asked for the topic does not get it, if the controller has given one. */
  obstacleOf(name: string): Obstacle | null {
    return this.followsSetting(name) ? this.obstacles.of(name) : null
  }

  /** For `health`. */
  findings(): readonly NodeFinding[] {
    return this.obstacles.findings()
  }

  /** A timer topic has the replication factor of its queue, and the schema registry reports on its own topic. */
  private followsSetting(name: string): boolean {
    return name !== SCHEMAS_TOPIC && queueOfTimerName(this.broker.image, name) === null
  }

  private onRefused(name: string, refusal: Refusal): void {
    if (this.followsSetting(name)) this.obstacles.onRefused(name, refusal)
    const obstacle = this.obstacleOf(name)
    this.warn(name, obstacle?.isShortage === true ? `${refusal.reason}; ${obstacle.message}` : refusal.reason)
  }

  private warn(name: string, why: string): void {
    const text = `${name}: ${why}`
    const isThrottled = isInternalTopic(name) || queueOfTimerName(this.broker.image, name) !== null
    if (isThrottled && this.throttleWarning(name, text)) return
    this.broker.log.write('warn', 'auto-create-failed', `Auto topic creation failed for ${text}`)
  }

  private throttleWarning(name: string, warning: string): boolean {
    const now = this.broker.clock.mono()
    const last = this.failures.get(name)
    const limiter = last?.warning === warning ? last.limiter : new LogRateLimiter(coordinatorTopicWarningIntervalMs)
    this.failures.set(name, { retryAt: now + coordinatorTopicRetryMs, warning, limiter })
    return !limiter.admit(now)
  }
}

function reasonOf(name: string, errorCode: number, message: string | null): string {
  const isDenied = errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED && isInternalTopic(name)
  const advice = isDenied ? "; add this broker's principal to super.users on the controllers" : ''
  return `${errorName(errorCode)}${message === null ? '' : ` (${message})`}${advice}`
}

/** As in Kafka, the controller's throttle time does not apply to the Metadata request that caused the creation. */
function creationContext({ throttle: _throttle, ...context }: RequestContext): RequestContext {
  return { ...context, apiVersion: apis.createTopics.versionMax }
}
