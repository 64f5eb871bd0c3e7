import type { ApiName, apis } from '../../../protocol/apis.ts'
import type { Message } from '../../../protocol/schema.ts'
import type { Operation, Resource } from './acl.ts'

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

export type AccessRule<Field = string> = RequestRule<Field> | EntryRule | ConditionalRule

export interface ApiAccess<Field = string> {
  /** By a name that guards and handlers use. The pipeline checks them in this order. */
  readonly rules: Readonly<Record<string, AccessRule<Field>>>
  /** The reason why an API without rules needs no right. */
  readonly open?: string
  /** A broker forwards the request without a check, and the controller checks the client's principal. */
  readonly isForwarded?: true
}

function onCluster(operation: Operation): RequestRule<never> {
  return { scope: 'request', operation, resource: 'Cluster', field: null }
}

function onGroup(operation: Operation): RequestRule<'groupId'> {
  return { scope: 'request', operation, resource: 'Group', field: 'groupId' }
}

function onEach(operation: Operation, resource: Resource, position: EntryRule['position']): EntryRule {
  return { scope: 'entry', operation, resource, position }
}

function conditional(operation: Operation, resource: Resource, usage: string): ConditionalRule {
  return { scope: 'conditional', operation, resource, usage }
}

function forwarded<const Rules extends ApiAccess<never>['rules']>(rules: Rules) {
  return { rules, isForwarded: true } as const
}

const onTransactionalId: RequestRule<'transactionalId'> = {
  scope: 'request',
  operation: 'WRITE',
  resource: 'TransactionalId',
  field: 'transactionalId',
}

const betweenNodes = { rules: { cluster: onCluster('CLUSTER_ACTION') } }
const groupMember = { rules: { group: onGroup('READ') } }
const altersCluster = forwarded({ cluster: onCluster('ALTER') })
const authentication = { rules: {}, open: 'Part of authentication.' }
const delegationTokens = { rules: {}, open: 'Delegation tokens are not supported, so every request is refused.' }

function onConfigs(operation: Operation) {
  return {
    topic: conditional(operation, 'Topic', 'For each topic resource.'),
    group: conditional(operation, 'Group', 'For each group resource.'),
    cluster: conditional(operation, 'Cluster', 'For each broker, broker logger or client metrics resource.'),
  }
}

/**
 * The rights that each API needs, as in Kafka's KafkaApis and ControllerApis. The request pipeline, the handlers, the tests and
 * docs/reference/authorization.md all read this table.
 */
