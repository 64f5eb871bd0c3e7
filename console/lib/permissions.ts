// Compares the rights that a control needs with the user's permissions. All controls share one request for each resource.
import { useLayoutEffect } from 'preact/hooks'
import type { Permissions } from '../../src/admin/http/api/permissions.ts'
import { apiUrl, type Query } from './api.ts'
import { watchData } from './data.ts'
import { visible } from './format.ts'
import type { Right, Rights } from './rights.ts'
import { useReadOnly } from './session.ts'
import { Store, useStore } from './store.ts'

/** By URL. */
const watched = new Map<string, { users: number; stop: () => void; permissions?: Permissions | undefined }>()
const changes = new Store(0)

const queryOf = (right: Right): Query => ('name' in right ? { [right.on]: right.name } : {})
const urlOf = (right: Right): string => apiUrl('/permissions', queryOf(right))

function watch(right: Right): () => void {
  const url = urlOf(right)
  const entry = watched.get(url) ?? { users: 0, stop() {} }
  watched.set(url, entry)
  entry.users += 1
  if (entry.users === 1)
    entry.stop = watchData<Permissions>('/permissions', { query: queryOf(right), refreshOn: ['metadata'] }, ({ data }) => {
      if (JSON.stringify(data) === JSON.stringify(entry.permissions)) return
      entry.permissions = data
      changes.set(changes.value + 1)
    }).stop
  return () => {
    entry.users -= 1
    if (entry.users > 0) return
    entry.stop()
    watched.delete(url)
  }
}

function refusalOf(right: Right): string | undefined {
  const permissions: Partial<Permissions> = watched.get(urlOf(right))?.permissions ?? {}
  if (right.on === 'security')
    return permissions.needsLoginForSecurity ? 'The cluster has a TLS or SASL listener, so this change needs a login.' : undefined
  const { on, operation } = right
  if (permissions[on]?.includes(operation) !== false) return undefined
  if ('orOnCluster' in right && permissions.cluster?.includes(operation)) return undefined
  const resource = 'name' in right ? `${on} ${visible(right.name)}` : on === 'cluster' ? 'the cluster' : 'a topic'
  return `You need ${operation} on ${resource}.`
}

/** Loads the permissions for `all`, and returns a function that explains a missing right. Unknown permissions refuse nothing. */
export function useRefusals(all: Rights): (needs?: Rights) => string | undefined {
  useStore(changes)
  useLayoutEffect(() => {
    const stops = all.map(watch)
    return () => stops.forEach((stop) => stop())
  }, [all.map(urlOf).join()])
  return (needs = []) => needs.map(refusalOf).find((it) => it !== undefined)
}

/** Why the user may not make a change that needs these rights. */
export function useChangeRefusal(needs: Rights | undefined): string | undefined {
  const isReadOnly = useReadOnly() && needs !== undefined
  const refusal = useRefusals(isReadOnly ? [] : (needs ?? []))(needs)
  return isReadOnly ? 'The console is read-only.' : refusal
}
