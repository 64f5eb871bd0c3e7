import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { noRegistryStatus } from '../../protocol/schema-registry-api.ts'

/** A hung broker delays the result by this time, and only if no other broker has a registry. */
const probeTimeoutMs: Millis = 1_000

/** One broker's response: the registry runs there or on a fenced broker, the cluster has used one, or it has not. */
type Evidence = 'exists' | 'used' | 'unused' | 'no-response'

/**
 * Whether the cluster has a registry, even if that is unreachable now. In a cluster that has never used one, a broker that is down must
 * not fail the caller.
 */
export async function hasClusterRegistry(client: AdminClient): Promise<boolean> {
  const api = apis.callSchemaRegistry
  const request = { method: 'GET', path: '/schemas/types', body: Buffer.alloc(0) }
  const first = await evidenceOf(client.toAny(api, request))
  if (first === 'exists') return true
  const { brokers } = await client.metadata([])
  const probes = brokers.map((it) => evidenceOf(client.toBroker(it.nodeId, api, request, { retry: false, timeoutMs: probeTimeoutMs })))
  const found = Promise.withResolvers<true>()
  for (const probe of probes) void probe.then((it) => it === 'exists' && found.resolve(true))
  return Promise.race([found.promise, Promise.all(probes).then((others) => mayBeUnreachable([first, ...others]))])
}

function mayBeUnreachable(evidence: readonly Evidence[]): boolean {
  return evidence.includes('no-response') && (evidence.includes('used') || !evidence.includes('unused'))
}

async function evidenceOf(call: Promise<{ readonly errorCode: number; readonly status: number }>): Promise<Evidence> {
  try {
    const { errorCode, status } = await call
    if (errorCode === ErrorCode.NONE) return 'exists'
    if (errorCode !== ErrorCode.RESOURCE_NOT_FOUND) return 'no-response'
    if (status === noRegistryStatus.usedAndBrokerDown) return 'exists'
    return status === noRegistryStatus.used ? 'used' : 'unused'
  } catch (error) {
    return hasCode(error, 'UNSUPPORTED_VERSION') ? 'unused' : 'no-response'
  }
}
