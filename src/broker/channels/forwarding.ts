import type { Clock, Log } from '../../base/ports.ts'
import type { Millis, Offset } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { PeerVersions } from '../../network/client/negotiation.ts'
import { type Api, apis } from '../../protocol/apis.ts'
import { browserAddressTag } from '../../protocol/browser-address.ts'
import { codec } from '../../protocol/codec.ts'
import { committedOffsetOf } from '../../protocol/envelope-offset.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { readResponse, requestHeaderVersion } from '../../protocol/frames.ts'
import { addressBytes } from '../../protocol/inet-address.ts'
import { requestHeader } from '../../protocol/messages/header.ts'
import { MalformedError } from '../../protocol/reader.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'
import { Writer } from '../../protocol/writer.ts'
import { superUsersRemedy } from '../../network/security/acls/acl.ts'
import { encodePrincipal } from '../../network/security/principal.ts'
import type { ApiVersionRange } from '../../network/server/api-versions.ts'
import type { Handlers, RequestContext } from '../../network/server/handlers.ts'
import { NoControllerError, type ControllerRequests } from './controller-channel.ts'

/**
 * The result of forwarding a request to the active controller. As in Kafka's ForwardingManager, the whole request goes in an Envelope (58)
 * with the client's principal and address. Request and response use the client's API version.
 *
 * Unlike Kafka, the broker holds the response until its own metadata has the change, so the client's next request to this broker sees it.
 */
export type Forwarded<Res> = { readonly response: Res; readonly isResent?: boolean } | { readonly error: ErrorCode }

export interface ForwardingContext {
  readonly clock: Clock
  readonly log: Log
  /** The effective configuration, including dynamic updates. */
  readonly config: ServerConfig
  readonly controller: ControllerRequests
  /** Offset of the last metadata record that this broker has applied; -1 when none. */
  readonly metadataOffset: Offset
  /** Resolves with true once this broker has applied the record at `offset`, or with false after `timeoutMs`. */
  waitForMetadata(offset: Offset, timeoutMs: Millis): Promise<boolean>
}

/** Longest time that a response waits for this broker's metadata to catch up with the controller. */
export const metadataWaitMsMax: Millis = 5_000
/** Share of a request's own `timeoutMs` after which the wait ends, so that the response arrives before the client gives up. */
export const requestTimeoutShare = 0.8

/**
 * Returns REQUEST_TIMED_OUT if no controller responds within `request.timeout.ms`, and UNKNOWN_SERVER_ERROR if it rejects the envelope.
 * @throws MalformedError if the controller does not support the version. As in Kafka, this closes the connection, so that the client
 * negotiates versions again.
 */
export async function forward<Req extends Schema, Res extends Schema>(
  broker: ForwardingContext,
  api: Api<Req, Res>,
  body: Message<Req>,
  context: RequestContext,
): Promise<Forwarded<Message<Res>>> {
  const version = context.apiVersion
  const clientDeadline = broker.clock.mono() + timeoutOf(body) * requestTimeoutShare
  const envelope = {
    requestData: requestBytes(api, version, body, context),
    requestPrincipal: encodePrincipal(context.principal),
    clientHostAddress: addressBytes(context.clientHost),
  }
  try {
    let sends = 0
    const options = {
      timeoutMs: broker.config.requestTimeoutMs,
      errorOf: (response: { readonly errorCode: number }) => response.errorCode,
      onSend: () => void (sends += 1),
    }
    const envelopeResponse = await broker.controller.request(apis.envelope, apis.envelope.versionMax, envelope, options)
    if (envelopeResponse.errorCode === ErrorCode.UNSUPPORTED_VERSION)
      throw new MalformedError(`the controller does not support ${api.name} version ${version}`)
    if (envelopeResponse.errorCode !== ErrorCode.NONE || envelopeResponse.responseData === null) {
      const remedy = envelopeResponse.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED ? `. ${superUsersRemedy}` : ''
      broker.log.write(
        'warn',
        'forwarding-refused',
        `The controller rejected the forwarded ${api.name} request with error ${envelopeResponse.errorCode}${remedy}`,
      )
      return { error: ErrorCode.UNKNOWN_SERVER_ERROR }
    }
    const response = readResponse(api, version, envelopeResponse.responseData).body
    context.throttle?.onForwarded(response)
    const committedOffset = committedOffsetOf(envelopeResponse)
    // Kafka's controller sends no offset, and has no audit trail.
    if (committedOffset !== null) context.onAuditedByController?.(body)
    // DescribeQuorum changes nothing, and operators use it to diagnose a broker that lags.
    if (committedOffset !== null && api.key !== apis.describeQuorum.key) await catchUp(broker, api.name, committedOffset, clientDeadline)
    return sends > 1 ? { response, isResent: true } : { response }
  } catch (error) {
    if (!(error instanceof NoControllerError)) throw error
    return { error: ErrorCode.REQUEST_TIMED_OUT }
  }
}

/**
 * Lowers the advertised versions of the `forwarded` APIs to those of an older controller, because a forwarded request keeps the client's
 * version (Kafka's ApiVersionsResponse.intersectForwardableApis).
 */
export function forwardableVersions(
  ranges: readonly ApiVersionRange[],
  forwarded: Handlers,
  controller: PeerVersions | null,
): readonly ApiVersionRange[] {
  if (controller === null) return ranges
  const limits = new Map<number, number | undefined>()
  for (const [name, api] of Object.entries(apis)) if (name in forwarded) limits.set(api.key, controller.best(api))
  return ranges.map((it) => ({ ...it, maxVersion: limits.get(it.apiKey) ?? it.maxVersion }))
}

/** Infinity when the request has no `timeoutMs`, or leaves it at 0 or less. */
function timeoutOf(request: object): Millis {
  return 'timeoutMs' in request && typeof request.timeoutMs === 'number' && request.timeoutMs > 0 ? request.timeoutMs : Infinity
}

/** A wait that times out is not an error for the client: the change is committed, and a retry would fail (TOPIC_ALREADY_EXISTS). */
async function catchUp(broker: ForwardingContext, apiName: string, offset: Offset, clientDeadline: Millis): Promise<void> {
  const waitMs = Math.max(0, Math.min(metadataWaitMsMax, clientDeadline - broker.clock.mono()))
  if (await broker.waitForMetadata(offset, waitMs)) return
  broker.log.write(
    waitMs < metadataWaitMsMax ? 'debug' : 'warn',
    'metadata-lagging',
    `Responding to ${apiName} before the result is visible on this broker: its metadata is at offset ${broker.metadataOffset} and did not ` +
      `reach ${offset} within ${Math.round(waitMs)} ms. Check the load on this broker and its connection to the active controller.`,
  )
}

function requestBytes<Req extends Schema>(api: Api<Req>, version: number, body: Message<Req>, context: RequestContext): Buffer {
  const writer = new Writer()
  const headerVersion = requestHeaderVersion(api, version)
  codec(requestHeader, headerVersion).write(writer, {
    requestApiKey: api.key,
    requestApiVersion: version,
    correlationId: context.correlationId,
    clientId: context.clientId,
    ...browserAddressTag(context.browserAddress, headerVersion),
  })
  // A request decoded in this version can be encoded in it.
  codec(api.request, version).write(writer, body as Draft<Req>)
  return writer.toBuffer()
}
