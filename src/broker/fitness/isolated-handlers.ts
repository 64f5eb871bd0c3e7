import type { Clock } from '../../base/ports.ts'
import { type Millis, NO_NODE, type NodeId } from '../../base/units.ts'
import type { ApiName } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { markedAsIsolated } from '../../protocol/isolated-broker.ts'
import { deniedResponse } from '../../network/server/authorization/denials.ts'
import { type Handler, type Handlers, noResponse, type ResponseDraftOf } from '../../network/server/handlers.ts'
import { senderKindOf } from '../../network/server/senders.ts'

/** For this long, Metadata gets no response, so that running clients take their next metadata from a broker that knows the new leaders. */
export const referralAfterMs: Millis = 5_000

export interface IsolatedHandlersDeps {
  readonly clock: Clock
  readonly nodeId: NodeId
  readonly isolation: { readonly isolatedSince: Millis | null }
}

/** Metadata has tagged fields from this version on. */
const taggedMetadataVersion = 9
export const handshakeApis: ReadonlySet<ApiName> = new Set(['apiVersions', 'saslHandshake', 'saslAuthenticate'])

/** The errors that make a client look for another broker. For other APIs, the closed connection does that. */
const errors: Readonly<Partial<Record<ApiName, ErrorCode>>> = {
  produce: ErrorCode.NOT_LEADER_OR_FOLLOWER,
  fetch: ErrorCode.NOT_LEADER_OR_FOLLOWER,
  listOffsets: ErrorCode.NOT_LEADER_OR_FOLLOWER,
  joinGroup: ErrorCode.NOT_COORDINATOR,
  syncGroup: ErrorCode.NOT_COORDINATOR,
  heartbeat: ErrorCode.NOT_COORDINATOR,
  consumerGroupHeartbeat: ErrorCode.NOT_COORDINATOR,
  offsetCommit: ErrorCode.NOT_COORDINATOR,
  offsetFetch: ErrorCode.NOT_COORDINATOR,
}

/**
 * While the broker is isolated, fails each client request and closes its connection. An error alone is not enough, because clients prefer
 * a connected broker for their next Metadata request.
 */
export function isolatedHandlers(handlers: Handlers, deps: IsolatedHandlersDeps): Handlers {
  const entries = Object.entries(handlers) as [ApiName, Handler<ApiName>][]
  return Object.fromEntries(entries.map(([name, it]) => [name, handshakeApis.has(name) ? it : guard(name, it, deps)])) as Handlers
}

function guard(name: ApiName, handler: Handler<ApiName>, { clock, nodeId, isolation }: IsolatedHandlersDeps): Handler<ApiName> {
  const errorCode = errors[name]
  const referral = name === 'metadata' ? (referralHandler(handler, nodeId) as Handler<ApiName>) : null
  const ownView = name === 'metadata' ? (ownViewHandler(handler) as Handler<ApiName>) : handler
  return (request, context) => {
    const { isolatedSince } = isolation
    if (isolatedSince === null) return handler(request, context)
    if (isExempt(name, context.clientId)) return ownView(request, context)
    if (referral !== null && clock.mono() - isolatedSince >= referralAfterMs) return referral(request, context)
    context.connection.disconnect()
    if (errorCode === undefined || ('acks' in request && request.acks === 0)) return noResponse
    return deniedResponse(name, context.apiVersion, request, { errorCode, errorMessage: 'The broker is cut off from its cluster.' })
  }
}

/** The command line and the console must be able to inspect an isolated broker. */
function isExempt(name: ApiName, clientId: string): boolean {
  const kind = senderKindOf(clientId)
  return name !== 'produce' && (kind === 'node' || kind === 'tool')
}

/** Marks the metadata as stale, so that a tool looks for a connected broker. */
function ownViewHandler(metadata: Handler<'metadata'>): Handler<'metadata'> {
  return async (request, context) => {
    const response = await metadata(request, context)
    return response === noResponse || context.apiVersion < taggedMetadataVersion ? response : markedAsIsolated(response)
  }
}

/** Gives the other brokers' addresses to a client that has only this broker as its bootstrap server. */
function referralHandler(metadata: Handler<'metadata'>, nodeId: NodeId): Handler<'metadata'> {
  return async (request, context) => {
    const response = await metadata({ ...request, allowAutoTopicCreation: false }, context)
    context.connection.disconnect()
    return response === noResponse ? response : withoutBroker(response, nodeId)
  }
}

function withoutBroker(response: ResponseDraftOf<'metadata'>, nodeId: NodeId): ResponseDraftOf<'metadata'> {
  const brokers = (response.brokers ?? []).filter((it) => it.nodeId !== nodeId)
  const leaderless = { errorCode: ErrorCode.LEADER_NOT_AVAILABLE, leaderId: NO_NODE }
  const topics = (response.topics ?? []).map((topic) =>
    // The topic may have been created since this broker was cut off.
    topic.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      ? { ...topic, errorCode: ErrorCode.LEADER_NOT_AVAILABLE }
      : { ...topic, partitions: (topic.partitions ?? []).map((it) => (it.leaderId === nodeId ? { ...it, ...leaderless } : it)) },
  )
  return { ...response, brokers, controllerId: brokers[0]?.nodeId ?? NO_NODE, topics }
}
