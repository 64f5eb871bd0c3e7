import { countBy } from '../../../base/grouped.ts'
import { applyAlterOp, AlterOp, isAlterOp, isResourceType, ResourceType, validateBrokerConfigs } from '../../../config/alter.ts'
import { CORDONED_LOG_DIRS, cordonedLogDirsProblem } from '../../../config/cordoned-log-dirs.ts'
import { reconfigurationProblem } from '../../../config/reconfiguration.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { withBrokerLoggers } from '../../../network/server/broker-loggers.ts'
import { brokerNameProblem } from '../../../network/server/describe-configs.ts'
import type { Handler, RequestOf, ResponseDraftOf } from '../../../network/server/handlers.ts'
import { tlsChangeProblem } from '../../../network/server/listener-tls.ts'
import type { HandlerContext } from '../context.ts'
import { failureMessage } from '../controller-requests.ts'
import { forward } from '../../channels/forwarding.ts'

type Refusal = { readonly error: ErrorCode; readonly message: string }
/** A change of TLS stores is tried with other nodes. */
type Validation = Refusal | null | Promise<Refusal | null>
type Result = NonNullable<ResponseDraftOf<'incrementalAlterConfigs'>['responses']>[number]
interface Resource {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly { readonly name: string; readonly value: string | null }[]
}

/**
 * IncrementalAlterConfigs (44) and AlterConfigs (33). The broker validates the request's shape and dynamic broker configs, and forwards the
 * remaining resources to the controller. Results are returned in request order (ConfigAdminManager.preprocess and reassemble).
 */
export function incrementalAlterConfigsHandler(broker: HandlerContext): Handler<'incrementalAlterConfigs'> {
  return withBrokerLoggers({ nodeId: broker.brokerId, log: broker.log }, async (request, context) => {
    const refusals = await refusalsOf(request.resources, (resource) => incrementalRefusal(broker, resource))
    const resources = request.resources.filter((resource) => !refusals.has(resource))
    const results: readonly Result[] =
      resources.length === 0
        ? []
        : resultsOf(await forward(broker, apis.incrementalAlterConfigs, { ...request, resources }, context), resources)
    return { responses: assembled(request.resources, refusals, results) }
  })
}

export function alterConfigsHandler(broker: HandlerContext): Handler<'alterConfigs'> {
  return async (request, context) => {
    const refusals = await refusalsOf(request.resources, (resource) => legacyRefusal(broker, resource))
    const resources = request.resources.filter((resource) => !refusals.has(resource))
    const results: readonly Result[] =
      resources.length === 0 ? [] : resultsOf(await forward(broker, apis.alterConfigs, { ...request, resources }, context), resources)
    return { responses: assembled(request.resources, refusals, results) }
  }
}

type Outcome = { readonly response: { readonly responses: readonly Result[] } } | { readonly error: ErrorCode }

function resultsOf(outcome: Outcome, resources: readonly Resource[]): readonly Result[] {
  if ('response' in outcome) return outcome.response.responses
  return resources.map((resource) => errorResult(resource, { error: outcome.error, message: failureMessage(outcome.error) }))
}

function errorResult(resource: Resource, refusal: Refusal): Result {
  const { resourceType, resourceName } = resource
  return { errorCode: refusal.error, errorMessage: refusal.message, resourceType, resourceName }
}

function keyOf(resource: { readonly resourceType: number; readonly resourceName: string }): string {
  return `${resource.resourceType}:${resource.resourceName}`
}

async function refusalsOf<R extends Resource>(
  resources: readonly R[],
  validate: (resource: R) => Validation,
): Promise<ReadonlyMap<Resource, Refusal>> {
  const counts = countBy(resources, keyOf)
  const refusals = new Map<Resource, Refusal>()
  for (const resource of resources) {
    const twice = (counts.get(keyOf(resource)) ?? 0) > 1
    const refusal = twice ? invalidRequest('Each resource must appear at most once.') : await validate(resource)
    if (refusal !== null) refusals.set(resource, refusal)
  }
  return refusals
}

