// Finds out whether a worker's group is a queue, that is, whether it has a dead-letter topic (decision 0169).
import { OdradekError } from '../../base/odradek-error.ts'
import type { Clock } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import { check } from '../../network/client/admin-error.ts'
import { wireResource } from '../../network/client/configs.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode, isRetriable } from '../../protocol/errors.ts'
import { leaderWaitsField, queueQueryField, queueStatusField, waitQueryField } from '../../protocol/queues/queue-fields.ts'
import type { Tagged } from '../../protocol/schema.ts'
import { queueFeaturesField } from '../../protocol/share-returns.ts'
import type { AcquiredRecord } from './acquired-records.ts'

export interface QueueStatus {
  readonly hasDeadLetterTopic: boolean
  readonly attempts: number
  readonly otherQueues: readonly string[]
}

export interface Subscription {
  readonly group: string
  readonly topics: readonly string[]
  /** The worker takes no job while its group is not a queue. */
  readonly needsQueue: boolean
}

const deadLetterKey = 'errors.deadletterqueue.topic.name'
const attemptsKey = 'share.delivery.count.limit'
export const missingQueuePauseMs: Millis = 500
const describeIntervalMs: Millis = 5_000
const missingReportIntervalMs: Millis = 10_000

/** Reports the findings of all checks of one worker. */
export class QueueWarnings {
  readonly subscription: Subscription
  private readonly clock: Clock
  private readonly warn: (error: OdradekError) => void
  private readonly reportedAt = new Map<string, Millis>()

  constructor(clock: Clock, subscription: Subscription, warn: (error: OdradekError) => void) {
    this.clock = clock
    this.subscription = subscription
    this.warn = warn
  }

  onStatus({ hasDeadLetterTopic, otherQueues }: QueueStatus): void {
    const { group, needsQueue } = this.subscription
    for (const name of otherQueues) {
      const text = `Group ${group} reads queue ${name}, whose attempts, dead letters and counts apply only to group ${name}.`
      this.report('QUEUE_GROUP_MISMATCH', `${text} Use client.work('${name}', handler).`)
    }
    if (needsQueue && !hasDeadLetterTopic) this.onMissing()
  }

  onMissing(): void {
    const { group } = this.subscription
    const text = `Queue ${group} does not exist, and the worker waits for it. Check the name, or run "odradek queue create ${group}".`
    this.report('QUEUE_NOT_FOUND', text, missingReportIntervalMs)
  }

  onUnverified(): void {
    const { group } = this.subscription
    const text = `Cannot verify that queue ${group} exists; without it, failed jobs are dropped. On Kafka,`
    this.report('QUEUE_UNVERIFIED', `${text} the check needs DESCRIBE_CONFIGS on group ${group}.`)
  }

  private report(code: string, text: string, intervalMs: Millis = Infinity): void {
    const now = this.clock.mono()
    if (now - (this.reportedAt.get(text) ?? -Infinity) < intervalMs) return
    this.reportedAt.set(text, now)
    this.warn(new OdradekError(code, text))
  }
}

/**
 * One broker's view of the queue. The best available source counts:
 * 1. The field QueueStatus of each response, which needs only READ.
 * 2. DescribeConfigs, on Kafka.
 * 3. If that is refused, the field QueueFeatures: a group that does not start at the earliest offset is not from `queue create`.
 */
export class QueueCheck {
  status: QueueStatus | null = null
  /** Null if the leader does not decide where a job waits. */
  waits: ReturnType<typeof leaderWaitsField.read> = null
  /** The worker needs a queue, and the broker has none. */
  isMissing = false
  private readonly view: ClusterView
  private readonly warnings: QueueWarnings
  private readonly subscription: Subscription
  private hasFetched = false
  private describeAt: Millis = -Infinity

  constructor(view: ClusterView, warnings: QueueWarnings) {
    this.view = view
    this.warnings = warnings
    this.subscription = warnings.subscription
  }

  /** Otherwise a fetch asks for no jobs. Before `queue create`, it would make the group start after the jobs that were sent so far. */
  get mayAcquire(): boolean {
    return !this.subscription.needsQueue || (!this.isMissing && (this.status !== null || this.hasFetched))
  }

  private isOwnTopic(topic: string): boolean {
    return topic === this.subscription.group
  }

  takesNotBefore(topic: string): boolean {
    return this.waits?.takesNotBefore === true && this.isOwnTopic(topic)
  }

  /** Otherwise the leader applies the limit of attempts only to the deliveries of this record. */
  countsCopiedAttempts(record: AcquiredRecord | null): boolean {
    return this.waits !== null && record?.isTransactional === true && this.isOwnTopic(record.topic)
  }

  /** `describe` must precede the next fetch. */
  isStale(now: Millis): boolean {
    return now >= this.describeAt && (this.subscription.needsQueue || this.hasFetched)
  }

  withQuery<Body extends object>(body: Body): Body {
    return { ...body, ...waitQueryField.write({}, queueQueryField.write(this.subscription, body)) }
  }

  /** Null asks any broker. */
  async describe(at: { readonly id: NodeId; readonly connection: string } | null): Promise<void> {
    const { view } = this
    const { group, topics } = this.subscription
    const configurationKeys = [deadLetterKey, attemptsKey]
    const body = {
      resources: [...new Set([group, ...topics])].map((name) => ({ ...wireResource({ type: 'group', name }), configurationKeys })),
    }
    const { results } = await (at === null
      ? view.toAny(clientApis.describeConfigs, body)
      : view.toLeader(at.id, [], clientApis.describeConfigs, body, { connection: at.connection }))
    const resultOf = (name: string) => results.find((it) => it.resourceName === name)
    const valueOf = (name: string, key: string) => resultOf(name)?.configs.find((it) => it.name === key)?.value
    const errorCode = resultOf(group)?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
    if (isRetriable(errorCode)) check(errorCode, `read the settings of group ${group}`)
    if (errorCode !== ErrorCode.NONE) {
      this.status = null
      this.describeAt = Infinity
      return
    }
    this.onStatus({
      hasDeadLetterTopic: Boolean(valueOf(group, deadLetterKey)),
      attempts: Number(valueOf(group, attemptsKey) ?? Infinity),
      otherQueues: topics.filter((it) => it !== group && Boolean(valueOf(it, deadLetterKey))),
    })
    if (!this.isMissing) this.describeAt = view.client.ports.clock.mono() + describeIntervalMs
  }

  onResponse(response: Tagged): void {
    const status = queueStatusField.read(response)
    if (status === null) return
    this.waits = leaderWaitsField.read(response)
    this.describeAt = Infinity
    this.onStatus(status)
  }

  onFetched(response: Tagged): void {
    this.hasFetched = true
    this.onResponse(response)
    if (this.status !== null || !this.subscription.needsQueue) return
    this.isMissing = queueFeaturesField.read(response)?.startsAtEarliest === false
    if (this.isMissing) this.warnings.onMissing()
    else this.warnings.onUnverified()
  }

  private onStatus(status: QueueStatus): void {
    this.status = status
    this.isMissing = this.subscription.needsQueue && !status.hasDeadLetterTopic
    this.warnings.onStatus(status)
  }
}
