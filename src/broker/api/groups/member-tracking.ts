import type { Handler, Handlers, RequestContext } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { MemberConnections } from '../../coordinators/member-connections.ts'

type MemberApi = 'joinGroup' | 'syncGroup' | 'heartbeat' | 'consumerGroupHeartbeat' | 'shareGroupHeartbeat' | 'streamsGroupHeartbeat'
type TrackedHandlers = { readonly [Name in MemberApi | 'apiVersions' | 'metadata' | 'fetch' | 'offsetCommit']: Handler<Name> }
type Handle<Request, Result> = (request: Request, context: RequestContext) => Result

interface MemberRequest {
  readonly groupId: string
  readonly memberId: string
  readonly memberEpoch?: number
}

interface MemberResponse {
  readonly errorCode?: number
  readonly memberId?: string | null
}

const acceptedCodes: ReadonlySet<number> = new Set([ErrorCode.NONE, ErrorCode.MEMBER_ID_REQUIRED, ErrorCode.REBALANCE_IN_PROGRESS])

/** Wraps the handlers whose requests show which connections a consumer uses. */
export function memberTrackingHandlers(handlers: TrackedHandlers, connections: MemberConnections) {
  function ofClient<Request, Result>(handle: Handle<Request, Result>): Handle<Request, Result> {
    return (request, context) => {
      connections.onRequest(context)
      return handle(request, context)
    }
  }

  return {
    apiVersions: ofClient(handlers.apiVersions),
    metadata: ofClient(handlers.metadata),
    fetch: ofClient(handlers.fetch),
    offsetCommit: ofClient(handlers.offsetCommit),
    joinGroup: trackingMembers(handlers.joinGroup, connections),
    syncGroup: trackingMembers(handlers.syncGroup, connections),
    heartbeat: trackingMembers(handlers.heartbeat, connections),
    consumerGroupHeartbeat: trackingMembers(handlers.consumerGroupHeartbeat, connections),
    shareGroupHeartbeat: trackingMembers(handlers.shareGroupHeartbeat, connections),
    streamsGroupHeartbeat: trackingMembers(handlers.streamsGroupHeartbeat, connections),
  } satisfies Handlers
}

export function trackingMembers<Request extends MemberRequest, Result extends MemberResponse | symbol>(
  handle: Handle<Request, Result | Promise<Result>>,
  connections: MemberConnections,
): Handle<Request, Promise<Result>> {
  return async (request, context) => {
    const { groupId, memberId, memberEpoch } = request
    connections.onMemberRequest(context, groupId, memberId)
    if (memberId === '' || memberEpoch === 0) connections.onNewMember(context, groupId)
    const result = await handle(request, context)
    const response: MemberResponse | symbol = result
    if (typeof response === 'object' && acceptedCodes.has(response.errorCode ?? ErrorCode.NONE))
      connections.onAccepted(context, groupId, response.memberId ?? memberId)
    return result
  }
}
