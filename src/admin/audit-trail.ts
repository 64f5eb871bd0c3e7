import type { NodeId } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { apis } from '../protocol/apis.ts'
import { auditEntriesField, type AuditEntry } from '../protocol/audit-fields.ts'
import type { Tagged } from '../protocol/schema.ts'

const options = { retry: false, timeoutMs: 3_000 }

/** The entries that these brokers and the active controller keep, newest first. `missing` names the nodes that returned no list. */
export async function readAuditTrail(
  admin: AdminClient,
  brokers: readonly NodeId[],
): Promise<{ entries: AuditEntry[]; missing: string[] }> {
  const request = { topics: [], ...auditEntriesField.write({ entries: [] }) }
  const read = async (name: string, response: Promise<Tagged>) => ({
    name,
    entries: await response.then(
      (it) => auditEntriesField.read(it)?.entries,
      () => undefined,
    ),
  })
  const nodes = await Promise.all([
    read('the active controller', admin.toController(apis.listPartitionReassignments, request, options)),
    ...brokers.map((id) => read(`broker ${id}`, admin.toBroker(id, apis.describeLogDirs, request, options))),
  ])
  const entries = nodes.flatMap((it) => it.entries ?? []).sort((a, b) => a.at - b.at)
  return { entries: entries.reverse(), missing: nodes.filter((it) => it.entries === undefined).map((it) => it.name) }
}
