import { brokerFamilies } from '../../../base/metrics/families/broker.ts'
import type { MetricWriter } from '../../../base/metrics/writer.ts'
import type { NodeId } from '../../../base/units.ts'
import { hasClusterAction } from '../../../network/server/authorization/access.ts'
import { type Handler, mapResponse, type RequestOf, type ResponseDraftOf, wrapEach } from '../../../network/server/handlers.ts'
import { kafkajsProducersField } from '../../../protocol/health-fields.ts'
import { isKafkajsGatewayClientId } from '../../../protocol/senders.ts'
import type { BrokerHandlers, ClientWorkaround, WorkaroundContext } from '../client-workaround.ts'
import { ConsumerConnections } from './consumer-connections.ts'
import { chooseGateway } from './gateway-choice.ts'
import { GatewayClients } from './gateway-clients.ts'
import { aliasOf, gatewayView, hasErrors, leadersOf } from './gateway-view.ts'
import { type KafkajsConnection, KafkajsConnections, mayBePlainProducer } from './kafkajs-connections.ts'
import { hasProducerId, ProduceForwarder, refuseProduce } from './produce-forwarder.ts'

const reportedProducersMax = 100
const reportedClientIdLengthMax = 200

/**
 * For kafkajs 2.2.4, whose `send()` can resolve with records missing (decision 0114). A retry partitions and routes all records again, but
 * skips each broker that has acknowledged a part of the call.
 *
 * A producer without idempotence therefore never learns of two leaders. The broker that responds to its Metadata request names itself, and
 * forwards the batches. An attempt is then one request, which kafkajs either completes or repeats as a whole.
 *
 * A consumer's first Metadata request equals a producer's. kafkajs looks a coordinator's id up in its metadata, and asks again if the id is
 * missing. So a client that is starting gets an alias for every broker but this one, and for this one as a coordinator. This broker
 * keeps its id in Metadata, because kafkajs mishandles the requests to its bootstrap broker while that is renumbered.
 */
export class KafkajsGateway implements ClientWorkaround {
  private readonly context: WorkaroundContext
  private readonly connections = new KafkajsConnections()
  private readonly consumers: ConsumerConnections
  private readonly clients: GatewayClients
  private readonly forwarder: ProduceForwarder

  constructor(context: WorkaroundContext) {
    this.context = context
    this.consumers = new ConsumerConnections(context.ports.clock, context.connections, this.connections)
    this.clients = new GatewayClients(context.ports.clock, this.connections, this.consumers)
    this.forwarder = new ProduceForwarder(context)
  }

  start(): void {
    this.consumers.keepOpen(this.context.config.connectionsMaxIdleMs)
  }

  stop(): void {
    this.consumers.stop()
    this.forwarder.stop()
  }

  wrap(handlers: BrokerHandlers): Partial<BrokerHandlers> {
    const observed = wrapEach(handlers, (api, next) => (request, context) => {
      this.connections.observe(api, context)
      return next(request, context)
    })
    return {
      ...observed,
      metadata: this.metadata(handlers.metadata),
      produce: this.produce(handlers.produce),
      findCoordinator: this.findCoordinator(handlers.findCoordinator),
      fetch: (request, context) => {
        const connection = this.connections.observe('fetch', context)
        if (connection !== null) connection.fetchedTopic = request.topics[0]?.topic ?? null
        return handlers.fetch(request, context)
      },
      describeLogDirs: (request, context) =>
        kafkajsProducersField.read(request) === null ? handlers.describeLogDirs(request, context) : this.report(),
    }
  }

  collectMetrics(writer: MetricWriter): void {
    writer.add(brokerFamilies.kafkajsRefusals, 0)
    writer.add(brokerFamilies.kafkajsForwardedBytes, this.forwarder.forwardedBytes)
  }

