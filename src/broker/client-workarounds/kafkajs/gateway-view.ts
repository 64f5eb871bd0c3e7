// The Metadata response that sends all of a kafkajs producer's records to one broker, its gateway.
import type { NodeId } from '../../../base/units.ts'
import type { ResponseDraftOf } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'

type Metadata = ResponseDraftOf<'metadata'>

/**
 * A consumer's first Metadata request equals a producer's. kafkajs looks a coordinator's id up in its metadata, and asks again if the id
 * is missing. So a consumer that gets other node ids replaces the response before it joins its group. Hosts and ports stay as they are.
 */
const aliasOf = (nodeId: NodeId): NodeId => nodeId ^ (2 ** 30)

/** kafkajs discards a response with any error, and keeps its previous one. */
export function hasErrors({ topics }: Metadata): boolean {
  return topics.some(
    ({ errorCode, partitions }) => errorCode !== ErrorCode.NONE || partitions.some((it) => it.errorCode !== ErrorCode.NONE),
  )
}

export function leadersOf({ topics }: Metadata): ReadonlySet<NodeId> {
  return new Set(topics.flatMap(({ partitions }) => partitions.map((it) => it.leaderId)))
}

/** Names the gateway as the leader of every partition. The other brokers stay listed, for the time when the gateway stops. */
export function gatewayView(response: Metadata, gateway: NodeId): Metadata {
  const leaderId = aliasOf(gateway)
  return {
    ...response,
    brokers: response.brokers.map((it) => ({ ...it, nodeId: aliasOf(it.nodeId) })),
    controllerId: leaderId,
    topics: response.topics.map((topic) => ({ ...topic, partitions: topic.partitions.map((it) => ({ ...it, leaderId })) })),
  }
}
