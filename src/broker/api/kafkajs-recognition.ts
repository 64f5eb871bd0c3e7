import type { RequestContext, RequestOf } from '../../network/server/handlers.ts'

/** kafkajs does not send its name. It uses exactly these versions, and sends ApiVersions only on its first connection. */
export const kafkajsVersions = {
  apiVersions: 2,
  metadata: 6,
  produce: 7,
  findCoordinator: 2,
  initProducerId: 1,
  addPartitionsToTxn: 1,
  txnOffsetCommit: 1,
  fetch: 11,
  joinGroup: 5,
} as const

/** A guess from one request. Other libraries can match too. */
export function mayBeKafkajs(api: keyof typeof kafkajsVersions, { apiVersion, connection }: RequestContext): boolean {
  return apiVersion === kafkajsVersions[api] && connection.softwareName === ''
}

/** kafkajs uses neither fetch sessions nor leader epochs. */
export function resemblesKafkajsFetch({ replicaId, sessionEpoch, topics }: RequestOf<'fetch'>, context: RequestContext): boolean {
  if (!mayBeKafkajs('fetch', context)) return false
  return replicaId < 0 && sessionEpoch === -1 && topics[0]?.partitions[0]?.currentLeaderEpoch === -1
}
