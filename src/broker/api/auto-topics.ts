import type { Millis } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import type { RequestContext } from '../../server/handlers.ts'
import { OFFSETS_TOPIC } from '../internal-topics.ts'
import type { BrokerContext } from './context.ts'
import { forward } from './forwarding.ts'
import { creatableTopic } from './creatable-topic.ts'
import { isInternalTopic, isValidTopicName } from './topic-entries.ts'

/** Limits on auto-created topics per request and in flight. Topics beyond them are created when the client retries. */
const topicsPerRequestMax = 100
const topicsBeingMadeMax = 1000
const clusterMetadataTopic = '__cluster_metadata'
/** Every starting consumer triggers creation of the offsets topic, so retries and warnings after a failure are rate-limited. */
const offsetsTopicRetryMs: Millis = 250
const offsetsTopicComplaintMs: Millis = 30_000

/**
 * Auto-creates missing topics (DefaultAutoTopicCreationManager). It forwards a CreateTopics request with this broker's `num.partitions` and
 * `default.replication.factor`, or `offsets.topic.…` for `__consumer_offsets`. Each topic has at most one request in flight.
 */
export class TopicMaker {
  private readonly broker: BrokerContext
  private readonly beingMade = new Set<string>()
  private offsetsTopicRetryAt: Millis = -Infinity
  private complaint: { readonly text: string; readonly until: Millis } | null = null

  constructor(broker: BrokerContext) {
    this.broker = broker
  }

  /** Starts creating the topics and returns immediately. Skips invalid names, and internal topics other than `__consumer_offsets`. */
  make(names: readonly string[], context: RequestContext): void {
    const room = Math.min(topicsPerRequestMax, topicsBeingMadeMax - this.beingMade.size)
    const wanted = names.filter((name) => this.isMakeable(name)).slice(0, Math.max(0, room))
    if (wanted.length === 0) return
    for (const name of wanted) this.beingMade.add(name)
    this.create(wanted, context).then(
      () => this.forget(wanted),
      (error: unknown) => {
        this.forget(wanted)
        for (const name of wanted) this.complain(name, String(error))
      },
    )
  }

  private isMakeable(name: string): boolean {
    if (this.beingMade.has(name)) return false
    if (name === OFFSETS_TOPIC) return this.broker.clock.mono() >= this.offsetsTopicRetryAt
    return isValidTopicName(name) && !isInternalTopic(name) && name !== clusterMetadataTopic
  }

  private async create(names: readonly string[], context: RequestContext): Promise<void> {
    const { config } = this.broker
    const topics = names.map((name) => creatableTopic(name, config))
    const request = { topics, timeoutMs: config.requestTimeoutMs, validateOnly: false }
    const outcome = await forward(this.broker, apis.createTopics, request, { ...context, apiVersion: apis.createTopics.versionMax })
    if ('error' in outcome) throw new Error(errorName(outcome.error))
    for (const topic of outcome.response.topics) this.tell(topic.name, topic.errorCode, topic.errorMessage)
  }

  /** TOPIC_ALREADY_EXISTS is harmless: another broker created the topic first. */
  private tell(name: string, error: number, message: string | null): void {
    if (error === ErrorCode.NONE || error === ErrorCode.TOPIC_ALREADY_EXISTS) return
    const advice = name === OFFSETS_TOPIC && error === ErrorCode.INVALID_REPLICATION_FACTOR ? `; ${this.advice()}` : ''
    this.complain(name, `${errorName(error)}${message === null ? '' : ` (${message})`}${advice}`)
  }

  private advice(): string {
    const { offsetsTopicReplicationFactor } = this.broker.config
    return `consumer groups are unavailable until ${offsetsTopicReplicationFactor} brokers are running or offsets.topic.replication.factor is lowered`
  }

  private complain(name: string, why: string): void {
    const text = `${name}: ${why}`
    if (name === OFFSETS_TOPIC && this.holdsBack(text)) return
    this.broker.log.write('warn', 'auto-create-failed', `Auto topic creation failed for ${text}`)
  }

  private holdsBack(text: string): boolean {
    const now = this.broker.clock.mono()
    this.offsetsTopicRetryAt = now + offsetsTopicRetryMs
    if (this.complaint?.text === text && now < this.complaint.until) return true
    this.complaint = { text, until: now + offsetsTopicComplaintMs }
    return false
  }

  private forget(names: readonly string[]): void {
    for (const name of names) this.beingMade.delete(name)
  }
}
