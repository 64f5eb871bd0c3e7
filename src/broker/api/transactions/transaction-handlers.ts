import type { Handlers } from '../../../network/server/handlers.ts'
import type { GroupHandlersContext } from '../groups/context.ts'
import { addOffsetsToTxnHandler } from './add-offsets-to-txn.ts'
import { addPartitionsToTxnHandler } from './add-partitions-to-txn.ts'
import type { TransactionCoordinatorPort } from './context.ts'
import { describeTransactionsHandler } from './describe-transactions.ts'
import { endTxnHandler } from './end-txn.ts'
import { initProducerIdHandler } from './init-producer-id.ts'
import { listTransactionsHandler } from './list-transactions.ts'

/** The handlers of the transaction coordinator. */
export function transactionHandlers(broker: GroupHandlersContext, coordinator: TransactionCoordinatorPort) {
  return {
    initProducerId: initProducerIdHandler(broker, coordinator),
    addPartitionsToTxn: addPartitionsToTxnHandler(coordinator),
    addOffsetsToTxn: addOffsetsToTxnHandler(coordinator, broker.groups),
    endTxn: endTxnHandler(coordinator),
    describeTransactions: describeTransactionsHandler(coordinator),
    listTransactions: listTransactionsHandler(coordinator),
  } satisfies Handlers
}
