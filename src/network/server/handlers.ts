import type { Piece } from '../../base/file-range.ts'
import type { Borrowed } from '../../base/borrowed.ts'
import { type Api, type ApiName, apiNames, apis, type ListenerKind } from '../../protocol/apis.ts'
import { codec } from '../../protocol/codec.ts'
import { writeResponsePieces } from '../../protocol/frames.ts'
import type { Reader } from '../../protocol/reader.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'
import type { Principal } from '../security/principal.ts'
import type { Millis } from '../../base/units.ts'
import type { Access } from './authorization/access.ts'
import type { NodeQuotas, RequestThrottle } from './throttling/request-throttle.ts'

/** The response memory of all connections in a process. A large response counts from when it is built, and shrinks if little is left. */
export interface ResponseMemory {
  readonly responseBytesMax: number
  readonly responseBytesLeft: number
  /** A handler that adds bytes must subtract them again when it returns the response. */
  addResponse(bytes: number): void
  /** The process has a memory limit, so a consumer's read must be admitted first. */
  readonly isStrict: boolean
  admitsRead(bytes: number): boolean
  /** Calls `run` once when memory is free, in order of arrival. `run` must add its bytes at once. Returns a function that cancels. */
  onResponseCapacity(run: () => void): () => void
}

/** The handler's view of a request's connection. */
export interface ConnectionContext {
  /** Unique within the process. */
  readonly id: number
  readonly listenerName: string
  readonly listenerKind: ListenerKind
  /** As the socket reports it. */
  readonly clientHost: string
  /** `clientHost` in Java's notation; see `canonicalAddress`. */
  readonly canonicalHost: string
  /** The peer's principal. For a forwarded request the peer is a broker, so handlers use the request's principal. */
  readonly principal: Principal
  readonly clientPort: number
  readonly localPort: number
  /** From the connection's ApiVersions request (KIP-511); empty before it. */
  readonly softwareName: string
  readonly softwareVersion: string
  readonly responseMemory: ResponseMemory
  readonly sendsFileRanges?: boolean
  readonly quotas?: NodeQuotas | undefined
  /** Whether the peer can still receive a response. */
  readonly isOpen: boolean
  /** The peer ended the connection with FIN, as opposed to a reset or a close by this side. */
  readonly wasClosedByPeer: boolean
  /** The peer or the network ended the connection, with FIN or an error, as opposed to a close by this side. */
  readonly wasLost: boolean
  /** Calls `run` once when the connection closes for any reason, or immediately if it is closed. Returns a function that unregisters it. */
  onClose(run: () => void): () => void
  /** Counts a response's errors and throttle time in the metrics. */
  countResponse?(apiKey: number, response: object): void
  /** Called for each request. */
  onClientId?(clientId: string): void
  /** For the ApiVersions handler. */
  setClientSoftware(name: string, version: string): void
  /**
   * Blocks the connection's later requests until the returned function is called. For a request that yields and must not be overtaken.
   * With `watchesForClose`, `isOpen` follows the peer's close meanwhile. A request that has not started uses `postpone` instead.
   */
  blockRequests(options?: { readonly watchesForClose?: boolean }): () => void
  /** Dispatches no request for this time (KIP-219). Responses are still sent, and the time counts towards no timeout. */
  muteFor(durationMs: Millis): void
  /** Reads no more requests, sends the responses that are ready within a moment, and closes the connection. */
  disconnect(): void
  /**
   * Marks the connection as coming from another node, so that the process-wide budgets never pause it. Replication must not wait for memory
   * that only replication can free.
   */
  exemptFromBudget(): void
}

export interface RequestContext {
  readonly connection: ConnectionContext
  /** The client's principal, also when a broker forwarded the request. */
  readonly principal: Principal
  /** The client's address in Java's notation, also when a broker forwarded the request. */
  readonly clientHost: string
  /** The HTTP client for which the sender claims to act. It is not verified, so only the audit trail uses it. */
  readonly browserAddress?: string | undefined
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  /** A null client id becomes '', as in Kafka. */
  readonly clientId: string
  /** On the monotonic clock. */
  readonly receivedAt: Millis
  /** A broker forwarded the request in an Envelope. */
  readonly isForwarded?: boolean
  /** The sender of that Envelope. */
  readonly forwardedBy?: { readonly principal: string; readonly host: string }
  /** The client's rights, which the authorization stage sets if the node has an authorizer. Read it with `accessOf`. */
  access?: Access
  /** Set by the audit stage. A broker calls it with the request that it forwarded, if the controller has written the audit lines. */
  onAuditedByController?: (forwarded: Readonly<Record<string, unknown>>) => void
  /** Absent unless the cluster has quotas. */
  readonly throttle?: RequestThrottle
}

/** A handler returns this for a request that has no response (Produce with acks=0). */
export const noResponse: unique symbol = Symbol('no response')

