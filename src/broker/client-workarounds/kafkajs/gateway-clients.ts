// Decides which Metadata requests come from a plain kafkajs producer. A producer that gets the real leaders can lose records, and another
// client that gets a gateway has to ask again. So a connection counts as a producer's unless there is evidence against that.
import { BoundedCache } from '../../../base/bounded-cache.ts'
import type { Clock } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { ConnectionContext, RequestOf } from '../../../network/server/handlers.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import type { ConsumerConnections } from './consumer-connections.ts'
import { type KafkajsConnection, type KafkajsConnections, keyOfClient } from './kafkajs-connections.ts'

/** A gateway that a connection of unknown role has received, and to which its client has not written. */
interface UnusedGateway {
  readonly socketId: number
  /** The checksum of the request's topics. */
  readonly topics: number
  abandonedAt: Millis
}

const rememberedClientsMax = 10_000
/** A consumer restarts after its first retry time, 300 ms by default. */
const restartMsMax: Millis = 3_000
/** Below kafkajs's first retry time, which is at least 240 ms by default. */
const disconnectAfterMs: Millis = 150

export class GatewayClients {
  private readonly clock: Clock
  private readonly connections: KafkajsConnections
  private readonly consumers: ConsumerConnections
  private readonly unusedGateways = new BoundedCache<string, UnusedGateway>(rememberedClientsMax)
  /** The checksum of the topics for which each connection of unknown role last got a gateway. */
  private readonly topicsAsked = new WeakMap<KafkajsConnection, number>()
  /** By client and topic. */
  private readonly producersWithoutGateway = new BoundedCache<string, true>(rememberedClientsMax)

  constructor(clock: Clock, connections: KafkajsConnections, consumers: ConsumerConnections) {
    this.clock = clock
    this.connections = connections
    this.consumers = consumers
  }

  mayBePlainProducer(request: RequestOf<'metadata'>, connection: KafkajsConnection, socket: ConnectionContext): boolean {
    const topics = topicsOf(request)
    connection.forbidsTopicCreation = !request.allowAutoTopicCreation
    if (connection.role !== 'unknown') return connection.role === 'plain'
    // The admin client forbids the creation of topics. Idempotent producers and subscriptions by pattern begin by asking for all topics.
    if (!request.allowAutoTopicCreation || topics.length === 0 || this.isKnownAsOtherClient(connection, socket, topics))
      connection.role = 'other'
    return connection.role === 'unknown'
  }

  onGatewayNamed(request: RequestOf<'metadata'>, connection: KafkajsConnection, socket: ConnectionContext): void {
    if (connection.role !== 'unknown') return
    const topics = checksumOf(topicsOf(request))
    if (this.topicsAsked.get(connection) === topics) return this.disconnectUnlessUsed(connection, socket)
    this.topicsAsked.set(connection, topics)
    this.unusedGateways.set(keyOfClient(connection), { socketId: socket.id, topics, abandonedAt: -Infinity })
    if (connection.view === 'gateway') return
    socket.onClose(() => {
      const latest = this.unusedGateways.get(keyOfClient(connection))
      if (latest?.socketId === socket.id && socket.wasLost) latest.abandonedAt = this.clock.mono()
    })
  }

  onFirstProduce(connection: KafkajsConnection, topics: readonly string[]): void {
    const client = keyOfClient(connection)
    this.unusedGateways.delete(client)
    for (const topic of topics) {
      if (connection.role === 'plain') this.producersWithoutGateway.delete(`${client} ${topic}`)
      else this.producersWithoutGateway.set(`${client} ${topic}`, true)
    }
  }

  private isKnownAsOtherClient(connection: KafkajsConnection, socket: ConnectionContext, topics: readonly string[]): boolean {
    // A client that has just started is unrelated to any earlier connection.
    if (connection.isBootstrap) return connection.view === 'real' && this.consumers.isMainConnection(socket, connection, topics)
    if (this.connections.wasOtherLibrary(connection)) return true
    if (connection.view === 'gateway') return false
    return (
      topics.some((topic) => this.producersWithoutGateway.get(`${keyOfClient(connection)} ${topic}`)) ||
      this.isRestartedConsumer(connection, topics) ||
      this.consumers.isMainConnection(socket, connection, topics)
    )
  }

  /** With `retries: 0`, a consumer that misses its coordinator's id restarts, and would get a gateway each time. */
  private isRestartedConsumer(connection: KafkajsConnection, topics: readonly string[]): boolean {
    const unused = this.unusedGateways.get(keyOfClient(connection))
    return unused?.topics === checksumOf(topics) && this.clock.mono() - unused.abandonedAt < restartMsMax
  }

  /**
   * A consumer may have revealed itself only to another broker, and asks a random connected one. Without this connection, its next attempt
   * gets the real leaders. A producer that is waiting to retry reconnects.
   */
  private disconnectUnlessUsed(connection: KafkajsConnection, socket: ConnectionContext): void {
    const timer = this.clock.after(disconnectAfterMs, () => {
      if (connection.role === 'unknown') socket.disconnect()
    })
    socket.onClose(() => timer.cancel())
  }
}

function topicsOf({ topics }: RequestOf<'metadata'>): readonly string[] {
  return (topics ?? []).map((it) => it.name ?? '')
}

/** kafkajs shuffles the topics. */
function checksumOf(topics: readonly string[]): number {
  return crc32c(Buffer.from(topics.toSorted().join()))
}
