import { conditional, enablesTimers, onCluster, onConfigs, onEach, onGroup, onTransactionalId } from './access-rules.ts'
import { api, type Api, controllerApi, coordinatorApi, leaderApi, type ListenerKind, openApi, type Route, withRules } from './api-row.ts'
import { acquireSharePermitsRequest, acquireSharePermitsResponse } from './messages/acquire-share-permits.ts'
import { clientApis } from './client-apis.ts'
import { addRaftVoterRequest, addRaftVoterResponse } from './messages/add-raft-voter.ts'
import { allocateProducerIdsRequest, allocateProducerIdsResponse } from './messages/allocate-producer-ids.ts'
import { alterClientQuotasRequest, alterClientQuotasResponse } from './messages/alter-client-quotas.ts'
import { alterConfigsRequest, alterConfigsResponse } from './messages/alter-configs.ts'
import { alterPartitionReassignmentsRequest, alterPartitionReassignmentsResponse } from './messages/alter-partition-reassignments.ts'
import { alterPartitionRequest, alterPartitionResponse } from './messages/alter-partition.ts'
import { alterReplicaLogDirsRequest, alterReplicaLogDirsResponse } from './messages/alter-replica-log-dirs.ts'
import { alterShareGroupOffsetsRequest, alterShareGroupOffsetsResponse } from './messages/alter-share-group-offsets.ts'
import { alterUserScramCredentialsRequest, alterUserScramCredentialsResponse } from './messages/alter-user-scram-credentials.ts'
import { assignReplicasToDirsRequest, assignReplicasToDirsResponse } from './messages/assign-replicas-to-dirs.ts'
import { beginQuorumEpochRequest, beginQuorumEpochResponse } from './messages/begin-quorum-epoch.ts'
import { brokerHeartbeatRequest, brokerHeartbeatResponse } from './messages/broker-heartbeat.ts'
import { brokerRegistrationRequest, brokerRegistrationResponse } from './messages/broker-registration.ts'
import { consumerGroupDescribeRequest, consumerGroupDescribeResponse } from './messages/consumer-group-describe.ts'
import { controllerRegistrationRequest, controllerRegistrationResponse } from './messages/controller-registration.ts'
import { createAclsRequest, createAclsResponse } from './messages/create-acls.ts'
import { createDelegationTokenRequest, createDelegationTokenResponse } from './messages/create-delegation-token.ts'
import { createPartitionsRequest, createPartitionsResponse } from './messages/create-partitions.ts'
import { createTopicsRequest, createTopicsResponse } from './messages/create-topics.ts'
import { deleteAclsRequest, deleteAclsResponse } from './messages/delete-acls.ts'
import { deleteGroupsRequest, deleteGroupsResponse } from './messages/delete-groups.ts'
import { deleteRecordsRequest, deleteRecordsResponse } from './messages/delete-records.ts'
import { deleteShareGroupOffsetsRequest, deleteShareGroupOffsetsResponse } from './messages/delete-share-group-offsets.ts'
import { deleteShareGroupStateRequest, deleteShareGroupStateResponse } from './messages/delete-share-group-state.ts'
import { deleteTopicsRequest, deleteTopicsResponse } from './messages/delete-topics.ts'
import { describeAclsRequest, describeAclsResponse } from './messages/describe-acls.ts'
import { describeClientQuotasRequest, describeClientQuotasResponse } from './messages/describe-client-quotas.ts'
import { describeDelegationTokenRequest, describeDelegationTokenResponse } from './messages/describe-delegation-token.ts'
import { describeLogDirsRequest, describeLogDirsResponse } from './messages/describe-log-dirs.ts'
import { describeQuorumRequest, describeQuorumResponse } from './messages/describe-quorum.ts'
import { describeTopicPartitionsRequest, describeTopicPartitionsResponse } from './messages/describe-topic-partitions.ts'
import { describeUserScramCredentialsRequest, describeUserScramCredentialsResponse } from './messages/describe-user-scram-credentials.ts'
import { electLeadersRequest, electLeadersResponse } from './messages/elect-leaders.ts'
import { endQuorumEpochRequest, endQuorumEpochResponse } from './messages/end-quorum-epoch.ts'
import { envelopeRequest, envelopeResponse } from './messages/envelope.ts'
import { expireDelegationTokenRequest, expireDelegationTokenResponse } from './messages/expire-delegation-token.ts'
import { fetchSnapshotRequest, fetchSnapshotResponse } from './messages/fetch-snapshot.ts'
import { initializeShareGroupStateRequest, initializeShareGroupStateResponse } from './messages/initialize-share-group-state.ts'
import { listConfigResourcesRequest, listConfigResourcesResponse } from './messages/list-config-resources.ts'
import { listPartitionReassignmentsRequest, listPartitionReassignmentsResponse } from './messages/list-partition-reassignments.ts'
import { listTransactionsRequest, listTransactionsResponse } from './messages/list-transactions.ts'
import {
  alterMirrorRequest,
  alterMirrorResponse,
  appendRestoredRequest,
  appendRestoredResponse,
  describeMirrorsRequest,
  describeMirrorsResponse,
  inspectMirrorSourceRequest,
  inspectMirrorSourceResponse,
  updateMirrorTopicsRequest,
  updateMirrorTopicsResponse,
} from './messages/mirrors.ts'
import { moveTransactionsRequest, moveTransactionsResponse } from './messages/move-transactions.ts'
import { reserveSchemaIdRequest, reserveSchemaIdResponse, syncSchemasRequest, syncSchemasResponse } from './messages/schema-registry.ts'
import {
  describeSharePartitionsRequest,
  describeSharePartitionsResponse,
  listShareGroupTopicsRequest,
  listShareGroupTopicsResponse,
} from './messages/share-partitions.ts'
import { syncRedirectRequest, syncRedirectResponse } from './messages/redirects.ts'
import {
  resolveRemoteHistoryRequest,
  resolveRemoteHistoryResponse,
  updateBucketOwnershipRequest,
  updateBucketOwnershipResponse,
} from './messages/bucket-ownership.ts'
import {
  exportScramUsersRequest,
  exportScramUsersResponse,
  importScramUsersRequest,
  importScramUsersResponse,
} from './messages/scram-transfer.ts'
import { describeAuditTrailRequest, describeAuditTrailResponse } from './messages/describe-audit-trail.ts'
import { describeTlsRequest, describeTlsResponse } from './messages/describe-tls.ts'
import { describeReleaseRequest, describeReleaseResponse } from './messages/describe-release.ts'
import { listConnectionsRequest, listConnectionsResponse } from './messages/list-connections.ts'
import { describeRetentionRequest, describeRetentionResponse } from './messages/describe-retention.ts'
import { alterConsoleLoginRequest, alterConsoleLoginResponse } from './messages/alter-console-login.ts'
import { recordBackupRequest, recordBackupResponse } from './messages/record-backup.ts'
import { checkRemoteStorageRequest, checkRemoteStorageResponse } from './messages/check-remote-storage.ts'
import { offsetDeleteRequest, offsetDeleteResponse } from './messages/offset-delete.ts'
import { readShareGroupStateSummaryRequest, readShareGroupStateSummaryResponse } from './messages/read-share-group-state-summary.ts'
import { readShareGroupStateRequest, readShareGroupStateResponse } from './messages/read-share-group-state.ts'
import { removeRaftVoterRequest, removeRaftVoterResponse } from './messages/remove-raft-voter.ts'
import { renewDelegationTokenRequest, renewDelegationTokenResponse } from './messages/renew-delegation-token.ts'
import { streamsGroupDescribeRequest, streamsGroupDescribeResponse } from './messages/streams-group-describe.ts'
import { streamsGroupHeartbeatRequest, streamsGroupHeartbeatResponse } from './messages/streams-group-heartbeat.ts'
import {
  streamsGroupTopologyDescriptionUpdateRequest,
  streamsGroupTopologyDescriptionUpdateResponse,
} from './messages/streams-group-topology-description-update.ts'
import { unregisterBrokerRequest, unregisterBrokerResponse } from './messages/unregister-broker.ts'
import { unregisterControllerRequest, unregisterControllerResponse } from './messages/unregister-controller.ts'
import { updateFeaturesRequest, updateFeaturesResponse } from './messages/update-features.ts'
import { updateRaftVoterRequest, updateRaftVoterResponse } from './messages/update-raft-voter.ts'
import { voteRequest, voteResponse } from './messages/vote.ts'
import { writeShareGroupStateRequest, writeShareGroupStateResponse } from './messages/write-share-group-state.ts'
import { writeTxnMarkersRequest, writeTxnMarkersResponse } from './messages/write-txn-markers.ts'
import { recoverMetadataRequest, recoverMetadataResponse } from './messages/recover-metadata.ts'
import { restoreSettingsRequest, restoreSettingsResponse } from './messages/restore-settings.ts'
import { updateRemoteDeletionRequest, updateRemoteDeletionResponse } from './messages/update-remote-deletion.ts'
import { privateNumberMin } from './private-protocol.ts'
import { callSchemaRegistryApi } from './schema-registry-api.ts'

