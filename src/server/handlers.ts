import type { Borrowed } from '../base/borrowed.ts'
import { type Api, type ApiName, apis, type ListenerKind } from '../protocol/apis.ts'
import { codec } from '../protocol/codec.ts'
import { writeResponse } from '../protocol/frames.ts'
import type { Reader } from '../protocol/reader.ts'
import type { Draft, Message, Schema } from '../protocol/schema.ts'
import type { Millis } from '../base/units.ts'

/** What answers may take together, over all connections of a process. A large one counts from when it is put together, and is made short where little is left. */
export interface AnswerMemory {
  readonly responseBytesLeft: number
  /** Whoever adds takes away as much when the answer is the connection's. */
  addResponse(bytes: number): void
}

/** What a handler may know of the connection that its request came through. */
export interface ConnectionContext {
  /** Unique within the process. */
  readonly id: number
  readonly listenerName: string
  readonly listenerKind: ListenerKind
  readonly clientHost: string
  readonly clientPort: number
  readonly localPort: number
  /** From the connection's ApiVersions request (KIP-511); empty before it. */
  readonly softwareName: string
  readonly softwareVersion: string
  readonly answerMemory: AnswerMemory
  /** The peer may still get an answer. */
  readonly isOpen: boolean
  /** Calls `run` once when the connection has closed, whoever closed it (at once if it already has). The result takes the call back. */
  onClose(run: () => void): () => void
  /** For the handler of ApiVersions. */
  softwareIs(name: string, version: string): void
  /** No request is taken that came later, until the returned function is called: for a request that takes several turns and must not be overtaken. */
  holdRequests(): () => void
  /**
   * The connection is that of another node of the cluster: replication must not wait for memory that only replication can free.
   * Its reading is never held back by the process-wide budgets.
   */
  exemptFromBudget(): void
}

export interface RequestContext {
  readonly connection: ConnectionContext
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  /** Null is told as '', as in Kafka. */
  readonly clientId: string
  /** Of the monotonic clock. */
  readonly receivedAt: Millis
}

/** What a handler answers to a request that wants no response (Produce with acks=0). */
export const noResponse: unique symbol = Symbol('no response')

export type RequestOf<Name extends ApiName> = Message<(typeof apis)[Name]['request']>
export type ResponseDraftOf<Name extends ApiName> = Draft<(typeof apis)[Name]['response']>
/** Only a Produce request may be decoded in place, so only its handler sees borrowed bytes. */
type HandlerRequest<Name extends ApiName> = Name extends 'produce' ? Borrowed<RequestOf<Name>> : RequestOf<Name>
type Answer<Response> = Response | typeof noResponse

/**
 * Answers one kind of request, in the turn or later. Buffers in the request are views of its frame: the handler may keep them, unless its table says
 * that it does not (`keepsBytes`).
 * Buffers in the answer must not change until they are sent. Throw MalformedError for a request that is not what it claims to be: it closes
 * the connection. Any other exception is a bug of ours: it is logged and closes the connection; a FatalError ends the process.
 */
export type Handler<Name extends ApiName> = (
  request: HandlerRequest<Name>,
  context: RequestContext,
) => Answer<ResponseDraftOf<Name>> | Promise<Answer<ResponseDraftOf<Name>>>

/** Handlers by the API's name; parts from several places are put together with `{ ...a, ...b }`. */
export type Handlers = { readonly [Name in ApiName]?: Handler<Name> }

/** One API with the handler that serves it. */
export interface ServedApi {
  readonly api: Api
  /** False: when the handler returns it has done with the request's bytes. They are then read where they were received, not copied for it. */
  keepsBytes(): boolean
  /**
   * Decodes the body; answers with a whole frame, or null for no response. Bytes after the body are left alone, as by Kafka: librdkafka 2.16 asks
   * for all topics with a null array of four bytes, of which Metadata 9 and later read one. @throws MalformedError
   */
  serve(body: Reader, context: RequestContext): Buffer[] | null | Promise<Buffer[] | null>
}

/** By API key. */
export type HandlerTable = ReadonlyMap<number, ServedApi>

/** Every handler gets a copy of its request's frame, except that Produce is decoded in place while `copiesProduce` returns false. */
export function handlerTable(handlers: Handlers, copiesProduce: () => boolean = () => true): HandlerTable {
  const table = new Map<number, ServedApi>()
  for (const name of Object.keys(apis) as ApiName[]) {
    const served = servedApi(name, handlers, name === 'produce' ? copiesProduce : () => true)
    if (served !== undefined) table.set(served.api.key, served)
  }
  return table
}

function servedApi(name: ApiName, handlers: Handlers, keepsBytes: () => boolean): ServedApi | undefined {
  // The compiler cannot match a handler to its API here; the Handlers type has already done so.
  const handler = handlers[name] as AnyHandler<Schema, Schema> | undefined
  return handler === undefined ? undefined : bind<Schema, Schema>(apis[name], handler, keepsBytes)
}

type AnyHandler<Request extends Schema, Response extends Schema> = (
  request: Message<Request>,
  context: RequestContext,
) => Answer<Draft<Response>> | Promise<Answer<Draft<Response>>>

function bind<Request extends Schema, Response extends Schema>(
  api: Api<Request, Response>,
  handler: AnyHandler<Request, Response>,
  keepsBytes: () => boolean,
): ServedApi {
  const frame = (answer: Answer<Draft<Response>>, context: RequestContext): Buffer[] | null =>
    answer === noResponse ? null : writeResponse(api, context.apiVersion, context.correlationId, answer)
  return {
    api,
    keepsBytes,
    serve(body, context) {
      const answer = handler(codec(api.request, context.apiVersion).read(body), context)
      return answer instanceof Promise ? answer.then((later) => frame(later, context)) : frame(answer, context)
    },
  }
}
