import { consumerGroupDescribeRequest, consumerGroupDescribeResponse } from './messages/consumer-group-describe.ts'
import { consumerGroupHeartbeatRequest, consumerGroupHeartbeatResponse } from './messages/consumer-group-heartbeat.ts'
import { offsetDeleteRequest, offsetDeleteResponse } from './messages/offset-delete.ts'
import { deleteGroupsRequest, deleteGroupsResponse } from './messages/delete-groups.ts'
import { listGroupsRequest, listGroupsResponse } from './messages/list-groups.ts'
import { describeGroupsRequest, describeGroupsResponse } from './messages/describe-groups.ts'
import { syncGroupRequest, syncGroupResponse } from './messages/sync-group.ts'
import { leaveGroupRequest, leaveGroupResponse } from './messages/leave-group.ts'
import { heartbeatRequest, heartbeatResponse } from './messages/heartbeat.ts'
import { joinGroupRequest, joinGroupResponse } from './messages/join-group.ts'
import { findCoordinatorRequest, findCoordinatorResponse } from './messages/find-coordinator.ts'
import { offsetFetchRequest, offsetFetchResponse } from './messages/offset-fetch.ts'
import { offsetCommitRequest, offsetCommitResponse } from './messages/offset-commit.ts'
import { produceRequest, produceResponse } from './messages/produce.ts'
import { fetchRequest, fetchResponse } from './messages/fetch.ts'
import { listOffsetsRequest, listOffsetsResponse } from './messages/list-offsets.ts'
import { metadataRequest, metadataResponse } from './messages/metadata.ts'
import { alterReplicaLogDirsRequest, alterReplicaLogDirsResponse } from './messages/alter-replica-log-dirs.ts'
import { apiVersionsRequest, apiVersionsResponse } from './messages/api-versions.ts'
import { createTopicsRequest, createTopicsResponse } from './messages/create-topics.ts'
import { deleteTopicsRequest, deleteTopicsResponse } from './messages/delete-topics.ts'
import { deleteRecordsRequest, deleteRecordsResponse } from './messages/delete-records.ts'
import { initProducerIdRequest, initProducerIdResponse } from './messages/init-producer-id.ts'
import { offsetForLeaderEpochRequest, offsetForLeaderEpochResponse } from './messages/offset-for-leader-epoch.ts'
import { describeConfigsRequest, describeConfigsResponse } from './messages/describe-configs.ts'
import { alterConfigsRequest, alterConfigsResponse } from './messages/alter-configs.ts'
import { describeLogDirsRequest, describeLogDirsResponse } from './messages/describe-log-dirs.ts'
import { createPartitionsRequest, createPartitionsResponse } from './messages/create-partitions.ts'
import { electLeadersRequest, electLeadersResponse } from './messages/elect-leaders.ts'
import { incrementalAlterConfigsRequest, incrementalAlterConfigsResponse } from './messages/incremental-alter-configs.ts'
import { alterPartitionReassignmentsRequest, alterPartitionReassignmentsResponse } from './messages/alter-partition-reassignments.ts'
import { listPartitionReassignmentsRequest, listPartitionReassignmentsResponse } from './messages/list-partition-reassignments.ts'
import { voteRequest, voteResponse } from './messages/vote.ts'
import { beginQuorumEpochRequest, beginQuorumEpochResponse } from './messages/begin-quorum-epoch.ts'
import { endQuorumEpochRequest, endQuorumEpochResponse } from './messages/end-quorum-epoch.ts'
import { describeQuorumRequest, describeQuorumResponse } from './messages/describe-quorum.ts'
import { alterPartitionRequest, alterPartitionResponse } from './messages/alter-partition.ts'
import { updateFeaturesRequest, updateFeaturesResponse } from './messages/update-features.ts'
import { envelopeRequest, envelopeResponse } from './messages/envelope.ts'
import { fetchSnapshotRequest, fetchSnapshotResponse } from './messages/fetch-snapshot.ts'
import { describeClusterRequest, describeClusterResponse } from './messages/describe-cluster.ts'
import { describeProducersRequest, describeProducersResponse } from './messages/describe-producers.ts'
import { brokerRegistrationRequest, brokerRegistrationResponse } from './messages/broker-registration.ts'
import { brokerHeartbeatRequest, brokerHeartbeatResponse } from './messages/broker-heartbeat.ts'
import { unregisterBrokerRequest, unregisterBrokerResponse } from './messages/unregister-broker.ts'
import { allocateProducerIdsRequest, allocateProducerIdsResponse } from './messages/allocate-producer-ids.ts'
import { assignReplicasToDirsRequest, assignReplicasToDirsResponse } from './messages/assign-replicas-to-dirs.ts'
import { controllerRegistrationRequest, controllerRegistrationResponse } from './messages/controller-registration.ts'
import { listConfigResourcesRequest, listConfigResourcesResponse } from './messages/list-config-resources.ts'
import { describeTopicPartitionsRequest, describeTopicPartitionsResponse } from './messages/describe-topic-partitions.ts'
import { addRaftVoterRequest, addRaftVoterResponse } from './messages/add-raft-voter.ts'
import { removeRaftVoterRequest, removeRaftVoterResponse } from './messages/remove-raft-voter.ts'
import { updateRaftVoterRequest, updateRaftVoterResponse } from './messages/update-raft-voter.ts'
import { addPartitionsToTxnRequest, addPartitionsToTxnResponse } from './messages/add-partitions-to-txn.ts'
import { addOffsetsToTxnRequest, addOffsetsToTxnResponse } from './messages/add-offsets-to-txn.ts'
import { endTxnRequest, endTxnResponse } from './messages/end-txn.ts'
import { writeTxnMarkersRequest, writeTxnMarkersResponse } from './messages/write-txn-markers.ts'
import { txnOffsetCommitRequest, txnOffsetCommitResponse } from './messages/txn-offset-commit.ts'
import { describeTransactionsRequest, describeTransactionsResponse } from './messages/describe-transactions.ts'
import { listTransactionsRequest, listTransactionsResponse } from './messages/list-transactions.ts'
import { saslHandshakeRequest, saslHandshakeResponse } from './messages/sasl-handshake.ts'
import { describeAclsRequest, describeAclsResponse } from './messages/describe-acls.ts'
import { createAclsRequest, createAclsResponse } from './messages/create-acls.ts'
import { deleteAclsRequest, deleteAclsResponse } from './messages/delete-acls.ts'
import { saslAuthenticateRequest, saslAuthenticateResponse } from './messages/sasl-authenticate.ts'
import { createDelegationTokenRequest, createDelegationTokenResponse } from './messages/create-delegation-token.ts'
import { renewDelegationTokenRequest, renewDelegationTokenResponse } from './messages/renew-delegation-token.ts'
import { expireDelegationTokenRequest, expireDelegationTokenResponse } from './messages/expire-delegation-token.ts'
import { describeDelegationTokenRequest, describeDelegationTokenResponse } from './messages/describe-delegation-token.ts'
import { describeClientQuotasRequest, describeClientQuotasResponse } from './messages/describe-client-quotas.ts'
import { alterClientQuotasRequest, alterClientQuotasResponse } from './messages/alter-client-quotas.ts'
import { describeUserScramCredentialsRequest, describeUserScramCredentialsResponse } from './messages/describe-user-scram-credentials.ts'
import { alterUserScramCredentialsRequest, alterUserScramCredentialsResponse } from './messages/alter-user-scram-credentials.ts'
import { shareGroupHeartbeatRequest, shareGroupHeartbeatResponse } from './messages/share-group-heartbeat.ts'
import { shareGroupDescribeRequest, shareGroupDescribeResponse } from './messages/share-group-describe.ts'
import { shareFetchRequest, shareFetchResponse } from './messages/share-fetch.ts'
import { shareAcknowledgeRequest, shareAcknowledgeResponse } from './messages/share-acknowledge.ts'
import { initializeShareGroupStateRequest, initializeShareGroupStateResponse } from './messages/initialize-share-group-state.ts'
import { readShareGroupStateRequest, readShareGroupStateResponse } from './messages/read-share-group-state.ts'
import { writeShareGroupStateRequest, writeShareGroupStateResponse } from './messages/write-share-group-state.ts'
import { deleteShareGroupStateRequest, deleteShareGroupStateResponse } from './messages/delete-share-group-state.ts'
import { readShareGroupStateSummaryRequest, readShareGroupStateSummaryResponse } from './messages/read-share-group-state-summary.ts'
import { streamsGroupHeartbeatRequest, streamsGroupHeartbeatResponse } from './messages/streams-group-heartbeat.ts'
import { streamsGroupDescribeRequest, streamsGroupDescribeResponse } from './messages/streams-group-describe.ts'
import { describeShareGroupOffsetsRequest, describeShareGroupOffsetsResponse } from './messages/describe-share-group-offsets.ts'
import { alterShareGroupOffsetsRequest, alterShareGroupOffsetsResponse } from './messages/alter-share-group-offsets.ts'
import { deleteShareGroupOffsetsRequest, deleteShareGroupOffsetsResponse } from './messages/delete-share-group-offsets.ts'
import type { Schema } from './schema.ts'

