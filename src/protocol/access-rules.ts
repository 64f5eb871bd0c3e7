/** The codes of Kafka's AclOperation that an ACL can hold. */
export const AclOperation = {
  ALL: 2,
  READ: 3,
  WRITE: 4,
  CREATE: 5,
  DELETE: 6,
  ALTER: 7,
  DESCRIBE: 8,
  CLUSTER_ACTION: 9,
  DESCRIBE_CONFIGS: 10,
  ALTER_CONFIGS: 11,
  IDEMPOTENT_WRITE: 12,
} as const
export type Operation = Exclude<keyof typeof AclOperation, 'ALL'>

/** The codes of Kafka's ResourceType that a request can need, by the names in Kafka's log. */
export const AclResource = { Topic: 2, Group: 3, Cluster: 4, TransactionalId: 5 } as const
export type Resource = keyof typeof AclResource

/** An operation on a type of resource. */
export interface Right {
  readonly operation: Operation
  readonly resource: Resource
}

/** Without this right, the whole request fails. The pipeline checks it before the handler runs. */
export interface RequestRule<Field = string> extends Right {
  readonly scope: 'request'
  /** The request field that names the resource; null for the cluster. */
  readonly field: Field | null
}

/** Without this right, one entry of the request's list fails. The pipeline removes the entry before the handler runs. */
export interface EntryRule extends Right {
  readonly scope: 'entry'
  /** The position of denied entries in Kafka's response. */
  readonly position: 'first' | 'last'
}

/** A right that depends on the request's content or filters the response. The API's guard or handler checks it. */
export interface ConditionalRule extends Right {
  readonly scope: 'conditional'
  /** For the manual. */
  readonly usage: string
}

/** An API's rules, by a name that guards and handlers use. The pipeline checks them in this order. */
export type AccessRules<Field = string> = Readonly<Record<string, RequestRule<Field> | EntryRule | ConditionalRule>>

export function onCluster(operation: Operation): RequestRule<never> {
  return { scope: 'request', operation, resource: 'Cluster', field: null }
}

export function onGroup(operation: Operation): RequestRule<'groupId'> {
  return { scope: 'request', operation, resource: 'Group', field: 'groupId' }
}

export function onEach(operation: Operation, resource: Resource, position: EntryRule['position']): EntryRule {
  return { scope: 'entry', operation, resource, position }
}

export function conditional(operation: Operation, resource: Resource, usage: string): ConditionalRule {
  return { scope: 'conditional', operation, resource, usage }
}

export const enablesTimers = conditional(
  'ALTER_CONFIGS',
  'Topic',
  "In addition, on a queue's topic, to give it timers. WRITE, CREATE while it is missing, or ALTER on the cluster also suffices.",
)

export const onTransactionalId: RequestRule<'transactionalId'> = {
  scope: 'request',
  operation: 'WRITE',
  resource: 'TransactionalId',
  field: 'transactionalId',
}

export function onConfigs(operation: Operation) {
  return {
    topic: conditional(operation, 'Topic', 'For each topic resource.'),
    group: conditional(operation, 'Group', 'For each group resource.'),
    cluster: conditional(operation, 'Cluster', 'For each broker, broker logger or client metrics resource.'),
  }
}
