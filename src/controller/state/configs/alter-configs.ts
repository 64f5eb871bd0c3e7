import { countBy } from '../../../base/grouped.ts'
import { CORDONED_LOG_DIRS, cordonedEntries } from '../../../config/cordoned-log-dirs.ts'
import { MIN_ISR, withoutDefaultMinIsr } from '../../../config/default-min-isr.ts'
import { brokerListNames } from '../../../config/tables/maintenance.ts'
import { type ConfigResource, ResourceType } from '../../../metadata/configs-image.ts'
import { hasCordonedDirectories } from '../../../metadata/metadata-version.ts'
import { isControllerKey, withoutControllerKeys } from '../../../metadata/controller-keys.ts'
import { linkOwnedKeys, owningLink } from '../../../metadata/mirror-settings.ts'
import type { ControllerRequest, ControllerResponse, RequestContext } from '../commands.ts'
import { done, isRefused, type Outcome, refused } from '../outcome.ts'
import { configValueBytesMax, recordsPerRequestMax } from '../settings.ts'
import type { ControllerState, RecordBatch } from '../state.ts'
import { unsupportedKeyRefusal } from './key-support.ts'
import { maintenanceRefusal } from './maintenance.ts'
import { clearElr, minIsrRefusal } from './min-isr.ts'
import { markMinIsrChosen } from './stored-min-isr.ts'
import { followQueueChanges } from './queue-settings.ts'
import { repairStateKey } from '../../../config/tables/repair.ts'
import { maybeSwitchFolder } from '../tiering/remote-folders.ts'
import { tieringProblem } from '../tiering/tiering-rules.ts'
import { pinRequiredConfigs, protectedConfigRefusal } from '../topics/topic-protection.ts'

type IncrementalRequest = ControllerRequest<'incrementalAlterConfigs'>
type IncrementalResponse = ControllerResponse<'incrementalAlterConfigs'>
type LegacyRequest = ControllerRequest<'alterConfigs'>
type LegacyResponse = ControllerResponse<'alterConfigs'>
type Values = ReadonlyMap<string, string>

const OPERATIONS: ReadonlySet<number> = new Set([0, 1, 2, 3])
const SET = 0

/** IncrementalAlterConfigs (44) v0–1, ConfigurationControlManager. The changes to each resource are atomic. */
export function incrementalAlterConfigs(
  state: ControllerState,
  request: IncrementalRequest,
  context: RequestContext,
  out: RecordBatch,
): IncrementalResponse {
  const responses = eachResource(request.resources, ({ resource, configs }) =>
    alterResource(state, resource, (before) => applyOperations(state, resource, before, configs), request.validateOnly, context, out),
  )
  followQueueChanges(state, out)
  return { responses }
}

/** AlterConfigs (33) v0–2 replaces a resource's configs: keys missing from the request are removed. */
export function alterConfigs(state: ControllerState, request: LegacyRequest, context: RequestContext, out: RecordBatch): LegacyResponse {
  const responses = eachResource(request.resources, ({ resource, configs }) =>
    alterResource(state, resource, (before) => replaceAll(before, configs), request.validateOnly, context, out),
  )
  followQueueChanges(state, out)
  return { responses }
}

interface Requested<C> {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly C[]
}

interface Response extends Outcome {
  readonly resourceType: number
  readonly resourceName: string
}

function eachResource<C>(
  requested: readonly Requested<C>[],
  outcomeOf: (one: { readonly resource: ConfigResource; readonly configs: readonly C[] }) => Outcome,
): Response[] {
  const keyOf = ({ resourceType, resourceName }: Requested<C>): string => `${resourceType}:${resourceName}`
  const timesNamed = countBy(requested, keyOf)
  return requested.map((one) => {
    const { resourceType, resourceName, configs } = one
    const twice = (timesNamed.get(keyOf(one)) ?? 0) > 1
    const outcome = twice
      ? refused('INVALID_REQUEST', 'Each resource must appear at most once.')
      : outcomeOf({ resource: { type: resourceType, name: resourceName }, configs })
    return { ...outcome, resourceType, resourceName }
  })
}

