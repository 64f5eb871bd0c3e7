import type { Ports } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { controllerSecurity } from '../../config/client-security.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { withDialer } from '../../network/client/dialer.ts'
import { Peer, PeerError } from '../../network/client/peer.ts'
import type { HandlersOf } from '../../network/server/handlers.ts'
import { clientIdOf } from '../../network/server/senders.ts'
import { controllersOf } from '../../network/server/tls-uses.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'

/** Below the 5 s for which `tls status` waits for the broker. */
const timeoutMs: Millis = 3_000

/** The controller of a combined node is asked too, because its thread has stores of its own. */
export function describeTlsHandler(
  ports: Ports,
  view: { readonly config: ServerConfig; readonly image: ClusterImage },
): HandlersOf<'describeTls'>['describeTls'] {
  const askControllers = () => {
    const { config, image } = view
    const secured = withDialer(ports, controllerSecurity(config))
    return [...controllersOf(config, image, config.controllerListenerNames[0] ?? '')].map(async ([nodeId, { host, port }]) => {
      const peer = new Peer(secured, { host, port, clientId: clientIdOf('broker', config.nodeId) })
      try {
        const { errorCode, problems, stores } = await peer.requestNegotiated(apis.describeTls, {}, { timeoutMs })
        return { nodeId, failure: errorCode === ErrorCode.NONE ? null : `it returned error ${errorCode}`, problems, stores }
      } catch (error) {
        if (!(error instanceof PeerError)) throw error
        return { nodeId, failure: error.code === 'EUNSUPPORTED' ? null : error.message, problems: [], stores: [] }
      } finally {
        peer.close()
      }
    })
  }
  return async ({ includeControllers }) => ({
    errorCode: ErrorCode.NONE,
    controllers: includeControllers ? await Promise.all(askControllers()) : [],
    problems: ports.tlsStores?.problems() ?? [],
    stores: ports.tlsStores?.describe() ?? [],
  })
}
