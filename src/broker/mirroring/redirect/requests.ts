// The link coordinator's requests about a redirect.
import type { Millis, NodeId } from '../../../base/units.ts'
import { isSameLink } from '../../../metadata/redirect.ts'
import { check } from '../../../network/client/admin-error.ts'
import { apis } from '../../../protocol/apis.ts'
import type { BrokerProfile, Redirect, syncRedirectRequest, syncRedirectResponse } from '../../../protocol/messages/redirects.ts'
import type { Draft, Message } from '../../../protocol/schema.ts'
import { locally } from '../sync/problems.ts'
import type { Round, SourceRound } from '../sync/round.ts'

/** A broker that hangs must not let the routes of the others expire. */
const syncTimeoutMs: Millis = 2_000
export const pollMs: Millis = 25

export async function syncBroker(
  { client, context }: SourceRound,
  broker: NodeId,
  fields: Partial<Draft<typeof syncRedirectRequest>> = {},
): Promise<Message<typeof syncRedirectResponse>> {
  const request = { ...fields, clusterId: context.identity.clusterId }
  const response = await client.toBroker(broker, apis.syncRedirect, request, { retry: false, timeoutMs: syncTimeoutMs })
  check(response.errorCode, `redirect the clients of the source's broker ${broker}`, response.errorMessage)
  return response
}

export async function readProfiles(round: SourceRound): Promise<BrokerProfile[]> {
  const responses = await Promise.all(round.source.brokers.map((it) => syncBroker(round, it, { includeProfile: true })))
  return responses.flatMap((it) => it.profile ?? [])
}

export async function alterRedirect(
  { client }: SourceRound,
  operation: 'redirect' | 'end-redirect',
  redirect: Redirect,
  fences: { readonly fencedBy?: string; readonly topics?: readonly { name: string }[] } = {},
): Promise<void> {
  const response = await client.toController(apis.alterMirror, { operation, link: '', topics: [], redirect, ...fences })
  check(response.errorCode, "change the source's redirect", response.errorMessage)
}

/** Records that the stopped link has no more work on its source. */
export async function releaseSource({ context, link }: Round): Promise<void> {
  const request = { operation: 'release-source', link: link.name, topics: [] }
  await locally(context.local.toController(apis.alterMirror, request).then((it) => check(it.errorCode, 'update the link', it.errorMessage)))
}

export function isOwn({ context, link }: Round, redirect: Redirect): boolean {
  return isSameLink(redirect, { clusterId: context.identity.clusterId, link: link.name })
}