export const accessTable = {
  produce: {
    rules: {
      transactionalId: conditional('WRITE', 'TransactionalId', 'For the whole request, if any batch is transactional.'),
      topic: conditional('WRITE', 'Topic', 'For each topic.'),
    },
  },
  fetch: {
    rules: {
      topic: conditional('READ', 'Topic', 'For each topic that a consumer fetches.'),
      replica: conditional('CLUSTER_ACTION', 'Cluster', 'Instead, if the request has a replica id or goes to a controller.'),
    },
  },
  listOffsets: {
    rules: {
      topic: conditional('DESCRIBE', 'Topic', 'For each topic.'),
      replica: conditional('CLUSTER_ACTION', 'Cluster', 'To see offsets as a replica. Without it, a replica id is ignored.'),
    },
  },
  metadata: {
    rules: {
      topic: conditional('DESCRIBE', 'Topic', 'For each topic. A list of all topics omits the others.'),
      createAny: conditional('CREATE', 'Cluster', 'To create any missing topic automatically.'),
      create: conditional('CREATE', 'Topic', 'Instead, for each missing topic.'),
      cluster: conditional('DESCRIBE', 'Cluster', "To see the cluster's authorized operations."),
    },
  },
  offsetCommit: { rules: { group: onGroup('READ'), topic: onEach('READ', 'Topic', 'first') } },
  offsetFetch: {
    rules: {
      group: conditional('DESCRIBE', 'Group', 'For each group.'),
      topic: conditional('DESCRIBE', 'Topic', 'For each topic. A list of all offsets omits the others.'),
    },
  },
  findCoordinator: {
    rules: {
      group: conditional('DESCRIBE', 'Group', 'For each group.'),
      transactionalId: conditional('DESCRIBE', 'TransactionalId', 'For each transactional id.'),
      share: conditional('CLUSTER_ACTION', 'Cluster', 'To find share coordinators, which only brokers do.'),
    },
  },
  joinGroup: groupMember,
  heartbeat: groupMember,
  leaveGroup: groupMember,
  syncGroup: groupMember,
  describeGroups: { rules: { group: onEach('DESCRIBE', 'Group', 'first') } },
  listGroups: {
    rules: {
      cluster: conditional('DESCRIBE', 'Cluster', 'To list all groups.'),
      group: conditional('DESCRIBE', 'Group', 'Instead, for each group. The list omits the others.'),
    },
  },
  saslHandshake: authentication,
  apiVersions: { rules: {}, open: 'Clients send it before they authenticate.' },
  createTopics: forwarded({
    cluster: conditional('CREATE', 'Cluster', 'To create any topic.'),
    topic: conditional('CREATE', 'Topic', 'Instead, for each topic.'),
    configs: conditional('DESCRIBE_CONFIGS', 'Topic', "To see the new topic's configs, partition count and replication factor."),
  }),
  deleteTopics: forwarded({
    cluster: conditional('DELETE', 'Cluster', 'To delete any topic.'),
    topic: conditional('DELETE', 'Topic', 'Instead, for each topic.'),
    describe: conditional('DESCRIBE', 'Topic', "To learn that a topic is missing, or a topic id's name."),
  }),
  deleteRecords: { rules: { topic: onEach('DELETE', 'Topic', 'last') } },
  initProducerId: {
    rules: {
      transactionalId: conditional('WRITE', 'TransactionalId', 'With a transactional id.'),
      cluster: conditional('IDEMPOTENT_WRITE', 'Cluster', 'Without a transactional id.'),
      anyTopic: conditional('WRITE', 'Topic', 'Instead, on at least one topic.'),
    },
  },
  offsetForLeaderEpoch: {
    rules: {
      cluster: conditional('CLUSTER_ACTION', 'Cluster', 'For all topics.'),
      topic: conditional('DESCRIBE', 'Topic', 'Instead, for each topic.'),
    },
  },
  addPartitionsToTxn: {
    rules: {
      transactionalId: conditional('WRITE', 'TransactionalId', 'For the whole request, up to version 3.'),
      topic: conditional('WRITE', 'Topic', 'For each topic, up to version 3. If one is denied, no partition is added.'),
      cluster: conditional('CLUSTER_ACTION', 'Cluster', 'For the whole request, from version 4, which only brokers send.'),
    },
  },
  addOffsetsToTxn: { rules: { transactionalId: onTransactionalId, group: onGroup('READ') } },
  endTxn: { rules: { transactionalId: onTransactionalId } },
  writeTxnMarkers: {
    rules: {
      cluster: conditional('CLUSTER_ACTION', 'Cluster', 'For the whole request.'),
      admin: conditional('ALTER', 'Cluster', 'Instead, so that an operator can abort a hanging transaction.'),
    },
  },
  txnOffsetCommit: { rules: { transactionalId: onTransactionalId, group: onGroup('READ'), topic: onEach('READ', 'Topic', 'first') } },
  describeAcls: { rules: { cluster: onCluster('DESCRIBE') } },
  createAcls: altersCluster,
  deleteAcls: altersCluster,
  describeConfigs: { rules: onConfigs('DESCRIBE_CONFIGS') },
  alterConfigs: forwarded(onConfigs('ALTER_CONFIGS')),
  alterReplicaLogDirs: { rules: { cluster: onCluster('ALTER') } },
  describeLogDirs: { rules: { cluster: onCluster('DESCRIBE') } },
  saslAuthenticate: authentication,
  createPartitions: forwarded({ topic: conditional('ALTER', 'Topic', 'For each topic.') }),
  createDelegationToken: delegationTokens,
  renewDelegationToken: delegationTokens,
  expireDelegationToken: delegationTokens,
  describeDelegationToken: delegationTokens,
  deleteGroups: { rules: { group: onEach('DELETE', 'Group', 'last') } },
  electLeaders: altersCluster,
  incrementalAlterConfigs: forwarded({
    ...onConfigs('ALTER_CONFIGS'),
    controllerLoggers: conditional(
      'CLUSTER_ACTION',
      'Cluster',
      'On a controller listener, for a broker logger resource, instead of the rule above.',
    ),
  }),
  alterPartitionReassignments: altersCluster,
  listPartitionReassignments: forwarded({ cluster: onCluster('DESCRIBE') }),
  offsetDelete: { rules: { group: onGroup('DELETE'), topic: onEach('READ', 'Topic', 'first') } },
  describeClientQuotas: { rules: { cluster: onCluster('DESCRIBE_CONFIGS') } },
  alterClientQuotas: forwarded({ cluster: onCluster('ALTER_CONFIGS') }),
  describeUserScramCredentials: { rules: { cluster: onCluster('DESCRIBE') } },
  alterUserScramCredentials: altersCluster,
  vote: betweenNodes,
  beginQuorumEpoch: betweenNodes,
  endQuorumEpoch: betweenNodes,
  describeQuorum: forwarded({ cluster: onCluster('DESCRIBE') }),
  alterPartition: betweenNodes,
  updateFeatures: altersCluster,
  envelope: betweenNodes,
  fetchSnapshot: betweenNodes,
  describeCluster: {
    rules: {
      operations: conditional('DESCRIBE', 'Cluster', 'To see the authorized operations. A broker returns the rest to every client.'),
      controller: conditional('ALTER', 'Cluster', 'For the whole request, if it goes to a controller.'),
    },
  },
  describeProducers: { rules: { topic: onEach('READ', 'Topic', 'last') } },
  brokerRegistration: betweenNodes,
  brokerHeartbeat: betweenNodes,
  unregisterBroker: altersCluster,
  describeTransactions: {
    rules: {
      transactionalId: onEach('DESCRIBE', 'TransactionalId', 'last'),
      topic: conditional('DESCRIBE', 'Topic', 'For each topic of a transaction. The response omits the others.'),
    },
  },
  listTransactions: { rules: { transactionalId: conditional('DESCRIBE', 'TransactionalId', 'For each id. The list omits the others.') } },
  allocateProducerIds: betweenNodes,
  consumerGroupHeartbeat: {
    rules: {
      group: onGroup('READ'),
      topic: conditional('DESCRIBE', 'Topic', 'For every subscribed topic name. A regex matches only such topics.'),
    },
  },
  consumerGroupDescribe: {
    rules: {
      group: onEach('DESCRIBE', 'Group', 'first'),
      topic: conditional('DESCRIBE', 'Topic', "For every topic in a group's assignments, or that group fails."),
    },
  },
  controllerRegistration: betweenNodes,
  assignReplicasToDirs: betweenNodes,
  listConfigResources: { rules: { cluster: onCluster('DESCRIBE_CONFIGS') } },
  describeTopicPartitions: { rules: { topic: conditional('DESCRIBE', 'Topic', 'For each topic. A list of all topics omits the others.') } },
  shareGroupHeartbeat: {
    rules: { group: onGroup('READ'), topic: conditional('DESCRIBE', 'Topic', 'For every subscribed topic name.') },
  },
  shareGroupDescribe: {
    rules: {
      group: onEach('DESCRIBE', 'Group', 'first'),
      topic: conditional('DESCRIBE', 'Topic', "For every topic in a group's assignments, or that group fails."),
    },
  },
  shareFetch: { rules: { group: onGroup('READ'), topic: conditional('READ', 'Topic', 'For each topic.') } },
  shareAcknowledge: { rules: { group: onGroup('READ'), topic: conditional('READ', 'Topic', 'For each topic.') } },
  addRaftVoter: altersCluster,
  removeRaftVoter: altersCluster,
  updateRaftVoter: betweenNodes,
  initializeShareGroupState: betweenNodes,
  readShareGroupState: betweenNodes,
  writeShareGroupState: betweenNodes,
  deleteShareGroupState: betweenNodes,
  readShareGroupStateSummary: betweenNodes,
  streamsGroupHeartbeat: {
    rules: {
      group: onGroup('READ'),
      topic: conditional('DESCRIBE', 'Topic', 'For every topic of the topology.'),
      createAny: conditional('CREATE', 'Cluster', 'To create any missing internal topic of the topology.'),
      create: conditional('CREATE', 'Topic', 'Instead, for every missing internal topic.'),
    },
  },
  streamsGroupDescribe: {
    rules: {
      group: onEach('DESCRIBE', 'Group', 'first'),
      topic: conditional('DESCRIBE', 'Topic', "For every topic of a group's topology, or that group fails."),
    },
  },
  describeShareGroupOffsets: {
    rules: {
      group: onEach('DESCRIBE', 'Group', 'last'),
      topic: conditional('DESCRIBE', 'Topic', 'For each topic. A list of all topics omits the others.'),
    },
  },
  alterShareGroupOffsets: { rules: { group: onGroup('READ'), topic: conditional('READ', 'Topic', 'For each topic.') } },
  deleteShareGroupOffsets: { rules: { group: onGroup('DELETE'), topic: conditional('READ', 'Topic', 'For each topic.') } },
} as const satisfies { readonly [Name in ApiName]: ApiAccess<keyof Message<(typeof apis)[Name]['request']>> }
