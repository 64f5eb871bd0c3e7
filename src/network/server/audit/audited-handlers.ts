// The request stage that writes the audit trail, on brokers and controllers (decision 0172).
import { messageOf } from '../../../base/log-text.ts'
import type { Ports } from '../../../base/ports.ts'
import type { ClusterImage } from '../../../metadata/image.ts'
import { type ApiName, apis } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { entriesOf, type Struct } from '../../../protocol/response-layout.ts'
import { CLUSTER_NAME } from '../../security/acls/acl.ts'
import type { Authorizer } from '../../security/acls/authorizer.ts'
import { type Handlers, noResponse, type RequestContext, type ResponseDraftOf, wrapEach } from '../handlers.ts'
import { apiChanges, type Item, type ItemsOf } from './api-changes.ts'
import { actorOf, type AuditTrail, type Change, success } from './audit-trail.ts'
import { JoinedResets } from './joined-resets.ts'
import { type InheritedOffsets, routineChecks } from './routine-requests.ts'
import type { AuditedApi } from './unaudited-apis.ts'

export interface AuditingNode {
  readonly ports: Pick<Ports, 'clock' | 'log'>
  /** Null without `authorizer.class.name`. */
  readonly authorizer: Authorizer | null
  /** Only on a broker. */
  readonly groups?: InheritedOffsets
  image(): ClusterImage
}

type Outcome = Struct | typeof noResponse
type AnyHandler = (request: Struct, context: RequestContext) => Outcome | Promise<Outcome>
type AnyItemsOf = (request: Struct, response: Struct, topicName: Parameters<ItemsOf<AuditedApi>>[2]) => readonly Item[]

/** The request was dropped or failed in the handler, or the response does not mention the object. */
const noResult = 'NO_RESPONSE'

/**
 * Logs each change when its result is known, whether or not the client is still connected. It must precede authorization, to see denials.
 * The node that decides a change logs it, so a broker leaves out what the controller has handled.
 */
export function auditedHandlers(handlers: Handlers, node: AuditingNode, trail: AuditTrail): Handlers {
  const may = (context: RequestContext, operation: 'ALTER' | 'CLUSTER_ACTION'): boolean =>
    node.authorizer?.allows(context, operation, 'Cluster', CLUSTER_NAME) ?? true
  const resets = new JoinedResets(node.ports.clock)
  const topicName = (id: string): string => node.image().topics.byId(id)?.name ?? id
  const routine = routineChecks({
    clock: node.ports.clock,
    resets,
    groups: node.groups,
    topicName,
    hasNodeRights: (context) => may(context, 'CLUSTER_ACTION'),
  })

  const audited = (api: AuditedApi, next: AnyHandler): AnyHandler => {
    // The tables' types have matched each function to its API.
    const itemsOf = apiChanges[api] as unknown as AnyItemsOf
    const isRoutine = routine[api] as ((request: Struct, context: RequestContext) => boolean) | undefined
    return (request, context) => {
      if (request['validateOnly'] === true || isRoutine?.(request, context) === true) return next(request, context)
      // With a private field, this request has no partition that could carry its denial.
      const isDenied = api === 'alterReplicaLogDirs' && !may(context, 'ALTER')
      let own: Struct | null = request
      context.onAuditedByController = (forwarded) => (own = remainderOf(request, forwarded))
      return observed(
        () => next(request, context),
        (outcome) => {
          if (own === null) return
          const response = isDenied ? { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED } : outcome === noResponse ? null : outcome
          const actor = actorOf(context)
          try {
            for (const change of changesOf(itemsOf(own, response ?? {}, topicName), response)) trail.record(actor, apis[api].name, change)
          } catch (error) {
            node.ports.log.write('error', 'request-failed', `Cannot write the audit line of ${apis[api].name}: ${messageOf(error)}`)
          }
        },
      )
    }
  }

  const watchingForResets =
    (next: AnyHandler): AnyHandler =>
    (request, context) =>
      observed(
        () => next(request, context),
        (outcome) => outcome !== noResponse && resets.onDescribed(outcome as ResponseDraftOf<'describeGroups'>, context.connection),
      )

  return wrapEach(handlers, (api, next) => {
    if (isAudited(api)) return audited(api, next)
    return api === 'describeGroups' ? watchingForResets(next) : next
  })
}

function isAudited(api: ApiName): api is AuditedApi {
  return api in apiChanges
}

/** Returns the handler's own promise, so that the response is not delayed. */
function observed(handle: () => ReturnType<AnyHandler>, onEnd: (outcome: Outcome) => void): ReturnType<AnyHandler> {
  let result: ReturnType<AnyHandler> = noResponse
  try {
    result = handle()
    return result
  } finally {
    if (result instanceof Promise) void result.then(onEnd, () => onEnd(noResponse))
    else onEnd(result)
  }
}

/** A broker forwards a whole request, except for the config resources that it refuses or applies itself. */
function remainderOf(request: Struct, forwarded: Struct): Struct | null {
  if (!('resources' in request)) return null
  const sent = new Set(entriesOf(forwarded, 'resources'))
  return { ...request, resources: entriesOf(request, 'resources').filter((it) => !sent.has(it)) }
}

/** Joins the items that have the same object and result. */
function changesOf(items: readonly Item[], response: Struct | null): Iterable<Change> {
  const overall = response?.['errorCode']
  const changes = new Map<string, Change & { readonly details: string[] }>()
  for (const { object, details, errorCode } of items) {
    const code = typeof overall === 'number' && overall !== ErrorCode.NONE ? overall : errorCode
    // The coordinator has not looked at the request, and the client repeats it.
    if (code === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS || code === ErrorCode.NOT_COORDINATOR) continue
    const result = response === null || code === undefined ? noResult : code === ErrorCode.NONE ? success : errorName(code)
    const key = `${result} ${object}`
    const change = changes.get(key) ?? { object, result, details: [] }
    changes.set(key, change)
    for (const detail of details) change.details.push(detail)
  }
  return changes.values()
}
