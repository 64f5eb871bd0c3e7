// The retriable errors that make a client look for another broker.
import { deniedResponse } from '../../network/server/authorization/denials.ts'
import { type Handler, type HandlerRequest, noResponse, type RequestContext } from '../../network/server/handlers.ts'
import type { ApiName } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'

const leaderApis: readonly ApiName[] = ['produce', 'fetch', 'listOffsets', 'offsetForLeaderEpoch', 'deleteRecords', 'describeProducers']
const controllerApis: readonly ApiName[] = ['createTopics', 'createPartitions', 'deleteTopics']
const coordinatorApis: readonly ApiName[] = [
  'joinGroup',
  'syncGroup',
  'heartbeat',
  'leaveGroup',
  'consumerGroupHeartbeat',
  'shareGroupHeartbeat',
  'streamsGroupHeartbeat',
  'offsetCommit',
  'offsetFetch',
  'offsetDelete',
  'describeGroups',
  'consumerGroupDescribe',
  'deleteGroups',
  'initProducerId',
  'addPartitionsToTxn',
  'addOffsetsToTxn',
  'txnOffsetCommit',
  'endTxn',
]

/** The response has no leader hint (KIP-951), because a node id can mean a broker of either site. */
export function refuse(name: ApiName, request: HandlerRequest<ApiName>, context: RequestContext): ReturnType<Handler<ApiName>> {
  const errorCode = errorOf(name)
  if (errorCode === null || ('acks' in request && request.acks === 0)) {
    context.connection.disconnect()
    return noResponse
  }
  // An incremental fetch need not name any partition.
  if ('sessionEpoch' in request && request.sessionEpoch > 0)
    return { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND, sessionId: 0, responses: [] }
  return deniedResponse(name, context.apiVersion, request, { errorCode, errorMessage: 'Clients are being redirected to another cluster.' })
}

function errorOf(name: ApiName): ErrorCode | null {
  if (leaderApis.includes(name)) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  if (coordinatorApis.includes(name)) return ErrorCode.NOT_COORDINATOR
  return controllerApis.includes(name) ? ErrorCode.NOT_CONTROLLER : null
}
