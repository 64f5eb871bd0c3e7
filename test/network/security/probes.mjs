// The requests that every scenario sends, in this order. A request that changes the cluster as a whole only validates, is idempotent, or is
// invalid in a way that is checked after authorization, so scenarios do not affect each other.
//
// Before a scenario starts, these exist (@ is its user): the topics @ and @-doomed; the group @ with a committed offset; the consumer
// group @-live with a member that is assigned topic @; the empty share group @-queue with a start offset on topic @; the transactional id @
// with an open transaction on topic @. No ACL names the topic, group and transactional id `foreign`, and everyone may describe
// the topic `public`.
import { apis, buildBatch, readResponse, writeRequest } from '../../rig/build.mjs'
import { streamsJoin } from '../../rig/group-members.mjs'
import { until } from '../../rig/processes.mjs'
import { errorName, summarize } from './summary.mjs'

/** @typedef {{ user: string, topicId: string, foreignId: string, publicId: string, wire: import('../../rig/wire.mjs').Wire }} Context */
/** @typedef {{ name: string, api: string, listener: 'broker' | 'controller', run: (context: Context) => Promise<string> }} Probe */

const timeoutMs = 30_000
const noId = 'A'.repeat(22)
const unknownId = Buffer.alloc(16, 7).toString('base64url')
const unknownProducer = { producerId: 999_999, producerEpoch: 0 }
const otherCluster = { clusterId: unknownId }
const empty = Buffer.alloc(0)
const configResources = { topic: 2, broker: 4, clientMetrics: 16, group: 32 }

/** An existing topic, a missing one, and an existing one that only wildcards cover. */
const topicNames = ({ user }) => [user, `${user}-missing`, 'foreign']
const topicIds = ({ topicId, foreignId }) => [topicId, unknownId, foreignId]
const byName = (context, rest, field = 'name') => topicNames(context).map((name) => ({ [field]: name, ...rest }))
const batch = (options) => buildBatch({ timestamp: Date.now(), ...options }, [{ value: Buffer.from('x') }])
const produce = (topicData, rest) => ({ transactionalId: null, acks: -1, timeoutMs, topicData, ...rest })
const partitionData = (options) => [{ index: 0, records: batch(options) }]
const transactionalData = (name) => [{ name, partitionData: partitionData({ ...unknownProducer, baseSequence: 0, isTransactional: true }) }]
const fetchPartitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }]
const fetch = (topics, rest) => ({ maxWaitMs: 0, minBytes: 0, topics, ...rest })
const offsets = [{ partitionIndex: 0, committedOffset: 2, committedMetadata: '' }]
const latest = [{ partitionIndex: 0, timestamp: -1 }]
const epochs = [{ partition: 0, leaderEpoch: 0 }]
const newTopic = (name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] })
const listeners = [{ name: 'CONTROLLER', host: '127.0.0.1', port: 1, securityProtocol: 0 }]
const aclFilter = { resourceTypeFilter: 1, resourceNameFilter: 'none', patternTypeFilter: 3, principalFilter: null, hostFilter: null }
const anyAcl = { ...aclFilter, operation: 1, permissionType: 1 }

/** The body of a ConsumerGroupHeartbeat that joins a group. */
export const joinConsumerGroup = (groupId, subscription) => ({
  groupId,
  memberId: 'member',
  memberEpoch: 0,
  rebalanceTimeoutMs: 300_000,
  topicPartitions: [],
  ...subscription,
})

/** @param {string} api @param {number} version @param {string} detail @param {(context: Context) => object} body */
function request(api, version, detail, body) {
  const name = `${apis[api].name} v${version} ${detail}`.trim()
  const run = async (context) => {
    const response = await context.wire.call(api, version, body(context), timeoutMs)
    const named = JSON.stringify(response, (field, value) => {
      if (field === 'records' || typeof value === 'bigint') return undefined
      // An entry that has only a topic id gets that topic's name, to tell it from the others.
      const index = value?.name || value?.topic ? -1 : topicIds(context).indexOf(value?.topicId)
      return index < 0 ? value : { ...value, topicId: noId, name: `id(${topicNames(context)[index]})` }
    })
    return summarize(JSON.parse(named), context.user)
  }
  return { name, api, run }
}

