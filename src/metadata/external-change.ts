import type { NodeId, TopicPartition } from '../base/units.ts'
import type { ConfigResource } from './configs-image.ts'
import type { QuotaEntity } from './quotas-image.ts'
import type { AccessControlEntryRecord, UserScramCredentialRecord } from './records/security.ts'

/** The replicas of consecutive partitions. */
export type Assignment = readonly (readonly NodeId[])[]

export type AclEntry = Omit<AccessControlEntryRecord, 'id'>

/** A change that another program requested by writing to the metadata store. A null value removes its key. */
export type ExternalChange =
  | { readonly kind: 'createTopic'; readonly name: string; readonly assignment: Assignment; readonly configs: ReadonlyMap<string, string> }
  | { readonly kind: 'addPartitions'; readonly name: string; readonly count: number; readonly assignment: Assignment }
  | { readonly kind: 'deleteTopic'; readonly name: string }
  | { readonly kind: 'reassignPartitions'; readonly partitions: readonly (TopicPartition & { readonly replicas: readonly NodeId[] })[] }
  | { readonly kind: 'electPreferredLeaders'; readonly partitions: readonly TopicPartition[] }
  | { readonly kind: 'alterConfigs'; readonly resource: ConfigResource; readonly values: ReadonlyMap<string, string | null> }
  | { readonly kind: 'alterQuotas'; readonly entity: QuotaEntity; readonly values: ReadonlyMap<string, number | null> }
  | { readonly kind: 'setScramCredential'; readonly credential: UserScramCredentialRecord }
  | { readonly kind: 'removeScramCredential'; readonly name: string; readonly mechanism: number }
  | { readonly kind: 'createAcls' | 'deleteAcls'; readonly acls: readonly AclEntry[] }

/** A znode whose content is not in effect, and that an operator must correct. */
export interface IgnoredZnode {
  /** Without the chroot. */
  readonly path: string
  /** The cause and the remedy, as sentences. */
  readonly problem: string
}

export function aclKey(acl: AclEntry): string {
  return JSON.stringify([acl.resourceType, acl.resourceName, acl.patternType, acl.principal, acl.host, acl.operation, acl.permissionType])
}
