import { AclOperation, type Operation, type Resource, type Right } from '../../../protocol/access-rules.ts'
import { CLUSTER_NAME, supportedOperations } from '../../security/acls/acl.ts'
import { type Authorizer, isAllowing, type Requester } from '../../security/acls/authorizer.ts'
import type { DenialLog } from './denial-log.ts'

/** The rights of one request's sender (Kafka's AuthHelper). Each call uses the current ACLs. `name` defaults to the cluster's. */
export interface Access {
  /** Logs a denial. */
  authorize(right: Right, name?: string): boolean
  /** Logs nothing. For filtering a list, and for a right that has an alternative. */
  has(right: Right, name?: string): boolean
  /** Whether the sender has the right on at least one resource of its type. */
  hasOnAny(right: Right): boolean
  /** The authorized operations, as a bit set of AclOperation. */
  operations(resource: Resource, name?: string): number
  /** Changes whenever the ACLs or the parts of queues change. */
  readonly aclVersion: number
}

const unrestricted: Access = {
  authorize: () => true,
  has: () => true,
  hasOnAny: () => true,
  operations: (resource) => bitSet(supportedOperations[resource]),
  aclVersion: 0,
}

/** Without an authorizer, every request has all rights. */
export function accessOf(context: { readonly access?: Access }): Access {
  return context.access ?? unrestricted
}

export class RequestAccess implements Access {
  private readonly authorizer: Authorizer
  private readonly denials: DenialLog
  private readonly requester: Requester
  private readonly apiName: string

  constructor(authorizer: Authorizer, denials: DenialLog, requester: Requester, apiName: string) {
    this.authorizer = authorizer
    this.denials = denials
    this.requester = requester
    this.apiName = apiName
  }

  get aclVersion(): number {
    return this.authorizer.version
  }

  authorize(right: Right, name = CLUSTER_NAME): boolean {
    const rule = this.authorizer.matchingRule(this.requester, right.operation, right.resource, name)
    if (isAllowing(rule)) return true
    this.denials.report(this.requester, this.apiName, right, name, rule)
    return false
  }

  has({ operation, resource }: Right, name = CLUSTER_NAME): boolean {
    return this.authorizer.allows(this.requester, operation, resource, name)
  }

  hasOnAny({ operation, resource }: Right): boolean {
    return this.authorizer.allowsAny(this.requester, operation, resource)
  }

  operations(resource: Resource, name = CLUSTER_NAME): number {
    return bitSet(supportedOperations[resource].filter((operation) => this.authorizer.allows(this.requester, operation, resource, name)))
  }
}

function bitSet(operations: readonly Operation[]): number {
  return operations.reduce((bits, operation) => bits | (1 << AclOperation[operation]), 0)
}

/** Any client can send a node's client id, so the id counts only with this right. */
export function hasClusterAction(context: { readonly access?: Access }): boolean {
  return accessOf(context).has({ operation: 'CLUSTER_ACTION', resource: 'Cluster' })
}