/** Which kind of listener serves an API. */
export type ListenerKind = 'broker' | 'controller'

export interface Api<Request extends Schema = Schema, Response extends Schema = Schema> {
  readonly key: number
  readonly name: string
  readonly request: Request
  readonly response: Response
  readonly listeners: readonly ListenerKind[]
  /** The supported versions: those of the schema, except any that Kafka 4.3.1 marks as unstable. */
  readonly versionMin: number
  readonly versionMax: number
}

function api<Request extends Schema, Response extends Schema>(
  key: number,
  name: string,
  request: Request,
  response: Response,
  listeners: readonly ListenerKind[],
  versionMin: number,
  versionMax: number,
): Api<Request, Response> {
  return { key, name, request, response, listeners, versionMin, versionMax }
}

/** Every implemented API, by its name in Kafka. No other API is advertised. */
export const apis = {
  produce: api(0, 'Produce', produceRequest, produceResponse, ['broker'], 3, 13),
  fetch: api(1, 'Fetch', fetchRequest, fetchResponse, ['broker', 'controller'], 4, 18),
  listOffsets: api(2, 'ListOffsets', listOffsetsRequest, listOffsetsResponse, ['broker'], 1, 11),
  metadata: api(3, 'Metadata', metadataRequest, metadataResponse, ['broker'], 0, 13),
  offsetCommit: api(8, 'OffsetCommit', offsetCommitRequest, offsetCommitResponse, ['broker'], 2, 10),
  offsetFetch: api(9, 'OffsetFetch', offsetFetchRequest, offsetFetchResponse, ['broker'], 1, 10),
  findCoordinator: api(10, 'FindCoordinator', findCoordinatorRequest, findCoordinatorResponse, ['broker'], 0, 6),
  joinGroup: api(11, 'JoinGroup', joinGroupRequest, joinGroupResponse, ['broker'], 0, 9),
  heartbeat: api(12, 'Heartbeat', heartbeatRequest, heartbeatResponse, ['broker'], 0, 4),
  leaveGroup: api(13, 'LeaveGroup', leaveGroupRequest, leaveGroupResponse, ['broker'], 0, 5),
  syncGroup: api(14, 'SyncGroup', syncGroupRequest, syncGroupResponse, ['broker'], 0, 5),
  describeGroups: api(15, 'DescribeGroups', describeGroupsRequest, describeGroupsResponse, ['broker'], 0, 6),
  listGroups: api(16, 'ListGroups', listGroupsRequest, listGroupsResponse, ['broker'], 0, 5),
  saslHandshake: api(17, 'SaslHandshake', saslHandshakeRequest, saslHandshakeResponse, ['broker', 'controller'], 0, 1),
  apiVersions: api(18, 'ApiVersions', apiVersionsRequest, apiVersionsResponse, ['broker', 'controller'], 0, 4),
  createTopics: api(19, 'CreateTopics', createTopicsRequest, createTopicsResponse, ['broker', 'controller'], 2, 7),
  deleteTopics: api(20, 'DeleteTopics', deleteTopicsRequest, deleteTopicsResponse, ['broker', 'controller'], 1, 6),
  deleteRecords: api(21, 'DeleteRecords', deleteRecordsRequest, deleteRecordsResponse, ['broker'], 0, 2),
  initProducerId: api(22, 'InitProducerId', initProducerIdRequest, initProducerIdResponse, ['broker'], 0, 5),
  offsetForLeaderEpoch: api(23, 'OffsetForLeaderEpoch', offsetForLeaderEpochRequest, offsetForLeaderEpochResponse, ['broker'], 2, 4),
  addPartitionsToTxn: api(24, 'AddPartitionsToTxn', addPartitionsToTxnRequest, addPartitionsToTxnResponse, ['broker'], 0, 5),
  addOffsetsToTxn: api(25, 'AddOffsetsToTxn', addOffsetsToTxnRequest, addOffsetsToTxnResponse, ['broker'], 0, 4),
  endTxn: api(26, 'EndTxn', endTxnRequest, endTxnResponse, ['broker'], 0, 5),
  writeTxnMarkers: api(27, 'WriteTxnMarkers', writeTxnMarkersRequest, writeTxnMarkersResponse, ['broker'], 1, 2),
  txnOffsetCommit: api(28, 'TxnOffsetCommit', txnOffsetCommitRequest, txnOffsetCommitResponse, ['broker'], 0, 5),
  describeAcls: api(29, 'DescribeAcls', describeAclsRequest, describeAclsResponse, ['broker', 'controller'], 1, 3),
  createAcls: api(30, 'CreateAcls', createAclsRequest, createAclsResponse, ['broker', 'controller'], 1, 3),
  deleteAcls: api(31, 'DeleteAcls', deleteAclsRequest, deleteAclsResponse, ['broker', 'controller'], 1, 3),
  describeConfigs: api(32, 'DescribeConfigs', describeConfigsRequest, describeConfigsResponse, ['broker', 'controller'], 1, 4),
  alterConfigs: api(33, 'AlterConfigs', alterConfigsRequest, alterConfigsResponse, ['broker', 'controller'], 0, 2),
  alterReplicaLogDirs: api(34, 'AlterReplicaLogDirs', alterReplicaLogDirsRequest, alterReplicaLogDirsResponse, ['broker'], 1, 2),
  describeLogDirs: api(35, 'DescribeLogDirs', describeLogDirsRequest, describeLogDirsResponse, ['broker'], 1, 5),
  saslAuthenticate: api(36, 'SaslAuthenticate', saslAuthenticateRequest, saslAuthenticateResponse, ['broker', 'controller'], 0, 2),
  createPartitions: api(37, 'CreatePartitions', createPartitionsRequest, createPartitionsResponse, ['broker', 'controller'], 0, 3),
  createDelegationToken: api(
    38,
    'CreateDelegationToken',
    createDelegationTokenRequest,
    createDelegationTokenResponse,
    ['broker', 'controller'],
    1,
    3,
  ),
  renewDelegationToken: api(
    39,
    'RenewDelegationToken',
    renewDelegationTokenRequest,
    renewDelegationTokenResponse,
    ['broker', 'controller'],
    1,
    2,
  ),
  expireDelegationToken: api(
    40,
    'ExpireDelegationToken',
    expireDelegationTokenRequest,
    expireDelegationTokenResponse,
    ['broker', 'controller'],
    1,
    2,
  ),
  describeDelegationToken: api(
    41,
    'DescribeDelegationToken',
    describeDelegationTokenRequest,
    describeDelegationTokenResponse,
    ['broker', 'controller'],
    1,
    3,
  ),
  deleteGroups: api(42, 'DeleteGroups', deleteGroupsRequest, deleteGroupsResponse, ['broker'], 0, 2),
  electLeaders: api(43, 'ElectLeaders', electLeadersRequest, electLeadersResponse, ['broker', 'controller'], 0, 2),
  incrementalAlterConfigs: api(
    44,
    'IncrementalAlterConfigs',
    incrementalAlterConfigsRequest,
    incrementalAlterConfigsResponse,
    ['broker', 'controller'],
    0,
    1,
  ),
  alterPartitionReassignments: api(
    45,
    'AlterPartitionReassignments',
    alterPartitionReassignmentsRequest,
    alterPartitionReassignmentsResponse,
    ['broker', 'controller'],
    0,
    1,
  ),
  listPartitionReassignments: api(
    46,
    'ListPartitionReassignments',
    listPartitionReassignmentsRequest,
    listPartitionReassignmentsResponse,
    ['broker', 'controller'],
    0,
    0,
  ),
  offsetDelete: api(47, 'OffsetDelete', offsetDeleteRequest, offsetDeleteResponse, ['broker'], 0, 0),
  describeClientQuotas: api(48, 'DescribeClientQuotas', describeClientQuotasRequest, describeClientQuotasResponse, ['broker'], 0, 1),
  alterClientQuotas: api(49, 'AlterClientQuotas', alterClientQuotasRequest, alterClientQuotasResponse, ['broker', 'controller'], 0, 1),
  describeUserScramCredentials: api(
    50,
    'DescribeUserScramCredentials',
    describeUserScramCredentialsRequest,
    describeUserScramCredentialsResponse,
    ['broker', 'controller'],
    0,
    0,
  ),
  alterUserScramCredentials: api(
    51,
    'AlterUserScramCredentials',
    alterUserScramCredentialsRequest,
    alterUserScramCredentialsResponse,
    ['broker', 'controller'],
    0,
    0,
  ),
  vote: api(52, 'Vote', voteRequest, voteResponse, ['controller'], 0, 2),
  beginQuorumEpoch: api(53, 'BeginQuorumEpoch', beginQuorumEpochRequest, beginQuorumEpochResponse, ['controller'], 0, 1),
  endQuorumEpoch: api(54, 'EndQuorumEpoch', endQuorumEpochRequest, endQuorumEpochResponse, ['controller'], 0, 1),
  describeQuorum: api(55, 'DescribeQuorum', describeQuorumRequest, describeQuorumResponse, ['broker', 'controller'], 0, 2),
  alterPartition: api(56, 'AlterPartition', alterPartitionRequest, alterPartitionResponse, ['controller'], 2, 3),
  updateFeatures: api(57, 'UpdateFeatures', updateFeaturesRequest, updateFeaturesResponse, ['broker', 'controller'], 0, 2),
  envelope: api(58, 'Envelope', envelopeRequest, envelopeResponse, ['controller'], 0, 0),
  fetchSnapshot: api(59, 'FetchSnapshot', fetchSnapshotRequest, fetchSnapshotResponse, ['controller'], 0, 1),
  describeCluster: api(60, 'DescribeCluster', describeClusterRequest, describeClusterResponse, ['broker', 'controller'], 0, 2),
  describeProducers: api(61, 'DescribeProducers', describeProducersRequest, describeProducersResponse, ['broker'], 0, 0),
  brokerRegistration: api(62, 'BrokerRegistration', brokerRegistrationRequest, brokerRegistrationResponse, ['controller'], 0, 4),
  brokerHeartbeat: api(63, 'BrokerHeartbeat', brokerHeartbeatRequest, brokerHeartbeatResponse, ['controller'], 0, 2),
  unregisterBroker: api(64, 'UnregisterBroker', unregisterBrokerRequest, unregisterBrokerResponse, ['broker', 'controller'], 0, 0),
  describeTransactions: api(65, 'DescribeTransactions', describeTransactionsRequest, describeTransactionsResponse, ['broker'], 0, 0),
  listTransactions: api(66, 'ListTransactions', listTransactionsRequest, listTransactionsResponse, ['broker'], 0, 2),
  allocateProducerIds: api(67, 'AllocateProducerIds', allocateProducerIdsRequest, allocateProducerIdsResponse, ['controller'], 0, 0),
  consumerGroupHeartbeat: api(
    68,
    'ConsumerGroupHeartbeat',
    consumerGroupHeartbeatRequest,
    consumerGroupHeartbeatResponse,
    ['broker'],
    0,
    1,
  ),
  consumerGroupDescribe: api(69, 'ConsumerGroupDescribe', consumerGroupDescribeRequest, consumerGroupDescribeResponse, ['broker'], 0, 1),
  controllerRegistration: api(
    70,
    'ControllerRegistration',
    controllerRegistrationRequest,
    controllerRegistrationResponse,
    ['controller'],
    0,
    0,
  ),
  assignReplicasToDirs: api(73, 'AssignReplicasToDirs', assignReplicasToDirsRequest, assignReplicasToDirsResponse, ['controller'], 0, 0),
  listConfigResources: api(74, 'ListConfigResources', listConfigResourcesRequest, listConfigResourcesResponse, ['broker'], 0, 1),
  describeTopicPartitions: api(
    75,
    'DescribeTopicPartitions',
    describeTopicPartitionsRequest,
    describeTopicPartitionsResponse,
    ['broker'],
    0,
    0,
  ),
  shareGroupHeartbeat: api(76, 'ShareGroupHeartbeat', shareGroupHeartbeatRequest, shareGroupHeartbeatResponse, ['broker'], 1, 1),
  shareGroupDescribe: api(77, 'ShareGroupDescribe', shareGroupDescribeRequest, shareGroupDescribeResponse, ['broker'], 1, 1),
  shareFetch: api(78, 'ShareFetch', shareFetchRequest, shareFetchResponse, ['broker'], 1, 2),
  shareAcknowledge: api(79, 'ShareAcknowledge', shareAcknowledgeRequest, shareAcknowledgeResponse, ['broker'], 1, 2),
  addRaftVoter: api(80, 'AddRaftVoter', addRaftVoterRequest, addRaftVoterResponse, ['broker', 'controller'], 0, 1),
  removeRaftVoter: api(81, 'RemoveRaftVoter', removeRaftVoterRequest, removeRaftVoterResponse, ['broker', 'controller'], 0, 0),
  updateRaftVoter: api(82, 'UpdateRaftVoter', updateRaftVoterRequest, updateRaftVoterResponse, ['controller'], 0, 0),
  initializeShareGroupState: api(
    83,
    'InitializeShareGroupState',
    initializeShareGroupStateRequest,
    initializeShareGroupStateResponse,
    ['broker'],
    0,
    0,
  ),
  readShareGroupState: api(84, 'ReadShareGroupState', readShareGroupStateRequest, readShareGroupStateResponse, ['broker'], 0, 0),
  writeShareGroupState: api(85, 'WriteShareGroupState', writeShareGroupStateRequest, writeShareGroupStateResponse, ['broker'], 0, 1),
  deleteShareGroupState: api(86, 'DeleteShareGroupState', deleteShareGroupStateRequest, deleteShareGroupStateResponse, ['broker'], 0, 0),
  readShareGroupStateSummary: api(
    87,
    'ReadShareGroupStateSummary',
    readShareGroupStateSummaryRequest,
    readShareGroupStateSummaryResponse,
    ['broker'],
    0,
    1,
  ),
  streamsGroupHeartbeat: api(88, 'StreamsGroupHeartbeat', streamsGroupHeartbeatRequest, streamsGroupHeartbeatResponse, ['broker'], 0, 0),
  streamsGroupDescribe: api(89, 'StreamsGroupDescribe', streamsGroupDescribeRequest, streamsGroupDescribeResponse, ['broker'], 0, 0),
  describeShareGroupOffsets: api(
    90,
    'DescribeShareGroupOffsets',
    describeShareGroupOffsetsRequest,
    describeShareGroupOffsetsResponse,
    ['broker'],
    0,
    1,
  ),
  alterShareGroupOffsets: api(
    91,
    'AlterShareGroupOffsets',
    alterShareGroupOffsetsRequest,
    alterShareGroupOffsetsResponse,
    ['broker'],
    0,
    0,
  ),
  deleteShareGroupOffsets: api(
    92,
    'DeleteShareGroupOffsets',
    deleteShareGroupOffsetsRequest,
    deleteShareGroupOffsetsResponse,
    ['broker'],
    0,
    0,
  ),
} as const

export type ApiName = keyof typeof apis

export const apiByKey: ReadonlyMap<number, Api> = new Map(Object.values(apis).map((it): [number, Api] => [it.key, it]))
