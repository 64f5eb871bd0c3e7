import type { Ports } from '../../base/ports.ts'
import type { Peer } from '../../network/client/peer.ts'
import type { HandlersOf } from '../../network/server/handlers.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { askControllers, relayTimeoutMs, type RelayView } from './ask-controllers.ts'

/** The controller of a combined node is asked too, because its thread has stores of its own. */
export function describeTlsHandler(ports: Ports, view: RelayView): HandlersOf<'describeTls'>['describeTls'] {
  const ask = (peer: Peer) => peer.requestNegotiated(apis.describeTls, {}, { timeoutMs: relayTimeoutMs })
  return async ({ includeControllers }) => ({
    errorCode: ErrorCode.NONE,
    controllers: (includeControllers ? await askControllers(ports, view, ask) : []).map(({ nodeId, failure, response }) => ({
      nodeId,
      failure: response === null || response.errorCode === ErrorCode.NONE ? failure : `it returned error ${response.errorCode}`,
      problems: response?.problems ?? [],
      stores: response?.stores ?? [],
    })),
    problems: ports.tlsStores?.problems() ?? [],
    stores: ports.tlsStores?.describe() ?? [],
  })
}