const topicProbes = [
  request('apiVersions', 4, '', () => ({ clientSoftwareName: 'test', clientSoftwareVersion: '1' })),
  request('metadata', 12, 'by name', (c) => ({
    topics: byName(c),
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: true,
  })),
  request('metadata', 12, 'by id', (c) => ({
    topics: topicIds(c).map((topicId) => ({ topicId, name: null })),
    allowAutoTopicCreation: false,
  })),
  request('metadata', 10, 'of all topics', () => ({ topics: null, includeClusterAuthorizedOperations: true })),
  request('describeTopicPartitions', 0, 'by name', (c) => ({ topics: byName(c), responsePartitionLimit: 2000, cursor: null })),
  request('describeTopicPartitions', 0, 'of all topics', () => ({ topics: [], responsePartitionLimit: 2000, cursor: null })),
  request('produce', 12, 'by name', (c) => produce(byName(c, { partitionData: partitionData() }))),
  request('produce', 13, 'by id', (c) => produce(topicIds(c).map((topicId) => ({ topicId, partitionData: partitionData() })))),
  {
    name: 'Produce v12 with acks=0',
    api: 'produce',
    async run({ wire, user }) {
      wire.send('produce', 12, produce([{ name: user, partitionData: partitionData() }], { acks: 0 }))
      await wire.call('apiVersions', 0, {})
      return 'the connection stays open'
    },
  },
  request('produce', 11, 'in a transaction', ({ user }) => produce(transactionalData(user), { transactionalId: user })),
  request('produce', 11, 'of a transactional batch without a transactional id', ({ user }) => produce(transactionalData(user))),
  request('produce', 11, 'of a plain batch with a transactional id', ({ user }) =>
    produce([{ name: user, partitionData: partitionData() }], { transactionalId: 'foreign' }),
  ),
  request('fetch', 12, 'by name', (c) => fetch(byName(c, { partitions: fetchPartitions }, 'topic'))),
  request('fetch', 17, 'by id', (c) => fetch(topicIds(c).map((topicId) => ({ topicId, partitions: fetchPartitions })))),
  request('fetch', 12, 'as a follower', (c) => fetch(byName(c, { partitions: fetchPartitions }, 'topic'), { replicaId: 7 })),
  request('fetch', 17, 'as a follower', (c) =>
    fetch(
      topicIds(c).map((topicId) => ({ topicId, partitions: fetchPartitions })),
      { replicaState: { replicaId: 7, replicaEpoch: 1 } },
    ),
  ),
  request('fetch', 12, 'as a debugging consumer', (c) => fetch(byName(c, { partitions: fetchPartitions }, 'topic'), { replicaId: -2 })),
  request('listOffsets', 9, '', (c) => ({ replicaId: -1, topics: byName(c, { partitions: latest }) })),
  request('listOffsets', 9, 'as a follower', (c) => ({ replicaId: 7, topics: byName(c, { partitions: latest }) })),
  request('offsetForLeaderEpoch', 4, '', (c) => ({ replicaId: -1, topics: byName(c, { partitions: epochs }, 'topic') })),
  request('describeProducers', 0, '', (c) => ({ topics: byName(c, { partitionIndexes: [0] }) })),
  request('deleteRecords', 2, '', (c) => ({ topics: byName(c, { partitions: [{ partitionIndex: 0, offset: 0 }] }), timeoutMs })),
  request('describeLogDirs', 4, '', ({ user }) => ({ topics: [{ topic: user, partitions: [0] }] })),
  request('alterReplicaLogDirs', 2, '', ({ user }) => ({ dirs: [{ path: '/missing', topics: [{ name: user, partitions: [0] }] }] })),
  ...Object.entries(configResources).map(([type, code]) => request('listConfigResources', 1, type, () => ({ resourceTypes: [code] }))),
]

