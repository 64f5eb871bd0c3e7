import { viewBytes } from '../../../base/borrowed.ts'
import { headerOrProblem } from '../../../log/segments/batch.ts'
import type { ConnectionContext, HandlerRequest, RequestContext } from '../../../network/server/handlers.ts'
import { isSafeProducerTimeout } from '../../../protocol/safe-producer-mark.ts'
import { kafkajsVersions } from './recognition.ts'

export interface KafkajsClient {
  readonly clientId: string
  readonly host: string
}

/** The producers, consumers and admin clients of one `Kafka` object share their address and client id, but no connection. */
export interface KafkajsConnection extends KafkajsClient {
  /** `unknown` until a request that only a producer sends. `wrapped`: a producer from `odradek/kafkajs`. */
  role: 'unknown' | 'producer' | 'wrapped'
  hasWritten: boolean
  /** The observed requests, and the Produce requests without topics among them. */
  readonly requests: { all: number; empty: number }
}

/** The open connections whose requests all resemble those of kafkajs 2. */
export class KafkajsConnections {
  private readonly open = new Set<KafkajsConnection>()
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
    if (connection === null) return null
    if (!connection.hasWritten && hasForeignBatch(request)) {
      this.exclude(context.connection)
      return null
    }
    // With acks=0, kafkajs sees no errors from brokers.
    if (request.acks === 0) return connection
    connection.hasWritten = true
    connection.role = isSafeProducerTimeout(request.timeoutMs) ? 'wrapped' : 'producer'
    return connection
  }

  /** The clients that have written through an open connection, without `odradek/kafkajs`. */
  unwrappedProducers(): readonly KafkajsClient[] {
    const writers = [...this.open].filter((it) => it.hasWritten && it.role === 'producer')
    return [...new Map(writers.map(({ clientId, host }) => [`${host} ${clientId}`, { clientId, host }])).values()]
  }

  private add({ connection: socket, clientId }: RequestContext): KafkajsConnection {
    const connection: KafkajsConnection = {
      clientId,
      host: socket.canonicalHost,
      role: 'unknown',
      hasWritten: false,
      requests: { all: 0, empty: 0 },
    }
    this.open.add(connection)
    this.known.set(socket, connection)
    socket.onClose(() => this.open.delete(connection))
    return connection
  }

  private exclude(socket: ConnectionContext): void {
    const connection = this.known.get(socket)
    if (connection) this.open.delete(connection)
    this.known.set(socket, null)
  }
}

/** kafkajs writes 0 for a missing leader epoch and producer epoch. Other libraries write -1 for at least one, or omit the max timestamp. */
function hasForeignBatch({ topicData }: HandlerRequest<'produce'>): boolean {
  const records = topicData[0]?.partitionData[0]?.records
  // A retry of kafkajs sends an empty request to a broker that has lost its partitions.
  if (!records) return false
  const header = headerOrProblem(viewBytes(records), 0)
  return typeof header === 'string' || header.leaderEpoch !== 0 || header.producerEpoch < 0 || header.maxTimestamp < 0
}
