import type { Ports } from '../../../base/ports.ts'
import { NO_UUID, type Uuid } from '../../../base/units.ts'
import type { EntryRule, RequestRule } from '../../../protocol/access-rules.ts'
import { type Api, type ApiName, apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Struct } from '../../../protocol/response-layout.ts'
import { CLUSTER_NAME } from '../../security/acls/acl.ts'
import type { Authorizer } from '../../security/acls/authorizer.ts'
import { type Handlers, type RequestContext, wrapEach } from '../handlers.ts'
import { RequestAccess } from './access.ts'
import { adminGuards, brokerConfigGuards } from './admin-guards.ts'
import { clientGuards } from './client-guards.ts'
import { DenialLog } from './denial-log.ts'
import { type Denial, deniedResponse, denialOf } from './denials.ts'
import { GuardedCall, type GuardedNode, type Guards, type Outcome } from './guard.ts'
import { shareGroupGuards } from './share-group-guards.ts'

export interface AuthorizingNode extends GuardedNode {
  readonly ports: Pick<Ports, 'clock' | 'log'>
  /** Null without `authorizer.class.name`. */
  readonly authorizer: Authorizer | null
}

type AnyHandler = (request: Struct, context: RequestContext) => Outcome<Struct>
type AnyGuard = (request: Struct, call: GuardedCall) => Outcome<Struct>
type Entry = string | { readonly groupId: string } | { readonly name: string; readonly topicId?: Uuid }

const guards: Guards = { ...clientGuards, ...adminGuards, ...shareGroupGuards }

/** The only API among those with entry rules for which Kafka sets an error message. */
const hasEntryMessages: ReadonlySet<ApiName> = new Set(['describeProducers'])
/** A controller without ACLs is not the active one, and this error makes brokers and clients look for that one. */
const notLoaded: Denial = { errorCode: ErrorCode.NOT_CONTROLLER, errorMessage: 'This controller has not loaded the ACLs.' }

/**
 * Enforces the rules in `apis`. A request passes its API's request rules, its entry rule and its guard, in this order, so a handler never sees
 * a part that was denied. Handlers with conditional rules of their own find the sender's rights in `context.access`. Without an authorizer,
 * the handlers are returned unchanged.
 */
export function authorizedHandlers(handlers: Handlers, node: AuthorizingNode): Handlers {
  const { authorizer } = node
  if (authorizer === null) return handlers
  const denials = new DenialLog(node.ports)
  const authorized = (api: ApiName, handler: AnyHandler): AnyHandler => {
    const checks = checksOf(api, node)
    const [firstRule] = Object.values<Api['rules'][string]>(apis[api].rules)
    return (request, context) => {
      const access = new RequestAccess(authorizer, denials, context, apis[api].name)
      context.access = access
      if (node.kind === 'controller' && !authorizer.isLoaded && firstRule !== undefined && !authorizer.isSuperUser(context)) {
        access.authorize(api === 'fetch' ? apis.fetch.rules.replica : firstRule)
        return deniedResponse(api, context.apiVersion, request, notLoaded)
      }
      if (checks.length === 0) return handler(request, context)
      const run = (at: number, rest: Struct): Outcome<Struct> => {
        const check = checks[at]
        if (check === undefined) return handler(rest, context)
        return check(rest, new GuardedCall(api, node, context, access, (next: Struct) => run(at + 1, next)))
      }
      return run(0, request)
    }
  }
  // The Handlers and Guards types have matched each function to its API.
  return wrapEach(handlers, (api, next) => authorized(api, next as AnyHandler))
}

function checksOf(api: ApiName, node: GuardedNode): readonly AnyGuard[] {
  const { rules, route }: Api = apis[api]
  const guardIn = (set: Guards): AnyGuard[] => (set[api] === undefined ? [] : [set[api] as unknown as AnyGuard])
  if (route === 'forwarded' && node.kind === 'broker') return guardIn(brokerConfigGuards)
  const checks = Object.values(rules).flatMap((rule) =>
    rule.scope === 'request' ? [requestCheck(rule)] : rule.scope === 'entry' ? [entryCheck(rule)] : [],
  )
  return [...checks, ...guardIn(guards)]
}

function requestCheck(rule: RequestRule): AnyGuard {
  return (request, call) => {
    if (call.access.authorize(rule, rule.field === null ? CLUSTER_NAME : String(request[rule.field]))) return call.next(request)
    const denial = denialOf[rule.resource]
    return call.deny(request, rule.resource === 'Cluster' ? denial : { ...denial, errorMessage: null })
  }
}

function entryCheck(rule: EntryRule): AnyGuard {
  return (request, call) => {
    const denial = hasEntryMessages.has(call.api) ? denialOf[rule.resource] : { ...denialOf[rule.resource], errorMessage: null }
    const check = (entry: Entry): Denial | null => {
      const name = nameOf(entry, call.node)
      if (name === undefined) return { errorCode: ErrorCode.UNKNOWN_TOPIC_ID, errorMessage: null }
      return call.access.authorize(rule, name) ? null : denial
    }
    return call.filterEntries(request, check, rule.position)
  }
}

/** Undefined for an unknown topic id. */
function nameOf(entry: Entry, node: GuardedNode): string | undefined {
  if (typeof entry === 'string') return entry
  if ('groupId' in entry) return entry.groupId
  const { name, topicId = NO_UUID } = entry
  return topicId === NO_UUID ? name : node.image().topics.byId(topicId)?.name
}