const groupProbes = [
  request('findCoordinator', 3, 'of a group', ({ user }) => ({ key: user, keyType: 0 })),
  request('findCoordinator', 6, 'of groups', (c) => ({ coordinatorKeys: topicNames(c), keyType: 0 })),
  request('findCoordinator', 6, 'of transactions', (c) => ({ coordinatorKeys: topicNames(c), keyType: 1 })),
  request('listGroups', 5, '', () => ({})),
  request('describeGroups', 6, '', (c) => ({ groups: topicNames(c), includeAuthorizedOperations: true })),
  request('describeGroups', 5, '', (c) => ({ groups: topicNames(c), includeAuthorizedOperations: true })),
  request('consumerGroupDescribe', 1, '', ({ user }) => ({
    groupIds: [`${user}-live`, `${user}-missing`, 'foreign'],
    includeAuthorizedOperations: true,
  })),
  request('offsetFetch', 1, '', (c) => ({ groupId: c.user, topics: byName(c, { partitionIndexes: [0] }) })),
  request('offsetFetch', 7, '', (c) => ({ groupId: c.user, topics: byName(c, { partitionIndexes: [0] }) })),
  request('offsetFetch', 7, 'of all topics', ({ user }) => ({ groupId: user, topics: null })),
  request('offsetFetch', 9, 'of all topics', (c) => ({ groups: byName(c, { topics: null }, 'groupId') })),
  request('offsetFetch', 10, 'by id', (c) => ({
    groups: [{ groupId: c.user, topics: topicIds(c).map((topicId) => ({ topicId, partitionIndexes: [0] })) }],
  })),
  request('offsetCommit', 9, 'by name', (c) => ({ groupId: c.user, topics: byName(c, { partitions: offsets }) })),
  request('offsetCommit', 10, 'by id', (c) => ({
    groupId: c.user,
    topics: topicIds(c).map((topicId) => ({ topicId, partitions: offsets })),
  })),
  request('joinGroup', 9, '', ({ user }) => ({
    groupId: user,
    sessionTimeoutMs: 30_000,
    memberId: 'unknown',
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: empty }],
  })),
  request('syncGroup', 5, '', ({ user }) => ({
    groupId: user,
    generationId: 1,
    memberId: 'unknown',
    protocolType: 'consumer',
    protocolName: 'range',
    assignments: [],
  })),
  request('heartbeat', 4, '', ({ user }) => ({ groupId: user, generationId: 1, memberId: 'unknown' })),
  request('leaveGroup', 2, '', ({ user }) => ({ groupId: user, memberId: 'unknown' })),
  request('leaveGroup', 5, '', ({ user }) => ({ groupId: user, members: [{ memberId: 'unknown', groupInstanceId: null }] })),
  request('consumerGroupHeartbeat', 1, 'with its topic', ({ user }) => joinConsumerGroup(`${user}-a`, { subscribedTopicNames: [user] })),
  request('consumerGroupHeartbeat', 1, 'with three topics', (c) =>
    joinConsumerGroup(`${c.user}-b`, { subscribedTopicNames: topicNames(c) }),
  ),
  {
    name: 'ConsumerGroupHeartbeat v1 with a regular expression',
    api: 'consumerGroupHeartbeat',
    async run({ wire, user, topicId, foreignId, publicId }) {
      const names = { [topicId]: '@', [foreignId]: 'foreign', [publicId]: 'public' }
      let body = joinConsumerGroup(`${user}-c`, { subscribedTopicRegex: `${user}|foreign|public` })
      return until('the expression is resolved', async () => {
        const { errorCode, memberEpoch, assignment } = await wire.call('consumerGroupHeartbeat', 1, body)
        if (errorCode !== 0) return errorName(errorCode)
        body = { groupId: body.groupId, memberId: body.memberId, memberEpoch }
        const assigned = (assignment?.topicPartitions ?? []).map((it) => names[it.topicId])
        return assigned.length > 0 && `assigned ${assigned.sort().join()}`
      })
    },
  },
]

const joinShareGroup = (groupId, subscribedTopicNames) => ({ groupId, memberId: 'member', memberEpoch: 0, subscribedTopicNames })
/** The partition does not exist, so an authorized request acquires nothing. Kafka fails a whole request that has an unknown topic id. */
const shareSession = (c, shareSessionEpoch, acknowledgementBatches) => ({
  groupId: `${c.user}-queue`,
  memberId: 'member',
  shareSessionEpoch,
  topics: [c.topicId, c.foreignId].map((topicId) => ({ topicId, partitions: [{ partitionIndex: 9, acknowledgementBatches }] })),
})
const shareStateApis = [
  'initializeShareGroupState',
  'readShareGroupState',
  'writeShareGroupState',
  'deleteShareGroupState',
  'readShareGroupStateSummary',
]

