import type { Millis } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { hasCode, isBrokerUnavailable } from '../network/client/admin-error.ts'

/** An operator describes topics and groups during an outage too, so a dead broker must not delay the rest for long. */
const brokerMsMax: Millis = 3_000

/** Options for a request whose result the caller can do without. */
export function briefWait(client: AdminClient): { readonly timeoutMs: Millis } {
  return { timeoutMs: Math.min(brokerMsMax, client.options.timeoutMs) }
}

/** Whether the error means that a broker or its coordinator cannot respond at present. */
export function isUnavailable(error: unknown): boolean {
  return isBrokerUnavailable(error) || hasCode(error, 'COORDINATOR_LOAD_IN_PROGRESS', 'COORDINATOR_NOT_AVAILABLE')
}
