import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError, check, hasCode } from '../network/client/admin-error.ts'
import { apis } from '../protocol/apis.ts'

export interface RemoteHistories {
  readonly names: string[]
  /** An upper bound of their records; null if the broker does not count them. */
  readonly records: number | null
}

/** Makes the cluster the owner of its folder in the remote store. Returns the displaced history, or none if there was no conflict. */
export async function takeOverRemoteStore(client: AdminClient, { validateOnly = false } = {}): Promise<string[]> {
  return (await resolve(client, 'take over the remote store', { action: 'take-over', validateOnly })).names
}

/** Deletes the histories that take-overs have displaced. With `topic`, lets the records expire that the topic has lost. */
export function discardRemoteHistories(
  client: AdminClient,
  { topic, validateOnly = false }: { readonly topic?: string | undefined; readonly validateOnly?: boolean } = {},
): Promise<RemoteHistories> {
  return resolve(client, 'discard the remote history', { action: 'discard', topic: topic ?? null, validateOnly })
}

/** Rejects if another history owns the store. A cluster that makes no claims passes. */
export async function checkOwnsRemoteStore(client: AdminClient): Promise<void> {
  const request = { action: 'take-over', validateOnly: true }
  const {
    names: [rival],
  } = await resolve(client, 'check the owner of the remote store', request).catch((error: unknown) => {
    if (hasCode(error, 'UNSUPPORTED_VERSION', 'INVALID_REQUEST')) return { names: [] }
    throw error
  })
  if (rival !== undefined) throw new AdminError('POLICY_VIOLATION', `Another history of this cluster (${rival}) owns the remote store.`)
}

async function resolve(
  client: AdminClient,
  purpose: string,
  request: { action: string; topic?: string | null; validateOnly: boolean },
): Promise<RemoteHistories> {
  if ((await client.version(apis.resolveRemoteHistory)) === undefined)
    throw new AdminError('UNSUPPORTED_VERSION', `These nodes cannot ${purpose}. Connect to Odradek brokers.`)
  const { errorCode, errorMessage, histories, recordCount } = await client.toAny(apis.resolveRemoteHistory, request)
  check(errorCode, purpose, errorMessage)
  return { names: histories.map((it) => it.name), records: recordCount < 0 ? null : recordCount }
}