const shareProbes = [
  request('findCoordinator', 6, 'of a share-partition', (c) => ({ coordinatorKeys: [`${c.user}-queue:${unknownId}:0`], keyType: 2 })),
  request('shareGroupHeartbeat', 1, 'with its topic', ({ user }) => joinShareGroup(`${user}-d`, [user])),
  request('shareGroupHeartbeat', 1, 'with three topics', (c) => joinShareGroup(`${c.user}-e`, topicNames(c))),
  request('shareGroupDescribe', 1, '', ({ user }) => ({
    groupIds: [`${user}-queue`, `${user}-missing`, 'foreign-queue'],
    includeAuthorizedOperations: true,
  })),
  request('shareFetch', 2, '', (c) => ({ ...shareSession(c, 0, []), maxWaitMs: 0, maxRecords: 1, batchSize: 1 })),
  request('shareAcknowledge', 2, '', (c) => shareSession(c, -1, [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [1] }])),
  request('describeShareGroupOffsets', 1, 'by name', (c) => ({
    groups: [{ groupId: `${c.user}-queue`, topics: byName(c, { partitions: [0] }, 'topicName') }],
  })),
  request('describeShareGroupOffsets', 1, 'of all topics', ({ user }) => ({ groups: [{ groupId: `${user}-queue`, topics: null }] })),
  request('alterShareGroupOffsets', 0, '', (c) => ({
    groupId: `${c.user}-queue`,
    topics: byName(c, { partitions: [{ partitionIndex: 0, startOffset: 0 }] }, 'topicName'),
  })),
  request('deleteShareGroupOffsets', 0, '', (c) => ({ groupId: `${c.user}-queue`, topics: byName(c, {}, 'topicName') })),
  ...shareStateApis.map((api) =>
    request(api, 0, '', ({ user }) => ({ groupId: `${user}-queue`, topics: [{ topicId: unknownId, partitions: [{ partition: 0 }] }] })),
  ),
]

const streamsProbes = [
  request('streamsGroupHeartbeat', 0, 'with its topic', ({ user }) => streamsJoin(`${user}-f`, 'member', [user])),
  request('streamsGroupHeartbeat', 0, 'with three topics', (c) => streamsJoin(`${c.user}-g`, 'member', topicNames(c))),
  request('streamsGroupDescribe', 0, '', ({ user }) => ({
    groupIds: [`${user}-f`, `${user}-missing`, 'foreign'],
    includeAuthorizedOperations: true,
  })),
  request('streamsGroupTopologyDescriptionUpdate', 0, '', ({ user }) => ({
    groupId: `${user}-f`,
    memberId: 'member',
    topologyEpoch: 0,
    topologyDescription: { subtopologies: [], globalStores: [] },
  })),
]

const transactionProbes = [
  request('listTransactions', 1, '', () => ({ stateFilters: [], producerIdFilters: [] })),
  request('describeTransactions', 0, '', (c) => ({ transactionalIds: topicNames(c) })),
  request('initProducerId', 5, 'for idempotence', () => ({ transactionalId: null, transactionTimeoutMs: 0 })),
  request('initProducerId', 5, 'for transactions', ({ user }) => ({ transactionalId: `${user}-new`, transactionTimeoutMs: 60_000 })),
  ...[
    ['with its topic', ({ user }) => [{ name: user, partitions: [0] }]],
    ['with three topics', (c) => byName(c, { partitions: [0] })],
  ].map(([detail, topics]) =>
    request('addPartitionsToTxn', 3, detail, (c) => ({
      v3AndBelowTransactionalId: c.user,
      v3AndBelowProducerId: unknownProducer.producerId,
      v3AndBelowProducerEpoch: 0,
      v3AndBelowTopics: topics(c),
    })),
  ),
  request('addPartitionsToTxn', 5, 'as a broker', ({ user }) => ({
    transactions: [{ transactionalId: user, ...unknownProducer, verifyOnly: true, topics: [{ name: user, partitions: [0] }] }],
  })),
  request('addOffsetsToTxn', 4, '', ({ user }) => ({ transactionalId: user, ...unknownProducer, groupId: user })),
  request('txnOffsetCommit', 4, '', (c) => ({
    transactionalId: c.user,
    groupId: c.user,
    ...unknownProducer,
    topics: byName(c, { partitions: offsets }),
  })),
  request('txnOffsetCommit', 6, '', (c) => ({
    transactionalId: c.user,
    groupId: c.user,
    ...unknownProducer,
    topics: topicIds(c).map((topicId) => ({ topicId, partitions: offsets })),
  })),
  request('endTxn', 4, '', ({ user }) => ({ transactionalId: user, ...unknownProducer, committed: true })),
  request('writeTxnMarkers', 1, '', ({ user }) => ({
    markers: [
      { ...unknownProducer, transactionResult: false, coordinatorEpoch: 0, topics: [{ name: `${user}-missing`, partitionIndexes: [0] }] },
    ],
  })),
]

