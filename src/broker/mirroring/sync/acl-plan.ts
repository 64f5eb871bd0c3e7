import { PatternType, WILDCARD } from '../../../network/security/acls/acl.ts'
import type { AclBinding } from '../../../network/security/acls/acl-filter.ts'

/** The topics or the groups of this cluster. */
export interface AclScope {
  readonly resourceType: number
  readonly mirrored: ReadonlySet<string>
  /** Their ACLs must not change. */
  readonly others: readonly string[]
}

export interface AclPlan {
  readonly create: readonly AclBinding[]
  readonly remove: readonly AclBinding[]
}

/**
 * The link owns the patterns that cover only mirrored names, and makes their ACLs equal to the source's. A wider ACL of the source is
 * copied as one literal ACL per mirrored name, so that it grants and denies nothing else. A wider local ACL stays.
 */
export function planAcls(scope: AclScope, source: readonly AclBinding[], local: readonly AclBinding[]): AclPlan {
  const narrowed = (acl: AclBinding): AclBinding[] =>
    coveredNames(scope, acl).map((resourceName) => ({ ...acl, resourceName, patternType: PatternType.LITERAL }))
  const wanted = byKey(source.flatMap((it) => (isOwned(scope, it) ? [it] : narrowed(it))))
  const present = byKey(local.filter((it) => isOwned(scope, it)))
  return { create: difference(wanted, present), remove: difference(present, wanted) }
}

/** The ACLs of the source that this cluster lacks. Both lists have one resource type. */
export function missingAcls(source: readonly AclBinding[], local: readonly AclBinding[]): AclBinding[] {
  return difference(byKey(source), byKey(local))
}

export function coveredNames({ resourceType, mirrored }: AclScope, acl: AclBinding): string[] {
  if (acl.resourceType !== resourceType) return []
  if (acl.patternType === PatternType.PREFIXED) return [...mirrored].filter((it) => it.startsWith(acl.resourceName))
  if (acl.resourceName === WILDCARD) return [...mirrored]
  return mirrored.has(acl.resourceName) ? [acl.resourceName] : []
}

function isOwned(scope: AclScope, acl: AclBinding): boolean {
  const isWider =
    acl.patternType === PatternType.PREFIXED ? scope.others.some((it) => it.startsWith(acl.resourceName)) : acl.resourceName === WILDCARD
  return !isWider && coveredNames(scope, acl).length > 0
}

function byKey(acls: readonly AclBinding[]): ReadonlyMap<string, AclBinding> {
  return new Map(
    acls.map((it) => [JSON.stringify([it.resourceName, it.patternType, it.principal, it.host, it.operation, it.permissionType]), it]),
  )
}

function difference(acls: ReadonlyMap<string, AclBinding>, others: ReadonlyMap<string, AclBinding>): AclBinding[] {
  return [...acls].flatMap(([key, acl]) => (others.has(key) ? [] : [acl]))
}
