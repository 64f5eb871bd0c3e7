import type { Handler } from '../../../network/server/handlers.ts'
import type { TransactionCoordinatorPort } from './context.ts'

/** DescribeTransactions (65), version 0. Each transactional id has its own error code. */
export function describeTransactionsHandler(coordinator: TransactionCoordinatorPort): Handler<'describeTransactions'> {
  return async ({ transactionalIds }) => ({
    transactionStates: await Promise.all(
      transactionalIds.map((transactionalId) => coordinator.submit({ api: 'describeTransaction', transactionalId })),
    ),
  })
}