export type RequestOf<Name extends ApiName> = Message<(typeof apis)[Name]['request']>
export type ResponseDraftOf<Name extends ApiName> = Draft<(typeof apis)[Name]['response']>
/** Only a Produce request may be decoded in place, so only its handler sees borrowed bytes. */
export type HandlerRequest<Name extends ApiName> = Name extends 'produce' ? Borrowed<RequestOf<Name>> : RequestOf<Name>
type HandlerResult<Response> = Response | typeof noResponse

/**
 * Handles one API, synchronously or asynchronously. It may keep the request's Buffers, but not the borrowed bytes of a Produce request.
 * Buffers in the response must not change until they are sent.
 *
 * Throw MalformedError for an invalid request, which closes the connection. Any other exception is a bug: it is logged and closes the
 * connection. A FatalError ends the process.
 */
export type Handler<Name extends ApiName> = (
  request: HandlerRequest<Name>,
  context: RequestContext,
) => HandlerResult<ResponseDraftOf<Name>> | Promise<HandlerResult<ResponseDraftOf<Name>>>

/** Changes a handler's response, if it has one. A synchronous response stays synchronous. */
export function mapResponse<Response>(
  result: NoInfer<HandlerResult<Response> | Promise<HandlerResult<Response>>>,
  change: (response: Response) => Response,
): HandlerResult<Response> | Promise<HandlerResult<Response>> {
  const finish = (it: HandlerResult<Response>): HandlerResult<Response> => (it === noResponse ? noResponse : change(it))
  return result instanceof Promise ? result.then(finish) : finish(result)
}

/** A handler for each of these APIs. */
export type HandlersOf<Names extends ApiName> = { readonly [Name in Names]: Handler<Name> }
/** Any set of handlers. Declare a part of a node's table with `satisfies Handlers`, so that the compiler knows which APIs it covers. */
export type Handlers = Partial<HandlersOf<ApiName>>

/** Wraps each handler with code that treats all APIs alike. `wrap` returns `next` itself for an API that it does not apply to. */
export function wrapEach(handlers: Handlers, wrap: (api: ApiName, next: Handler<ApiName>) => Handler<ApiName>): Handlers {
  // The compiler cannot match a handler to its API here; the Handlers type has already done so.
  const entries = Object.entries(handlers) as [ApiName, Handler<ApiName> | undefined][]
  return Object.fromEntries(entries.flatMap(([api, next]) => (next === undefined ? [] : [[api, wrap(api, next)]])))
}

/** An API and its handler. */
export interface ServedApi {
  readonly api: Api
  /**
   * Decodes the body and returns the response frame, or null for no response. Like Kafka, it ignores trailing bytes: librdkafka 2.16
   * requests all topics with a four-byte null array, of which Metadata 9 and later read only one byte. @throws MalformedError
   */
  serve(body: Reader, context: RequestContext): Piece[] | null | Promise<Piece[] | null>
}

/** By API key. */
export type HandlerTable = ReadonlyMap<number, ServedApi>

export function handlerTable(handlers: Handlers): HandlerTable {
  const table = new Map<number, ServedApi>()
  for (const name of apiNames) {
    const served = servedApi(name, handlers)
    if (served !== undefined) table.set(served.api.key, served)
  }
  return table
}

function servedApi(name: ApiName, handlers: Handlers): ServedApi | undefined {
  // The compiler cannot match a handler to its API here; the Handlers type has already done so.
  const handler = handlers[name] as AnyHandler<Schema, Schema> | undefined
  return handler === undefined ? undefined : bind<Schema, Schema>(apis[name], handler)
}

type AnyHandler<Request extends Schema, Response extends Schema> = (
  request: Message<Request>,
  context: RequestContext,
) => HandlerResult<Draft<Response>> | Promise<HandlerResult<Draft<Response>>>

function bind<Request extends Schema, Response extends Schema>(
  api: Api<Request, Response>,
  handler: AnyHandler<Request, Response>,
): ServedApi {
  const frame = (response: HandlerResult<Draft<Response>>, context: RequestContext): Piece[] | null => {
    if (response === noResponse) return null
    context.connection.countResponse?.(api.key, response)
    return writeResponsePieces(api, context.apiVersion, context.correlationId, response)
  }
  const serveThrottled = (body: Reader, context: RequestContext, throttle: RequestThrottle): ReturnType<ServedApi['serve']> => {
    const request = codec(api.request, context.apiVersion).read(body)
    throttle.onDecoded(request, body.position + body.remaining)
    const response = handler(request, { ...context, throttle })
    throttle.onPaused()
    const finish = (result: HandlerResult<Draft<Response>>): Piece[] | null => {
      const encoded = result === noResponse ? null : frame(throttle.complete(result), context)
      if (encoded !== null) throttle.onEncoded(encoded)
      return encoded
    }
    return response instanceof Promise ? response.then(finish) : finish(response)
  }
  return {
    api,
    serve(body, context) {
      const throttle = context.connection.quotas?.begin(context)
      if (throttle !== undefined) return serveThrottled(body, context, throttle)
      const response = handler(codec(api.request, context.apiVersion).read(body), context)
      return response instanceof Promise ? response.then((later) => frame(later, context)) : frame(response, context)
    },
  }
}
