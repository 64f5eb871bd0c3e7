import type { Millis } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import type { Message } from '../../protocol/schema.ts'
import type { RequestContext, RequestOf } from '../../server/handlers.ts'
import { OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import { forward, type ForwardingContext } from './forwarding.ts'
import { isInternalTopic, isValidTopicName } from './topic-entries.ts'

/** Limits on auto-created topics per request and in flight. Topics beyond them are created when the client retries. */
const topicsPerRequestMax = 100
const topicsInFlightMax = 1000
/** As a partition count or replication factor in CreateTopics, this selects the controller's default (KIP-464). */
const controllerDefault = -1
const clusterMetadataTopic = '__cluster_metadata'
/** Every starting client triggers creation of its coordinator's topic, so retries and warnings after a failure are rate-limited. */
const coordinatorTopicRetryMs: Millis = 250
const coordinatorTopicWarningIntervalMs: Millis = 30_000

/** For each coordinator's topic: the feature that needs it, and the key of its replication factor. */
const coordinatorTopics: ReadonlyMap<string, { readonly feature: string; readonly key: string }> = new Map([
  [OFFSETS_TOPIC, { feature: 'consumer groups', key: 'offsets.topic.replication.factor' }],
  [TRANSACTIONS_TOPIC, { feature: 'transactions', key: 'transaction.state.log.replication.factor' }],
  [SHARE_STATE_TOPIC, { feature: 'share groups', key: 'share.coordinator.state.topic.replication.factor' }],
])

/**
 * Auto-creates missing topics (DefaultAutoTopicCreationManager) by forwarding a CreateTopics request. Each topic has at most one request in
 * flight.
 */
export class AutoTopicCreator {
  private readonly broker: ForwardingContext
  private readonly inFlight = new Set<string>()
  /** The latest failure to create each coordinator's topic. */
  private readonly failures = new Map<string, { readonly retryAt: Millis; readonly warning: string; readonly warnedAt: Millis }>()

  constructor(broker: ForwardingContext) {
    this.broker = broker
  }

  /**
   * Starts creating the topics and returns immediately. Skips invalid names, and internal topics without a coordinator. The controller
   * authorizes the client of `context`, or this broker if it is null.
   */
  createMissing(names: readonly string[], context: RequestContext | null): void {
    const capacity = Math.min(topicsPerRequestMax, topicsInFlightMax - this.inFlight.size)
    const wanted = names.filter((name) => this.isCreatable(name)).slice(0, Math.max(0, capacity))
    if (wanted.length === 0) return
    for (const name of wanted) this.inFlight.add(name)
    this.create(wanted, context).then(
      () => this.forget(wanted),
      (error: unknown) => {
        this.forget(wanted)
        for (const name of wanted) this.warn(name, String(error))
      },
    )
  }

  private isCreatable(name: string): boolean {
    if (this.inFlight.has(name)) return false
    if (coordinatorTopics.has(name)) return this.broker.clock.mono() >= (this.failures.get(name)?.retryAt ?? -Infinity)
    return isValidTopicName(name) && !isInternalTopic(name) && name !== clusterMetadataTopic
  }

  private async create(names: readonly string[], context: RequestContext | null): Promise<void> {
    const { config } = this.broker
    const topics = names.map((name) => creatableTopic(name, config))
    const request = { topics, timeoutMs: config.requestTimeoutMs, validateOnly: false }
    const outcome =
      context === null
        ? { response: await this.createAsBroker(request) }
        : await forward(this.broker, apis.createTopics, request, { ...context, apiVersion: apis.createTopics.versionMax })
    if ('error' in outcome) throw new Error(errorName(outcome.error))
    for (const topic of outcome.response.topics) this.onResult(topic.name, topic.errorCode, topic.errorMessage)
  }

  private createAsBroker(request: RequestOf<'createTopics'>): Promise<Message<typeof apis.createTopics.response>> {
    return this.broker.controller.request(apis.createTopics, apis.createTopics.versionMax, request, {
      timeoutMs: request.timeoutMs,
      errorOf: (response) => response.topics[0]?.errorCode ?? ErrorCode.NONE,
    })
  }

  /** TOPIC_ALREADY_EXISTS is harmless: another broker created the topic first. */
  private onResult(name: string, error: number, message: string | null): void {
    if (error === ErrorCode.NONE || error === ErrorCode.TOPIC_ALREADY_EXISTS) return
    const advice = this.advice(name, error)
    this.warn(name, `${errorName(error)}${message === null ? '' : ` (${message})`}${advice}`)
  }

  private advice(name: string, error: number): string {
    const topic = coordinatorTopics.get(name)
    if (topic === undefined) return ''
    if (error === ErrorCode.TOPIC_AUTHORIZATION_FAILED) return "; add this broker's principal to super.users on the controllers"
    if (error !== ErrorCode.INVALID_REPLICATION_FACTOR) return ''
    const { replicationFactor } = creatableTopic(name, this.broker.config)
    return `; ${topic.feature} are unavailable until ${replicationFactor} brokers are running or ${topic.key} is lowered`
  }

  private warn(name: string, why: string): void {
    const text = `${name}: ${why}`
    if (coordinatorTopics.has(name) && this.throttleWarning(name, text)) return
    this.broker.log.write('warn', 'auto-create-failed', `Auto topic creation failed for ${text}`)
  }

  private throttleWarning(name: string, warning: string): boolean {
    const now = this.broker.clock.mono()
    const last = this.failures.get(name)
    const isRepeat = last?.warning === warning && now < last.warnedAt + coordinatorTopicWarningIntervalMs
    this.failures.set(name, { retryAt: now + coordinatorTopicRetryMs, warning, warnedAt: isRepeat ? last.warnedAt : now })
    return isRepeat
  }

  private forget(names: readonly string[]): void {
    for (const name of names) this.inFlight.delete(name)
  }
}

/** One topic of a CreateTopics request. */
interface CreatableTopic {
  readonly name: string
  readonly numPartitions: number
  readonly replicationFactor: number
  readonly assignments: readonly []
  readonly configs: readonly { readonly name: string; readonly value: string }[]
}

/**
 * The definition of an auto-created topic (DefaultAutoTopicCreationManager.creatableTopic). `__consumer_offsets` gets the configs of
 * GroupCoordinatorService.groupMetadataTopicConfigs, and `__transaction_state` those of TransactionCoordinator.transactionStateTopicConfigs.
 * Other topics get the defaults that this broker's file sets, or else the controller's.
 */
function creatableTopic(name: string, config: ServerConfig): CreatableTopic {
  if (name === TRANSACTIONS_TOPIC) return transactionsTopic(config)
  if (name === SHARE_STATE_TOPIC) return shareStateTopic(config)
  if (name !== OFFSETS_TOPIC) {
    const numPartitions = config.staticConfig.has('num.partitions') ? config.numPartitions : controllerDefault
    const replicationFactor = config.staticConfig.has('default.replication.factor') ? config.defaultReplicationFactor : controllerDefault
    return { name, numPartitions, replicationFactor, assignments: [], configs: [] }
  }
  return {
    name,
    numPartitions: config.offsetsTopicNumPartitions,
    replicationFactor: config.offsetsTopicReplicationFactor,
    assignments: [],
    configs: [
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'compression.type', value: 'producer' },
      { name: 'segment.bytes', value: String(config.offsetsTopicSegmentBytes) },
    ],
  }
}

