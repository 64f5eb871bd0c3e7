import { ErrorCode } from '../../protocol/errors.ts'
import type { Handler, ResponseDraftOf } from '../../server/handlers.ts'
import type { BrokerContext } from './context.ts'
import type { ProducerIds } from './producer-ids.ts'

/**
 * InitProducerId (22), versions 0–5, for idempotent producers. Any broker returns a new id with epoch 0.
 *
 * A transactional id gets TRANSACTIONAL_ID_AUTHORIZATION_FAILED, as in Produce. Kafka has no error code for unsupported transactions, and
 * every client treats this one as fatal; librdkafka retries most others. Producers usually get it earlier, from FindCoordinator.
 */
export function initProducerIdHandler(broker: BrokerContext, ids: ProducerIds): Handler<'initProducerId'> {
  return (request) => {
    if (request.transactionalId === '') return failed(ErrorCode.INVALID_REQUEST)
    if (request.transactionalId !== null) return failed(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    if (request.producerId < 0 !== request.producerEpoch < 0) return failed(ErrorCode.INVALID_REQUEST)
    const id = ids.next(broker.config.requestTimeoutMs)
    return id instanceof Promise ? id.then(toResponse) : toResponse(id)
  }
}

/** Clients retry on COORDINATOR_LOAD_IN_PROGRESS (RPCProducerIdManager.generateProducerId). */
function toResponse(id: number | null): ResponseDraftOf<'initProducerId'> {
  if (id === null) return failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, producerId: id, producerEpoch: 0 }
}

function failed(errorCode: ErrorCode): ResponseDraftOf<'initProducerId'> {
  return { throttleTimeMs: 0, errorCode, producerId: -1, producerEpoch: -1 }
}
