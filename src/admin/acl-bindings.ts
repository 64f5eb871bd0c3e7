// ACLs by Kafka's names, and their expansion from a selection such as "producer on these topics".
import { AdminError } from '../network/client/admin-error.ts'
import { hostProblem, isHostRange } from '../network/security/acls/acl-host.ts'
import { WILDCARD } from '../network/security/acls/acl.ts'
import { isIpAddress } from '../protocol/inet-address.ts'

/** In each list, the first name has protocol code 2, after UNKNOWN and ANY. */
export const aclNames = {
  resourceType: ['TOPIC', 'GROUP', 'CLUSTER', 'TRANSACTIONAL_ID', 'DELEGATION_TOKEN', 'USER'],
  patternType: ['MATCH', 'LITERAL', 'PREFIXED'],
  operation: [
    'ALL',
    'READ',
    'WRITE',
    'CREATE',
    'DELETE',
    'ALTER',
    'DESCRIBE',
    'CLUSTER_ACTION',
    'DESCRIBE_CONFIGS',
    'ALTER_CONFIGS',
    'IDEMPOTENT_WRITE',
    'CREATE_TOKENS',
    'DESCRIBE_TOKENS',
    'TWO_PHASE_COMMIT',
  ],
  permission: ['DENY', 'ALLOW'],
} as const

export type AclName<Field extends keyof typeof aclNames> = (typeof aclNames)[Field][number]

export interface AclBinding {
  readonly principal: string
  readonly host: string
  readonly permission: AclName<'permission'>
  readonly operation: AclName<'operation'>
  readonly resourceType: AclName<'resourceType'>
  readonly patternType: AclName<'patternType'>
  readonly resourceName: string
}

/** A missing field matches every value. Pattern type MATCH selects the literal, wildcard and prefixed ACLs that apply to the name. */
export type AclFilter = { readonly [Field in keyof AclBinding]?: AclBinding[Field] | undefined }

/** Stands for every combination of its lists. */
export interface AclSelection {
  readonly principals: readonly Pick<AclFilter, 'principal' | 'host' | 'permission'>[]
  readonly resources: readonly Pick<AclBinding, 'resourceType' | 'resourceName'>[]
  /** Each stands for its topic and its group, as far as the operations or roles apply to them. */
  readonly queues?: readonly string[] | undefined
  readonly patternType?: AclName<'patternType'> | undefined
  readonly operations: readonly AclName<'operation'>[]
  /** Instead of `operations`. */
  readonly roles: readonly AclRole[]
}

type OperationsByResource = Partial<Record<AclName<'resourceType'>, readonly AclName<'operation'>[]>>

