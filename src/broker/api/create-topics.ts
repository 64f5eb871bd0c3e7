// CreateTopics (19) is forwarded. A starting cluster refuses a topic without a replication factor until its hosts have joined (decision
// 0203). Clients do not retry that, so the broker does, within the request's timeout.
import type { Clock } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis } from '../../base/units.ts'
import { type Handler, noResponse } from '../../network/server/handlers.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { requestTimeoutShare } from '../channels/forwarding.ts'

const retryMs: Millis = 1_000
/** The request holds up its connection, and its client may have left. */
const waitMsMax: Millis = 60_000

export function retryingWhileStarting(clock: Clock, forward: Handler<'createTopics'>): Handler<'createTopics'> {
  return async (request, context) => {
    const deadline = clock.mono() + Math.min(waitMsMax, request.timeoutMs * requestTimeoutShare)
    let response = await forward(request, context)
    while (response !== noResponse && clock.mono() + retryMs < deadline) {
      const waiting = new Set(response.topics.filter((it) => it.errorCode === ErrorCode.BROKER_NOT_AVAILABLE).map((it) => it.name))
      if (waiting.size === 0) break
      await sleep(clock, retryMs)
      const retried = await forward({ ...request, topics: request.topics.filter((it) => waiting.has(it.name)) }, context)
      if (retried === noResponse) return retried
      const results = new Map(retried.topics.map((it) => [it.name, it]))
      response = { ...response, ...retried, topics: response.topics.map((it) => results.get(it.name) ?? it) }
    }
    return response
  }
}