/** By resource type: the names, and a valid setting. */
const configTargets = {
  topic: [topicNames, { name: 'retention.ms', value: '86400000' }],
  broker: [() => ['1', ''], { name: 'log.retention.ms', value: '86400000' }],
  group: [topicNames, { name: 'consumer.session.timeout.ms', value: '50000' }],
}

/** Requests that a broker forwards or serves, and that a controller serves too. */
const adminProbes = [
  request('describeCluster', 2, 'for brokers', () => ({ includeClusterAuthorizedOperations: true, endpointType: 1 })),
  request('describeCluster', 2, 'for controllers', () => ({ includeClusterAuthorizedOperations: true, endpointType: 2 })),
  request('describeQuorum', 2, '', () => ({ topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] })),
  ...Object.entries(configTargets).flatMap(([type, [names, config]]) => {
    const resources = (c, rest) => names(c).map((resourceName) => ({ resourceType: configResources[type], resourceName, ...rest }))
    return [
      request('describeConfigs', 4, type, (c) => ({ resources: resources(c, { configurationKeys: null }) })),
      request('alterConfigs', 2, type, (c) => ({ resources: resources(c, { configs: [config] }), validateOnly: true })),
      request('incrementalAlterConfigs', 1, type, (c) => ({
        resources: resources(c, { configs: [{ name: config.name, value: config.value, configOperation: 0 }] }),
        validateOnly: true,
      })),
    ]
  }),
  request('createTopics', 7, 'to validate', (c) => ({ topics: topicNames(c).map(newTopic), timeoutMs, validateOnly: true })),
  request('createPartitions', 3, '', (c) => ({ topics: byName(c, { count: 2, assignments: null }), timeoutMs, validateOnly: true })),
  request('deleteTopics', 5, 'of a missing topic', ({ user }) => ({ topicNames: [`${user}-missing`], timeoutMs })),
  request('deleteTopics', 6, 'of a missing id', () => ({ topics: [{ name: null, topicId: unknownId }], timeoutMs })),
  request('electLeaders', 2, '', ({ user }) => ({ electionType: 0, topicPartitions: [{ topic: user, partitions: [0] }], timeoutMs })),
  request('alterPartitionReassignments', 1, '', ({ user }) => ({
    timeoutMs,
    topics: [{ name: user, partitions: [{ partitionIndex: 0, replicas: null }] }],
  })),
  request('listPartitionReassignments', 0, '', () => ({ timeoutMs, topics: null })),
  request('updateFeatures', 1, '', () => ({
    timeoutMs,
    featureUpdates: [{ feature: 'group.version', maxVersionLevel: 1, upgradeType: 1 }],
    validateOnly: true,
  })),
  request('unregisterBroker', 0, '', () => ({ brokerId: 77 })),
  // Another probe registers controller 77.
  request('unregisterController', 0, '', () => ({ controllerId: 78 })),
  request('addRaftVoter', 0, '', () => ({ ...otherCluster, timeoutMs, voterId: 77, voterDirectoryId: unknownId, listeners })),
  request('removeRaftVoter', 0, '', () => ({ ...otherCluster, voterId: 77, voterDirectoryId: unknownId })),
  request('describeAcls', 3, '', () => anyAcl),
  request('createAcls', 3, '', () => ({
    creations: [
      { resourceType: 2, resourceName: 'other', resourcePatternType: 3, principal: 'User:x', host: '*', operation: 3, permissionType: 3 },
    ],
  })),
  request('deleteAcls', 3, '', () => ({ filters: [anyAcl] })),
  request('alterClientQuotas', 1, '', () => ({
    entries: [{ entity: [{ entityType: 'user', entityName: 'x' }], ops: [{ key: 'producer_byte_rate', value: 1000, remove: false }] }],
    validateOnly: true,
  })),
  request('alterUserScramCredentials', 0, '', () => ({ deletions: [{ name: 'x', mechanism: 1 }], upsertions: [] })),
  request('describeUserScramCredentials', 0, '', () => ({ users: [{ name: 'x' }] })),
]

const brokerAdminProbes = [
  request('describeClientQuotas', 1, '', () => ({ components: [{ entityType: 'user', matchType: 0, match: 'x' }], strict: false })),
]