/** As in kafka-acls.sh. */
const roleOperations = {
  producer: { TOPIC: ['WRITE', 'DESCRIBE', 'CREATE'], TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE'] },
  consumer: { TOPIC: ['READ', 'DESCRIBE'], GROUP: ['READ'] },
} as const satisfies Record<string, OperationsByResource>

export type AclRole = keyof typeof roleOperations

/** Kafka's AclEntry.supportedOperations. A broker stores other combinations too, but they have no effect. */
export const validOperations: OperationsByResource = {
  TOPIC: ['READ', 'WRITE', 'CREATE', 'DESCRIBE', 'DELETE', 'ALTER', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  GROUP: ['READ', 'DESCRIBE', 'DELETE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  CLUSTER: ['CREATE', 'CLUSTER_ACTION', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'IDEMPOTENT_WRITE', 'ALTER', 'DESCRIBE'],
  TRANSACTIONAL_ID: ['DESCRIBE', 'WRITE', 'TWO_PHASE_COMMIT'],
}

function invalid(message: string): AdminError {
  return new AdminError('INVALID_ARGUMENT', message)
}

/** The filters of a selection, in which an empty list matches everything. */
export function filtersOf(selection: AclSelection): AclFilter[] {
  const { principals, patternType, operations, roles, queues = [] } = selection
  const queueTypes = roles.length > 0 && !roles.includes('consumer') ? (['TOPIC'] as const) : (['TOPIC', 'GROUP'] as const)
  const ofQueues = queues.flatMap((resourceName) => queueTypes.map((resourceType) => ({ resourceType, resourceName })))
  const resources = [...selection.resources, ...ofQueues]
  const queueGroups = new Set<AclFilter>(ofQueues.filter((it) => it.resourceType === 'GROUP'))
  const applies = (resource: AclFilter, operation: AclFilter['operation'] = 'ALL'): boolean =>
    !queueGroups.has(resource) || operation === 'ALL' || validOperations.GROUP?.includes(operation) === true
  if (roles.length > 0 && operations.length > 0) throw invalid('Name either operations or a role (producer, consumer), not both.')
  const types = new Set(resources.map((it) => it.resourceType))
  if (roles.length > 0 && !types.has('TOPIC')) throw invalid('The ACLs of a producer or consumer need a topic.')
  if (roles.includes('consumer') && !types.has('GROUP')) throw invalid('The ACLs of a consumer need a group.')
  for (const { principal } of principals) {
    if (principal !== undefined && !/^[^:]+:./s.test(principal))
      throw invalid(`A principal needs a type and a name, as in User:${principal}.`)
  }
  const operationsOn = (type: AclFilter['resourceType']): readonly AclFilter['operation'][] => {
    if (roles.length === 0 || type === undefined) return operations.length > 0 ? operations : [undefined]
    const implied = new Set(roles.flatMap((role) => operationsOfRole(role)[type] ?? []))
    if (implied.size === 0) throw invalid(`A ${roles.join(' or ')} needs no ACL on a resource of type ${type}.`)
    return [...implied]
  }
  const orAny = (filters: readonly AclFilter[]): readonly AclFilter[] => (filters.length > 0 ? filters : [{}])
  return orAny(resources).flatMap((resource) =>
    operationsOn(resource.resourceType)
      .filter((it) => applies(resource, it))
      .flatMap((operation) =>
        orAny(principals).map((principal) => ({
          ...principal,
          ...resource,
          operation,
          // The cluster has one fixed name, so a prefix means nothing for it.
          patternType: resource.resourceType === 'CLUSTER' && patternType === 'PREFIXED' ? 'LITERAL' : patternType,
        })),
      ),
  )
}

function operationsOfRole(role: AclRole): OperationsByResource {
  return roleOperations[role]
}

/** The ACLs that a selection creates. As in kafka-acls.sh, the defaults are every host, operation ALL and a literal name. */
export function bindingsOf(selection: AclSelection): AclBinding[] {
  return filtersOf(selection).map((filter) => {
    const { principal, permission, resourceType, resourceName, host = '*', operation = 'ALL', patternType = 'LITERAL' } = filter
    if (principal === undefined || permission === undefined) throw invalid('An ACL needs a principal to allow or deny.')
    if (resourceType === undefined || resourceName === undefined)
      throw invalid('An ACL needs a resource: a topic, a group, a transactional id or the cluster.')
    if (patternType === 'MATCH') throw invalid('The pattern type of a new ACL must be literal or prefixed.')
    const valid = validOperations[resourceType]
    if (operation !== 'ALL' && valid?.includes(operation) === false)
      throw invalid(`Operation ${operation} does not apply to a resource of type ${resourceType}. Use ALL, ${valid.join(', ')}.`)
    checkHost(host)
    return { principal, host, permission, operation, resourceType, patternType, resourceName }
  })
}

function checkHost(host: string): void {
  // Addresses are compared as text. An IPv6 address may have a zone, and an IPv4 address has no leading zeros.
  const isAddress = host.includes(':') ? isIpAddress(host.replace(/%.+/, '')) : isIpAddress(host) && !/\b0\d/.test(host)
  // The authorizer resolves no names, so a rule with a host name would never apply.
  if (host !== WILDCARD && !isHostRange(host) && !isAddress)
    throw invalid(`The host of an ACL must be an IP address, a CIDR range or '*', not ${host}.`)
  const problem = hostProblem(host)
  if (problem !== null) throw invalid(`${problem}, not as ${host}.`)
}
