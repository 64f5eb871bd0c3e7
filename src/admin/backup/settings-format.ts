// The part of a manifest that holds the cluster's settings, and its validation.
import * as v from 'valibot'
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

const text = v.string()

/** `v.record` alone accepts an array. */
function mapOf(value: v.GenericSchema) {
  return v.pipe(
    v.unknown(),
    v.check((it) => !Array.isArray(it)),
    v.record(text, value),
  )
}

/** The compiler requires a schema for each field of `T`. Unknown fields are allowed. */
export function objectOf<T>(fields: Record<keyof T, v.GenericSchema>): v.GenericSchema {
  return v.object<v.ObjectEntries>(fields)
}

export const configsSchema = mapOf(text)
export const encryptedSchema = objectOf<Encrypted>({ salt: text, nonce: text, tag: text, data: text })
export const settingsSchema = objectOf<ClusterSettings>({
  acls: v.array(
    objectOf<AclBinding>({
      principal: text,
      host: text,
      permission: v.picklist(aclNames.permission),
      operation: v.picklist(aclNames.operation),
      resourceType: v.picklist(aclNames.resourceType),
      patternType: v.picklist(['LITERAL', 'PREFIXED']),
      resourceName: text,
    }),
  ),
  hasNoAuthorizer: v.optional(v.literal(true)),
  quotas: v.array(objectOf<EntityQuotas>({ entity: mapOf(v.nullable(text)), quotas: mapOf(v.pipe(v.number(), v.finite())) })),
  groups: v.array(objectOf<GroupSettings>({ groupId: text, configs: configsSchema })),
  clusterConfigs: configsSchema,
  users: v.nullable(encryptedSchema),
})