/** Requests that change the scenario's own resources. */
const finalProbes = [
  request('metadata', 12, 'with automatic creation', ({ user }) => ({ topics: [{ name: `${user}-auto` }], allowAutoTopicCreation: true })),
  request('createTopics', 7, '', ({ user }) => ({ topics: [newTopic(`${user}-new`)], timeoutMs })),
  request('offsetDelete', 0, '', (c) => ({ groupId: c.user, topics: byName(c, { partitions: [{ partitionIndex: 0 }] }) })),
  request('deleteGroups', 2, '', ({ user }) => ({ groupsNames: [user, `${user}-missing`, `${user}-live`] })),
  request('deleteTopics', 6, 'by name', ({ user }) => ({ topics: [{ name: `${user}-doomed`, topicId: noId }], timeoutMs })),
  request('deleteTopics', 6, 'by id', ({ topicId }) => ({ topics: [{ name: null, topicId }], timeoutMs })),
]

/** An Envelope with a CreateTopics of the scenario's topic. @param {string} detail @param {(user: string) => string} principalOf */
function envelope(detail, principalOf, address) {
  const compact = (text) => Buffer.from([text.length + 1, ...Buffer.from(text)])
  const run = async ({ wire, user }) => {
    const inner = writeRequest(apis.createTopics, 7, 1, 'test', { topics: [newTopic(user)], timeoutMs, validateOnly: true })
    const { errorCode, responseData } = await wire.call('envelope', 0, {
      requestData: Buffer.concat(inner).subarray(4),
      // DefaultPrincipalData, version 0
      requestPrincipal: Buffer.concat([Buffer.alloc(2), compact('User'), compact(principalOf(user)), Buffer.alloc(2)]),
      clientHostAddress: Buffer.from(address),
    })
    return errorCode === 0 ? summarize(readResponse(apis.createTopics, 7, responseData).body, user) : errorName(errorCode)
  }
  return { name: `Envelope v0 ${detail}`, api: 'envelope', run }
}

const staleBroker = { brokerId: 77, brokerEpoch: 1 }
const controllerProbes = [
  request('apiVersions', 4, '', () => ({ clientSoftwareName: 'test', clientSoftwareVersion: '1' })),
  request('fetch', 17, '', () => fetch([], otherCluster)),
  request('vote', 2, '', () => ({ ...otherCluster, topics: [] })),
  request('beginQuorumEpoch', 1, '', () => ({ ...otherCluster, topics: [] })),
  request('endQuorumEpoch', 1, '', () => ({ ...otherCluster, topics: [] })),
  request('fetchSnapshot', 1, '', () => ({ ...otherCluster, topics: [] })),
  request('updateRaftVoter', 0, '', () => ({
    ...otherCluster,
    currentLeaderEpoch: 0,
    voterId: 77,
    voterDirectoryId: unknownId,
    listeners,
    kRaftVersionFeature: { minSupportedVersion: 0, maxSupportedVersion: 1 },
  })),
  request('alterPartition', 3, '', () => ({ ...staleBroker, topics: [] })),
  request('brokerRegistration', 4, '', () => ({
    ...otherCluster,
    brokerId: 77,
    incarnationId: unknownId,
    listeners,
    features: [],
    rack: null,
  })),
  request('brokerHeartbeat', 1, '', () => ({ ...staleBroker, currentMetadataOffset: 0, wantFence: false, wantShutDown: false })),
  request('controllerRegistration', 0, '', () => ({
    controllerId: 77,
    incarnationId: unknownId,
    zkMigrationReady: false,
    listeners,
    features: ['metadata.version', 'group.version'].map((name) => ({ name, minSupportedVersion: 0, maxSupportedVersion: 100 })),
  })),
  request('allocateProducerIds', 0, '', () => staleBroker),
  request('assignReplicasToDirs', 0, '', () => ({ ...staleBroker, directories: [] })),
  envelope('for itself', (user) => user, [127, 0, 0, 1]),
  envelope('for itself from another host', (user) => user, [127, 0, 0, 2]),
  envelope('for a super user', () => 'admin', [127, 0, 0, 1]),
]

const on = (listener, list) => list.map((probe) => ({ ...probe, listener, name: `${listener}: ${probe.name}` }))

/** @type {Probe[]} */
export const probes = [
  ...on('controller', [...controllerProbes, ...adminProbes]),
  ...on('broker', [
    ...topicProbes,
    ...groupProbes,
    ...shareProbes,
    ...streamsProbes,
    ...transactionProbes,
    ...adminProbes,
    ...brokerAdminProbes,
    ...finalProbes,
  ]),
]
