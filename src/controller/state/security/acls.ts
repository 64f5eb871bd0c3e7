import type { Uuid } from '../../../base/units.ts'
import { aclKey } from '../../../metadata/external-change.ts'
import {
  type AclBinding,
  type AclFilter,
  ANY,
  filterProblem,
  isSpecific,
  MATCH,
  matchesFilter,
} from '../../../network/security/acls/acl-filter.ts'
import { hasHostRanges } from '../../../metadata/metadata-version.ts'
import { hostProblem, isHostRange } from '../../../network/security/acls/acl-host.ts'
import { CLUSTER_NAME } from '../../../network/security/acls/acl.ts'
import { AclResource } from '../../../protocol/access-rules.ts'
import type { ControllerRequest, ControllerResponse } from '../commands.ts'
import { done, type Outcome, refused } from '../outcome.ts'
import { aclComparisonsPerRequestMax, aclMatchesPerRequestMax, recordsPerRequestMax } from '../settings.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { exceedsOneBatch, tooLarge } from './request-size.ts'

const securityDisabled = refused('SECURITY_DISABLED', 'No Authorizer is configured.')
const tooManyAcls = refused('INVALID_REQUEST', `Cannot remove more than ${recordsPerRequestMax} acls in a single delete operation.`)
const tooManyFilters = refused('INVALID_REQUEST', 'The request has too many broad filters. Send fewer filters in each request.')
/** Kafka leaves the message of a created ACL at the field's default. */
const created: Outcome = { ...done, errorMessage: '' }
const rangesUnsupported = refused(
  'UNSUPPORTED_VERSION',
  "CIDR-based ACL host patterns require metadata.version 4.4-IV1. Run 'odradek cluster feature upgrade' first.",
)

/** CreateAcls (30) v1–3, AclApis and AclControlManager. Creating an ACL that exists succeeds and changes nothing. */
export function createAcls(
  { settings, image, entropy }: ControllerState,
  request: ControllerRequest<'createAcls'>,
  out: RecordBatch,
): ControllerResponse<'createAcls'> {
  if (!settings.hasAuthorizer) return createAclsFailed(request, securityDisabled)
  const missing = new Map<string, AclBinding>()
  const results = request.creations.map((creation) => {
    const { resourceType, resourceName, resourcePatternType: patternType, principal, host, operation, permissionType } = creation
    const acl = { resourceType, resourceName, patternType, principal, host, operation, permissionType }
    const problem = aclProblem(acl)
    if (problem !== null) return refused('INVALID_REQUEST', problem)
    if (isHostRange(host) && !hasHostRanges(image.metadataVersion)) return rangesUnsupported
    missing.set(aclKey(acl), acl)
    return created
  })
  const names = new Set([...missing.values()].map((it) => it.resourceName))
  for (const entry of image.security.accessControlEntries()) if (names.has(entry.resourceName)) missing.delete(aclKey(entry))
  if (exceedsOneBatch([...missing.values()], (it) => [it.resourceName, it.principal, it.host])) return createAclsFailed(request, tooLarge)
  for (const acl of missing.values()) out.add('accessControlEntry', { id: entropy.uuid(), ...acl })
  return { results }
}

export function createAclsFailed({ creations }: ControllerRequest<'createAcls'>, outcome: Outcome): ControllerResponse<'createAcls'> {
  return { results: creations.map(() => outcome) }
}

function aclProblem(acl: AclBinding): string | null {
  const { resourceType, resourceName, principal } = acl
  if (resourceType === AclResource.Cluster && resourceName !== CLUSTER_NAME)
    return `The only valid name for the CLUSTER resource is ${CLUSTER_NAME}`
  if (resourceName === '') return 'Invalid empty resource name'
  if (acl.patternType === MATCH) return 'Invalid patternType MATCH'
  const field = (['resourceType', 'patternType', 'operation', 'permissionType'] as const).find((it) => !isSpecific(it, acl[it]))
  if (field !== undefined) return `Invalid ${field} ${acl[field] === ANY ? 'ANY' : 'UNKNOWN'}`
  if (principal.includes(':')) return hostProblem(acl.host)
  return `Could not parse principal from \`${principal}\` (no colon is present separating the principal type from the principal name)`
}

/** DeleteAcls (31) v1–3. An ACL that several filters match is reported for each and removed once. A request over a limit removes nothing. */
export function deleteAcls(
  { settings, image }: ControllerState,
  request: ControllerRequest<'deleteAcls'>,
  out: RecordBatch,
): ControllerResponse<'deleteAcls'> {
  if (!settings.hasAuthorizer) return deleteAclsFailed(request, securityDisabled)
  const all = [...image.security.accessControlEntries()]
  const byName = new Map<string, typeof all>()
  for (const entry of all) byName.getOrInsert(entry.resourceName, []).push(entry)
  const candidatesOf = ({ resourceNameFilter: name, patternTypeFilter }: AclFilter): typeof all =>
    name === null || patternTypeFilter === MATCH ? all : (byName.get(name) ?? [])
  const comparisons = request.filters.reduce((sum, filter) => sum + candidatesOf(filter).length, 0)
  if (comparisons > aclComparisonsPerRequestMax) return deleteAclsFailed(request, tooManyFilters)
  const removed = new Set<Uuid>()
  const filterResults = []
  let matchCount = 0
  for (const filter of request.filters) {
    const problem = filterProblem(filter)
    const matches = problem === null ? candidatesOf(filter).filter((it) => matchesFilter(filter, it)) : []
    for (const { id } of matches) removed.add(id)
    matchCount += matches.length
    if (removed.size > recordsPerRequestMax) return deleteAclsFailed(request, tooManyAcls)
    if (matchCount > aclMatchesPerRequestMax) return deleteAclsFailed(request, tooManyFilters)
    const outcome = problem === null ? done : refused('INVALID_REQUEST', problem)
    filterResults.push({ ...outcome, matchingAcls: matches.map((it) => ({ ...it, ...done })) })
  }
  for (const id of removed) out.add('removeAccessControlEntry', { id })
  return { filterResults }
}

export function deleteAclsFailed({ filters }: ControllerRequest<'deleteAcls'>, outcome: Outcome): ControllerResponse<'deleteAcls'> {
  return { filterResults: filters.map(() => ({ ...outcome, matchingAcls: [] })) }
}