function assembled(
  resources: readonly Resource[],
  refusals: ReadonlyMap<Resource, Refusal>,
  results: readonly Result[],
): readonly Result[] {
  const byKey = new Map(results.map((it) => [keyOf(it), it]))
  return resources.map((resource) => {
    const refusal = refusals.get(resource)
    if (refusal !== undefined) return errorResult(resource, refusal)
    const given = byKey.get(keyOf(resource))
    return (
      given ??
      errorResult(resource, { error: ErrorCode.UNKNOWN_SERVER_ERROR, message: 'The controller returned no result for this resource.' })
    )
  })
}

function invalidRequest(message: string): Refusal {
  return { error: ErrorCode.INVALID_REQUEST, message }
}

/** The checks that do not depend on config values. */
function shapeRefusal(broker: HandlerContext, resource: Resource, mayBeNull: (index: number) => boolean): Refusal | null {
  const { resourceType, resourceName, configs } = resource
  // Only AlterConfigs gets here with a logger resource, and that API does not have the type.
  if (!isResourceType(resourceType) || resourceType === ResourceType.BROKER_LOGGER)
    return invalidRequest(`Unknown resource type ${resourceType}`)
  if (new Set(configs.map((it) => it.name)).size < configs.length) return invalidRequest('Error due to duplicate config keys')
  const empty = configs.filter((it, i) => it.value === null && !mayBeNull(i)).map((it) => it.name)
  if (empty.length > 0) return invalidRequest(`Null value not supported for : ${empty.join(', ')}`)
  if (resourceType !== ResourceType.BROKER || resourceName === '') return null
  const problem = brokerNameProblem(resourceName, broker.brokerId, ',')
  return problem === null ? null : invalidRequest(problem)
}

type IncrementalResource = RequestOf<'incrementalAlterConfigs'>['resources'][number]

function incrementalRefusal(broker: HandlerContext, resource: IncrementalResource): Validation {
  const { configs, resourceType, resourceName } = resource
  const unknown = configs.find((it) => !isAlterOp(it.configOperation))
  if (unknown !== undefined) return invalidRequest(`Unknown operation ${unknown.configOperation} of ${unknown.name}`)
  const shape = shapeRefusal(broker, resource, (i) => configs[i]?.configOperation === AlterOp.DELETE)
  if (shape !== null || resourceType !== ResourceType.BROKER) return shape
  const after = new Map(broker.image.configs.of(resourceType, resourceName))
  for (const { name, value, configOperation } of configs) {
    if (!isAlterOp(configOperation)) continue
    const change = applyAlterOp(ResourceType.BROKER, name, after.get(name), configOperation, value)
    if ('problem' in change) return { error: ErrorCode.INVALID_CONFIG, message: change.problem }
    if (change.value === null) after.delete(name)
    else after.set(name, change.value)
  }
  return brokerRefusal(broker, after, resource)
}

/** AlterConfigs replaces all configs of a resource, so the request alone is validated. */
function legacyRefusal(broker: HandlerContext, resource: Resource): Validation {
  const shape = shapeRefusal(broker, resource, () => false)
  if (shape !== null || resource.resourceType !== ResourceType.BROKER) return shape
  return brokerRefusal(broker, new Map(resource.configs.map((it) => [it.name, it.value ?? ''])), resource)
}

async function brokerRefusal(
  broker: HandlerContext,
  after: ReadonlyMap<string, string>,
  { resourceName, configs }: Resource,
): Promise<Refusal | null> {
  const { layers } = broker
  const level = resourceName === '' ? 'dynamicDefault' : 'dynamicBroker'
  const problem =
    validateBrokerConfigs(after, resourceName !== '', { stored: layers[level] }) ?? reconfigurationProblem(layers, level, after)
  if (problem !== null) return invalidRequest(problem)
  const altered = configs.map((it) => it.name)
  const tlsProblem =
    resourceName === '' ? null : await tlsChangeProblem(broker.tlsStores, broker.config, layers.dynamicBroker, after, altered)
  if (tlsProblem !== null) return invalidRequest(tlsProblem)
  // A stored value that names a directory since removed from `log.dirs` must not block changes to other keys.
  const cordoned = after.get(CORDONED_LOG_DIRS)
  if (cordoned === layers.dynamicBroker.get(CORDONED_LOG_DIRS)) return null
  const cordonProblem = cordonedLogDirsProblem(cordoned, broker.config.logDirs)
  return cordonProblem === null ? null : invalidRequest(`${CORDONED_LOG_DIRS} ${cordonProblem}`)
}
