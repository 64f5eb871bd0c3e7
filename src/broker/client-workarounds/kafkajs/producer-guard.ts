import { brokerFamilies } from '../../../base/metrics/families/broker.ts'
import type { MetricWriter } from '../../../base/metrics/writer.ts'
import { sleep } from '../../../base/time-slices.ts'
import type { Millis } from '../../../base/units.ts'
import { usesTls } from '../../../config/tls-configs.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import { deniedResponse } from '../../../network/server/authorization/denials.ts'
import {
  type Handler,
  type HandlerRequest,
  noResponse,
  type RequestContext,
  type ResponseDraftOf,
} from '../../../network/server/handlers.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { kafkajsProducersField } from '../../../protocol/health-fields.ts'
import { isSafeProducerTimeout } from '../../../protocol/safe-producer-mark.ts'
import type { BrokerHandlers, ClientWorkaround, WorkaroundContext } from '../client-workaround.ts'
import {
  type KafkajsClient,
  type KafkajsConnection,
  KafkajsConnections,
  type kafkajsVersions,
  mayBeProducer,
} from './kafkajs-connections.ts'
import { type AliasOptions, withLeaderAliases } from './leader-aliases.ts'
import { LeaderChanges } from './leader-changes.ts'
import type { ProduceContext } from '../../api/produce/stored-copies.ts'

/** kafkajs's default `metadataMaxAge`. After this time, every producer knows of a leader change. */
const metadataAgeMsMax: Millis = 300_000
/** Covers the calls that were routed together. It is shorter than kafkajs's first retry delay, which is at least 240 ms. */
const refusalMs: Millis = 150
/** A call can fail this long after a leader change: kafkajs's request timeout, and its retries. */
const failingCallMsMax: Millis = 45_000
const generationMs: Millis = 100
/** The earlier generations that stay listed, because other calls may still be connecting to them. */
const generationsKept = 10
/** Lets this broker read the end of its own connections to a leader that has just died. */
const noticeMs: Millis = 10
/** A client cannot connect to its aliases if it writes nothing, but asks this often and for this long although the leaders have settled. */
const unreachable = { settledMs: 2_000, requests: 3, forMs: 1_500 } as const
/** A connection that has carried only empty Produce requests for this long is closed. */
const abandonedMs: Millis = 1_000
const reportedProducersMax = 100
const reportedClientIdLengthMax = 200

/**
 * For kafkajs 2.2.4, whose `send()` can resolve with records missing (decision 0114). A retry partitions and routes all records
 * again, but skips each broker object that has acknowledged a part of the call.
 *
 *  1. After a leader change, every broker refuses the next call to that topic. Nothing is acknowledged, so the retry stores each record once.
 *  2. A call in flight may be acknowledged in part. Metadata therefore names the leaders by aliases that the call has not used, and the
 *     retry sends all records again.
 *  3. A batch that repeats sequence numbers is a duplicate only if it repeats the records too.
 */
export class KafkajsProducerGuard implements ClientWorkaround {
  private readonly context: WorkaroundContext
  private readonly connections = new KafkajsConnections()
  private readonly changes: LeaderChanges
  private refusals = 0
  private aliasResponses = 0

  constructor(context: WorkaroundContext) {
    this.context = context
    this.changes = new LeaderChanges(context)
  }

  start(): void {
    this.context.view.subscribe((changes) => this.changes.onMetadata(changes))
  }

  wrap(handlers: BrokerHandlers): Partial<BrokerHandlers> {
    const asProducer = (connection: KafkajsConnection): void => {
      if (connection.role === 'unknown') connection.role = 'producer'
    }
    const asUnaffected = (connection: KafkajsConnection): void => void (connection.role = 'unaffected')
    return {
      apiVersions: this.observed('apiVersions', handlers.apiVersions, (it) => (it.bootstrappedAt = this.context.ports.clock.mono())),
      initProducerId: this.observed('initProducerId', handlers.initProducerId, asProducer),
      addPartitionsToTxn: this.observed('addPartitionsToTxn', handlers.addPartitionsToTxn, asProducer),
      listOffsets: this.observed('listOffsets', handlers.listOffsets, asUnaffected),
      joinGroup: this.observed('joinGroup', handlers.joinGroup, asUnaffected),
      fetch: this.observed('fetch', handlers.fetch, (it, { topics }) => (it.fetchedTopic = topics[0]?.topic ?? null)),
      produce: this.guardProduce(handlers.produce),
      metadata: this.guardMetadata(handlers.metadata),
      describeLogDirs: (request, context) =>
        kafkajsProducersField.read(request) === null ? handlers.describeLogDirs(request, context) : this.report(),
    }
  }

  collectMetrics(writer: MetricWriter): void {
    writer.add(brokerFamilies.kafkajsRefusals, this.refusals)
    writer.add(brokerFamilies.kafkajsAliasResponses, this.aliasResponses)
  }

  private observed<Name extends keyof typeof kafkajsVersions>(
    api: Name,
    handler: Handler<Name>,
    onRequest: (connection: KafkajsConnection, request: HandlerRequest<Name>) => void,
  ): Handler<Name> {
    return (request, context) => {
      const connection = this.connections.observe(api, context)
      if (connection !== null) onRequest(connection, request)
      return handler(request, context)
    }
  }

