// The responses that make a client look for another node. An isolated broker and a switch of sites both send them.
import { type ApiName, apis, type Target } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { deniedResponse } from './authorization/denials.ts'
import { type Handler, type HandlerRequest, noResponse, type RequestContext } from './handlers.ts'
import { expectsNoResponse } from './postpone.ts'

const errorByTarget: Readonly<Record<Target, ErrorCode>> = {
  leader: ErrorCode.NOT_LEADER_OR_FOLLOWER,
  coordinator: ErrorCode.NOT_COORDINATOR,
  controller: ErrorCode.NOT_CONTROLLER,
}

/** These requests belong to connecting, so they are never refused. */
export const handshakeApis: ReadonlySet<ApiName> = new Set(['apiVersions', 'saslHandshake', 'saslAuthenticate'])

/**
 * Fails the request with the retriable error of its API's target, or closes the connection if no error would move the client. The response
 * has no leader hint (KIP-951), because this broker's metadata is stale or describes another site.
 */
export function sendElsewhere(
  api: ApiName,
  request: HandlerRequest<ApiName>,
  context: RequestContext,
  errorMessage: string,
): ReturnType<Handler<ApiName>> {
  const { target } = apis[api]
  if (target === undefined || expectsNoResponse(request)) {
    context.connection.disconnect()
    return noResponse
  }
  // A producer without a transactional id has no coordinator. After NOT_COORDINATOR, Java would look up a null key, which it cannot encode
  // (TransactionManager.InitProducerIdHandler). kafkajs does not retry this request after a closed connection.
  const hasNoCoordinator = api === 'initProducerId' && 'transactionalId' in request && request.transactionalId === null
  const errorCode = hasNoCoordinator ? ErrorCode.COORDINATOR_LOAD_IN_PROGRESS : errorByTarget[target]
  return deniedResponse(api, context.apiVersion, request, { errorCode, errorMessage })
}
