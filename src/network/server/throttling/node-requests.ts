import { apis } from '../../../protocol/apis.ts'
import type { RequestContext, RequestOf } from '../handlers.ts'

const firstFetchVersionWithReplicaState = 15
const firstBatchedAddPartitionsVersion = 4

/** Nodes send these to a controller. They include ApiVersions, because a muted new connection would delay votes and heartbeats. */
const controllerApisOfNodes: ReadonlySet<number> = new Set(
  [
    apis.apiVersions,
    apis.fetch,
    apis.fetchSnapshot,
    apis.vote,
    apis.beginQuorumEpoch,
    apis.endQuorumEpoch,
    apis.updateRaftVoter,
    apis.envelope,
    apis.alterPartition,
    apis.allocateProducerIds,
    apis.assignReplicasToDirs,
    apis.brokerHeartbeat,
    apis.brokerRegistration,
    apis.controllerRegistration,
  ].map((api) => api.key),
)

/** Brokers send these to the coordinators and partition leaders on other brokers. */
const brokerApisOfNodes: ReadonlySet<number> = new Set(
  [
    apis.writeTxnMarkers,
    apis.initializeShareGroupState,
    apis.readShareGroupState,
    apis.writeShareGroupState,
    apis.deleteShareGroupState,
    apis.readShareGroupStateSummary,
  ].map((api) => api.key),
)

/** Whether a decoded request claims to come from another node. Any client can make the claim, so it needs authorization. */
export function isNodeRequest(request: object, { apiKey, apiVersion, connection }: RequestContext): boolean {
  if (connection.listenerKind === 'controller') return controllerApisOfNodes.has(apiKey)
  switch (apiKey) {
    case apis.fetch.key: {
      const fetch = request as RequestOf<'fetch'>
      return (apiVersion >= firstFetchVersionWithReplicaState ? fetch.replicaState : fetch).replicaId >= 0
    }
    case apis.offsetForLeaderEpoch.key:
    case apis.listOffsets.key:
      return (request as RequestOf<'offsetForLeaderEpoch' | 'listOffsets'>).replicaId >= 0
    case apis.addPartitionsToTxn.key:
      return apiVersion >= firstBatchedAddPartitionsVersion
    default:
      return brokerApisOfNodes.has(apiKey)
  }
}
