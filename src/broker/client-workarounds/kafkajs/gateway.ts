import { brokerFamilies } from '../../../base/metrics/families/broker.ts'
import type { MetricWriter } from '../../../base/metrics/writer.ts'
import type { NodeId } from '../../../base/units.ts'
import { hasClusterAction } from '../../../network/server/authorization/access.ts'
import { type Handler, mapResponse, type ResponseDraftOf, wrapEach } from '../../../network/server/handlers.ts'
import { kafkajsProducersField } from '../../../protocol/health-fields.ts'
import { isKafkajsGatewayClientId } from '../../../protocol/senders.ts'
import type { BrokerHandlers, ClientWorkaround, WorkaroundContext } from '../client-workaround.ts'
import { ConsumerConnections } from './consumer-connections.ts'
import { GatewayClients } from './gateway-clients.ts'
import { gatewayView, hasErrors, leadersOf } from './gateway-view.ts'
import { KafkajsConnections } from './kafkajs-connections.ts'
import { hasProducerId, ProduceForwarder, refuseProduce } from './produce-forwarder.ts'

const reportedProducersMax = 100
const reportedClientIdLengthMax = 200

/**
 * For kafkajs 2.2.4, whose `send()` can resolve with records missing (decision 0114). A retry partitions and routes all records again, but
 * skips each broker that has acknowledged a part of the call.
 *
 * A producer without idempotence therefore never learns of two leaders. The broker that responds to its Metadata request names itself, and
 * forwards the batches. An attempt is then one request, which kafkajs either completes or repeats as a whole.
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
      const mayBeProducer = this.clients.mayBePlainProducer(request, connection, context.connection)
      return mapResponse(next(request, context), (response: ResponseDraftOf<'metadata'>) => {
        if (hasErrors(response)) return response
        const leaders = leadersOf(response)
        // A producer keeps its gateway, because a change of route can reorder its concurrent calls.
        if (!mayBeProducer || !this.forwarder.isAvailable || (leaders.size <= 1 && connection.view !== 'gateway')) {
          connection.view = 'real'
          return response
        }
        this.clients.onGatewayNamed(request, connection, context.connection)
        connection.view = 'gateway'
        return gatewayView(response, this.chooseGateway(response, leaders))
      })
    }
  }

  /** This broker, unless it is fenced, and so not listed, or cannot reach one of the leaders. */
  private chooseGateway({ brokers }: ResponseDraftOf<'metadata'>, leaders: ReadonlySet<NodeId>): NodeId {
    const { config, links } = this.context
    if (!brokers.some((it) => it.nodeId === config.nodeId)) return Math.min(...leaders)
    return links.unreachable.find((it) => leaders.has(it.id))?.id ?? config.nodeId
  }

  private produce(next: Handler<'produce'>): Handler<'produce'> {
    return (request, context) => {
      if (isKafkajsGatewayClientId(context.clientId)) {
        // Two gateways whose memory is full of requests for each other must not wait for each other.
        if (hasClusterAction(context)) context.connection.exemptFromBudget()
        return next(request, context)
      }
      const connection = this.connections.observeProduce(request, context)
      if (connection === null) return next(request, context)
      const mayHaveGateway = connection.view === 'gateway' || !connection.hasWritten
      const firstBatch = request.topicData[0]?.partitionData[0]
      // kafkajs drops a call's records from the request if a Metadata response has just renumbered the broker.
      if (firstBatch === undefined)
        return request.acks !== 0 && (connection.role === 'plain' || connection.view === 'gateway')
          ? refuseProduce(request)
          : next(request, context)
      if (!connection.hasWritten)
        this.clients.onFirstProduce(
          connection,
          request.topicData.map((it) => it.name),
        )
      const isRemote = this.forwarder.hasRemoteBatch(request, context)
      const isIdempotent = isRemote && hasProducerId(firstBatch)
      // An idempotent producer's new connection can look like a plain one's. Storing a part of its request could duplicate records.
      if (isIdempotent && mayHaveGateway) return refuseProduce(request)
      connection.hasWritten = true
      return isRemote && !isIdempotent ? this.forwarder.produce(request, context, next) : next(request, context)
    }
  }

  private report(): ResponseDraftOf<'describeLogDirs'> {
    const clients = this.connections.unprotectedProducers().slice(0, reportedProducersMax)
    const producers = clients.map(({ clientId, host }) => ({ clientId: clientId.slice(0, reportedClientIdLengthMax), host }))
    return { results: [], ...kafkajsProducersField.write({ producers }) }
  }
}
