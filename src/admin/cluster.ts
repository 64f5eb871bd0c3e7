import type { NodeId } from '../base/units.ts'
import { apis } from '../protocol/apis.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { check } from '../network/client/admin-error.ts'

export interface BrokerDescription {
  readonly id: NodeId
  readonly host: string
  readonly port: number
  readonly rack: string | null
  readonly isFenced: boolean
}

export interface ClusterDescription {
  readonly clusterId: string
  /** Ordered by id. Kafka before 4.0 omits fenced brokers. */
  readonly brokers: readonly BrokerDescription[]
}

const fencedBrokersVersion = 2

export async function describeCluster(client: AdminClient): Promise<ClusterDescription> {
  const response = await client.toAny(apis.describeCluster, (version) => ({
    includeClusterAuthorizedOperations: false,
    includeFencedBrokers: version >= fencedBrokersVersion,
  }))
  check(response.errorCode, 'describe the cluster', response.errorMessage)
  const brokers = response.brokers.map(({ brokerId, host, port, rack, isFenced }) => ({ id: brokerId, host, port, rack, isFenced }))
  return { clusterId: response.clusterId, brokers: brokers.toSorted((a, b) => a.id - b.id) }
}
