import { viewBytes } from '../../../base/borrowed.ts'
import type { Millis } from '../../../base/units.ts'
import { headerOrProblem } from '../../../log/segments/batch.ts'
import type { ConnectionContext, HandlerRequest, RequestContext } from '../../../network/server/handlers.ts'

/** kafkajs does not send its name. It uses exactly these versions, and sends ApiVersions only on its first connection. */
export const kafkajsVersions = {
  apiVersions: 2,
  metadata: 6,
  produce: 7,
  initProducerId: 1,
  addPartitionsToTxn: 1,
  fetch: 11,
  listOffsets: 3,
  joinGroup: 5,
} as const

/** The connections with one address and client id. The producers and consumers of one `Kafka` object share both, but no connection. */
export interface KafkajsClient {
  readonly clientId: string
  readonly host: string
  readonly connections: Set<KafkajsConnection>
  /** The Metadata responses with aliases that no Produce request has followed. */
  unusedAliases: { readonly since: Millis; count: number } | null
}

export interface KafkajsConnection {
  readonly id: number
  readonly client: KafkajsClient
  /** `unaffected`: a consumer, an admin client, or a producer from `odradek/kafkajs`. */
  role: 'unknown' | 'producer' | 'unaffected'
  /** Set on a client's first connection. The client has no older metadata. */
  bootstrappedAt: Millis | null
  /** One topic of the last Fetch. */
  fetchedTopic: string | null
  /** The time of the first Produce request, or of the last one that was refused for a leader change. Null before the first. */
  checkedAt: Millis | null
  refusedUntil: Millis
  /** The observed requests, and the Produce requests without topics among them. */
  readonly requests: { all: number; empty: number }
}

/** The open connections whose requests all resemble those of kafkajs 2. */
export class KafkajsConnections {
  private readonly clients = new Map<string, KafkajsClient>()
  /** Null for a connection of another library. */
  private readonly known = new WeakMap<ConnectionContext, KafkajsConnection | null>()

  /** Returns the request's connection, or null if it belongs to another library. */
  observe(api: keyof typeof kafkajsVersions, context: RequestContext): KafkajsConnection | null {
    const known = this.known.get(context.connection)
    if (known === null) return null
    if (context.apiVersion !== kafkajsVersions[api]) {
      this.exclude(context.connection)
      return null
    }
    const connection = known ?? this.add(context)
    connection.requests.all += 1
    return connection
  }

  observeProduce(request: HandlerRequest<'produce'>, context: RequestContext): KafkajsConnection | null {
    const connection = this.observe('produce', context)
    if (connection === null || connection.checkedAt !== null || !hasForeignBatch(request)) return connection
    this.exclude(context.connection)
    return null
  }

  /** The clients that have written through an open connection, without `odradek/kafkajs`. */
  unwrappedProducers(): readonly KafkajsClient[] {
    return [...this.clients.values()].filter(({ connections }) => [...connections].some((it) => it.checkedAt !== null))
  }

  private add({ connection: socket, clientId }: RequestContext): KafkajsConnection {
    const name = { clientId, host: socket.canonicalHost }
    const client = this.clients.get(keyOf(name)) ?? { ...name, connections: new Set(), unusedAliases: null }
    const connection: KafkajsConnection = {
      id: socket.id,
      client,
      role: 'unknown',
      bootstrappedAt: null,
      fetchedTopic: null,
      checkedAt: null,
      refusedUntil: -Infinity,
      requests: { all: 0, empty: 0 },
    }
    client.connections.add(connection)
    this.clients.set(keyOf(name), client)
    this.known.set(socket, connection)
    socket.onClose(() => this.remove(connection))
    return connection
  }

  private exclude(socket: ConnectionContext): void {
    const connection = this.known.get(socket)
    if (connection) this.remove(connection)
    this.known.set(socket, null)
  }

  private remove(connection: KafkajsConnection): void {
    const { client } = connection
    if (client.connections.delete(connection) && client.connections.size === 0) this.clients.delete(keyOf(client))
  }
}

function keyOf({ host, clientId }: Pick<KafkajsClient, 'host' | 'clientId'>): string {
  return `${host} ${clientId}`
}

/** kafkajs writes 0 for a missing leader epoch and producer epoch. Other libraries write -1 for at least one, or omit the max timestamp. */
function hasForeignBatch({ topicData }: HandlerRequest<'produce'>): boolean {
  const records = topicData[0]?.partitionData[0]?.records
  // A retry of kafkajs sends an empty request to a broker that has lost its partitions.
  if (!records) return false
  const header = headerOrProblem(viewBytes(records), 0)
  return typeof header === 'string' || header.leaderEpoch !== 0 || header.producerEpoch < 0 || header.maxTimestamp < 0
}

/**
 * Whether a Metadata request may come from a producer. kafkajs sends it on any of its connections, also on one that has carried nothing
 * else. In doubt it counts as a producer's, because a consumer can use aliases too.
 */
export function mayBeProducer(connection: KafkajsConnection, request: HandlerRequest<'metadata'>): boolean {
  if (connection.role !== 'unknown') return connection.role === 'producer'
  // An admin client never allows it, and shows the response to its user.
  if (!request.allowAutoTopicCreation) return false
  // A consumer opens a second connection for its fetches.
  const topics = new Set(request.topics?.map((it) => it.name))
  return ![...connection.client.connections].some((it) => it.id > connection.id && it.fetchedTopic !== null && topics.has(it.fetchedTopic))
}