  private metadata(next: Handler<'metadata'>): Handler<'metadata'> {
    return (request, context) => {
      const connection = this.connections.observe('metadata', context)
      if (connection === null) return next(request, context)
      this.clients.classify(request, connection, context.connection)
      return mapResponse(next(request, context), (response: ResponseDraftOf<'metadata'>) => {
        if (hasErrors(response)) return response
        if ((request.topics ?? []).length === 0) return this.forAllTopics(response, connection)
        const leaders = leadersOf(response)
        // A producer keeps its gateway, because a change of route can reorder its concurrent calls.
        const needsGateway = leaders.length > 1 || connection.view === 'gateway'
        connection.view = needsGateway && mayBePlainProducer(connection) && this.forwarder.isAvailable ? 'gateway' : 'real'
        return connection.view === 'real' ? response : this.withGateway(request, response, leaders, connection)
      })
    }
  }

  /**
   * kafkajs asks again before it writes to a topic, so the leaders do not matter. An idempotent producer and a subscription by pattern begin
   * like this, and so does a plain producer with an empty batch. Only this broker is listed, so that it gets the request that tells them apart.
   */
  private forAllTopics(response: ResponseDraftOf<'metadata'>, connection: KafkajsConnection): ResponseDraftOf<'metadata'> {
    const self = this.context.config.nodeId
    const brokers = response.brokers.filter((it) => it.nodeId === self)
    const isStarting = connection.isBootstrap && connection.role === 'unknown'
    return isStarting && brokers.length > 0 ? { ...response, brokers, controllerId: self } : response
  }

  private withGateway(
    request: RequestOf<'metadata'>,
    response: ResponseDraftOf<'metadata'>,
    leaders: readonly NodeId[],
    connection: KafkajsConnection,
  ): ResponseDraftOf<'metadata'> {
    const { config, links } = this.context
    const isStarting = connection.isBootstrap && connection.role === 'unknown'
    const choice = chooseGateway({
      self: config.nodeId,
      unfenced: response.brokers.map((it) => it.nodeId),
      leaders,
      unreachable: links.unreachable.map((it) => it.id),
      isStarting,
      isRepeated: this.clients.onGatewayRequest(request, connection),
    })
    return gatewayView(response, choice, (id: NodeId) => (isStarting && id !== config.nodeId ? aliasOf(id) : id))
  }

  private findCoordinator(next: Handler<'findCoordinator'>): Handler<'findCoordinator'> {
    return (request, context) => {
      const connection = this.connections.observe('findCoordinator', context)
      if (connection?.view !== 'gateway' || !connection.isBootstrap) return next(request, context)
      const self = this.context.config.nodeId
      return mapResponse(next(request, context), (response: ResponseDraftOf<'findCoordinator'>) =>
        response.nodeId === self ? { ...response, nodeId: aliasOf(self) } : response,
      )
    }
  }

  private produce(next: Handler<'produce'>): Handler<'produce'> {
    return (request, context) => {
      if (isKafkajsGatewayClientId(context.clientId)) {
        // Two gateways whose memory is full of requests for each other must not wait for each other.
        if (hasClusterAction(context)) context.connection.exemptFromBudget()
        this.clients.onPlainProduce(request.topicData)
        return next(request, context)
      }
      const connection = this.connections.observeProduce(request, context)
      if (connection === null) return next(request, context)
      const firstBatch = request.topicData[0]?.partitionData[0]
      // kafkajs drops a call's records from the request if a Metadata response has just replaced the gateway.
      if (firstBatch === undefined)
        return request.acks !== 0 && connection.role !== 'other' ? refuseProduce(request) : next(request, context)
      this.clients.onProduce(connection, request.topicData)
      if (!this.forwarder.hasRemoteBatch(request, context)) return next(request, context)
      // An idempotent producer's new connection can look like a plain one's. Storing a part of its request could duplicate records.
      return hasProducerId(firstBatch) ? refuseProduce(request) : this.forwarder.produce(request, context, next)
    }
  }

  private report(): ResponseDraftOf<'describeLogDirs'> {
    const clients = this.connections.unprotectedProducers().slice(0, reportedProducersMax)
    const producers = clients.map(({ clientId, host }) => ({ clientId: clientId.slice(0, reportedClientIdLengthMax), host }))
    return { results: [], ...kafkajsProducersField.write({ producers }) }
  }
}