export function alterResource(
  state: ControllerState,
  resource: ConfigResource,
  next: (before: Values) => Values | Outcome,
  validateOnly: boolean,
  context: RequestContext & { readonly isFromLink?: boolean },
  out: RecordBatch,
): Outcome {
  const missing = checkExists(state, resource)
  if (isRefused(missing)) return missing
  const stored = state.image.configs.of(resource.type, resource.name)
  const before = withoutControllerKeys(withoutDefaultMinIsr(stored, stored))
  const after = next(before)
  if ('errorCode' in after) return after
  const problem = state.rules.problem(resource, after, before)
  if (problem !== null) return refused(problem.error, problem.message)
  const isTopic = resource.type === ResourceType.TOPIC
  const tiering = isTopic ? tieringProblem(state, resource.name, before, after) : null
  if (tiering !== null) return refused('INVALID_CONFIG', tiering)
  const protection = isTopic ? protectedConfigRefusal(state, resource.name, before, after) : null
  if (protection !== null) return protection
  const reserved = repairStateKey.name
  const forbidden = [...after.keys()].find((name) => isControllerKey(name) || (name === reserved && after.get(name) !== before.get(name)))
  if (forbidden !== undefined) return refused('INVALID_REQUEST', `Only the controller sets ${forbidden}.`)
  // AlterConfigs removes every key that the request omits, but the controller's own key must stay.
  const changed = [...new Set([...before.keys(), ...after.keys()])].filter(
    (name) => name !== reserved && before.get(name) !== after.get(name),
  )
  for (const name of changed) {
    const value = after.get(name) ?? null
    const refusal = [
      isTopic && context.isFromLink !== true ? linkRefusal(state, resource.name, name) : done,
      minIsrRefusal(state, resource, name, value),
      cordonRefusal(state, resource, name, value, context),
      unsupportedKeyRefusal(state, resource, name, value),
      maintenanceRefusal(state, resource, name, value),
    ].find(isRefused)
    if (refusal !== undefined) return refusal
  }
  if (out.size + changed.length > recordsPerRequestMax)
    return refused('POLICY_VIOLATION', `More than ${recordsPerRequestMax} changes in one request.`)
  if (validateOnly) return done
  if (isTopic) maybeSwitchFolder(state, resource.name, after, out)
  if (resource.type === ResourceType.BROKER) pinRequiredConfigs(state, changed, out)
  for (const name of changed) {
    out.add('config', { resourceType: resource.type, resourceName: resource.name, name, value: after.get(name) ?? null })
  }
  if (changed.includes(MIN_ISR)) onMinIsrChanged(state, resource, out)
  return done
}

function onMinIsrChanged(state: ControllerState, resource: ConfigResource, out: RecordBatch): void {
  if (resource.type === ResourceType.BROKER && resource.name === '') markMinIsrChosen(state, out)
  clearElr(state, resource, out)
}

/** The link would revert the change, but retention or compaction could have deleted records by then. */
function linkRefusal({ image }: ControllerState, topic: string, config: string): Outcome {
  const link = linkOwnedKeys.includes(config) ? owningLink(image, topic) : null
  if (link === null) return done
  return refused(
    'POLICY_VIOLATION',
    `Topic ${topic} is a mirror, and link ${link.name} sets its ${config}. Change it on the source cluster.`,
  )
}

/** Checks that the resource exists. Groups and client metrics subscriptions only need a name. */
function checkExists(state: ControllerState, { type, name }: ConfigResource): Outcome {
  switch (type) {
    case ResourceType.TOPIC:
      return state.image.topics.byName(name) === undefined
        ? refused('UNKNOWN_TOPIC_OR_PARTITION', 'This server does not host this topic-partition.')
        : done
    case ResourceType.BROKER:
      return nodeExists(state, name)
    case ResourceType.CLIENT_METRICS:
      return name === '' ? refused('INVALID_REQUEST', 'Default client metrics resources are not allowed.') : done
    case ResourceType.GROUP:
      return name === '' ? refused('INVALID_REQUEST', 'Default group resources are not allowed.') : done
    case ResourceType.BROKER_LOGGER:
      return refused('INVALID_REQUEST', 'Unexpected resource type BROKER_LOGGER.')
    default:
      return refused('INVALID_REQUEST', `Unexpected resource type ${type}.`)
  }
}

