// The part of a manifest that holds the cluster's settings, and its validation.
import { AdminError } from '../../network/client/admin-error.ts'
import type { Encrypted } from '../../network/security/passphrase-encryption.ts'
import { type AclBinding, aclNames } from '../acl-bindings.ts'
import type { EntityQuotas } from '../quotas.ts'

export type Configs = Readonly<Record<string, string>>

export interface GroupSettings {
  readonly groupId: string
  /** Set on the group itself. */
  readonly configs: Configs
}

/** Plain JSON. */
export interface ClusterSettings {
  readonly acls: readonly AclBinding[]
  /** The cluster enforced no ACLs. */
  readonly hasNoAuthorizer?: true
  readonly quotas: readonly EntityQuotas[]
  readonly groups: readonly GroupSettings[]
  /** The dynamic defaults of all brokers. */
  readonly clusterConfigs: Configs
  /** The SCRAM credentials; null if the backup has none. */
  readonly users: Encrypted | null
}

export const noSettings: ClusterSettings = { acls: [], quotas: [], groups: [], clusterConfigs: {}, users: null }

type Check = (value: unknown) => boolean

const isText: Check = (it) => typeof it === 'string'
const isObject = (it: unknown): it is Record<string, unknown> => typeof it === 'object' && it !== null && !Array.isArray(it)
const listOf = (check: Check) => (it: unknown) => Array.isArray(it) && it.every(check)
const mapOf = (check: Check) => (it: unknown) => isObject(it) && Object.values(it).every(check)
const oneOf = (names: readonly unknown[]) => (it: unknown) => names.includes(it)
const orNull = (check: Check) => (it: unknown) => it === null || check(it)
const objectOf = (fields: Record<string, Check>) => (it: unknown) =>
  isObject(it) && Object.entries(fields).every(([name, check]) => check(it[name]))

const checks: Record<keyof ClusterSettings, Check> = {
  acls: listOf(
    objectOf({
      principal: isText,
      host: isText,
      permission: oneOf(aclNames.permission),
      operation: oneOf(aclNames.operation),
      resourceType: oneOf(aclNames.resourceType),
      patternType: oneOf(['LITERAL', 'PREFIXED']),
      resourceName: isText,
    }),
  ),
  hasNoAuthorizer: oneOf([true, undefined]),
  quotas: listOf(objectOf({ entity: mapOf(orNull(isText)), quotas: mapOf(Number.isFinite) })),
  groups: listOf(objectOf({ groupId: isText, configs: mapOf(isText) })),
  clusterConfigs: mapOf(isText),
  users: orNull(objectOf({ salt: isText, nonce: isText, tag: isText, data: isText })),
}

/** Throws INVALID_ARGUMENT, with the name of the invalid field. */
export function parseSettings(value: unknown): ClusterSettings {
  const invalid = Object.entries(checks).find(([name, check]) => !isObject(value) || !check(value[name]))
  if (invalid !== undefined) throw new AdminError('INVALID_ARGUMENT', `The field settings.${invalid[0]} is invalid.`)
  return value as ClusterSettings
}
