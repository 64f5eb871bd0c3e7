import { mustAbort } from '../../coordinators/transactions/replies.ts'
import type { RequestContext } from '../../network/server/handlers.ts'
import { ErrorCode } from '../../protocol/errors.ts'

const streamsProducer = /-StreamThread-\d+(-\d+_\d+)?-producer$/

/**
 * Replaces the coordinator's demand for an abort with `abortable`, the error that has this effect in the client's request. Kafka Streams
 * stops on abortable errors, but replaces a producer that is fenced.
 */
export function forClient(error: ErrorCode, { clientId }: RequestContext, abortable: ErrorCode = mustAbort): ErrorCode {
  if (error !== mustAbort) return error
  return streamsProducer.test(clientId ?? '') ? ErrorCode.INVALID_PRODUCER_EPOCH : abortable
}
