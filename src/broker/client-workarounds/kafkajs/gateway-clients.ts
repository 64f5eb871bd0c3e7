// Decides which Metadata requests come from a plain kafkajs producer. A producer that gets the real leaders can lose records, and another
// client that gets a gateway has to ask again. So a connection counts as a producer's unless there is evidence against that.
import { BoundedCache } from '../../../base/bounded-cache.ts'
import type { Clock } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import type { ConnectionContext, RequestOf } from '../../../network/server/handlers.ts'
import { truncated } from '../../../network/server/list-connections.ts'
import { crc32c } from '../../../protocol/records/crc32c.ts'
import type { ConsumerConnections } from './consumer-connections.ts'
import { type KafkajsConnection, type KafkajsConnections, keyOfClient } from './kafkajs-connections.ts'

/** A request that received a gateway. */
interface Asked {
  /** The checksum of its topics. */
  readonly topics: number
  /** When its connection first received one. */
  readonly firstAt: Millis
}

/** The writes of one connection. */
interface Writes {
  lastAt: Millis
}

interface Named {
  readonly name: string
}

const rememberedClientsMax = 10_000
/** A producer writes as soon as it has its metadata, or after the delay of a retry. */
const firstWriteMsMax: Millis = 10_000
/** kafkajs waits 30 s for a response, and at most as long before a retry. */
const retryGapMsMax: Millis = 60_000

export class GatewayClients {
  private readonly clock: Clock
  private readonly connections: KafkajsConnections
  private readonly consumers: ConsumerConnections
  private readonly lastAsked = new WeakMap<KafkajsConnection, Asked>()
  private readonly writes = new WeakMap<KafkajsConnection, Writes>()
  /** By client and topic. */
  private readonly producersWithoutGateway = new BoundedCache<string, Writes>(rememberedClientsMax)
  /** The topics that plain producers have written here, directly or through another gateway. */
  private readonly plainTopics = new BoundedCache<string, true>(rememberedClientsMax)

  constructor(clock: Clock, connections: KafkajsConnections, consumers: ConsumerConnections) {
    this.clock = clock
    this.connections = connections
    this.consumers = consumers
  }

  /** Changes an unknown role if the request is not a plain producer's. */
  classify(request: RequestOf<'metadata'>, connection: KafkajsConnection, socket: ConnectionContext): void {
    const topics = topicsOf(request)
    connection.forbidsTopicCreation = !request.allowAutoTopicCreation
    if (connection.role !== 'unknown') return
    // The admin client forbids the creation of topics.
    if (!request.allowAutoTopicCreation || this.isKnownAsOtherClient(connection, socket, topics)) connection.role = 'other'
  }

  /** Call it when the connection receives a gateway. Returns whether its previous one was for the same topics. */
  onGatewayRequest(request: RequestOf<'metadata'>, connection: KafkajsConnection): boolean {
    const previous = this.lastAsked.get(connection)
    const asked = { topics: checksumOf(topicsOf(request)), firstAt: previous?.firstAt ?? this.clock.mono() }
    this.lastAsked.set(connection, asked)
    return previous?.topics === asked.topics
  }

  onProduce(connection: KafkajsConnection, topics: readonly Named[]): void {
    if (connection.role === 'plain') this.onPlainProduce(topics)
    const writes = this.writes.get(connection) ?? this.onFirstProduce(connection, topics)
    writes.lastAt = this.clock.mono()
  }

  onPlainProduce(topics: readonly Named[]): void {
    for (const { name } of topics) this.plainTopics.set(truncated(name), true)
  }

  private onFirstProduce(connection: KafkajsConnection, topics: readonly Named[]): Writes {
    const writes = { lastAt: this.clock.mono() }
    this.writes.set(connection, writes)
    const client = keyOfClient(connection)
    for (const { name } of topics) {
      if (connection.role === 'plain') this.producersWithoutGateway.delete(`${client} ${name}`)
      else this.producersWithoutGateway.set(`${client} ${name}`, writes)
    }
    return writes
  }

  private isKnownAsOtherClient(connection: KafkajsConnection, socket: ConnectionContext, topics: readonly string[]): boolean {
    // A client that has just started is unrelated to any earlier connection.
    if (connection.isBootstrap) return connection.view === 'real' && this.consumers.isMainConnection(socket, connection, topics)
    if (this.connections.wasOtherLibrary(connection)) return true
    if (connection.view === 'gateway')
      return this.hasLeftGatewayUnused(connection) && this.consumers.isMainConnection(socket, connection, topics)
    return this.isReconnectedProducer(connection, topics) || this.consumers.isMainConnection(socket, connection, topics)
  }

  /**
   * A producer has one connection to a broker. While it is open, a second one with its client id may be a plain producer's.
   *
   * A gateway costs an idempotent producer one refused request. But in the middle of a call it costs records, because the retry skips this
   * broker. So where plain producers write too, only a write whose call may still be retrying counts as evidence.
   */
  private isReconnectedProducer(connection: KafkajsConnection, topics: readonly string[]): boolean {
    const writtenSince = topics.some((it) => this.plainTopics.get(truncated(it))) ? this.clock.mono() - retryGapMsMax : -Infinity
    const lastWriteOf = (topic: string) => this.producersWithoutGateway.get(`${keyOfClient(connection)} ${topic}`)?.lastAt
    const hasWritten = topics.some((it) => (lastWriteOf(it) ?? -Infinity) > writtenSince)
    return hasWritten && !this.connections.hasProducerWithoutGateway(connection)
  }

  private hasLeftGatewayUnused(connection: KafkajsConnection): boolean {
    return this.clock.mono() - (this.lastAsked.get(connection)?.firstAt ?? Infinity) > firstWriteMsMax
  }
}

function topicsOf({ topics }: RequestOf<'metadata'>): readonly string[] {
  return (topics ?? []).map((it) => it.name ?? '')
}

/** kafkajs shuffles the topics. */
function checksumOf(topics: readonly string[]): number {
  return crc32c(Buffer.from(topics.toSorted().join()))
}
