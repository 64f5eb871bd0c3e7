import type { Handler } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { TransactionCoordinatorPort } from '../../coordinators/coordinator-ports.ts'

/**
 * MoveTransactions (20063), version 0. It either stores copies, or lists this broker's transactional ids and may abort their transactions.
 * Any error fails the whole request, which can be repeated. Copies beyond `odradek.transaction.state.max.bytes` are left out.
 */
export function moveTransactionsHandler(coordinator: TransactionCoordinatorPort): Handler<'moveTransactions'> {
  return async ({ abort, copies, isFinal, ...filters }, context) => {
    if (copies.length === 0) {
      const listing = await coordinator.listOwners(filters)
      const aborts = (abort ? listing.owners : []).map(({ transactionalId, startTimestamp }) =>
        coordinator.submit({ api: 'interrupt', transactionalId, startTimestamp }),
      )
      return { ...listing, errorCode: await firstError(aborts) }
    }
    const stores = copies.map(async ({ transactionalId, ...owner }) =>
      coordinator.admitId(transactionalId, context)
        ? coordinator.submit({ api: 'copyOwner', transactionalId, owner, isFinal })
        : { errorCode: await coordinator.confirmed(transactionalId, ErrorCode.NONE) },
    )
    return { errorCode: await firstError(stores), partitionCount: 0, partitions: [], owners: [] }
  }
}

async function firstError(responses: readonly Promise<{ readonly errorCode: ErrorCode }>[]): Promise<ErrorCode> {
  return (await Promise.all(responses)).find((it) => it.errorCode !== ErrorCode.NONE)?.errorCode ?? ErrorCode.NONE
}
