import type { Handler } from '../../../network/server/handlers.ts'
import type { TransactionCoordinatorPort } from './context.ts'

/** EndTxn (26), versions 0–5. The response follows the commit of the PrepareCommit or PrepareAbort record; the markers are written afterwards. */
export function endTxnHandler(coordinator: TransactionCoordinatorPort): Handler<'endTxn'> {
  return async ({ transactionalId, producerId, producerEpoch, committed }, { apiVersion: version }) => ({
    ...(await coordinator.submit({ api: 'endTxn', version, transactionalId, producerId, producerEpoch, committed })),
  })
}
