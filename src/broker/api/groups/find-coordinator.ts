import { NO_NODE, type NodeId } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler, RequestContext } from '../../../server/handlers.ts'
import { endpointOf } from '../topic-entries.ts'
import { OFFSETS_TOPIC } from '../../internal-topics.ts'
import type { AutoTopicCreator } from '../auto-topics.ts'
import type { GroupHandlersContext } from './context.ts'

/** The ids of Kafka's FindCoordinatorRequest.CoordinatorType. */
const CoordinatorType = { GROUP: 0, TRANSACTION: 1, SHARE: 2 } as const

interface Deps {
  readonly broker: GroupHandlersContext
  readonly topicCreator: AutoTopicCreator
}

interface Found {
  readonly nodeId: NodeId
  readonly host: string
  readonly port: number
  readonly errorCode: ErrorCode
  readonly errorMessage: string
}

const firstVersionWithKeys = 4

/**
 * FindCoordinator (10), versions 0–6, with several keys from version 4. A group's coordinator is the leader of its partition of
 * `__consumer_offsets`, which the first request creates. Until that leader is reachable on the request's listener, the response is the
 * retriable COORDINATOR_NOT_AVAILABLE.
 *
 * Transaction and share coordinators are not supported. As in InitProducerId, a transactional id gets the one error that every client
 * treats as fatal, and the message gives the reason.
 */
export function findCoordinatorHandler(broker: GroupHandlersContext, topicCreator: AutoTopicCreator): Handler<'findCoordinator'> {
  return (request, context) => {
    const find = (key: string): Found => findByType({ broker, topicCreator }, request.keyType, key, context)
    if (context.apiVersion < firstVersionWithKeys) return { throttleTimeMs: 0, ...withNoneMessage(find(request.key)) }
    return { throttleTimeMs: 0, coordinators: request.coordinatorKeys.map((key) => ({ key, ...find(key) })) }
  }
}

function findByType(deps: Deps, keyType: number, key: string, context: RequestContext): Found {
  switch (keyType) {
    case CoordinatorType.GROUP:
      return findGroupCoordinator(deps, key, context)
    case CoordinatorType.TRANSACTION:
      return failed(
        ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        'This cluster does not serve transactions: use a producer without transactional.id.',
      )
    case CoordinatorType.SHARE:
      return failed(ErrorCode.INVALID_REQUEST, 'This cluster does not serve share groups.')
    default:
      return failed(ErrorCode.INVALID_REQUEST, `Unknown coordinator type ${keyType}`)
  }
}

function findGroupCoordinator({ broker, topicCreator }: Deps, groupId: string, context: RequestContext): Found {
  const { topics, brokers } = broker.image
  const topic = topics.byName(OFFSETS_TOPIC)
  if (topic === undefined) {
    topicCreator.createMissing([OFFSETS_TOPIC], context)
    return failed(ErrorCode.COORDINATOR_NOT_AVAILABLE, `The topic ${OFFSETS_TOPIC} is being created.`)
  }
  const leader = brokers.byId(topic.partitions[broker.groups.partitionFor(groupId)]?.leader ?? NO_NODE)
  const endpoint = endpointOf(leader, context.connection.listenerName)
  if (leader === undefined || endpoint === undefined || leader.fenced) {
    return failed(ErrorCode.COORDINATOR_NOT_AVAILABLE, `The group's partition of ${OFFSETS_TOPIC} has no leader now.`)
  }
  return { nodeId: leader.id, host: endpoint.host, port: endpoint.port, errorCode: ErrorCode.NONE, errorMessage: '' }
}

/** Before version 4, Kafka sets the error message to "NONE" on success. */
function withNoneMessage(found: Found): Found {
  return found.errorCode === ErrorCode.NONE ? { ...found, errorMessage: 'NONE' } : found
}

function failed(errorCode: ErrorCode, errorMessage: string): Found {
  return { nodeId: NO_NODE, host: '', port: -1, errorCode, errorMessage }
}