  private guardProduce(produce: Handler<'produce'>): Handler<'produce'> {
    return (request, context) => {
      const connection = this.connections.observeProduce(request, context)
      if (connection !== null && request.topicData.length === 0) this.onEmptyProduce(connection, context)
      if (connection === null || request.acks === 0) return produce(request, context)
      connection.client.unusedAliases = null
      connection.role = isSafeProducerTimeout(request.timeoutMs) ? 'unaffected' : 'producer'
      if (connection.role === 'unaffected') return produce(request, context)
      const reusing: ProduceContext = { ...context, reusesSequences: true }
      if (!this.maybeRefuse(connection, request, context)) return produce(request, reusing)
      this.refusals += 1
      const refusal = { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, errorMessage: null }
      return deniedResponse('produce', context.apiVersion, request, refusal) as ResponseDraftOf<'produce'>
    }
  }

  /**
   * A retry reconnects to the expired aliases of its earlier attempts, and sends them empty requests. `disconnect()` of kafkajs misses
   * these sockets, so they would keep its process alive.
   */
  private onEmptyProduce({ requests }: KafkajsConnection, { connection: socket }: RequestContext): void {
    requests.empty += 1
    if (requests.all > 1) return
    const timer = this.context.ports.clock.after(abandonedMs, () => {
      if (requests.all === requests.empty) socket.disconnect()
    })
    socket.onClose(() => timer.cancel())
  }

  /** Returns true if the request may have been routed before a leader change. */
  private maybeRefuse(connection: KafkajsConnection, { topicData }: HandlerRequest<'produce'>, context: RequestContext): boolean {
    const now = this.context.ports.clock.mono()
    connection.checkedAt ??= now
    const since = Math.max(connection.checkedAt, now - metadataAgeMsMax)
    const changed = topicData.filter(
      ({ name }) => this.changes.changedAt(name) > since && accessOf(context).has(apis.produce.rules.topic, name),
    )
    if (canSplitCall(this.imagesOf(changed))) {
      connection.checkedAt = now
      connection.refusedUntil = now + refusalMs
    }
    return now < connection.refusedUntil
  }

  private guardMetadata(metadata: Handler<'metadata'>): Handler<'metadata'> {
    const { view, config } = this.context
    return (request, context) => {
      const connection = this.connections.observe('metadata', context)
      if (connection === null || !mayBeProducer(connection, request)) return metadata(request, context)
      return this.nextGenerations(connection, this.imagesOf(request.topics ?? [])).then(async (generations) => {
        const response = await metadata(request, context)
        if (response === noResponse || generations === null) return response
        this.aliasResponses += 1
        const brokerIds = Array.from(view.image.brokers.all(), (it) => it.id).toSorted((a, b) => a - b)
        const isTls = config.listeners.some((it) => it.name === context.connection.listenerName && usesTls(it.protocol))
        return withLeaderAliases(response, { brokerIds, generations, isTls })
      })
    }
  }

  /** Null if the client needs no aliases. Any broker may get the next request, so a generation depends only on what all brokers know. */
  private async nextGenerations(connection: KafkajsConnection, topics: readonly TopicImage[]): Promise<AliasOptions['generations'] | null> {
    const { clock } = this.context.ports
    if (!canSplitCall(topics)) return null
    if (connection.role === 'producer') await sleep(clock, noticeMs)
    const unsettledAt = this.changes.unsettledAt(topics)
    const now = clock.mono()
    const isClientNewer = connection.bootstrappedAt !== null && connection.bootstrappedAt > unsettledAt
    if (isClientNewer || now - unsettledAt > metadataAgeMsMax + failingCallMsMax) return null
    if (!offerAliases(connection.client, unsettledAt, now)) return null
    // Only a producer that has been idle can still fail. One generation for each set of leaders spares the others new connections.
    if (now - unsettledAt > failingCallMsMax) return [leaderEpochSum(topics)]
    // The response waits until its generation begins, so a later request gets a later one.
    const wall = clock.wall()
    const generation = Math.floor(wall / generationMs) + 1
    await sleep(clock, generation * generationMs - wall + 1)
    return [generation, ...Array.from({ length: generationsKept }, (_, age) => generation - age - 1)]
  }

  private imagesOf(topics: readonly { readonly name: string | null }[]): readonly TopicImage[] {
    return [...new Set(topics.flatMap(({ name }) => this.context.view.image.topics.byName(name ?? '') ?? []))]
  }

  private report(): ResponseDraftOf<'describeLogDirs'> {
    const clients = this.connections.unwrappedProducers().slice(0, reportedProducersMax)
    const producers = clients.map(({ clientId, host }) => ({ clientId: clientId.slice(0, reportedClientIdLengthMax), host }))
    return { results: [], ...kafkajsProducersField.write({ producers }) }
  }
}

function canSplitCall(topics: readonly TopicImage[]): boolean {
  return topics.length > 1 || topics.some((it) => it.partitions.length > 1)
}

function leaderEpochSum(topics: readonly TopicImage[]): number {
  return topics.flatMap((it) => it.partitions).reduce((sum, it) => sum + (it?.leaderEpoch ?? 0), 0)
}

/** Counts one offer. Returns false if the client seems unable to connect to aliases, as on a machine without IPv6 sockets. */
function offerAliases(client: KafkajsClient, unsettledAt: Millis, now: Millis): boolean {
  if (now - unsettledAt < unreachable.settledMs) return true
  if (client.unusedAliases === null || client.unusedAliases.since < unsettledAt) client.unusedAliases = { since: now, count: 0 }
  client.unusedAliases.count += 1
  return client.unusedAliases.count < unreachable.requests || now - client.unusedAliases.since < unreachable.forMs
}
