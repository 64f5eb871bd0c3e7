import { viewBytes } from '../../../base/borrowed.ts'
import { BoundedCache } from '../../../base/bounded-cache.ts'
import { headerOrProblem } from '../../../log/segments/batch.ts'
import type { ConnectionContext, HandlerRequest, RequestContext } from '../../../network/server/handlers.ts'
import { truncated } from '../../../network/server/list-connections.ts'
import { handshakeApis } from '../../../network/server/referral.ts'
import { type ApiName, apis } from '../../../protocol/apis.ts'
import type { BatchHeader } from '../../../protocol/records/batch-header.ts'
import { isSafeProducerTimeout } from '../../../protocol/safe-producer-mark.ts'
import { kafkajsVersions } from '../../api/kafkajs-recognition.ts'

export interface KafkajsClient {
  readonly clientId: string
  readonly host: string
}

/**
 *   unknown     only ApiVersions and Metadata so far, which every kind of client sends alike
 *   plain       a producer without idempotence
 *   wrapped     a producer from `odradek/kafkajs`
 *   idempotent  a producer with a producer id, and so every transactional one
 *   fetcher     a consumer's connection for Fetch requests
 *   other       a request that a plain producer never sends
 *
 * A Produce request corrects any earlier guess.
 */
export type Role = 'unknown' | 'plain' | 'wrapped' | 'idempotent' | 'fetcher' | 'other'

/** The producers, consumers and admin clients of one `Kafka` object share their address and client id, but no connection. */
export interface KafkajsConnection extends KafkajsClient {
  role: Role
  /** It began with ApiVersions, which a kafkajs client sends only to a bootstrap address. */
  readonly isBootstrap: boolean
  /** The latest Metadata request on it had `allowAutoTopicCreation: false`. */
  forbidsTopicCreation: boolean
  /** The latest successful Metadata response on it. */
  view: 'none' | 'real' | 'gateway'
  /** The first topic of a fetcher's latest request. */
  fetchedTopic: string | null
}

const rememberedClientsMax = 10_000
const versionsByApi: Partial<Record<ApiName, number>> = kafkajsVersions
/** The default client ids of libraries that, if set to Kafka 2.0, begin a connection with the same Metadata request as kafkajs. */
const otherLibraryClientId = /^(sarama$|kafka-python-)/

/** The open connections whose requests all resemble those of kafkajs 2. */
export class KafkajsConnections {
  private readonly open = new Set<KafkajsConnection>()
  /** Null for a connection of another library. */
  private readonly known = new WeakMap<ConnectionContext, KafkajsConnection | null>()
  /** Another library's later connections can begin like those of kafkajs, with Metadata v6. */
  private readonly otherLibraries = new BoundedCache<string, true>(rememberedClientsMax)

  /** Undefined before the connection's first request, and null for another library. */
  get(socket: ConnectionContext): KafkajsConnection | null | undefined {
    return this.known.get(socket)
  }

  /** Returns the request's connection, or null if it belongs to another library. */
  observe(api: ApiName, context: RequestContext): KafkajsConnection | null {
    const known = this.known.get(context.connection)
    if (known === null) return null
    if (context.apiVersion !== (versionsByApi[api] ?? context.apiVersion)) return this.exclude(context)
    if (known === undefined && otherLibraryClientId.test(context.clientId)) return this.exclude(context)
    const connection = known ?? this.add(context, api === 'apiVersions')
    if (api === 'fetch') connection.role = 'fetcher'
    else if (!isSentByPlainProducer(api) && mayBePlainProducer(connection)) connection.role = 'other'
    return connection
  }

  observeProduce(request: HandlerRequest<'produce'>, context: RequestContext): KafkajsConnection | null {
    const connection = this.observe('produce', context)
    const records = request.topicData[0]?.partitionData[0]?.records
    if (connection === null || !records) return connection
    const header = headerOrProblem(viewBytes(records), 0)
    if (typeof header === 'string' || isFromOtherLibrary(header)) return this.exclude(context)
    if (isSafeProducerTimeout(request.timeoutMs)) connection.role = 'wrapped'
    else connection.role = header.producerId < 0 ? 'plain' : 'idempotent'
    return connection
  }

  /** Whether an earlier connection with this address and client id came from another library. */
  wasOtherLibrary(client: KafkajsClient): boolean {
    return this.otherLibraries.get(keyOfClient(client)) === true
  }

  /** Whether an idempotent or wrapped producer with this address and client id is connected. */
  hasProducerWithoutGateway({ host, clientId }: KafkajsClient): boolean {
    return this.open
      .values()
      .some((it) => (it.role === 'idempotent' || it.role === 'wrapped') && it.host === host && it.clientId === clientId)
  }

  /** The connected producers that are neither behind a gateway from their first call, nor from `odradek/kafkajs`. */
  unprotectedProducers(): readonly KafkajsClient[] {
    const writers = [...this.open].filter((it) => it.role === 'idempotent' || (it.role === 'plain' && it.forbidsTopicCreation))
    return [...new Map(writers.map(({ clientId, host }) => [`${host} ${clientId}`, { clientId, host }])).values()]
  }

  private add({ connection: socket, clientId }: RequestContext, isBootstrap: boolean): KafkajsConnection {
    const connection: KafkajsConnection = {
      clientId,
      host: socket.canonicalHost,
      role: 'unknown',
      isBootstrap,
      forbidsTopicCreation: false,
      view: 'none',
      fetchedTopic: null,
    }
    this.open.add(connection)
    this.known.set(socket, connection)
    socket.onClose(() => this.open.delete(connection))
    return connection
  }

  private exclude({ connection: socket, clientId, apiKey }: RequestContext): null {
    const connection = this.known.get(socket)
    if (connection) this.open.delete(connection)
    this.known.set(socket, null)
    // A library that negotiates its versions shows that at the start of each connection.
    if (apiKey !== apis.apiVersions.key) this.otherLibraries.set(keyOfClient({ host: socket.canonicalHost, clientId }), true)
    return null
  }
}

export function mayBePlainProducer({ role }: KafkajsConnection): boolean {
  return role === 'unknown' || role === 'plain'
}

export function keyOfClient({ host, clientId }: KafkajsClient): string {
  return `${host} ${truncated(clientId)}`
}

function isSentByPlainProducer(api: ApiName): boolean {
  return api === 'metadata' || api === 'produce' || handshakeApis.has(api)
}

/** kafkajs writes 0 for a missing leader epoch and producer epoch. Other libraries write -1 for at least one, or omit the max timestamp. */
function isFromOtherLibrary(header: BatchHeader): boolean {
  return header.leaderEpoch !== 0 || header.producerEpoch < 0 || header.maxTimestamp < 0
}
