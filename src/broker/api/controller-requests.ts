import { deniedResponse } from '../../network/server/authorization/denials.ts'
import type { HandlersOf, RequestContext } from '../../network/server/handlers.ts'
import { type Api, type ApiName, apiNames, apis, type ApiWithRoute } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { resentTags } from '../../protocol/resent-request.ts'
import type { Struct } from '../../protocol/response-layout.ts'
import type { HandlerContext } from './context.ts'
import { retryingWhileStarting } from './create-topics.ts'
import { groupDenialRefusal } from './group-denials.ts'
import { forward } from '../channels/forwarding.ts'

/** Limits the wait for a new voter to catch up. This broker's other requests to the controller queue behind it. */
const addVoterWaitMsMax = 5_000

/** A broker validates or refuses these requests itself, in handlers of their own. */
const preprocessedApis = [
  'alterConfigs',
  'incrementalAlterConfigs',
  'createDelegationToken',
  'renewDelegationToken',
  'expireDelegationToken',
] as const

type ForwardingHandlers = HandlersOf<Exclude<ApiWithRoute<'forwarded'>, (typeof preprocessedApis)[number]>>

/** The APIs that the broker forwards unchanged to the controller. If forwarding fails, each item gets the error, as in Kafka's getErrorResponse. */
export function controllerRequests(broker: HandlerContext): ForwardingHandlers {
  const names = apiNames.filter((name) => apis[name].route === 'forwarded' && !preprocessedApis.some((it) => it === name))
  // Each handler works from its API's schema, which the compiler cannot follow.
  const handlers = Object.fromEntries(names.map((name) => [name, forwardingHandler(broker, name)])) as unknown as ForwardingHandlers
  return {
    ...handlers,
    createTopics: retryingWhileStarting(broker.clock, handlers.createTopics),
    createAcls: (request, context) => groupDenialRefusal(broker, request, context) ?? handlers.createAcls(request, context),
    addRaftVoter: (request, context) =>
      handlers.addRaftVoter({ ...request, timeoutMs: Math.min(request.timeoutMs, addVoterWaitMsMax) }, context),
  }
}

function forwardingHandler(broker: HandlerContext, name: ApiName): (request: Struct, context: RequestContext) => Promise<Struct> {
  const api: Api = apis[name]
  return async (request, context) => {
    const outcome = await forward(broker, api, request, context)
    if ('response' in outcome) {
      const { response, isResent = false } = outcome
      return isResent ? { ...response, ...resentTags(request, response) } : response
    }
    return deniedResponse(name, context.apiVersion, request, { errorCode: outcome.error, errorMessage: failureMessage(outcome.error) })
  }
}

export function failureMessage(error: ErrorCode): string {
  return error === ErrorCode.REQUEST_TIMED_OUT
    ? 'Timed out waiting for the active controller.'
    : 'The controller rejected the forwarded request.'
}
