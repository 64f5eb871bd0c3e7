import { chunked } from '../../base/grouped.ts'
import type { Clock } from '../../base/ports.ts'
import { yieldToEventLoop } from '../../base/time-slices.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { clientTextCharsMax, connectionEntriesMax } from '../../protocol/messages/list-connections.ts'
import type { ServerConnection } from './connection.ts'
import type { Handler } from './handlers.ts'

export type ListedConnection = Pick<
  ServerConnection,
  | 'isOpen'
  | 'user'
  | 'mechanism'
  | 'clientId'
  | 'softwareName'
  | 'softwareVersion'
  | 'canonicalHost'
  | 'clientPort'
  | 'listenerName'
  | 'openedAt'
  | 'lastActivity'
>

const connectionsPerSlice = 2_000

/** ListConnections (20190). It filters and groups here, so that the response stays small however many connections the broker has. */
export function listConnectionsHandler(clock: Clock, connections: () => readonly ListedConnection[]): Handler<'listConnections'> {
  return async ({ user, clientId, address, each, limit }) => {
    const entriesMax = Math.max(0, Math.min(limit, connectionEntriesMax))
    const wantedId = clientId === null ? null : truncated(clientId)
    const matches = (it: ListedConnection): boolean =>
      (user === null || it.user === user) &&
      (wantedId === null || it.clientId === wantedId) &&
      (address === null || it.canonicalHost === address)
    const groups = new Map<string, { readonly first: ListedConnection; count: number; openedAt: number; lastActivity: number }>()
    let total = 0
    for (const slice of chunked(connections(), connectionsPerSlice)) {
      for (const it of slice) {
        if (!it.isOpen || !matches(it)) continue
        total += 1
        if (each && groups.size >= entriesMax) continue
        const key = each ? String(total) : JSON.stringify(identityOf(it))
        const group = groups.get(key) ?? { first: it, count: 0, openedAt: it.openedAt, lastActivity: it.lastActivity }
        groups.set(key, group)
        group.count += 1
        group.openedAt = Math.min(group.openedAt, it.openedAt)
        group.lastActivity = Math.max(group.lastActivity, it.lastActivity)
      }
      if (slice.length === connectionsPerSlice) await yieldToEventLoop(clock)
    }
    const now = clock.mono()
    const largest = [...groups.values()].sort((a, b) => b.count - a.count).slice(0, entriesMax)
    const entries = largest.map(({ first, count, openedAt, lastActivity }) => ({
      ...identityOf(first),
      port: each ? first.clientPort : -1,
      connections: count,
      ageMs: Math.round(now - openedAt),
      idleMs: Math.round(now - lastActivity),
    }))
    return { errorCode: ErrorCode.NONE, total, entries }
  }
}

function identityOf(connection: ListedConnection) {
  const { user, mechanism, clientId, softwareName, softwareVersion, canonicalHost, listenerName } = connection
  return {
    user: user && truncated(user),
    mechanism,
    clientId,
    softwareName: truncated(softwareName),
    softwareVersion: truncated(softwareVersion),
    address: canonicalHost,
    listener: listenerName,
  }
}

/** Returns a copy, because a slice would keep the whole text in memory. */
export function truncated(text: string): string {
  return text.length <= clientTextCharsMax ? text : Buffer.from(text.slice(0, clientTextCharsMax)).toString()
}