/**
 * ShareCoordinatorService.shareGroupStateTopicConfigs. The coordinator prunes the topic, so it has no retention. Kafka leaves
 * `retention.bytes` to the broker's default, which would delete live snapshots.
 */
function shareStateTopic(config: ServerConfig): CreatableTopic {
  return {
    name: SHARE_STATE_TOPIC,
    numPartitions: config.shareCoordinatorStateTopicNumPartitions,
    replicationFactor: config.shareCoordinatorStateTopicReplicationFactor,
    assignments: [],
    configs: [
      { name: 'cleanup.policy', value: 'delete' },
      { name: 'compression.type', value: 'producer' },
      { name: 'min.insync.replicas', value: String(config.shareCoordinatorStateTopicMinIsr) },
      { name: 'retention.bytes', value: '-1' },
      { name: 'retention.ms', value: '-1' },
      { name: 'segment.bytes', value: String(config.shareCoordinatorStateTopicSegmentBytes) },
    ],
  }
}

function transactionsTopic(config: ServerConfig): CreatableTopic {
  return {
    name: TRANSACTIONS_TOPIC,
    numPartitions: config.transactionStateLogNumPartitions,
    replicationFactor: config.transactionStateLogReplicationFactor,
    assignments: [],
    configs: [
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'compression.type', value: 'uncompressed' },
      { name: 'min.insync.replicas', value: String(config.transactionStateLogMinIsr) },
      { name: 'segment.bytes', value: String(config.transactionStateLogSegmentBytes) },
      { name: 'unclean.leader.election.enable', value: 'false' },
    ],
  }
}
