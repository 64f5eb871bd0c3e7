import { type Millis, NO_NODE } from '../../../base/units.ts'
import type { ConnectionContext } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { arrivalWindowMs } from '../../replicas/features/recent-switch.ts'
import type { ClientWorkaround, WorkaroundContext } from '../client-workaround.ts'
import { librdkafkaVersion } from './librdkafka-version.ts'

const firstVersionWithKeys = 4

interface Arrivals {
  readonly switchNumber: number
  readonly firstAt: Millis
  /** The key types for which each connection has had its error. */
  readonly refused: WeakMap<ConnectionContext, Set<number>>
}

/**
 * An older librdkafka keeps its coordinator's address for as long as lookups return the same node id, and two sites can have the same ids.
 * Only a failed lookup clears the address, so each connection's first lookup after a switch fails.
 */
export function librdkafkaMovedCoordinator({ ports, view }: WorkaroundContext): ClientWorkaround {
  let arrivals: Arrivals | undefined
  const isFirstLookup = (connection: ConnectionContext, keyType: number): boolean => {
    const { switchNumber } = view.site
    if (switchNumber === 0) return false
    const now = ports.clock.mono()
    if (arrivals?.switchNumber !== switchNumber) arrivals = { switchNumber, firstAt: now, refused: new WeakMap() }
    const keyTypes = arrivals.refused.get(connection) ?? new Set()
    if (keyTypes.has(keyType) || now - arrivals.firstAt > arrivalWindowMs) return false
    arrivals.refused.set(connection, keyTypes.add(keyType))
    return true
  }
  return {
    wrap: ({ findCoordinator }) => ({
      findCoordinator: (request, context) => {
        const isAffected = context.apiVersion < firstVersionWithKeys && librdkafkaVersion(context.connection) === 'before-2.10'
        if (!isAffected || !isFirstLookup(context.connection, request.keyType)) return findCoordinator(request, context)
        return { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, errorMessage: null, nodeId: NO_NODE, host: '', port: -1 }
      },
    }),
  }
}
