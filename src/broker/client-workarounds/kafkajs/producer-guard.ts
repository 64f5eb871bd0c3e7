import { brokerFamilies } from '../../../base/metrics/families/broker.ts'
import type { MetricWriter } from '../../../base/metrics/writer.ts'
import type { Millis } from '../../../base/units.ts'
import { usesTls } from '../../../config/tls-configs.ts'
import {
  type Handler,
  type HandlerRequest,
  noResponse,
  type RequestContext,
  type ResponseDraftOf,
} from '../../../network/server/handlers.ts'
import { kafkajsProducersField } from '../../../protocol/health-fields.ts'
import type { BrokerHandlers, ClientWorkaround, WorkaroundContext } from '../client-workaround.ts'
import { type KafkajsConnection, KafkajsConnections } from './kafkajs-connections.ts'
import type { kafkajsVersions } from './recognition.ts'
import { withLeaderAliases } from './leader-aliases.ts'
import { LeaderChanges } from './leader-changes.ts'

/** kafkajs's default `metadataMaxAge`. After this time, every producer knows of a leader change. */
const metadataAgeMsMax: Millis = 300_000
/** A call can fail this long after a leader change: kafkajs's request timeout, and its retries. */
const failingCallMsMax: Millis = 45_000
/** A connection that has carried only empty Produce requests for this long is closed. */
const abandonedMs: Millis = 1_000
const transactionKeyType = 1
const reportedProducersMax = 100
const reportedClientIdLengthMax = 200

/**
 * For kafkajs 2.2.4, whose `send()` can resolve with records missing (decision 0114). A retry partitions and routes all records
 * again, but skips each broker object that has acknowledged a part of the call.
 *
 * For some minutes after a leader change, Metadata names the leaders by aliases, so that a retry sends all records again. That also
 * duplicates calls that kafkajs would have retried correctly, so the aliases are opt-in. Without them, this class only observes
 * requests, to name the producers to `odradek doctor`.
 */
export class KafkajsProducerGuard implements ClientWorkaround {
  private readonly context: WorkaroundContext
  private readonly connections = new KafkajsConnections()
  private readonly changes: LeaderChanges
  private aliasResponses = 0

  constructor(context: WorkaroundContext) {
    this.context = context
    this.changes = new LeaderChanges(context)
  }

  start(): void {
    if (this.context.config.kafkajsProducerGuardEnable) this.context.view.subscribe((changes) => this.changes.onMetadata(changes))
  }

  wrap(handlers: BrokerHandlers): Partial<BrokerHandlers> {
    const observing: Partial<BrokerHandlers> = {
      apiVersions: this.observed('apiVersions', handlers.apiVersions, () => false),
      findCoordinator: this.observed('findCoordinator', handlers.findCoordinator, (it) => it.keyType === transactionKeyType),
      initProducerId: this.observed('initProducerId', handlers.initProducerId, () => true),
      addPartitionsToTxn: this.observed('addPartitionsToTxn', handlers.addPartitionsToTxn, () => true),
      txnOffsetCommit: this.observed('txnOffsetCommit', handlers.txnOffsetCommit, () => true),
      metadata: this.observed('metadata', handlers.metadata, () => false),
      produce: (request, context) => {
        this.connections.observeProduce(request, context)
        return handlers.produce(request, context)
      },
      describeLogDirs: (request, context) =>
        kafkajsProducersField.read(request) === null ? handlers.describeLogDirs(request, context) : this.report(),
    }
    if (!this.context.config.kafkajsProducerGuardEnable) return observing
    return { ...observing, produce: this.guardProduce(handlers.produce), metadata: this.guardMetadata(handlers.metadata) }
  }

  collectMetrics(writer: MetricWriter): void {
    writer.add(brokerFamilies.kafkajsRefusals, 0)
    writer.add(brokerFamilies.kafkajsAliasResponses, this.aliasResponses)
  }

  private observed<Name extends keyof typeof kafkajsVersions>(
    api: Name,
    handler: Handler<Name>,
    isFromProducer: (request: HandlerRequest<Name>) => boolean,
  ): Handler<Name> {
    return (request, context) => {
      const connection = this.connections.observe(api, context)
      if (connection?.role === 'unknown' && isFromProducer(request)) connection.role = 'producer'
      return handler(request, context)
    }
  }

  private guardProduce(produce: Handler<'produce'>): Handler<'produce'> {
    return (request, context) => {
      const connection = this.connections.observeProduce(request, context)
      if (connection !== null && request.topicData.length === 0) this.onEmptyProduce(connection, context)
      return produce(request, context)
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

  private guardMetadata(metadata: Handler<'metadata'>): Handler<'metadata'> {
    const { view, config } = this.context
    const withAliases: Handler<'metadata'> = async (request, context) => {
      const response = await metadata(request, context)
      if (response === noResponse || !this.needsAliases(response)) return response
      this.aliasResponses += 1
      const brokerIds = Array.from(view.image.brokers.all(), (it) => it.id).toSorted((a, b) => a - b)
      const isTls = config.listeners.some((it) => it.name === context.connection.listenerName && usesTls(it.protocol))
      return withLeaderAliases(response, { brokerIds, isTls })
    }
    // A connection that has carried only Metadata may be a consumer's, and new node ids can make a consumer hang in `disconnect()`.
    return (request, context) =>
      this.connections.observe('metadata', context)?.role === 'producer' ? withAliases(request, context) : metadata(request, context)
  }

  /** Whether a call to these topics can span brokers, and may have been routed before a leader change. */
  private needsAliases({ topics }: ResponseDraftOf<'metadata'>): boolean {
    const since = this.context.ports.clock.mono() - metadataAgeMsMax - failingCallMsMax
    const canSplitCall = topics.length > 1 || topics.some((it) => it.partitions.length > 1)
    return canSplitCall && topics.some(({ name }) => this.changes.changedAt(name ?? '') > since)
  }

  private report(): ResponseDraftOf<'describeLogDirs'> {
    const clients = this.connections.unwrappedProducers().slice(0, reportedProducersMax)
    const producers = clients.map(({ clientId, host }) => ({ clientId: clientId.slice(0, reportedClientIdLengthMax), host }))
    return { results: [], ...kafkajsProducersField.write({ producers }) }
  }
}