export type { Api, ListenerKind, Target } from './api-row.ts'

const groupMember = { group: onGroup('READ') }
const authentication = 'Part of authentication.'
const betweenNodes = { cluster: onCluster('CLUSTER_ACTION') }
const altersCluster = { cluster: onCluster('ALTER') }
const delegationTokens = 'Delegation tokens are not supported, so every request is refused.'

/**
 * Every implemented API, in key order, with the rights that it needs in Kafka's KafkaApis and ControllerApis. Dispatch, ApiVersions,
 * forwarding, authorization, referrals to other nodes and the reference pages all follow from this table.
 */
export const apis = {
  produce: withRules(clientApis.produce, {
    transactionalId: conditional('WRITE', 'TransactionalId', 'For the whole request, if any batch is transactional.'),
    topic: conditional('WRITE', 'Topic', 'For each topic.'),
  }),
  fetch: withRules(clientApis.fetch, {
    topic: conditional('READ', 'Topic', 'For each topic that a consumer fetches.'),
    replica: conditional('CLUSTER_ACTION', 'Cluster', 'Instead, if the request has a replica id or goes to a controller.'),
  }),
  listOffsets: withRules(clientApis.listOffsets, {
    topic: conditional('DESCRIBE', 'Topic', 'For each topic.'),
    replica: conditional('CLUSTER_ACTION', 'Cluster', 'To see offsets as a replica. Without it, a replica id is ignored.'),
  }),
  metadata: withRules(clientApis.metadata, {
    topic: conditional('DESCRIBE', 'Topic', 'For each topic. A list of all topics omits the others.'),
    createAny: conditional('CREATE', 'Cluster', 'To create any missing topic automatically.'),
    create: conditional('CREATE', 'Topic', 'Instead, for each missing topic.'),
    cluster: conditional('DESCRIBE', 'Cluster', "To see the cluster's authorized operations."),
  }),
  offsetCommit: withRules(clientApis.offsetCommit, {
    group: onGroup('READ'),
    topic: onEach('READ', 'Topic', 'first'),
  }),
  offsetFetch: withRules(clientApis.offsetFetch, {
    group: conditional('DESCRIBE', 'Group', 'For each group.'),
    topic: conditional('DESCRIBE', 'Topic', 'For each topic. A list of all offsets omits the others.'),
  }),
  findCoordinator: withRules(clientApis.findCoordinator, {
    group: conditional('DESCRIBE', 'Group', 'For each group.'),
    transactionalId: conditional('DESCRIBE', 'TransactionalId', 'For each transactional id.'),
    share: conditional('CLUSTER_ACTION', 'Cluster', 'To find share coordinators, which only brokers do.'),
  }),
  joinGroup: withRules(clientApis.joinGroup, groupMember),
  heartbeat: withRules(clientApis.heartbeat, groupMember),
  leaveGroup: withRules(clientApis.leaveGroup, groupMember),
  syncGroup: withRules(clientApis.syncGroup, groupMember),
  describeGroups: withRules(clientApis.describeGroups, { group: onEach('DESCRIBE', 'Group', 'first') }),
  listGroups: withRules(clientApis.listGroups, {
    cluster: conditional('DESCRIBE', 'Cluster', 'To list all groups.'),
    group: conditional('DESCRIBE', 'Group', 'Instead, for each group. The list omits the others.'),
  }),
  saslHandshake: { ...clientApis.saslHandshake, open: authentication },
  apiVersions: { ...clientApis.apiVersions, open: 'Clients send it before they authenticate.' },
  createTopics: controllerApi(createTopicsRequest, createTopicsResponse, 'forwarded', {
    cluster: conditional('CREATE', 'Cluster', 'To create any topic.'),
    topic: conditional('CREATE', 'Topic', 'Instead, for each topic.'),
    configs: conditional('DESCRIBE_CONFIGS', 'Topic', "To see the new topic's configs, partition count and replication factor."),
    restore: conditional('ALTER', 'Cluster', 'In addition, for `topic restore`.'),
    replace: conditional('DELETE', 'Topic', 'In addition, for `topic restore --keep-as` or `--replace`.'),
    rename: conditional('READ', 'Topic', "In addition, on a tiered topic's first name, to restore it under another."),
    enablesTimers,
    checkRestore: conditional('CLUSTER_ACTION', 'Cluster', 'Instead, to check or cancel a restore, which only brokers do.'),
  }),
  deleteTopics: controllerApi(deleteTopicsRequest, deleteTopicsResponse, 'forwarded', {
    cluster: conditional('DELETE', 'Cluster', 'To delete any topic.'),
    topic: conditional('DELETE', 'Topic', 'Instead, for each topic.'),
    describe: conditional('DESCRIBE', 'Topic', "To learn that a topic is missing, or a topic id's name."),
  }),
  deleteRecords: leaderApi(deleteRecordsRequest, deleteRecordsResponse, 'broker', { topic: onEach('DELETE', 'Topic', 'last') }),
  initProducerId: withRules(clientApis.initProducerId, {
    transactionalId: conditional('WRITE', 'TransactionalId', 'With a transactional id.'),
    cluster: conditional('IDEMPOTENT_WRITE', 'Cluster', 'Without a transactional id.'),
    anyTopic: conditional('WRITE', 'Topic', 'Instead, on at least one topic.'),
  }),
  offsetForLeaderEpoch: withRules(clientApis.offsetForLeaderEpoch, {
    cluster: conditional('CLUSTER_ACTION', 'Cluster', 'For all topics.'),
    topic: conditional('DESCRIBE', 'Topic', 'Instead, for each topic.'),
  }),
  addPartitionsToTxn: withRules(clientApis.addPartitionsToTxn, {
    transactionalId: conditional('WRITE', 'TransactionalId', 'For the whole request, up to version 3.'),
    topic: conditional('WRITE', 'Topic', 'For each topic, up to version 3. If one is denied, no partition is added.'),
    cluster: conditional('CLUSTER_ACTION', 'Cluster', 'For the whole request, from version 4, which only brokers send.'),
  }),
  addOffsetsToTxn: withRules(clientApis.addOffsetsToTxn, {
    transactionalId: onTransactionalId,
    group: onGroup('READ'),
  }),
  endTxn: withRules(clientApis.endTxn, { transactionalId: onTransactionalId }),
  writeTxnMarkers: api(writeTxnMarkersRequest, writeTxnMarkersResponse, 'broker', {
    cluster: conditional('CLUSTER_ACTION', 'Cluster', 'For the whole request.'),
    admin: conditional('ALTER', 'Cluster', 'Instead, so that an operator can abort a hanging transaction.'),
  }),
  txnOffsetCommit: withRules(clientApis.txnOffsetCommit, {
    transactionalId: onTransactionalId,
    group: onGroup('READ'),
    topic: onEach('READ', 'Topic', 'first'),
  }),
  describeAcls: api(describeAclsRequest, describeAclsResponse, 'both', { cluster: onCluster('DESCRIBE') }),
  createAcls: api(createAclsRequest, createAclsResponse, 'forwarded', altersCluster),
  deleteAcls: api(deleteAclsRequest, deleteAclsResponse, 'forwarded', altersCluster),
  describeConfigs: withRules(clientApis.describeConfigs, onConfigs('DESCRIBE_CONFIGS')),
  alterConfigs: api(alterConfigsRequest, alterConfigsResponse, 'forwarded', { ...onConfigs('ALTER_CONFIGS'), enablesTimers }),
  alterReplicaLogDirs: api(alterReplicaLogDirsRequest, alterReplicaLogDirsResponse, 'broker', {
    cluster: onCluster('ALTER'),
    restore: conditional('DESCRIBE', 'Topic', "In addition, on a deleted topic's name, for `topic restore`."),
    rename: conditional('READ', 'Topic', "In addition, on a deleted topic's name, for `topic restore --as`."),
    purge: conditional('DELETE', 'Topic', "In addition, on a deleted topic's name or on the cluster, for `topic delete --purge`."),
    readSetAside: conditional('READ', 'Topic', 'In addition, to read set-aside records, for `cluster set-aside recover`.'),
    discardSetAside: conditional(
      'DELETE',
      'Topic',
      'In addition, to erase set-aside records, for `cluster set-aside recover` or `discard`.',
    ),
  }),
  describeLogDirs: api(describeLogDirsRequest, describeLogDirsResponse, 'broker', {
    cluster: conditional('DESCRIBE', 'Cluster', 'For everything except the list of deleted topics.'),
    deleted: conditional('DESCRIBE', 'Topic', 'For each deleted topic that `topic restore` lists. The list omits the others.'),
  }),
  saslAuthenticate: { ...clientApis.saslAuthenticate, open: authentication },
  createPartitions: controllerApi(createPartitionsRequest, createPartitionsResponse, 'forwarded', {
    topic: conditional('ALTER', 'Topic', 'For each topic.'),
  }),
  createDelegationToken: openApi(createDelegationTokenRequest, createDelegationTokenResponse, 'forwarded', delegationTokens),
  renewDelegationToken: openApi(renewDelegationTokenRequest, renewDelegationTokenResponse, 'forwarded', delegationTokens),
  expireDelegationToken: openApi(expireDelegationTokenRequest, expireDelegationTokenResponse, 'forwarded', delegationTokens),
  describeDelegationToken: openApi(describeDelegationTokenRequest, describeDelegationTokenResponse, 'both', delegationTokens),
  deleteGroups: coordinatorApi(deleteGroupsRequest, deleteGroupsResponse, 'broker', { group: onEach('DELETE', 'Group', 'last') }),
  electLeaders: api(electLeadersRequest, electLeadersResponse, 'forwarded', altersCluster),
  incrementalAlterConfigs: withRules(clientApis.incrementalAlterConfigs, {
    ...onConfigs('ALTER_CONFIGS'),
    controllerLoggers: conditional(
      'CLUSTER_ACTION',
      'Cluster',
      'On a controller listener, for a broker logger resource, instead of the rule above.',
    ),
    enablesTimers,
  }),
  alterPartitionReassignments: api(alterPartitionReassignmentsRequest, alterPartitionReassignmentsResponse, 'forwarded', altersCluster),
  listPartitionReassignments: api(listPartitionReassignmentsRequest, listPartitionReassignmentsResponse, 'forwarded', {
    cluster: onCluster('DESCRIBE'),
  }),
  offsetDelete: coordinatorApi(offsetDeleteRequest, offsetDeleteResponse, 'broker', {
    group: onGroup('DELETE'),
    topic: onEach('READ', 'Topic', 'first'),
  }),
  describeClientQuotas: api(describeClientQuotasRequest, describeClientQuotasResponse, 'broker', {
    cluster: onCluster('DESCRIBE_CONFIGS'),
  }),
  alterClientQuotas: api(alterClientQuotasRequest, alterClientQuotasResponse, 'forwarded', { cluster: onCluster('ALTER_CONFIGS') }),
  describeUserScramCredentials: api(describeUserScramCredentialsRequest, describeUserScramCredentialsResponse, 'both', {
    cluster: onCluster('DESCRIBE'),
  }),
  alterUserScramCredentials: api(alterUserScramCredentialsRequest, alterUserScramCredentialsResponse, 'forwarded', altersCluster),
  vote: api(voteRequest, voteResponse, 'controller', betweenNodes),
  beginQuorumEpoch: api(beginQuorumEpochRequest, beginQuorumEpochResponse, 'controller', betweenNodes),
  endQuorumEpoch: api(endQuorumEpochRequest, endQuorumEpochResponse, 'controller', betweenNodes),
  describeQuorum: api(describeQuorumRequest, describeQuorumResponse, 'forwarded', { cluster: onCluster('DESCRIBE') }),
  alterPartition: api(alterPartitionRequest, alterPartitionResponse, 'controller', betweenNodes),
  updateFeatures: api(updateFeaturesRequest, updateFeaturesResponse, 'forwarded', altersCluster),
  envelope: api(envelopeRequest, envelopeResponse, 'controller', betweenNodes),
  fetchSnapshot: api(fetchSnapshotRequest, fetchSnapshotResponse, 'controller', betweenNodes),
  describeCluster: withRules(clientApis.describeCluster, {
    operations: conditional('DESCRIBE', 'Cluster', 'To see the authorized operations. A broker returns the rest to every client.'),
    controller: conditional('ALTER', 'Cluster', 'For the whole request, if it goes to a controller.'),
    changeReport: conditional('CLUSTER_ACTION', 'Cluster', "To read a broker's recent changes, which only brokers do."),
    hangReport: conditional('CLUSTER_ACTION', 'Cluster', 'To report a hung log directory, which only brokers do.'),
  }),
  describeProducers: withRules(clientApis.describeProducers, { topic: onEach('READ', 'Topic', 'last') }),
  brokerRegistration: api(brokerRegistrationRequest, brokerRegistrationResponse, 'controller', betweenNodes),
  brokerHeartbeat: api(brokerHeartbeatRequest, brokerHeartbeatResponse, 'controller', betweenNodes),
  unregisterBroker: api(unregisterBrokerRequest, unregisterBrokerResponse, 'forwarded', altersCluster),
  describeTransactions: withRules(clientApis.describeTransactions, {
    transactionalId: onEach('DESCRIBE', 'TransactionalId', 'last'),
    topic: conditional('DESCRIBE', 'Topic', 'For each topic of a transaction. The response omits the others.'),
  }),
  listTransactions: api(listTransactionsRequest, listTransactionsResponse, 'broker', {
    transactionalId: conditional('DESCRIBE', 'TransactionalId', 'For each id. The list omits the others.'),
  }),
  allocateProducerIds: api(allocateProducerIdsRequest, allocateProducerIdsResponse, 'controller', betweenNodes),
  consumerGroupHeartbeat: withRules(clientApis.consumerGroupHeartbeat, {
    group: onGroup('READ'),
    topic: conditional('DESCRIBE', 'Topic', 'For every subscribed topic name. A regex matches only such topics.'),
  }),
  consumerGroupDescribe: coordinatorApi(consumerGroupDescribeRequest, consumerGroupDescribeResponse, 'broker', {
    group: onEach('DESCRIBE', 'Group', 'first'),
    topic: conditional('DESCRIBE', 'Topic', "For every topic in a group's assignments, or that group fails."),
  }),
  controllerRegistration: api(controllerRegistrationRequest, controllerRegistrationResponse, 'controller', betweenNodes),
  assignReplicasToDirs: api(assignReplicasToDirsRequest, assignReplicasToDirsResponse, 'controller', betweenNodes),
  listConfigResources: api(listConfigResourcesRequest, listConfigResourcesResponse, 'broker', { cluster: onCluster('DESCRIBE_CONFIGS') }),
  describeTopicPartitions: api(describeTopicPartitionsRequest, describeTopicPartitionsResponse, 'broker', {
    topic: conditional('DESCRIBE', 'Topic', 'For each topic. A list of all topics omits the others.'),
  }),
  shareGroupHeartbeat: withRules(clientApis.shareGroupHeartbeat, {
    group: onGroup('READ'),
    topic: conditional('DESCRIBE', 'Topic', 'For every subscribed topic name.'),
  }),
  shareGroupDescribe: withRules(clientApis.shareGroupDescribe, {
    group: onEach('DESCRIBE', 'Group', 'first'),
    topic: conditional('DESCRIBE', 'Topic', "For every topic in a group's assignments, or that group fails."),
  }),
  shareFetch: withRules(clientApis.shareFetch, {
    group: onGroup('READ'),
    topic: conditional('READ', 'Topic', 'For each topic.'),
  }),
  shareAcknowledge: withRules(clientApis.shareAcknowledge, {
    group: onGroup('READ'),
    topic: conditional('READ', 'Topic', 'For each topic.'),
  }),
  addRaftVoter: api(addRaftVoterRequest, addRaftVoterResponse, 'forwarded', altersCluster),
  removeRaftVoter: api(removeRaftVoterRequest, removeRaftVoterResponse, 'forwarded', altersCluster),
  updateRaftVoter: api(updateRaftVoterRequest, updateRaftVoterResponse, 'controller', betweenNodes),
  initializeShareGroupState: api(initializeShareGroupStateRequest, initializeShareGroupStateResponse, 'broker', betweenNodes),
  readShareGroupState: api(readShareGroupStateRequest, readShareGroupStateResponse, 'broker', betweenNodes),
  writeShareGroupState: api(writeShareGroupStateRequest, writeShareGroupStateResponse, 'broker', betweenNodes),
  deleteShareGroupState: api(deleteShareGroupStateRequest, deleteShareGroupStateResponse, 'broker', betweenNodes),
  readShareGroupStateSummary: api(readShareGroupStateSummaryRequest, readShareGroupStateSummaryResponse, 'broker', betweenNodes),
  streamsGroupHeartbeat: coordinatorApi(streamsGroupHeartbeatRequest, streamsGroupHeartbeatResponse, 'broker', {
    group: onGroup('READ'),
    topic: conditional('DESCRIBE', 'Topic', 'For every topic of the topology.'),
    createAny: conditional('CREATE', 'Cluster', 'To create any missing internal topic of the topology.'),
    create: conditional('CREATE', 'Topic', 'Instead, for every missing internal topic.'),
  }),
  streamsGroupDescribe: api(streamsGroupDescribeRequest, streamsGroupDescribeResponse, 'broker', {
    group: onEach('DESCRIBE', 'Group', 'first'),
    topic: conditional('DESCRIBE', 'Topic', "For every topic of a group's topology, or that group fails."),
  }),
  describeShareGroupOffsets: withRules(clientApis.describeShareGroupOffsets, {
    group: onEach('DESCRIBE', 'Group', 'last'),
    topic: conditional('DESCRIBE', 'Topic', 'For each topic. A list of all topics omits the others.'),
  }),
  alterShareGroupOffsets: api(alterShareGroupOffsetsRequest, alterShareGroupOffsetsResponse, 'broker', {
    group: onGroup('READ'),
    topic: conditional('READ', 'Topic', 'For each topic.'),
  }),
  deleteShareGroupOffsets: api(deleteShareGroupOffsetsRequest, deleteShareGroupOffsetsResponse, 'broker', {
    group: onGroup('DELETE'),
    topic: conditional('READ', 'Topic', 'For each topic.'),
  }),
  streamsGroupTopologyDescriptionUpdate: api(
    streamsGroupTopologyDescriptionUpdateRequest,
    streamsGroupTopologyDescriptionUpdateResponse,
    'broker',
    { group: onGroup('READ') },
  ),
  unregisterController: api(unregisterControllerRequest, unregisterControllerResponse, 'forwarded', altersCluster),
  alterMirror: api(alterMirrorRequest, alterMirrorResponse, 'forwarded', altersCluster),
  updateMirrorTopics: api(updateMirrorTopicsRequest, updateMirrorTopicsResponse, 'controller', betweenNodes),
  describeMirrors: api(describeMirrorsRequest, describeMirrorsResponse, 'broker', {
    cluster: onCluster('DESCRIBE'),
    topic: conditional('DESCRIBE', 'Topic', 'For each topic. The response omits the others, and their problems.'),
    group: conditional('DESCRIBE', 'Group', 'For each group. The response omits the problems of the others.'),
    operator: conditional('ALTER', 'Cluster', 'Instead, to see all topics and groups.'),
    node: conditional('CLUSTER_ACTION', 'Cluster', 'Instead, to see all topics and groups.'),
  }),
  inspectMirrorSource: api(inspectMirrorSourceRequest, inspectMirrorSourceResponse, 'broker', altersCluster),
  appendRestored: api(appendRestoredRequest, appendRestoredResponse, 'broker', altersCluster),
  checkRemoteStorage: api(checkRemoteStorageRequest, checkRemoteStorageResponse, 'broker', altersCluster),
  updateRemoteDeletion: api(updateRemoteDeletionRequest, updateRemoteDeletionResponse, 'controller', betweenNodes),
  recoverMetadata: api(recoverMetadataRequest, recoverMetadataResponse, 'forwarded', altersCluster),
  restoreSettings: api(restoreSettingsRequest, restoreSettingsResponse, 'controller', betweenNodes),
  updateBucketOwnership: api(updateBucketOwnershipRequest, updateBucketOwnershipResponse, 'controller', betweenNodes),
  resolveRemoteHistory: api(resolveRemoteHistoryRequest, resolveRemoteHistoryResponse, 'broker', altersCluster),
  moveTransactions: api(moveTransactionsRequest, moveTransactionsResponse, 'broker', {
    admin: conditional('ALTER', 'Cluster', 'For the whole request.'),
    cluster: conditional('CLUSTER_ACTION', 'Cluster', 'Instead, for a request that only lists transactions.'),
  }),
  syncRedirect: api(syncRedirectRequest, syncRedirectResponse, 'broker', altersCluster),
  callSchemaRegistry: withRules(callSchemaRegistryApi, {
    topic: conditional(
      'DESCRIBE',
      'Topic',
      'For the topic of each subject. Changes need [other operations](../build/schemas.md#authentication-and-permissions).',
    ),
  }),
  syncSchemas: api(syncSchemasRequest, syncSchemasResponse, 'broker', betweenNodes),
  describeSharePartitions: leaderApi(describeSharePartitionsRequest, describeSharePartitionsResponse, 'broker', {
    group: onGroup('DESCRIBE'),
    topic: onEach('DESCRIBE', 'Topic', 'last'),
  }),
  listShareGroupTopics: api(listShareGroupTopicsRequest, listShareGroupTopicsResponse, 'broker', betweenNodes),
  describeTls: api(describeTlsRequest, describeTlsResponse, 'both', betweenNodes),
  listConnections: api(listConnectionsRequest, listConnectionsResponse, 'broker', { cluster: onCluster('DESCRIBE') }),
  describeRelease: api(describeReleaseRequest, describeReleaseResponse, 'both', { cluster: onCluster('DESCRIBE') }),
  describeAuditTrail: api(describeAuditTrailRequest, describeAuditTrailResponse, 'both', {
    broker: conditional('ALTER', 'Cluster', 'On a broker.'),
    controller: conditional('CLUSTER_ACTION', 'Cluster', 'On a controller.'),
  }),
  exportScramUsers: api(exportScramUsersRequest, exportScramUsersResponse, 'broker', {
    cluster: conditional('ALTER', 'Cluster', 'Not sufficient: the sender must be in `super.users`.'),
  }),
  importScramUsers: api(importScramUsersRequest, importScramUsersResponse, 'forwarded', altersCluster),
  recordBackup: api(recordBackupRequest, recordBackupResponse, 'forwarded', { cluster: onCluster('ALTER_CONFIGS') }),
  describeRetention: api(describeRetentionRequest, describeRetentionResponse, 'broker', betweenNodes),
  acquireSharePermits: api(acquireSharePermitsRequest, acquireSharePermitsResponse, 'broker', betweenNodes),
  reserveSchemaId: api(reserveSchemaIdRequest, reserveSchemaIdResponse, 'controller', betweenNodes),
  alterConsoleLogin: api(alterConsoleLoginRequest, alterConsoleLoginResponse, 'controller', betweenNodes),
} as const

/** False for Odradek's own APIs, whose keys are far above Kafka's. */
export function isKafkaApi(key: number): boolean {
  return key < privateNumberMin
}

export type ApiName = keyof typeof apis
export type ApiWithRoute<R extends Route> = { [Name in ApiName]: (typeof apis)[Name]['route'] extends R ? Name : never }[ApiName]
export type ApiServedBy<Kind extends ListenerKind> = ApiWithRoute<Kind | 'both' | 'forwarded'>

export const apiNames = Object.keys(apis) as readonly ApiName[]
export const apiByKey: ReadonlyMap<number, Api> = new Map(Object.values(apis).map((it): [number, Api] => [it.key, it]))
