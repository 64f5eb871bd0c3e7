import type { Ports } from '../../base/ports.ts'
import type { Peer } from '../../network/client/peer.ts'
import type { AuditTrail } from '../../network/server/audit/audit-trail.ts'
import type { Handler } from '../../network/server/handlers.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { askControllers, relayTimeoutMs, type RelayView } from './ask-controllers.ts'

/** The controller of a combined node is asked too, because it has a trail of its own. */
export function describeAuditTrailHandler(ports: Ports, view: RelayView, trail: AuditTrail): Handler<'describeAuditTrail'> {
  const ask = (peer: Peer) => peer.requestNegotiated(apis.describeAuditTrail, { includeControllers: false }, { timeoutMs: relayTimeoutMs })
  return async ({ includeControllers }) => {
    const relayed = includeControllers ? await askControllers(ports, view, ask) : []
    const controllers = relayed.map(({ nodeId, failure, response }) => {
      if (response === null) return { nodeId, failure: failure ?? 'it has no audit trail', entries: [] }
      const { errorCode, entries } = response
      return { nodeId, failure: errorCode === ErrorCode.NONE ? null : `it returned ${errorName(errorCode)}`, entries }
    })
    return { errorCode: ErrorCode.NONE, entries: trail.entries(), controllers }
  }
}
