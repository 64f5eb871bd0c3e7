// A change whose response was lost is sent to the controller again, and may then be refused because of its own first attempt.
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError } from '../network/client/admin-error.ts'
import type { RequestBody } from '../network/client/connections.ts'
import type { Api } from '../protocol/api-row.ts'
import { resentField } from '../protocol/resent-request.ts'
import { type Message, type Schema, within } from '../protocol/schema.ts'

/** Calls `onResent` if the client or the forwarding broker sends the request more than once. Kafka's brokers do not report their repetitions. */
export async function reportingResends<Req extends Schema, Res extends Schema>(
  api: Api<Req, Res>,
  body: RequestBody<Req>,
  send: (body: RequestBody<Req>) => Promise<Message<Res>>,
  onResent: () => void,
): Promise<Message<Res>> {
  let sends = 0
  const response = await send((version) => {
    sends += 1
    if (sends > 1) onResent()
    const request = typeof body === 'function' ? body(version) : body
    return within(api.request.flexibleVersions, version) ? { ...request, ...resentField.write({}, request) } : request
  })
  if (resentField.isIn(response)) onResent()
  return response
}

/** Runs a change that has `client` to itself. If it fails after a request to the controller was repeated, the error is in doubt. */
export async function withDoubtAfterResend<T>(client: AdminClient, change: () => Promise<T>): Promise<T> {
  const request = { isResent: false }
  client.wrapControllerRequest = (api, body, send) => reportingResends(api, body, send, () => void (request.isResent = true))
  try {
    return await change()
  } catch (error) {
    if (!request.isResent || !(error instanceof AdminError) || error.isInDoubt) throw error
    const message = `${error.message} The request was repeated, and an earlier attempt may have taken effect.`
    throw new AdminError(error.code, message, { cause: error, isInDoubt: true })
  } finally {
    client.wrapControllerRequest = null
  }
}
