import type { Millis, NodeId } from '../base/units.ts'
import type { AdminClient, RetryOptions } from '../network/client/admin-client.ts'
import { AdminError } from '../network/client/admin-error.ts'
import { alterConfigs, hasApplied, type ResourceChanges } from '../network/client/configs.ts'

const propagationMsMax: Millis = 2_000

/**
 * The controller acknowledges a change before the brokers have applied it. Waits until `isApplied` holds on each live broker, so that the
 * caller's next step sees the change. The change has succeeded, so a broker that is slow or unreachable causes no error.
 */
export async function awaitPropagation(
  client: AdminClient,
  isApplied: (broker: NodeId, attempt: RetryOptions) => Promise<boolean>,
): Promise<void> {
  const ignoreFailure = (error: unknown): void => {
    if (!(error instanceof AdminError)) throw error
  }
  const options = { timeoutMs: propagationMsMax }
  const awaitBroker = async (id: NodeId): Promise<void> => {
    const isSettled = (timeoutMs: Millis) => isApplied(id, { timeoutMs, retry: false }).catch(ignoreFailure)
    await client.retrying(options, isSettled, (result) => result === false)
  }
  await client
    .metadata([], options)
    .then(({ brokers }) => Promise.all(brokers.map((it) => awaitBroker(it.nodeId))))
    .catch(ignoreFailure)
}

/** Alters a resource's properties, and waits until the brokers describe them. */
export async function changeConfigs(client: AdminClient, resource: ResourceChanges, { validateOnly = false } = {}): Promise<void> {
  await alterConfigs(client, [resource], { validateOnly })
  if (!validateOnly) await awaitPropagation(client, (broker, attempt) => hasApplied(client, broker, resource, attempt))
}
