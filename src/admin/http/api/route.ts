// A route is declared once. Its validation, its OpenAPI operation and the types that the browser imports all come from the declaration.
import { setMaxListeners } from 'node:events'
import * as v from 'valibot'
import { maybeSendToOtherBroker } from '../access/authenticator.ts'
import { perNode, type Exchange, type RequestContext } from './context.ts'
import { withDoubtAfterResend } from '../../resent-changes.ts'
import { ApiError, apiErrorOf } from './errors.ts'
import { EventStream } from './event-stream.ts'
import { bodyBytesMaxDefault, bodyOf, type Fields, parse, queryOf } from './input.ts'
import { refuseRepeatedChange } from './repeated-changes.ts'

export const apiPrefix = '/api/v1'
/** Half of the listener's connections, so that streams leave room for requests and probes. */
export const streamsMax = 32
/** One user must not lock the others out. Hidden tabs hold no stream. */
export const streamsPerUserMax = 12

type Schema = v.GenericSchema
type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
type Awaitable<T> = T | Promise<T>
type DeepReadonly<T> = T extends object ? { readonly [Key in keyof T]: DeepReadonly<T[Key]> } : T

/** The values that a schema describes. */
export type Shape<S extends Schema> = DeepReadonly<v.InferOutput<S>>

interface Declaration<Params extends Fields = Fields, Query extends Fields = Fields, Body extends Schema = Schema> {
  /** The OpenAPI operation id. */
  readonly id: string
  /** Relative to the API's prefix, with parameters in braces: `/topics/{topic}`. */
  readonly path: string
  readonly summary: string
  readonly params?: Params
  readonly query?: Query
  readonly body?: Body
  readonly bodyBytesMax?: number
  /** Other statuses than 200 that come with the normal response body, and their meaning. */
  readonly statuses?: Readonly<Record<number, string>>
}

export interface Input<Params extends Fields, Query extends Fields, Body extends Schema> {
  readonly params: v.InferOutput<Params>
  readonly query: v.InferOutput<Query>
  readonly body: v.InferOutput<Body>
}

export interface Route extends Declaration {
  readonly method: Method
  readonly response?: Schema
  /** Only a change has it: the response to `?dryRun=true`. */
  readonly impact?: Schema
  /** Only a stream has them. */
  readonly events?: Readonly<Record<string, Schema>>
  respond(context: Exchange): Promise<Response>
}

export function described<S extends Schema>(schema: S, description: string) {
  return v.pipe(schema, v.description<v.InferOutput<S>, string>(description))
}

/** A value in a body. */
export function integerField(min: number, max: number) {
  return v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max))
}

/** A path or query value. */
export function integerParam(min: number, max = Number.MAX_SAFE_INTEGER) {
  const digits = v.regex(/^-?\d+$/, 'It must be an integer')
  return v.pipe(v.string(), digits, v.transform(Number), v.number(), v.integer(), v.minValue(min), v.maxValue(max))
}

/** A path or query value. */
export const booleanParam = v.pipe(
  v.picklist(['true', 'false']),
  v.transform((it) => it === 'true'),
  v.boolean(),
)

/** The limit of a string in the protocol is 32,767 bytes, and a UTF-16 code unit takes up to three. */
const textLengthMax = 10_000
export const protocolText = v.pipe(v.string(), v.maxLength(textLengthMax))

const pageItemsMax = 1_000

/** The query parameters of a list that the server searches, sorts and pages. The first key is the default. */
export function pageParams<const Keys extends readonly [string, ...string[]]>(sortKeys: Keys) {
  return {
    search: v.optional(v.pipe(v.string(), v.description('Part of the name, in any case.')), ''),
    sort: v.optional(v.picklist(sortKeys), sortKeys[0]),
    order: v.optional(v.picklist(['asc', 'desc']), 'asc'),
    offset: v.optional(integerParam(0), '0'),
    limit: v.optional(integerParam(1, pageItemsMax), '50'),
  }
}

/** A route that changes nothing in the cluster. */
export function route<Params extends Fields, Query extends Fields, Body extends Schema, Output extends Schema>(
  declaration: Declaration<Params, Query, Body> & {
    readonly method: 'GET' | 'POST'
    readonly response: Output
    readonly handle: (context: RequestContext, input: Input<Params, Query, Body>) => Awaitable<NoInfer<Shape<Output>>>
  },
): Route {
  return {
    ...declaration,
    async respond(request) {
      const context = await openContext(request)
      return json(request, await declaration.handle(context, await readInput(request, declaration)))
    },
  }
}

export const dryRunParam = v.optional(booleanParam)

/** A route that changes the cluster. With `?dryRun=true` it returns the impact and the equivalent command instead. */
export function change<
  Params extends Fields,
  Query extends Fields,
  Body extends Schema,
  Impact extends v.GenericSchema<unknown, { readonly command: string }>,
  Output extends Schema,
