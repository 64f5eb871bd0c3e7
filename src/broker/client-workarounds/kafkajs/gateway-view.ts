// The Metadata response that sends all of a kafkajs producer's records to one broker, its gateway.
import type { NodeId } from '../../../base/units.ts'
import type { ResponseDraftOf } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { GatewayChoice } from './gateway-choice.ts'

type Metadata = ResponseDraftOf<'metadata'>

/** An id that no broker has. */
export const aliasOf = (nodeId: NodeId): NodeId => nodeId ^ (2 ** 30)

/** kafkajs discards a response with any error, and keeps its previous one. */
export function hasErrors({ topics }: Metadata): boolean {
  return topics.some(
    ({ errorCode, partitions }) => errorCode !== ErrorCode.NONE || partitions.some((it) => it.errorCode !== ErrorCode.NONE),
  )
}

export function leadersOf({ topics }: Metadata): readonly NodeId[] {
  return [...new Set(topics.flatMap(({ partitions }) => partitions.map((it) => it.leaderId)))]
}

/** Names the gateway as the leader of every partition. `idOf` gives the id under which a broker appears. */
export function gatewayView(response: Metadata, { gateway, listed }: GatewayChoice, idOf: (nodeId: NodeId) => NodeId): Metadata {
  const leaderId = idOf(gateway)
  return {
    ...response,
    brokers: response.brokers.filter((it) => listed.includes(it.nodeId)).map((it) => ({ ...it, nodeId: idOf(it.nodeId) })),
    controllerId: leaderId,
    topics: response.topics.map((topic) => ({ ...topic, partitions: topic.partitions.map((it) => ({ ...it, leaderId })) })),
  }
}
