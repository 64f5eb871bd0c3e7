import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler, Handlers } from '../../../network/server/handlers.ts'
import type { GroupHandlersContext } from '../groups/context.ts'
import { addPartitionsToTxnHandler } from './add-partitions-to-txn.ts'
import type { TransactionCoordinatorPort } from '../../coordinators/coordinator-ports.ts'
import { initProducerIdHandler } from './init-producer-id.ts'

/** The handlers of the transaction coordinator. */
export function transactionHandlers(broker: GroupHandlersContext, coordinator: TransactionCoordinatorPort) {
  return {
    initProducerId: initProducerIdHandler(broker, coordinator),
    addPartitionsToTxn: addPartitionsToTxnHandler(coordinator),
    addOffsetsToTxn: ({ groupId, ...producer }, { apiVersion: version }) =>
      coordinator.submit({ ...producer, api: 'addOffsetsToTxn', version, offsetsPartition: broker.groups.partitionFor(groupId) }),
    endTxn: (request, { apiVersion: version }) => coordinator.submit({ ...request, api: 'endTxn', version }),
    describeTransactions: async ({ transactionalIds }) => ({
      transactionStates: await Promise.all(
        transactionalIds.map((transactionalId) => coordinator.submit({ api: 'describeTransaction', transactionalId })),
      ),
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
