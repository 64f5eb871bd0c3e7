import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler } from '../../../network/server/handlers.ts'
import type { TransactionCoordinatorPort } from './context.ts'

/**
 * ListTransactions (66), versions 0–2: the transactional ids that this broker coordinates. An error from any partition fails the request, so
 * that a partial list is never mistaken for a complete one.
 */
export function listTransactionsHandler(coordinator: TransactionCoordinatorPort): Handler<'listTransactions'> {
  return async ({ stateFilters, producerIdFilters, durationFilter, transactionalIdPattern }) => {
    const listings = await coordinator.submitToAll({
      api: 'listTransactions',
      stateFilters,
      producerIdFilters,
      durationFilter,
      transactionalIdPattern,
    })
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
