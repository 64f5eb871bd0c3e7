import { BoundedCache } from '../../../base/bounded-cache.ts'
import type { ConnectionContext, RequestContext, RequestOf } from '../../../network/server/handlers.ts'

const metadataVersion = 12
const fetchVersion = 17
const produceVersion = 11
/** franz-go's software name, and its default client id. */
const franzGoName = 'kgo'
const rememberedCharsMax = 256 * 1024

/**
 * The client sends ApiVersions once, so only one of its connections has a software name. An unnamed connection is recognized by the
 * requests of versions 1.35 to 2.15. Java and librdkafka name every connection, but franz-go before 1.21 only its first to each broker.
 */
export class PlatformaticRecognition {
  /** An entry outlives its connection, because franz-go does not repeat its name when it reconnects. */
  private readonly franzGoClients = new BoundedCache<string, true>(rememberedCharsMax)
  /** Whether the last fetch that listed partitions had the client's pattern. */
  private readonly fetchMatches = new WeakMap<ConnectionContext, boolean>()

  onApiVersions({ clientSoftwareName }: RequestOf<'apiVersions'>, context: RequestContext): void {
    if (clientSoftwareName !== franzGoName) return
    const key = clientKey(context)
    this.franzGoClients.set(key, true, key.length)
  }

  matchesProduce(context: RequestContext): boolean {
    return this.matches(context, produceVersion)
  }

  matchesMetadata(context: RequestContext): boolean {
    return this.matches(context, metadataVersion)
  }

  /** The client copies the leader epoch into `lastFetchedEpoch`, which other consumers leave at -1. */
  matchesFetch({ replicaState, topics }: RequestOf<'fetch'>, context: RequestContext): boolean {
    if (replicaState.replicaId !== -1 || !this.matches(context, fetchVersion)) return false
    // An idle fetch session lists no partitions.
    if (topics.length === 0) return this.fetchMatches.get(context.connection) ?? false
    const isMatch = topics.every(({ partitions }) => partitions.every((it) => it.lastFetchedEpoch === it.currentLeaderEpoch))
    this.fetchMatches.set(context.connection, isMatch)
    return isMatch
  }

  private matches(context: RequestContext, usualVersion: number): boolean {
    const { connection, apiVersion, clientId } = context
    if (connection.softwareName !== '') return connection.softwareName === 'platformatic-kafka'
    return apiVersion === usualVersion && clientId !== franzGoName && this.franzGoClients.get(clientKey(context)) === undefined
  }
}

function clientKey({ clientHost, clientId }: RequestContext): string {
  return `${clientHost} ${clientId}`
}
