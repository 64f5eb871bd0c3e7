import type { DeleteAclsRequest } from '../../../protocol/messages/delete-acls.ts'
import { type Acl, PatternType, WILDCARD } from './acl.ts'

/** An ACL without its id (AclBinding). */
export type AclBinding = Omit<Acl, 'id'>
/** The filter of DescribeAcls and DeleteAcls (AclBindingFilter). A null name, principal or host matches every value. */
export type AclFilter = DeleteAclsRequest['filters'][number]

/** All four enumerations use this code for ANY, which only a filter may contain. */
export const ANY = 1
/** The pattern type that selects every ACL that applies to a resource name: literal, wildcard and prefixed. */
export const MATCH = 2

/** The first and last code that an ACL may contain, in Kafka 4.3.1. Some are stored although no request here needs them. */
const specificCodes = { resourceType: [2, 7], patternType: [3, 4], operation: [2, 15], permissionType: [2, 3] } as const
export type AclCodeField = keyof typeof specificCodes

export function isSpecific(field: AclCodeField, code: number): boolean {
  const [first, last] = specificCodes[field]
  return code >= first && code <= last
}

/** Returns null, or the message for INVALID_REQUEST. */
export function filterProblem({ resourceTypeFilter, patternTypeFilter, operation, permissionType }: AclFilter): string | null {
  const isKnown = (field: AclCodeField, code: number): boolean => code === ANY || isSpecific(field, code)
  const isKnownPattern = patternTypeFilter === MATCH || isKnown('patternType', patternTypeFilter)
  if (!isKnown('resourceType', resourceTypeFilter) || !isKnownPattern) return 'Unknown patternFilter.'
  return isKnown('operation', operation) && isKnown('permissionType', permissionType) ? null : 'Unknown entryFilter.'
}

/** Principals and hosts are compared as text, so `User:*` and `*` match only themselves. */
export function matchesFilter(filter: AclFilter, acl: AclBinding): boolean {
  return (
    (filter.resourceTypeFilter === ANY || filter.resourceTypeFilter === acl.resourceType) &&
    (filter.operation === ANY || filter.operation === acl.operation) &&
    (filter.permissionType === ANY || filter.permissionType === acl.permissionType) &&
    (filter.principalFilter === null || filter.principalFilter === acl.principal) &&
    (filter.hostFilter === null || filter.hostFilter === acl.host) &&
    matchesPattern(filter, acl)
  )
}

function matchesPattern({ patternTypeFilter: type, resourceNameFilter: name }: AclFilter, acl: AclBinding): boolean {
  if (type !== MATCH) return (type === ANY || type === acl.patternType) && (name === null || name === acl.resourceName)
  if (name === null) return true
  if (acl.patternType === PatternType.PREFIXED) return name.startsWith(acl.resourceName)
  return acl.resourceName === name || acl.resourceName === WILDCARD
}

/** The DeleteAcls filter that matches only this ACL. */
export function exactFilterOf(acl: AclBinding) {
  return {
    resourceTypeFilter: acl.resourceType,
    resourceNameFilter: acl.resourceName,
    patternTypeFilter: acl.patternType,
    principalFilter: acl.principal,
    hostFilter: acl.host,
    operation: acl.operation,
    permissionType: acl.permissionType,
  }
}