>(
  declaration: Declaration<Params, Query, Body> & {
    readonly method: Exclude<Method, 'GET'>
    /** Details from the body for the audit line, which has the method and URL. No secrets and no record contents. */
    readonly audit?: (input: Input<Params, Query, Body>) => string
    /** Throws to refuse both the preview and the change. */
    readonly guard?: (context: RequestContext) => void
    readonly impact: Impact
    readonly response: Output
    readonly preview: (context: RequestContext, input: Input<Params, Query, Body>) => Awaitable<NoInfer<Shape<Impact>>>
    readonly apply: (context: RequestContext, input: Input<Params, Query, Body>) => Promise<NoInfer<Shape<Output>>>
  },
): Route {
  return {
    ...declaration,
    async respond(request) {
      const { http, access } = request
      const context = await openContext(request)
      const read = () => {
        declaration.guard?.(context)
        return readInput(request, declaration, { dryRun: dryRunParam })
      }
      if (parse(dryRunParam, http.req.query('dryRun'), 'dryRun') === true)
        return json(request, await declaration.preview(context, await read()))
      const { pathname, search } = new URL(http.req.url)
      const action = [declaration.method, pathname + search]
      // The input is read as part of the change, so that a malformed request is logged too.
      const apply = async () => {
        refuseRepeatedChange(context)
        const input = await read()
        if (declaration.audit !== undefined) action.push(declaration.audit(input))
        return withDoubtAfterResend(context.admin, () => declaration.apply(context, input))
      }
      return json(request, await access.changes.run(context.caller, () => action.join(' '), apply))
    },
  }
}

const openStreams = perNode(() => new Map<AbortSignal, string | null>())

/** Server-sent events. The stream ends when `open` settles; a rejection becomes a last event named `failure`. */
export function streamRoute<Params extends Fields, Query extends Fields, Events extends Readonly<Record<string, Schema>>>(
  declaration: Declaration<Params, Query, never> & {
    readonly events: Events
    readonly open: (
      context: RequestContext,
      input: Input<Params, Query, never>,
      stream: EventStream<{ [Name in keyof Events]: Shape<Events[Name]> }>,
    ) => Promise<void>
  },
): Route {
  return {
    ...declaration,
    method: 'GET',
    async respond(request) {
      const { node, http } = request
      const context = await openContext(request)
      const input = await readInput(request, declaration)
      const { signal } = context
      const { user } = context.caller
      const streams = openStreams(node)
      if (streams.size >= streamsMax)
        throw new ApiError(429, 'TOO_MANY_STREAMS', `This node serves ${streamsMax} event streams. Close a page, or use another broker.`)
      if (user !== null && [...streams.values()].filter((it) => it === user).length >= streamsPerUserMax)
        throw new ApiError(429, 'TOO_MANY_STREAMS', `A user may open ${streamsPerUserMax} event streams on a node. Close a page.`)
      const stream = new EventStream(node.ports.clock, signal)
      const run = async (): Promise<void> => {
        streams.set(signal, user)
        signal.addEventListener('abort', () => streams.delete(signal))
        try {
          await declaration.open(context, input, stream)
        } catch (error) {
          if (signal.aborted) return
          const { code, message } = apiErrorOf(error, node.ports.log, declaration.path)
          stream.publish('failure', { code, message })
        }
        stream.end()
      }
      if (!signal.aborted) void run()
      // X-Accel-Buffering keeps nginx from holding events back.
      return http.body(stream.body, 200, { 'Content-Type': 'text/event-stream', 'Transfer-Encoding': 'chunked', 'X-Accel-Buffering': 'no' })
    },
  }
}

/** Identifies the caller. Rejects with ApiError if it is refused, or if this node has no running broker. */
async function openContext({ node, access, http }: Exchange): Promise<RequestContext> {
  const { broker, config, stopped } = node
  if (broker === null || stopped.aborted) {
    const state = stopped.aborted ? 'shutting down' : 'loading its logs, or waiting for the metadata quorum'
    const reason = `Broker ${config.nodeId} is ${state}. Retry, or use another broker.`
    maybeSendToOtherBroker(http.req.raw, reason)
    throw new ApiError(503, 'BROKER_NOT_AVAILABLE', reason)
  }
  const { incoming, outgoing } = http.env
  const { socket } = incoming
  const caller = await access.admit(http.req.raw, socket)
  const { admin, signal } = caller
  const release = (): void => {
    stopped.removeEventListener('abort', release)
    socket.off('close', release)
    caller.release()
  }
  setMaxListeners(0, signal, stopped)
  stopped.addEventListener('abort', release)
  outgoing.once('close', release)
  // A pipelined response that has not begun gets no event when its socket closes.
  socket.once('close', release)
  if (socket.destroyed || stopped.aborted) release()
  return { node, broker, http, caller, admin, signal }
}

const misplacedDryRun = v.object({ dryRun: v.union([v.literal(true), v.literal('true')]) })

async function readInput<Params extends Fields, Query extends Fields, Body extends Schema>(
  { http }: Exchange,
  { params, query, body, bodyBytesMax = bodyBytesMaxDefault }: Declaration<Params, Query, Body>,
  commonFields: v.ObjectEntries = {},
): Promise<Input<Params, Query, Body>> {
  const given = Object.entries(queryOf(http, { ...query?.entries, ...commonFields }))
  const own = Object.fromEntries(given.filter(([name]) => !(name in commonFields)))
  const sent = await bodyOf(http, bodyBytesMax)
  if (v.is(misplacedDryRun, sent)) throw new ApiError(400, 'INVALID_REQUEST', "Invalid 'dryRun' in the body. Use the query ?dryRun=true.")
  return {
    params: params && parse(params, http.req.param(), 'path'),
    query: query && parse(query, own, 'query'),
    body: body && parse(body, sent, 'body'),
  }
}

function json({ http }: Exchange, body: unknown): Response {
  http.header('Content-Type', 'application/json')
  return http.newResponse(JSON.stringify(body))
}
