// Names the access and the quotas that a file leaves alone. They are no drift, because several files can share a cluster.
import type { AdminClient } from '../../network/client/admin-client.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { groupPrefix } from '../../network/security/principal.ts'
import { aclsIfEnforced } from '../acls.ts'
import { nodePrincipals } from '../node-rights.ts'
import { entityKey, entityLabel, listQuotas } from '../quotas.ts'
import { listUsers } from '../users.ts'
import { AccessReader } from './access-reader.ts'
import type { Declaration, Resources } from './declared.ts'
import { aclLabel } from './plan-users.ts'
import type { Draft } from './step.ts'

export interface UnlistedPrincipal {
  /** As in `User:billing`. */
  readonly principal: string
  readonly hasPassword: boolean
  /** For display. */
  readonly acls: readonly string[]
}

export interface UnlistedAccess {
  /** Without the nodes and the administrators' group of sign-on. */
  readonly unlistedPrincipals: readonly UnlistedPrincipal[]
  readonly unlistedQuotas: readonly string[]
}

/** Reads a kind only if the resources have its section, so a file of topics needs no right on the cluster. */
export async function readUnlistedAccess(client: AdminClient, draft: Draft, resources: Resources): Promise<UnlistedAccess> {
  const { users, groups, quotas } = resources
  const read = <T>(what: string, reading: Promise<readonly T[] | null>): Promise<readonly T[]> =>
    reading.then(
      (it) => it ?? [],
      (error: unknown) => {
        if (!hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED', 'UNSUPPORTED_VERSION')) throw error
        draft.warnings.push(`The plan does not name the unlisted ${what}. ${error.message}`)
        return []
      },
    )
  const hasAccess = isManaged(users) || isManaged(groups)
  const logins = new Set((hasAccess ? await read('users', listUsers(client)) : []).map((it) => `User:${it.user}`))
  const acls = Map.groupBy(hasAccess ? await read('ACLs', aclsIfEnforced(client)) : [], (it) => it.principal)
  const principals = await withoutKnown(client, [...new Set([...logins, ...acls.keys()])].sort(), resources)
  const entities = isManaged(quotas) ? (await read('quotas', listQuotas(client, {}))).map((it) => it.entity) : []
  const declared = new Set(quotas?.map((it) => entityKey(it.entity)))
  return {
    unlistedPrincipals: principals.map((it) => ({ principal: it, hasPassword: logins.has(it), acls: (acls.get(it) ?? []).map(aclLabel) })),
    unlistedQuotas: entities.filter((it) => !declared.has(entityKey(it))).map(entityLabel),
  }
}

/** An empty section counts, because a commit may have removed its last entry. */
function isManaged(section: readonly Declaration[] | undefined): boolean {
  return section !== undefined && (section.length === 0 || section.some((it) => it.ifExists === undefined))
}

async function withoutKnown(client: AdminClient, principals: readonly string[], { users = [], groups = [] }: Resources): Promise<string[]> {
  const declared = new Set([...users.map((it) => `User:${it.name}`), ...groups.map((it) => groupPrefix + it.name)])
  const others = principals.filter((it) => !declared.has(it))
  const nodes = others.length === 0 ? [] : await nodePrincipals(client)
  const admins = others.some((it) => it.startsWith(groupPrefix)) ? await new AccessReader(client).adminGroup() : null
  return others.filter((it) => !nodes.includes(it) && (admins === null || it !== groupPrefix + admins))
}
