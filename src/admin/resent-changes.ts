// A change whose response was lost is sent to the controller again, and may then be refused because of its own first attempt.
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError } from '../network/client/admin-error.ts'
import type { RequestBody } from '../network/client/connections.ts'
import type { Api } from '../protocol/api-row.ts'
import { apis } from '../protocol/apis.ts'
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

export const resendNote = 'A request was repeated, and an earlier attempt may have taken effect.'

const resendCounts = new WeakMap<AdminClient, { count: number }>()

/** Returns a function that shows whether a change of `client` has been sent to the controller twice since this call. */
export function watchResends(client: AdminClient): () => boolean {
  const resends = resendCounts.getOrInsertComputed(client, countResends)
  const countBefore = resends.count
  return () => resends.count > countBefore
}

function countResends(client: AdminClient): { count: number } {
  const resends = { count: 0 }
  client.wrapControllerRequest = (api, body, send) =>
    isChange(api.key, body) ? reportingResends(api, body, send, () => void (resends.count += 1)) : send(body)
  return resends
}

function isChange(apiKey: number, body: object): boolean {
  return apiKey !== apis.describeQuorum.key && !('validateOnly' in body && body.validateOnly === true)
}

/** If `change` fails after a request to the controller was repeated, the error is in doubt. The request may be that of a concurrent call. */
export async function withDoubtAfterResend<T>(client: AdminClient, change: () => Promise<T>): Promise<T> {
  const wasResent = watchResends(client)
  try {
    return await change()
  } catch (error) {
    if (!wasResent() || !(error instanceof AdminError) || error.isInDoubt) throw error
    const { code, message, reason, configKeys, isLasting } = error
    throw new AdminError(code, `${message} ${resendNote}`, { cause: error, reason, configKeys, isLasting, isInDoubt: true })
  }
}
