import { createAclsFailed, deleteAclsFailed } from '../../controller/state/security/acls.ts'
import { alterClientQuotasFailed } from '../../controller/state/security/client-quotas.ts'
import { alterUserScramCredentialsFailed } from '../../controller/state/security/scram-credentials.ts'
import { type Api, apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'
import type { Handlers, RequestContext, RequestOf, ResponseDraftOf } from '../../network/server/handlers.ts'
import type { BrokerContext } from './context.ts'
import { forward } from './forwarding.ts'

/** Limits the wait for a new voter to catch up. This broker's other requests to the controller queue behind it. */
const addVoterWaitMsMax = 5_000

/** The APIs that the broker forwards unchanged to the controller. If forwarding fails, each item gets the error, as in Kafka's getErrorResponse. */
export function controllerRequests(broker: BrokerContext): Handlers {
  const addRaftVoter = forwardingHandler(broker, apis.addRaftVoter, (_, errorCode) => topLevelError(errorCode))
  return {
    createTopics: forwardingHandler(broker, apis.createTopics, createTopicsFailed),
    deleteTopics: forwardingHandler(broker, apis.deleteTopics, deleteTopicsFailed),
    createPartitions: forwardingHandler(broker, apis.createPartitions, createPartitionsFailed),
    electLeaders: forwardingHandler(broker, apis.electLeaders, electLeadersFailed),
    alterPartitionReassignments: forwardingHandler(broker, apis.alterPartitionReassignments, alterReassignmentsFailed),
    listPartitionReassignments: forwardingHandler(broker, apis.listPartitionReassignments, (_, errorCode) => topLevelError(errorCode)),
    createAcls: forwardingHandler(broker, apis.createAcls, (request, errorCode) => createAclsFailed(request, failure(errorCode))),
    deleteAcls: forwardingHandler(broker, apis.deleteAcls, (request, errorCode) => deleteAclsFailed(request, failure(errorCode))),
    alterClientQuotas: forwardingHandler(broker, apis.alterClientQuotas, (request, errorCode) =>
      alterClientQuotasFailed(request, failure(errorCode)),
    ),
    alterUserScramCredentials: forwardingHandler(broker, apis.alterUserScramCredentials, (request, errorCode) =>
      alterUserScramCredentialsFailed(request, failure(errorCode)),
    ),
    describeQuorum: forwardingHandler(broker, apis.describeQuorum, (_, errorCode) => topLevelError(errorCode)),
    updateFeatures: forwardingHandler(broker, apis.updateFeatures, (_, errorCode) => topLevelError(errorCode)),
    unregisterBroker: forwardingHandler(broker, apis.unregisterBroker, (_, errorCode) => topLevelError(errorCode)),
    addRaftVoter: (request, context) => addRaftVoter({ ...request, timeoutMs: Math.min(request.timeoutMs, addVoterWaitMsMax) }, context),
    removeRaftVoter: forwardingHandler(broker, apis.removeRaftVoter, (_, errorCode) => topLevelError(errorCode)),
  }
}

function forwardingHandler<Req extends Schema, Res extends Schema>(
  broker: BrokerContext,
  api: Api<Req, Res>,
  failed: (request: Message<Req>, error: ErrorCode, version: number) => Draft<Res>,
): (request: Message<Req>, context: RequestContext) => Promise<Draft<Res>> {
  return async (request, context) => {
    const outcome = await forward(broker, api, request, context)
    // A response decoded in this version can be encoded in it.
    return 'response' in outcome ? (outcome.response as Draft<Res>) : failed(request, outcome.error, context.apiVersion)
  }
}

export function failureMessage(error: ErrorCode): string {
  return error === ErrorCode.REQUEST_TIMED_OUT
    ? 'Timed out waiting for the active controller.'
    : 'The controller rejected the forwarded request.'
}

function failure(errorCode: ErrorCode) {
  return { errorCode, errorMessage: failureMessage(errorCode) }
}

function topLevelError(errorCode: ErrorCode) {
  return { ...failure(errorCode), topics: [] }
}

function createTopicsFailed(request: RequestOf<'createTopics'>, errorCode: ErrorCode): ResponseDraftOf<'createTopics'> {
  return { topics: request.topics.map(({ name }) => ({ name, errorCode, errorMessage: failureMessage(errorCode) })) }
}

/** Versions up to 5 list topics in `topicNames`. */
function deleteTopicsFailed(request: RequestOf<'deleteTopics'>, errorCode: ErrorCode): ResponseDraftOf<'deleteTopics'> {
  const errorMessage = failureMessage(errorCode)
  const byName = request.topicNames.map((name) => ({ name, errorCode, errorMessage }))
  return { responses: [...byName, ...request.topics.map(({ name, topicId }) => ({ name, topicId, errorCode, errorMessage }))] }
}

function createPartitionsFailed(request: RequestOf<'createPartitions'>, errorCode: ErrorCode): ResponseDraftOf<'createPartitions'> {
  const results = request.topics.map(({ name }) => ({ name, errorCode, errorMessage: failureMessage(errorCode) }))
  return { results }
}

/** Version 0 has no top-level error code. */
function electLeadersFailed(request: RequestOf<'electLeaders'>, errorCode: ErrorCode, version: number): ResponseDraftOf<'electLeaders'> {
  const errorMessage = failureMessage(errorCode)
  const replicaElectionResults = (request.topicPartitions ?? []).map(({ topic, partitions }) => ({
    topic,
    partitionResult: partitions.map((partitionId) => ({ partitionId, errorCode, errorMessage })),
  }))
  return { ...(version >= 1 ? { errorCode } : {}), replicaElectionResults }
}

function alterReassignmentsFailed(
  request: RequestOf<'alterPartitionReassignments'>,
  errorCode: ErrorCode,
): ResponseDraftOf<'alterPartitionReassignments'> {
  const errorMessage = failureMessage(errorCode)
  const responses = request.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode, errorMessage })),
  }))
  return { errorCode, errorMessage, responses }
}
