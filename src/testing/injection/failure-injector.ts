import type { Clock } from '../../base/ports.ts'
import { yieldToEventLoop } from '../../base/time-slices.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import type { TopicsImage } from '../../metadata/topics-image.ts'
import { type ApiName, apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { MalformedError } from '../../protocol/reader.ts'
import {
  type ConnectionContext,
  type Handlers,
  mapResponse,
  noResponse,
  type RequestContext,
  type RequestOf,
} from '../../network/server/handlers.ts'
import { ConnectionOrder } from './connection-order.ts'
import { type ClientRequest, type FailurePlan, isSelected, planFailure } from './failure-plan.ts'
import { FetchSessionTracker } from './fetch-session-tracker.ts'
import { FirstBatches } from './first-batches.ts'
import type { Struct } from '../../protocol/response-layout.ts'
import { Rule, type RuleSpec } from './rule.ts'

type Response = Struct | typeof noResponse
type AnyHandler = (request: Struct, context: RequestContext) => Response | Promise<Response>

export interface InjectorDeps {
  /** The topics that this broker knows. */
  topics(brokerId: NodeId): Pick<TopicsImage, 'byId' | 'names'> | undefined
  /** Whether the client id belongs to a broker or to the testing package. */
  isInternal(clientId: string): boolean
}

/** A client's request on its way to the broker's handler. */
interface Call {
  readonly brokerId: NodeId
  /** The broker's own clock, so that nothing runs while it is paused or after it is killed. */
  readonly clock: Clock
  readonly order: ConnectionOrder
  readonly context: RequestContext
  readonly request: ClientRequest
  /** Runs the broker's handler, by default with the request as it was received. */
  execute(body?: Struct): Response | Promise<Response>
}

/**
 * Applies the rules of failNext, delayNext and dropNextResponse to the requests of all brokers of a cluster.
 *
 * Invariants:
 *  1. A request is taken by at most one rule: the oldest armed rule that matches.
 *  2. The requests of a connection reach the broker's handlers in the order of their arrival.
 *  3. The failed part of a request never reaches a handler.
 */
export class FailureInjector {
  private readonly deps: InjectorDeps
  private readonly rules = new Set<Rule>()
  private readonly firstBatches = new FirstBatches()
  private readonly orders = new WeakMap<ConnectionContext, ConnectionOrder>()

  constructor(deps: InjectorDeps) {
    this.deps = deps
  }

  arm(spec: RuleSpec): Rule {
    const rule = new Rule(spec)
    this.rules.add(rule)
    return rule
  }

  /** Cancels all rules, which also ends their delays. */
  clear(): void {
    for (const rule of this.rules) rule.cancel()
    this.rules.clear()
  }

  /** Call it each time that a broker starts. */
  wrap(brokerId: NodeId, handlers: Handlers, clock: Clock): Handlers {
    const sessions = new FetchSessionTracker()
    const topicNames = (): Iterable<string> => this.deps.topics(brokerId)?.names() ?? []
    const wrapOne =
      (api: ApiName, handler: AnyHandler): AnyHandler =>
      (body, context) => {
        if (this.deps.isInternal(context.clientId)) return handler(body, context)
        const order = this.orderOf(context.connection)
        const request = { api, version: context.apiVersion, body, topicNames }
        const call: Call = { brokerId, clock, order, context, request, execute: (part = body) => handler(part, context) }
        return order.enter(() => {
          if (api === 'fetch') return this.handleFetch(call, sessions)
          return this.handle(api === 'produce' ? this.withBatchOrder(call) : call)
        })
      }
    // The wrapper treats all messages alike, and the layouts keep each response in the shape of its API.
    const entries = Object.entries(handlers) as [ApiName, AnyHandler][]
    return Object.fromEntries(entries.map(([api, handler]) => [api, wrapOne(api, handler)]))
  }

  private orderOf(connection: ConnectionContext): ConnectionOrder {
    const order = this.orders.getOrInsertComputed(connection, () => new ConnectionOrder(connection))
    return order
  }

  private handleFetch(call: Call, sessions: FetchSessionTracker): Response | Promise<Response> {
    const body = sessions.onRequest(call.request.body as RequestOf<'fetch'>)
    // The broker rejects an unknown session, and the client then sends a full Fetch.
    if (body === null) return call.execute()
    return mapResponse<Struct>(this.handle({ ...call, request: { ...call.request, body } }), (response) => {
      sessions.onResponse(body, Number(response['sessionId'] ?? 0))
      return response
    })
  }

  private withBatchOrder(call: Call): Call {
    const execute: Call['execute'] = (body = call.request.body) => {
      const plan = this.firstBatches.beforeExecuting(body as RequestOf<'produce'>, call.request.version)
      return plan === null ? call.execute(body) : follow(plan, call)
    }
    return { ...call, execute }
  }

  private handle(call: Call): Response | Promise<Response> {
    const rules = [...this.rules].filter((it) => it.isArmed && it.spec.api === call.request.api)
    for (const rule of rules) {
      const apply = this.match(rule, call)
      if (typeof apply === 'string') {
        rule.onMissed(`from client ${JSON.stringify(call.context.clientId)} to broker ${call.brokerId} (${apply})`)
        continue
      }
      rule.take()
      for (const later of rules.slice(rules.indexOf(rule) + 1)) later.onMissed('taken by an older rule')
      return apply()
    }
    return call.execute()
  }

  /** Returns the rule's effect on the request, or the reason why the rule does not match. */
  private match(rule: Rule, call: Call): (() => Response | Promise<Response>) | string {
    const { action, broker, clientId, topic, partition } = rule.spec
    if (broker !== undefined && broker !== call.brokerId) return 'another broker'
    if (clientId !== undefined && clientId !== call.context.clientId) return 'another client id'
    const selection = { topic, partition, topicName: (id: string) => this.deps.topics(call.brokerId)?.byId(id)?.name }
    if (!isSelected(call.request, selection)) return partition === undefined ? 'other topics' : 'other partitions'
    if (action.kind === 'delay') return () => delay(rule, call, action.ms)
    if (action.kind === 'drop') return () => dropResponse(rule, call)
    const plan = planFailure(call.request, selection, ErrorCode[action.error])
    if (plan === null) return 'it lists nothing that could fail'
    return () => {
      rule.onFired()
      return call.request.api === 'produce' ? this.failProduce(call, plan, action.error) : follow(plan, call)
    }
  }

  private failProduce(call: Call, plan: FailurePlan, error: string): Response | Promise<Response> {
    const request = call.request.body as RequestOf<'produce'>
    this.firstBatches.onFailed(request, 'rest' in plan ? (plan.rest as RequestOf<'produce'>) : null)
    if (request.acks !== 0) return follow(plan, call)
    // There is no response to carry the error, so Kafka closes the connection.
    return closeAfter(call, () => follow(plan, call), `failNext() failed a Produce request that has acks=0 with ${error}`)
  }
}

function follow(plan: FailurePlan, call: Call): Response | Promise<Response> {
  return 'response' in plan ? plan.response : mapResponse(call.execute(plan.rest), plan.complete)
}

async function delay(rule: Rule, call: Call, ms: Millis): Promise<Response> {
  const release = call.order.block()
  rule.onFired()
  await new Promise<void>((resolve) => {
    const end = (): void => {
      forget()
      resolve()
    }
    let timer = call.clock.after(ms, end)
    const forget = rule.onChange(() => {
      if (!rule.isCancelled) return
      timer.cancel()
      timer = call.clock.after(0, end)
    })
  })
  try {
    // The broker closed the connection and may have stopped. A client that gives up goes unnoticed, because the connection is not read.
    return call.context.connection.isOpen ? call.execute() : noResponse
  } finally {
    release()
  }
}

function dropResponse(rule: Rule, call: Call): Promise<never> {
  const reason = `dropNextResponse() dropped the response to a ${apis[call.request.api].name} request`
  return closeAfter(call, () => call.execute(), reason).finally(() => rule.onFired())
}

/** Closes the connection once `run` has its result and the earlier responses are sent. Later requests are never executed. */
async function closeAfter(call: Call, run: () => Response | Promise<Response>, reason: string): Promise<never> {
  call.order.block()
  await Promise.all([call.order.earlierResponses(), run()])
  await yieldToEventLoop(call.clock)
  // This is how a handler closes its connection.
  throw new MalformedError(reason)
}
