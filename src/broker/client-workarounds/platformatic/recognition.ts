// @platformatic/kafka sends ApiVersions once per client, so only one of its connections has a software name. Java and librdkafka send
// it on every connection. An unnamed connection is recognized by the requests of versions 1.35 to 2.15.
import type { RequestContext, RequestOf } from '../../../network/server/handlers.ts'

const metadataVersion = 12
const fetchVersion = 17
const produceVersion = 11

export function isPlatformaticProduce(context: RequestContext): boolean {
  return mayBePlatformatic(context, produceVersion)
}

export function isPlatformaticMetadata(context: RequestContext): boolean {
  return mayBePlatformatic(context, metadataVersion)
}

/** The client copies the leader epoch into `lastFetchedEpoch`, which other consumers leave at -1. */
export function isPlatformaticFetch(request: RequestOf<'fetch'>, context: RequestContext): boolean {
  if (!mayBePlatformatic(context, fetchVersion) || request.replicaState.replicaId !== -1) return false
  return request.topics.every(({ partitions }) => partitions.every((it) => it.lastFetchedEpoch === it.currentLeaderEpoch))
}

function mayBePlatformatic({ connection, apiVersion }: RequestContext, usualVersion: number): boolean {
  return connection.softwareName === '' ? apiVersion === usualVersion : connection.softwareName === 'platformatic-kafka'
}