/** Brokers and controllers share the BROKER resource type (KIP-919). */
function nodeExists(state: ControllerState, name: string): Outcome {
  if (name === '') return done
  if (!/^\d{1,10}$/.test(name)) return refused('INVALID_REQUEST', `Invalid broker name ${name}`)
  const id = Number(name)
  const { brokers, controllers } = state.image
  const exists = id === state.settings.nodeId || brokers.byId(id) !== undefined || controllers.byId(id) !== undefined
  return exists ? done : refused('BROKER_ID_NOT_REGISTERED', `No node with id ${name} found.`)
}

function applyOperations(
  state: ControllerState,
  resource: ConfigResource,
  before: Values,
  configs: IncrementalRequest['resources'][number]['configs'],
): Values | Outcome {
  const after = new Map(before)
  const named = new Set<string>()
  for (const { name, configOperation, value } of configs) {
    if (named.has(name)) return refused('INVALID_REQUEST', 'Error due to duplicate config keys')
    named.add(name)
    if (!OPERATIONS.has(configOperation)) return refused('INVALID_REQUEST', `Unknown operation type ${configOperation}`)
    if (configOperation === SET && value === null) return refused('INVALID_REQUEST', `Null value not supported for : ${name}`)
    const result = state.rules.applyAlterOp(resource.type, name, before.get(name), configOperation, value)
    if ('problem' in result) return refused('INVALID_CONFIG', result.problem)
    if (result.value === null || (result.value === '' && brokerListNames.includes(name))) after.delete(name)
    else after.set(name, result.value)
  }
  return after
}

function replaceAll(before: Values, configs: LegacyRequest['resources'][number]['configs']): Values | Outcome {
  const after = new Map<string, string>()
  for (const { name, value } of configs) {
    if (after.has(name)) return refused('INVALID_REQUEST', 'Error due to duplicate config keys')
    if (value === null) return refused('INVALID_REQUEST', `Null value not supported for : ${name}`)
    if (Buffer.byteLength(value) > configValueBytesMax) {
      return refused(
        'INVALID_CONFIG',
        `The configuration value cannot be added because it exceeds the maximum value size of ${configValueBytesMax} bytes.`,
      )
    }
    after.set(name, value)
  }
  // A tool that replaces the cluster defaults must not end a maintenance or a removal by omission.
  for (const [name, value] of before) if (brokerListNames.includes(name) && !after.has(name)) after.set(name, value)
  return after
}

/**
 * Validates a change of `cordoned.log.dirs` (KIP-1066, ConfigurationControlManager). Only the broker knows its paths, so a request sent
 * directly to a controller may only remove entries.
 */
function cordonRefusal(
  state: ControllerState,
  resource: ConfigResource,
  config: string,
  value: string | null,
  context: RequestContext,
): Outcome {
  if (config !== CORDONED_LOG_DIRS || resource.type !== ResourceType.BROKER || value === null) return done
  if (!hasCordonedDirectories(state.image.metadataVersion))
    return refused('INVALID_CONFIG', `The ${config} configuration value cannot be set because it requires metadata.version >= 4.3-IV0`)
  const current = cordonedEntries(state.image.configs.of(resource.type, resource.name).get(config))
  if (context.isForwarded === true || cordonedEntries(value).every((entry) => current.includes(entry))) return done
  return refused(
    'INVALID_CONFIG',
    `When updating ${config} via controllers, the new value must be a subset of the current value. Send the request to the broker instead.`,
  )
}
