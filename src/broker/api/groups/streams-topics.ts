// The topics of a streams group's topology: checks of their names, and creation of the internal ones (KIP-1071).
import { messageOf } from '../../../base/log-text.ts'
import type { Millis } from '../../../base/units.ts'
import type { InternalTopic } from '../../../coordinators/groups/streams/topology/configure.ts'
import { StatusCode, type StreamsStatus, type Subtopology } from '../../../coordinators/groups/streams/topology/topology.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import type { RequestContext } from '../../../network/server/handlers.ts'
import { isInternalTopic } from '../../../protocol/internal-topics.ts'
import { isValidTopicName } from '../../../protocol/topic-names.ts'
import type { HandlerContext } from '../context.ts'
import { forward } from '../../channels/forwarding.ts'

/** Topics beyond these limits are created on a later heartbeat. The controller rejects a request for more than 10,000 partitions. */
const topicsInFlightMax = 1000
const partitionsPerRequestMax = 5000
const failuresMax = 1000
const failuresInStatusMax = 3
/** Keeps an error message or a status well below the 32,767 bytes of a protocol string. */
const namesInMessageMax = 20
const nameLengthInMessageMax = 300
const reasonLengthMax = 1000
const controllerDefault = -1
const { rules } = apis.streamsGroupHeartbeat

/** Every topic that a topology reads or writes. */
export function topologyTopics({
  subtopologies,
}: {
  readonly subtopologies: readonly Pick<
    Subtopology,
    'sourceTopics' | 'repartitionSinkTopics' | 'repartitionSourceTopics' | 'stateChangelogTopics'
  >[]
}): string[] {
  const names = subtopologies.flatMap((each) => [
    ...each.sourceTopics,
    ...each.repartitionSinkTopics,
    ...[...each.repartitionSourceTopics, ...each.stateChangelogTopics].map(({ name }) => name),
  ])
  return [...new Set(names)]
}

/** The message for STREAMS_INVALID_TOPOLOGY, or null if a topology may use these topics. */
export function topicNamesProblem(names: readonly string[]): string | null {
  const prohibited = names.filter(isInternalTopic)
  if (prohibited.length > 0) return `Use of Kafka internal topics ${prohibited.join(',')} in a Kafka Streams topology is prohibited.`
  const invalid = names.filter((name) => !isValidTopicName(name))
  return invalid.length === 0 ? null : `Topic names ${listed(invalid, ',')} are not valid topic names.`
}

/**
 * Creates repartition and changelog topics as the member's principal. A heartbeat does not wait for the controller: a later one reports
 * the failure. A failed topic is retried after two heartbeat intervals, as in Kafka.
 */
export class StreamsTopicCreator {
  private readonly broker: HandlerContext
  private readonly inFlight = new Set<string>()
  /** Oldest first. */
  private readonly failures = new Map<string, { readonly reason: string; readonly retryAt: Millis }>()

  constructor(broker: HandlerContext) {
    this.broker = broker
  }

  /** Starts the creation, and returns `status` with the known failures added to its MISSING_INTERNAL_TOPICS entry. */
  create(
    topics: readonly InternalTopic[],
    status: readonly StreamsStatus[],
    context: RequestContext,
    heartbeatIntervalMs: Millis,
  ): StreamsStatus[] {
    const problem = topics.length === 0 ? null : (deniedTopics(topics, context) ?? this.start(topics, context, 2 * heartbeatIntervalMs))
    if (problem === null) return [...status]
    const statusCode = StatusCode.MISSING_INTERNAL_TOPICS
    if (!status.some((each) => each.statusCode === statusCode)) return [...status, { statusCode, statusDetail: problem }]
    return status.map((each) => (each.statusCode === statusCode ? { statusCode, statusDetail: `${each.statusDetail}; ${problem}` } : each))
  }

  /** Returns a description of the recent failures, or null. */
  private start(topics: readonly InternalTopic[], context: RequestContext, backoffMs: Millis): string | null {
    const now = this.broker.clock.mono()
    const failed: string[] = []
    const wanted: InternalTopic[] = []
    let partitions = 0
    for (const topic of topics) {
      const failure = this.failures.get(topic.name)
      if (failure !== undefined && now < failure.retryAt) failed.push(`${topic.name} (${failure.reason})`)
      else if (!this.inFlight.has(topic.name) && this.inFlight.size < topicsInFlightMax) {
        if (wanted.length > 0 && partitions + topic.partitions > partitionsPerRequestMax) continue
        partitions += topic.partitions
        wanted.push(topic)
        this.inFlight.add(topic.name)
      }
    }
    if (wanted.length > 0) void this.send(wanted, context, backoffMs)
    if (failed.length === 0) return null
    const more = failed.length > failuresInStatusMax ? ` and ${failed.length - failuresInStatusMax} more` : ''
    return `Creation failed: ${failed.slice(0, failuresInStatusMax).join(', ')}${more}.`
  }

  private async send(wanted: readonly InternalTopic[], context: RequestContext, backoffMs: Millis): Promise<void> {
    const topics = wanted.map(({ name, partitions, replicationFactor, topicConfigs }) => ({
      name,
      numPartitions: partitions,
      replicationFactor: replicationFactor === 0 ? controllerDefault : replicationFactor,
      assignments: [],
      configs: (topicConfigs ?? []).map(({ key, value }) => ({ name: key, value })),
    }))
    const request = { topics, timeoutMs: this.broker.config.requestTimeoutMs, validateOnly: false }
    try {
      const outcome = await forward(this.broker, apis.createTopics, request, { ...context, apiVersion: apis.createTopics.versionMax })
      if ('error' in outcome) throw new Error(errorName(outcome.error))
      for (const { name, errorCode, errorMessage } of outcome.response.topics) {
        if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) this.failures.delete(name)
        else this.onFailure(name, errorMessage ?? errorName(errorCode), backoffMs)
      }
    } catch (error) {
      for (const { name } of wanted) this.onFailure(name, messageOf(error), backoffMs)
    } finally {
      for (const { name } of wanted) this.inFlight.delete(name)
    }
  }

  private onFailure(name: string, message: string, backoffMs: Millis): void {
    const reason = message.slice(0, reasonLengthMax)
    if (this.failures.get(name)?.reason !== reason)
      this.broker.log.write('warn', 'auto-create-failed', `Auto topic creation failed for Streams internal topic ${name}: ${reason}`)
    this.failures.delete(name)
    this.failures.set(name, { reason, retryAt: this.broker.clock.mono() + backoffMs })
    const [oldest] = this.failures.keys()
    if (oldest !== undefined && this.failures.size > failuresMax) this.failures.delete(oldest)
  }
}

function deniedTopics(topics: readonly InternalTopic[], context: RequestContext): string | null {
  const access = accessOf(context)
  if (access.has(rules.createAny)) return null
  const denied = topics.map(({ name }) => name).filter((name) => !access.authorize(rules.create, name))
  return denied.length === 0 ? null : `Unauthorized to CREATE on topics ${listed(denied, ', ')}.`
}

function listed(names: readonly string[], separator: string): string {
  const shown = names.slice(0, namesInMessageMax).map((name) => name.slice(0, nameLengthInMessageMax))
  return shown.join(separator) + (names.length > shown.length ? ` and ${names.length - shown.length} more` : '')
}
