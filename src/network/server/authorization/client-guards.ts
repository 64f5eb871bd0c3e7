import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { internalTopics } from '../../../protocol/internal-topics.ts'
import type { ResponseDraftOf } from '../handlers.ts'
import { denialOf } from './denials.ts'
import { type Guard, type Guards, mapOutcome } from './guard.ts'

type DescribedGroup = NonNullable<ResponseDraftOf<'consumerGroupDescribe'>['groups']>[number]

const consumerReplicaId = -1
const firstFetchWithReplicaState = 15
const firstAddPartitionsFromBrokers = 4

/** A denied replica id never reaches the handler. A consumer's session can list any topic, so the handler checks each partition that it reads. */
const fetch: Guard<'fetch'> = (request, call) => {
  const isBroker = call.node.kind === 'broker'
  const replicaId = call.context.apiVersion >= firstFetchWithReplicaState ? request.replicaState.replicaId : request.replicaId
  if ((isBroker && replicaId < 0) || call.access.authorize(apis.fetch.rules.replica)) return call.next(request)
  return call.deny(request, isBroker ? denialOf.Topic : denialOf.Cluster)
}

/** A replica id reveals offsets beyond the high watermark. */
const listOffsets: Guard<'listOffsets'> = (request, call) => {
  const { topic, replica } = apis.listOffsets.rules
  const isFalseClaim = request.replicaId >= 0 && !call.access.has(replica)
  return call.filterEntries<{ readonly name: string }>(isFalseClaim ? { ...request, replicaId: consumerReplicaId } : request, ({ name }) =>
    call.access.authorize(topic, name) ? null : denialOf.Topic,
  )
}

const offsetForLeaderEpoch: Guard<'offsetForLeaderEpoch'> = (request, call) => {
  const { cluster, topic } = apis.offsetForLeaderEpoch.rules
  if (call.access.has(cluster)) return call.next(request)
  return call.filterEntries<{ readonly topic: string }>(request, (it) => (call.access.authorize(topic, it.topic) ? null : denialOf.Topic))
}

const listGroups: Guard<'listGroups'> = (request, { access, next }) => {
  const { cluster, group } = apis.listGroups.rules
  if (access.has(cluster)) return next(request)
  return mapOutcome(next(request), (response) => ({ ...response, groups: response.groups.filter((it) => access.has(group, it.groupId)) }))
}

const consumerGroupHeartbeat: Guard<'consumerGroupHeartbeat'> = (request, call) => {
  const { topic } = apis.consumerGroupHeartbeat.rules
  const mayDescribeAll = (request.subscribedTopicNames ?? []).every((name) => call.access.authorize(topic, name))
  return mayDescribeAll ? call.next(request) : call.deny(request, { ...denialOf.Topic, errorMessage: null })
}

const consumerGroupDescribe: Guard<'consumerGroupDescribe'> = (request, { access, next }) => {
  const { topic } = apis.consumerGroupDescribe.rules
  const visible = (group: DescribedGroup): DescribedGroup => {
    const assigned = group.members.flatMap((it) => [...it.assignment.topicPartitions, ...it.targetAssignment.topicPartitions])
    if ([...new Set(assigned.map((it) => it.topicName))].every((name) => access.authorize(topic, name))) return group
    return hiddenGroup(group.groupId)
  }
  return mapOutcome(next(request), (response) => ({ ...response, groups: response.groups.map(visible) }))
}

/** Replaces the description of a consumer or share group that names a topic which the client may not describe. */
export function hiddenGroup(groupId: string) {
  return {
    errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    errorMessage: 'The group has described topic(s) that the client is not authorized to describe.',
    groupId,
    groupState: '',
    groupEpoch: 0,
    assignmentEpoch: 0,
    assignorName: '',
    members: [],
  }
}

const initProducerId: Guard<'initProducerId'> = (request, call) => {
  const { access } = call
  const { transactionalId, cluster, anyTopic } = apis.initProducerId.rules
  if (request.transactionalId !== null)
    return access.authorize(transactionalId, request.transactionalId) ? call.next(request) : call.deny(request, denialOf.TransactionalId)
  return access.hasOnAny(anyTopic) || access.authorize(cluster) ? call.next(request) : call.deny(request, denialOf.Cluster)
}

const addPartitionsToTxn: Guard<'addPartitionsToTxn'> = (request, call) => {
  const { access } = call
  const { transactionalId, topic, cluster } = apis.addPartitionsToTxn.rules
  if (call.context.apiVersion >= firstAddPartitionsFromBrokers)
    return access.authorize(cluster) ? call.next(request) : call.deny(request, denialOf.Cluster)
  if (!access.authorize(transactionalId, request.v3AndBelowTransactionalId)) return call.deny(request, denialOf.TransactionalId)
  const denied = new Set(request.v3AndBelowTopics.filter(({ name }) => internalTopics.has(name) || !access.authorize(topic, name)))
  if (denied.size === 0) return call.next(request)
  const { topics } = call.node.image()
  const errorOf = (name: string, index: number): ErrorCode =>
    topics.byName(name)?.partitions[index] === undefined ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.OPERATION_NOT_ATTEMPTED
  return {
    resultsByTopicV3AndBelow: request.v3AndBelowTopics.map((it) => ({
      name: it.name,
      resultsByPartition: it.partitions.map((partitionIndex) => ({
        partitionIndex,
        partitionErrorCode: denied.has(it) ? ErrorCode.TOPIC_AUTHORIZATION_FAILED : errorOf(it.name, partitionIndex),
      })),
    })),
  }
}

const writeTxnMarkers: Guard<'writeTxnMarkers'> = (request, call) => {
  const { admin, cluster } = apis.writeTxnMarkers.rules
  return call.access.has(admin) || call.access.authorize(cluster) ? call.next(request) : call.deny(request, denialOf.Cluster)
}

const moveTransactions: Guard<'moveTransactions'> = (request, call) => {
  const { admin, cluster } = apis.moveTransactions.rules
  const isListing = !request.abort && request.copies.length === 0
  const isAllowed = (isListing && call.access.has(cluster)) || call.access.authorize(admin)
  return isAllowed ? call.next(request) : call.deny(request, denialOf.Cluster)
}

const describeTransactions: Guard<'describeTransactions'> = (request, { access, next }) => {
  const { topic } = apis.describeTransactions.rules
  return mapOutcome(next(request), (response) => ({
    ...response,
    transactionStates: response.transactionStates.map((it) => ({
      ...it,
      topics: it.topics.filter((each) => access.has(topic, each.topic)),
    })),
  }))
}

const listTransactions: Guard<'listTransactions'> = (request, { access, next }) => {
  const { transactionalId } = apis.listTransactions.rules
  return mapOutcome(next(request), (response) => ({
    ...response,
    transactionStates: response.transactionStates.filter((it) => access.has(transactionalId, it.transactionalId)),
  }))
}

/**
 * The conditional rules of the APIs of producers and consumers (KafkaApis). Produce, a consumer's Fetch, Metadata, DescribeTopicPartitions,
 * FindCoordinator and OffsetFetch check theirs in their handlers.
 */
export const clientGuards: Guards = {
  fetch,
  listOffsets,
  offsetForLeaderEpoch,
  listGroups,
  consumerGroupHeartbeat,
  consumerGroupDescribe,
  initProducerId,
  addPartitionsToTxn,
  writeTxnMarkers,
  moveTransactions,
  describeTransactions,
  listTransactions,
}
