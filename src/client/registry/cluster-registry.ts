import type { HttpResponse } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, check, hasCode, isBrokerUnavailable } from '../../network/client/admin-error.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { callSchemaRegistryApi, noRegistryStatus } from '../../protocol/schema-registry-api.ts'

export interface RegistryCall {
  readonly method: string
  /** Percent-encoded, with the query. */
  readonly path: string
  readonly body?: string
}

const probeTimeoutMs: Millis = 2_000

/** The broker that last responded to each client. */
const preferredBrokers = new WeakMap<AdminClient, number>()

/**
 * Sends a request of the REST API to the cluster's own registry, over the Kafka protocol and as the client's user. Null if no broker has a
 * registry. After a lost connection it tries the next broker, so name a version to delete by its number. Rejects with AdminError.
 */
export async function callClusterRegistry(client: AdminClient, { method, path, body = '' }: RegistryCall): Promise<HttpResponse | null> {
  const preferred = preferredBrokers.get(client)
  let outage: AdminError | HttpResponse | null = null
  for await (const id of brokerIds(client, preferred, method === 'GET')) {
    try {
      // A hung broker must not use up the time of the request.
      if (id !== preferred) await client.probe(id, probeTimeoutMs)
      const response = await client.toBroker(id, callSchemaRegistryApi, { method, path, body: Buffer.from(body) }, { retry: false })
      if (response.errorCode === ErrorCode.RESOURCE_NOT_FOUND) {
        if (response.status === noRegistryStatus.usedAndBrokerDown)
          outage ??= new AdminError('BROKER_NOT_AVAILABLE', 'No live broker runs the registry, and a broker is down.')
        continue
      }
      check(response.errorCode, 'call the schema registry', response.errorMessage)
      const result = { status: response.status, body: response.body.toString() }
      if (result.status !== 503) {
        preferredBrokers.set(client, id)
        return result
      }
      outage = result
    } catch (error) {
      if (isBrokerUnavailable(error)) outage ??= error
      else if (!hasCode(error, 'UNSUPPORTED_VERSION')) throw error
    }
  }
  if (outage instanceof Error) throw outage
  return outage
}

/** Only a read goes to a broker that may have been fenced since the last call: a frozen one would execute a change when it wakes up. */
async function* brokerIds(client: AdminClient, preferred: number | undefined, isRead: boolean): AsyncGenerator<number> {
  if (preferred !== undefined && isRead) yield preferred
  const live = (await client.metadata([])).brokers.map((it) => it.nodeId)
  if (preferred !== undefined && !isRead && live.includes(preferred)) yield preferred
  yield* live.filter((id) => id !== preferred)
}
