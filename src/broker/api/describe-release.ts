import { addressOf } from '../../base/address.ts'
import type { Ports } from '../../base/ports.ts'
import type { NodeId } from '../../base/units.ts'
import { version } from '../../base/version.ts'
import { software } from '../../network/client/negotiation.ts'
import type { Peer } from '../../network/client/peer.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { releaseOf } from '../../protocol/messages/describe-release.ts'
import { askControllers, nullIfUnsupported, relayTimeoutMs, type RelayView } from './ask-controllers.ts'

/** Only dedicated controllers are asked, because the broker of a combined node reports the same release. */
export function describeReleaseHandler(ports: Ports, view: RelayView) {
  const isDedicated = (id: NodeId): boolean => view.image.brokers.byId(id) === undefined
  return async ({ includeControllers }: { readonly includeControllers: boolean }) => ({
    errorCode: ErrorCode.NONE,
    release: version,
    controllers: (includeControllers ? await askControllers(ports, view, askRelease, isDedicated) : []).map(
      ({ nodeId, endpoint, failure, response }) => ({
        nodeId,
        address: addressOf(endpoint),
        failure,
        ...(response ?? releaseOf(null, null)),
      }),
    ),
  })
}

async function askRelease(peer: Peer): Promise<ReturnType<typeof releaseOf>> {
  const options = { timeoutMs: relayTimeoutMs }
  const [described, versions] = await Promise.all([
    peer.requestNegotiated(apis.describeRelease, { includeControllers: false }, options).catch(nullIfUnsupported),
    peer.requestNegotiated(apis.apiVersions, software, options),
  ])
  return releaseOf(described, versions)
}
