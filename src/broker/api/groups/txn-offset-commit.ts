import { txnOffsetCommitResponse } from '../../../coordinators/groups/offsets/offset-commit.ts'
import { mustAbort } from '../../../coordinators/transactions/replies.ts'
import type { Site } from '../../../metadata/site.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { type Handler, mapResponse, type RequestContext, type RequestOf, type ResponseDraftOf } from '../../../network/server/handlers.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { forClient } from '../../transactions/abort-errors.ts'
import type { VerificationOperation } from '../../transactions/partition-verifier.ts'
import type { GroupHandlersContext } from './context.ts'
import { groupCommand, isGroupId } from './group-command.ts'
import { commitKnownPartitions } from './offset-commit.ts'

type Request = RequestOf<'txnOffsetCommit'>
type Response = ResponseDraftOf<'txnOffsetCommit'>
type TopicResult = Response['topics'][number]

/** Producers that send older versions fail on COORDINATOR_LOAD_IN_PROGRESS (KAFKA-7296). */
const firstVersionWithLoadInProgress = 2
const firstVersionWithAbortableError = 4
const firstVersionThatAddsPartition = 5
const firstVersionWithTopicIds = 6

/** Maps errors of the verification to errors that a client of a group coordinator retries (CoordinatorOperationExceptionHelper). */
const coordinatorErrors: ReadonlyMap<ErrorCode, ErrorCode> = new Map<ErrorCode, ErrorCode>([
  [ErrorCode.NETWORK_EXCEPTION, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS],
  [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.COORDINATOR_NOT_AVAILABLE],
  [ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.COORDINATOR_NOT_AVAILABLE],
  [ErrorCode.REQUEST_TIMED_OUT, ErrorCode.COORDINATOR_NOT_AVAILABLE],
  [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.NOT_COORDINATOR],
  [ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.NOT_COORDINATOR],
])

/**
 * TxnOffsetCommit (28), versions 0–6. Known partitions go to the group coordinator, once the transaction coordinator has confirmed that the
 * group's partition of `__consumer_offsets` is in the transaction. From version 5 on, that step adds the partition (KIP-890).
 */
export function txnOffsetCommitHandler(broker: GroupHandlersContext): Handler<'txnOffsetCommit'> {
  return (request, context) =>
    commitKnownPartitions(broker, request, context.apiVersion >= firstVersionWithTopicIds, async (topics) => {
      const response = await commit(broker, { ...request, topics }, context)
      if (context.apiVersion >= firstVersionWithLoadInProgress) return response
      return withErrorReplaced(response, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.COORDINATOR_NOT_AVAILABLE)
    })
}

/**
 * A Java producer that moves here during this request would repeat it for ever with the other site's topic ids, so it is made to abort.
 * This wraps authorization, which also refuses unknown ids.
 */
export function abortingMovedCommits(view: { readonly site: Site }, handler: Handler<'txnOffsetCommit'>): Handler<'txnOffsetCommit'> {
  return (request, context) => {
    if (!request.topics.some((it) => view.site.sourceTopicIds.has(it.topicId))) return handler(request, context)
    const abort = forClient(mustAbort, context, ErrorCode.TRANSACTION_ABORTABLE)
    return mapResponse(handler(request, context), (it: Response) => withErrorReplaced(it, ErrorCode.UNKNOWN_TOPIC_ID, abort))
  }
}

async function commit(broker: GroupHandlersContext, request: Request, context: RequestContext): Promise<Response> {
  const { groupId, transactionalId, producerId, producerEpoch } = request
  const refuse = (error: ErrorCode): Response => txnOffsetCommitResponse(request, () => coordinatorErrors.get(error) ?? error)
  if (!isGroupId(groupId)) return refuse(ErrorCode.INVALID_GROUP_ID)
  const producer = { transactionalId, producerId, producerEpoch, operation: operationOf(context.apiVersion) }
  const guard = await broker.verifier.verifyByName(OFFSETS_TOPIC, broker.groups.partitionFor(groupId), producer)
  const abortable = producer.operation === 'verify' ? ErrorCode.UNKNOWN_MEMBER_ID : ErrorCode.TRANSACTION_ABORTABLE
  if (typeof guard === 'number') return refuse(forClient(guard, context, abortable))
  const error = guard.error()
  guard.release()
  // Such a producer gets here only if verification is disabled. A transactional batch cannot be written without an id and an epoch.
  if (producerId < 0 || producerEpoch < 0) return refuse(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
  // `submit` appends before it returns, so no marker can come between the check of the guard and the append.
  return error === ErrorCode.NONE ? broker.groups.submit(groupId, groupCommand('txnOffsetCommit', request, context)) : refuse(error)
}

function operationOf(version: number): VerificationOperation {
  if (version >= firstVersionThatAddsPartition) return 'add'
  return version >= firstVersionWithAbortableError ? 'verify-abortable' : 'verify'
}

function withErrorReplaced({ topics }: Response, replaced: ErrorCode, errorCode: ErrorCode): Response {
  const partitionsOf = (topic: TopicResult) => topic.partitions.map((it) => (it.errorCode === replaced ? { ...it, errorCode } : it))
  return { topics: topics.map((it) => ({ ...it, partitions: partitionsOf(it) })) }
}
