import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'

/** A hung broker delays the result by this time, and only if no other broker has a registry. */
const probeTimeoutMs: Millis = 1_000

/** Whether a reachable broker runs the registry. In a cluster without one, a broker that is down must not fail the caller. */
export async function hasClusterRegistry(client: AdminClient): Promise<boolean> {
  const api = apis.callSchemaRegistry
  const request = { method: 'GET', path: '/schemas/types', body: Buffer.alloc(0) }
  const succeeds = (calls: readonly Promise<{ readonly errorCode: number }>[]): Promise<boolean> =>
    Promise.any(calls.map(async (it) => check((await it).errorCode, 'call the schema registry'))).then(
      () => true,
      () => false,
    )
  if (await succeeds([client.toAny(api, request)])) return true
  const { brokers } = await client.metadata([])
  return succeeds(brokers.map((it) => client.toBroker(it.nodeId, api, request, { retry: false, timeoutMs: probeTimeoutMs })))
}
