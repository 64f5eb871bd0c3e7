import type { Millis, NodeId } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError, check, hasCode } from '../network/client/admin-error.ts'
import { apis } from '../protocol/apis.ts'
import { canonicalAddress, isIpAddress } from '../protocol/inet-address.ts'
import { probeTimeoutMs } from './health/read-state.ts'

export interface ConnectionQuery {
  readonly user?: string
  readonly clientId?: string
  readonly address?: string
  readonly broker?: NodeId
  /** One entry for each connection. */
  readonly each?: boolean
  readonly limit: number
}

/** The connections that differ only in their broker and port, or a single connection. */
export interface ConnectionEntry {
  /** Null until the SASL login has finished. */
  readonly user: string | null
  readonly mechanism: string | null
  readonly clientId: string
  readonly softwareName: string
  readonly softwareVersion: string
  readonly address: string
  /** Null unless the query has `each`. */
  readonly port: number | null
  readonly listener: string
  readonly brokers: readonly NodeId[]
  readonly connections: number
  /** Of the oldest connection. */
  readonly ageMs: Millis
  /** Of the most recently used connection. */
  readonly idleMs: Millis
}

export interface ConnectionList {
  /** The largest first. */
  readonly entries: readonly ConnectionEntry[]
  /** The number of matching connections on the brokers that responded. */
  readonly total: number
  /** The part of `total` that the limit left out of `entries`. */
  readonly omitted: number
  readonly failures: readonly { readonly broker: NodeId; readonly message: string }[]
}

/** Asks every live broker. Rejects with AdminError only if none has returned its connections. */
export async function listConnections(client: AdminClient, query: ConnectionQuery): Promise<ConnectionList> {
  const { broker, limit } = query
  if (query.address !== undefined && !isIpAddress(query.address))
    throw new AdminError('INVALID_ARGUMENT', `${query.address} is not an IP address. Pass one without a port.`)
  const ids = broker === undefined ? (await client.metadata([])).brokers.map((it) => it.nodeId).sort((a, b) => a - b) : [broker]
  const errors = new Map<NodeId, AdminError>()
  const lists = await Promise.all(
    ids.map((id) =>
      listOfBroker(client, id, query).catch((error: unknown) => {
        if (!(error instanceof AdminError) || hasCode(error, 'CANCELLED')) throw error
        errors.set(id, error)
        return { total: 0, entries: [] }
      }),
    ),
  )
  const [firstError] = errors.values()
  if (firstError !== undefined && errors.size === ids.length) throw firstError
  const all = lists.flatMap((it) => it.entries)
  const entries = (query.each === true ? all : merged(all)).sort(bySizeAndName).slice(0, limit)
  const total = lists.reduce((sum, it) => sum + it.total, 0)
  const failures = [...errors].map(([id, { message }]) => ({ broker: id, message })).sort((a, b) => a.broker - b.broker)
  return { entries, total, omitted: entries.reduce((left, it) => left - it.connections, total), failures }
}

async function listOfBroker(client: AdminClient, id: NodeId, query: ConnectionQuery): Promise<Pick<ConnectionList, 'total' | 'entries'>> {
  const { user, clientId = null, address, each = false, limit } = query
  const request = {
    user: user?.replace(/^User:/, '') ?? null,
    clientId,
    address: address === undefined ? null : canonicalAddress(address),
    each,
    limit,
  }
  const options = { timeoutMs: probeTimeoutMs(client) }
  const response = await client.toBroker(id, apis.listConnections, request, options).catch((error: unknown) => {
    if (!hasCode(error, 'UNSUPPORTED_VERSION')) throw error
    throw new AdminError('UNSUPPORTED_VERSION', `Broker ${id} runs Kafka, which cannot list connections.`)
  })
  check(response.errorCode, 'list the connections')
  const entries = response.entries.map(({ unknownTags: _tags, ...it }) => ({ ...it, port: each ? it.port : null, brokers: [id] }))
  return { total: response.total, entries }
}

function merged(entries: readonly ConnectionEntry[]): ConnectionEntry[] {
  const byIdentity = new Map<string, ConnectionEntry>()
  for (const it of entries) {
    const key = JSON.stringify([it.user, it.mechanism, it.clientId, it.softwareName, it.softwareVersion, it.address, it.listener])
    const other = byIdentity.get(key)
    byIdentity.set(key, other === undefined ? it : sumOf(other, it))
  }
  return [...byIdentity.values()]
}

function sumOf(a: ConnectionEntry, b: ConnectionEntry): ConnectionEntry {
  return {
    ...a,
    brokers: [...a.brokers, ...b.brokers],
    connections: a.connections + b.connections,
    ageMs: Math.max(a.ageMs, b.ageMs),
    idleMs: Math.min(a.idleMs, b.idleMs),
  }
}

function bySizeAndName(a: ConnectionEntry, b: ConnectionEntry): number {
  const order = (x: string, y: string): number => Number(x > y) - Number(x < y)
  return b.connections - a.connections || order(a.user ?? '', b.user ?? '') || order(a.clientId, b.clientId) || order(a.address, b.address)
}
