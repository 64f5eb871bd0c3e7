import { NO_NODE, type NodeId } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { lastingTag } from '../../../protocol/lasting-cause.ts'
import type { Tagged } from '../../../protocol/schema.ts'
import { accessOf } from '../../../network/server/authorization/access.ts'
import { denialOf } from '../../../network/server/authorization/denials.ts'
import type { Handler, RequestContext, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { coordinatorKeyOf, parseCoordinatorKey } from '../../../coordinators/share/state/share-state.ts'
import { endpointOf } from '../metadata/topic-entries.ts'
import { partitionOfKey } from '../../../protocol/partition-of-key.ts'
import { OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'
import type { AutoTopicCreator } from '../../channels/auto-topics.ts'
import type { GroupHandlersContext } from './context.ts'

/** The ids of Kafka's FindCoordinatorRequest.CoordinatorType. */
const CoordinatorType = { GROUP: 0, TRANSACTION: 1, SHARE: 2 } as const

interface Deps {
  readonly broker: GroupHandlersContext
  readonly topicCreator: AutoTopicCreator
}

interface Found extends Tagged {
  readonly nodeId: NodeId
  readonly host: string
  readonly port: number
  readonly errorCode: ErrorCode
  readonly errorMessage: string
  /** The coordinator's topic, if it has to be created. */
  readonly missingTopic?: string
}

const firstVersionWithKeys = 4
const firstVersionWithShare = 6

/**
 * FindCoordinator (10), versions 0–6, with several keys from version 4. The coordinator of a group, transactional id or share-partition is
 * the leader of its partition of `__consumer_offsets`, `__transaction_state` or `__share_group_state`, which the first request creates and
 * waits for. Until that leader is reachable on the request's listener, the response is the retriable COORDINATOR_NOT_AVAILABLE. It
 * has `lastingTag` if the topic cannot be created without an operator.
 */
export function findCoordinatorHandler(broker: GroupHandlersContext, topicCreator: AutoTopicCreator): Handler<'findCoordinator'> {
  const deps: Deps = { broker, topicCreator }
  return (request, context) => {
    const missingTopics = new Set<string>()
    const find = (key: string): Found => {
      const { missingTopic, ...found } = findByType(deps, request.keyType, key, context)
      if (missingTopic !== undefined) missingTopics.add(missingTopic)
      return found
    }
    const respond = (): ResponseDraftOf<'findCoordinator'> => {
      if (context.apiVersion < firstVersionWithKeys) return withNoneMessage(find(request.key))
      return { coordinators: request.coordinatorKeys.map((key) => ({ key, ...find(key) })) }
    }
    const response = respond()
    return missingTopics.size === 0 ? response : topicCreator.createMissing([...missingTopics], null).then(respond)
  }
}

function findByType(deps: Deps, keyType: number, key: string, context: RequestContext): Found {
  const { group, transactionalId } = apis.findCoordinator.rules
  const rule = keyType === CoordinatorType.GROUP ? group : keyType === CoordinatorType.TRANSACTION ? transactionalId : null
  if (rule !== null && !accessOf(context).authorize(rule, key)) {
    const { errorCode, errorMessage } = denialOf[rule.resource]
    return failed(errorCode, errorMessage ?? '')
  }
  switch (keyType) {
    case CoordinatorType.GROUP:
      return findLeader(deps, OFFSETS_TOPIC, key, context)
    case CoordinatorType.TRANSACTION:
      return findLeader(deps, TRANSACTIONS_TOPIC, key, context)
    case CoordinatorType.SHARE:
      return findShareCoordinator(deps, key, context)
    default:
      return failed(ErrorCode.INVALID_REQUEST, `Unknown coordinator type ${keyType}`)
  }
}

function findShareCoordinator(deps: Deps, key: string, context: RequestContext): Found {
  if (context.apiVersion < firstVersionWithShare)
    return failed(ErrorCode.INVALID_REQUEST, `Share coordinators need version ${firstVersionWithShare} of FindCoordinator.`)
  if (!accessOf(context).authorize(apis.findCoordinator.rules.share))
    return failed(denialOf.Cluster.errorCode, denialOf.Cluster.errorMessage ?? '')
  const parsed = parseCoordinatorKey(key)
  if (parsed === null) return failed(ErrorCode.INVALID_REQUEST, 'The key of a share coordinator must be groupId:topicId:partition.')
  return findLeader(deps, SHARE_STATE_TOPIC, coordinatorKeyOf(parsed), context)
}

function findLeader({ broker, topicCreator }: Deps, topicName: string, key: string, context: RequestContext): Found {
  const { topics, brokers } = broker.image
  const topic = topics.byName(topicName)
  if (topic === undefined) {
    const obstacle = topicCreator.obstacleOf(topicName)
    const message = obstacle?.message ?? `The topic ${topicName} does not exist yet. The broker is waiting for the controller to create it.`
    return {
      ...failed(ErrorCode.COORDINATOR_NOT_AVAILABLE, message),
      ...(obstacle?.isLasting === true && lastingTag),
      missingTopic: topicName,
    }
  }
  const partition = topicName === OFFSETS_TOPIC ? broker.groups.partitionFor(key) : partitionOfKey(key, topic.partitions.length)
  const leader = brokers.byId(topic.partitions[partition]?.leader ?? NO_NODE)
  if (leader === undefined || leader.fenced)
    return failed(ErrorCode.COORDINATOR_NOT_AVAILABLE, `Partition ${partition} of ${topicName} has no leader now.`)
  const { listenerName } = context.connection
  const endpoint = endpointOf(leader, listenerName)
  if (endpoint === undefined) {
    const message = `The coordinator is broker ${leader.id}, which has no listener ${listenerName}. Add it to that broker's listeners.`
    return failed(ErrorCode.COORDINATOR_NOT_AVAILABLE, message)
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
