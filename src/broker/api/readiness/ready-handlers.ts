import { copyBytes } from '../../../base/borrowed.ts'
import type { Millis } from '../../../base/units.ts'
import type { ApiName } from '../../../protocol/apis.ts'
import { type Handler, type HandlerRequest, type Handlers, noResponse, type RequestContext } from '../../../network/server/handlers.ts'
import { waitUntil } from '../../scheduling/bounded-waits.ts'
import type { ForwardingContext } from '../../channels/forwarding.ts'
import { MetadataCatchUp } from './metadata-catch-up.ts'
import type { Delay, ReadinessRules } from './readiness-rules.ts'

const loadWaitMsMax: Millis = 2_000

type Request = HandlerRequest<ApiName>
type Rule = (request: Request) => Delay

/**
 * Delays a request that arrives just before this broker can serve it, as the first requests for a new topic or coordinator do. The errors
 * for that state are retriable, but kafkajs fails on many of them, and a producer with acks=0 never sees them. After the wait, the handler
 * runs whether or not the broker is ready. Later requests on the connection wait too, so none overtakes the delayed one.
 */
export function readyHandlers(broker: ForwardingContext, rules: ReadinessRules, handlers: Handlers): Handlers {
  const catchUp = new MetadataCatchUp(broker)
  const delay = async (handler: Handler<ApiName>, rule: Rule, request: Request, context: RequestContext) => {
    const { connection } = context
    const releaseRequests = connection.holdRequests()
    try {
      if (rule(request) === 'unknown') await catchUp.wait()
      await waitUntil(broker.clock, loadWaitMsMax, () => rule(request) !== 'loading')
      // A client that has disconnected may have retried, and the original must not run after the retry.
      return connection.isOpen || (isProduce(request) && request.acks === 0) ? handler(request, context) : noResponse
    } finally {
      releaseRequests()
    }
  }
  const guard = (handler: Handler<ApiName>, rule: Rule | undefined): Handler<ApiName> => {
    if (rule === undefined) return handler
    return (request, context) => (rule(request) === null ? handler(request, context) : delay(handler, rule, owned(request), context))
  }
  // The compiler cannot match a rule to its handler here; both tables are typed by API name.
  return Object.fromEntries(
    Object.entries(handlers).map(([name, handler]) => [
      name,
      guard(handler as Handler<ApiName>, rules[name as ApiName] as Rule | undefined),
    ]),
  )
}

function isProduce(request: Request): request is HandlerRequest<'produce'> {
  return 'acks' in request
}

function owned(request: Request): Request {
  return isProduce(request) ? withCopiedRecords(request) : request
}

/** The records of a Produce request are borrowed, so a request that waits needs a copy. */
export function withCopiedRecords(request: HandlerRequest<'produce'>): HandlerRequest<'produce'> {
  const topicData = request.topicData.map((topic) => ({
    ...topic,
    partitionData: topic.partitionData.map(({ index, records }) => ({ index, records: records === null ? null : copyBytes(records) })),
  }))
  return { ...request, topicData }
}
