import { ErrorCode } from '../../../protocol/errors.ts'
import type { Handler, ResponseDraftOf } from '../../../network/server/handlers.ts'
import type { HandlerContext } from '../context.ts'
import type { TransactionCoordinatorPort } from '../../coordinators/coordinator-ports.ts'

/**
 * InitProducerId (22), versions 0–5. Without a transactional id, any broker returns a new producer id with epoch 0. With one, the coordinator
 * fences earlier producers and ends their transaction.
 */
export function initProducerIdHandler(
  broker: HandlerContext,
  coordinator: Pick<TransactionCoordinatorPort, 'producerIds' | 'admitId' | 'confirmed' | 'submit'>,
): Handler<'initProducerId'> {
  return (request, context) => {
    const { transactionalId } = request
    if (transactionalId === '' || request.producerId < 0 !== request.producerEpoch < 0) return failed(ErrorCode.INVALID_REQUEST)
    if (transactionalId === null) {
      const id = coordinator.producerIds.next(broker.config.requestTimeoutMs)
      return id instanceof Promise ? id.then(toResponse) : toResponse(id)
    }
    if (!coordinator.admitId(transactionalId, context))
      return coordinator.confirmed(transactionalId, ErrorCode.POLICY_VIOLATION).then(failed)
    return coordinator.submit({ ...request, api: 'initProducerId', version: context.apiVersion, transactionalId })
  }
}

/** Clients retry on COORDINATOR_LOAD_IN_PROGRESS (RPCProducerIdManager.generateProducerId). */
function toResponse(id: number | null): ResponseDraftOf<'initProducerId'> {
  if (id === null) return failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  return { errorCode: ErrorCode.NONE, producerId: id, producerEpoch: 0 }
}

function failed(errorCode: ErrorCode): ResponseDraftOf<'initProducerId'> {
  return { errorCode, producerId: -1, producerEpoch: -1 }
}
