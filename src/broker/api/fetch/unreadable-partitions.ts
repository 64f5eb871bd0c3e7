import type { Millis } from '../../../base/units.ts'
import type { ConnectionContext } from '../../../network/server/handlers.ts'

const deferralMsMax: Millis = 1_000
const deferredSince = new WeakMap<ConnectionContext, Millis>()

/**
 * Decides whether this response reports the partitions whose remote records are unreadable. kafkajs discards a whole response that has an
 * error, so the records of other partitions go first, for a limited time after each report.
 */
export function admitUnreadableReport(connection: ConnectionContext, hasRecords: boolean, now: Millis): boolean {
  const since = deferredSince.get(connection) ?? now
  const isDue = !hasRecords || now - since >= deferralMsMax
  if (isDue) deferredSince.delete(connection)
  else deferredSince.set(connection, since)
  return isDue
}
