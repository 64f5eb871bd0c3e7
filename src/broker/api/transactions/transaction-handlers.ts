import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler, Handlers } from '../../../network/server/handlers.ts'
import type { GroupHandlersContext } from '../groups/context.ts'
import { addPartitionsToTxnHandler } from './add-partitions-to-txn.ts'
import type { TransactionCoordinatorPort } from '../../coordinators/coordinator-ports.ts'
import { initProducerIdHandler } from './init-producer-id.ts'
import { moveTransactionsHandler } from './move-transactions.ts'
import { forClient } from '../../transactions/abort-errors.ts'

/** The handlers of the transaction coordinator. */
export function transactionHandlers(broker: GroupHandlersContext, coordinator: TransactionCoordinatorPort) {
  return {
    initProducerId: initProducerIdHandler(broker, coordinator),
    addPartitionsToTxn: addPartitionsToTxnHandler(coordinator),
    addOffsetsToTxn: async ({ groupId, ...producer }, context) => {
      const offsetsPartition = broker.groups.partitionFor(groupId)
      const { errorCode } = await coordinator.submit({ ...producer, api: 'addOffsetsToTxn', version: context.apiVersion, offsetsPartition })
      return { errorCode: forClient(errorCode, context) }
    },
    endTxn: async (request, context) => {
      // The abort of a moved producer creates its transactional id. Any other producer with an unknown id gets this error anyway.
      if (!coordinator.admitId(request.transactionalId, context))
        return { errorCode: await coordinator.confirmed(request.transactionalId, ErrorCode.INVALID_PRODUCER_ID_MAPPING) }
      const response = await coordinator.submit({ ...request, api: 'endTxn', version: context.apiVersion })
      return { ...response, errorCode: forClient(response.errorCode, context) }
    },
    moveTransactions: moveTransactionsHandler(coordinator),
    describeTransactions: async ({ transactionalIds }) => ({
      transactionStates: await Promise.all(transactionalIds.map((transactionalId) => coordinator.describe(transactionalId))),
    }),
    listTransactions: listTransactionsHandler(coordinator),
  } satisfies Handlers
}

/**
 * ListTransactions (66), versions 0–2: the transactional ids that this broker coordinates. An error from any partition fails the request, so
 * that a partial list is never mistaken for a complete one.
 */
function listTransactionsHandler(coordinator: TransactionCoordinatorPort): Handler<'listTransactions'> {
  return async (request) => {
    const listings = await coordinator.submitToAll({ ...request, api: 'listTransactions' })
    const failure = listings.find((it) => it.errorCode !== ErrorCode.NONE)?.errorCode
    if (failure !== undefined) return { errorCode: retriable(failure), unknownStateFilters: [], transactionStates: [] }
    return {
      errorCode: ErrorCode.NONE,
      unknownStateFilters: listings[0]?.unknownStateFilters ?? [],
      transactionStates: listings.flatMap((it) => it.transactionStates),
    }
  }
}

/** The Java admin client retries this request only after COORDINATOR_LOAD_IN_PROGRESS. */
function retriable(errorCode: ErrorCode): ErrorCode {
  const isTransient = errorCode === ErrorCode.NOT_COORDINATOR || errorCode === ErrorCode.COORDINATOR_NOT_AVAILABLE
  return isTransient ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : errorCode
}
