import type { Millis } from '../../../base/units.ts'
import type { ApiName } from '../../../protocol/apis.ts'
import { type HandlerRequest, type Handlers, wrapEach } from '../../../network/server/handlers.ts'
import { postpone } from '../../../network/server/postpone.ts'
import { waitUntil } from '../../../base/concurrency/bounded-waits.ts'
import type { ForwardingContext } from '../../channels/forwarding.ts'
import { MetadataCatchUp } from './metadata-catch-up.ts'
import type { Delay, ReadinessRules } from './readiness-rules.ts'

const loadWaitMsMax: Millis = 2_000

type Request = HandlerRequest<ApiName>
type Rule = (request: Request) => Delay

/**
 * Delays a request that arrives just before this broker can serve it, as the first requests for a new topic or coordinator do. The errors
 * for that state are retriable, but kafkajs fails on many of them, and a producer with acks=0 never sees them. After the wait, the handler
 * runs whether or not the broker is ready.
 */
export function readyHandlers(broker: ForwardingContext, rules: ReadinessRules, handlers: Handlers): Handlers {
  const catchUp = new MetadataCatchUp(broker)
  const untilReady = async (rule: Rule, request: Request): Promise<void> => {
    if (rule(request) === 'unknown') await catchUp.wait()
    await waitUntil(broker.clock, loadWaitMsMax, () => rule(request) !== 'loading')
  }
  return wrapEach(handlers, (api, next) => {
    // The compiler cannot match a rule to its handler here; both tables are typed by API name.
    const rule = rules[api] as Rule | undefined
    if (rule === undefined) return next
    return (request, context) => {
      if (rule(request) === null) return next(request, context)
      return postpone(
        request,
        context,
        (owned) => untilReady(rule, owned),
        (owned) => next(owned, context),
      )
    }
  })
}
