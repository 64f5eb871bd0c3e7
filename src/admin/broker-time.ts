import type { NodeId, Timestamp } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { apis } from '../protocol/apis.ts'
import { brokerTimeField } from '../protocol/queues/queue-fields.ts'
import { briefWait } from './brief-wait.ts'

/** The broker's wall clock. Null if it runs Kafka. */
export async function readBrokerTime(client: AdminClient, id: NodeId): Promise<Timestamp | null> {
  const request = { includeClusterAuthorizedOperations: false, ...brokerTimeField.write({ now: 0 }) }
  const response = await client.toBroker(id, apis.describeCluster, request, briefWait(client))
  return brokerTimeField.read(response)?.now ?? null
}
