import type { Handler } from '../../../network/server/handlers.ts'
import type { GroupCoordinatorPort } from '../groups/context.ts'
import type { TransactionCoordinatorPort } from './context.ts'

/** AddOffsetsToTxn (25), versions 0–4: adds the group's partition of `__consumer_offsets` to the transaction. */
export function addOffsetsToTxnHandler(coordinator: TransactionCoordinatorPort, groups: GroupCoordinatorPort): Handler<'addOffsetsToTxn'> {
  return async ({ transactionalId, producerId, producerEpoch, groupId }, { apiVersion: version }) => {
    const offsetsPartition = groups.partitionFor(groupId)
    const { errorCode } = await coordinator.submit({
      api: 'addOffsetsToTxn',
      version,
      transactionalId,
      producerId,
      producerEpoch,
      offsetsPartition,
    })
    return { errorCode }
  }
}
