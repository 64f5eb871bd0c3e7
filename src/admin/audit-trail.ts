import type { NodeId } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { apis } from '../protocol/apis.ts'
import { ErrorCode } from '../protocol/errors.ts'
import type { AuditEntry } from '../protocol/messages/describe-audit-trail.ts'
import type { QuorumState } from './health/cluster-state.ts'
import { readQuorum } from './health/read-state.ts'
import { reportsByController } from './relayed.ts'

/** Above the 3 s for which a broker waits for the controllers. */
const options = { retry: false, timeoutMs: 5_000 }

/**
 * The entries that these brokers and all controllers keep, newest first. The first broker asks the controllers. `missing` names the nodes
 * that returned no list.
 */
export async function readAuditTrail(
  admin: AdminClient,
  brokers: readonly NodeId[],
): Promise<{ entries: AuditEntry[]; missing: string[] }> {
  const responses = await Promise.all(
    brokers.map((id, index) =>
      admin.toBroker(id, apis.describeAuditTrail, { includeControllers: index === 0 }, options).then(
        (it) => (it.errorCode === ErrorCode.NONE ? it : null),
        () => null,
      ),
    ),
  )
  const controllers = responses[0]?.controllers ?? []
  const entries = [...controllers, ...responses].flatMap((it) => it?.entries ?? []).sort((a, b) => a.at - b.at)
  const missingBrokers = brokers.filter((_, index) => responses[index] === null).map((id) => `broker ${id}`)
  return { entries: entries.reverse(), missing: [...(await missingControllers(admin, controllers)), ...missingBrokers] }
}

async function missingControllers(
  admin: AdminClient,
  reports: readonly { readonly nodeId: NodeId; readonly failure: string | null }[],
): Promise<string[]> {
  if (reports.length === 0) return ['the controllers']
  if (reports.every((it) => it.failure === null)) return []
  // Only the quorum distinguishes a failed controller from a retired one.
  const quorum = await readQuorum(admin).catch((): QuorumState => ({ kind: 'unavailable' }))
  return reportsByController(quorum, reports).flatMap(([id, report]) => (report?.failure === null ? [] : [`controller ${id}`]))
}
