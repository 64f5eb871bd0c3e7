import { chunked } from '../../base/grouped.ts'
import type { NodeId } from '../../base/units.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AdminClient, RetryOptions } from './admin-client.ts'
import { AdminError, check } from './admin-error.ts'

const resourceTypes = { topic: 2, broker: 4, 'broker-logger': 8, group: 32 } as const
const operations = { set: 0, delete: 1, append: 2, subtract: 3 } as const
/** Indexed by the protocol's ConfigSource. */
const sources = [
  'UNKNOWN',
  'DYNAMIC_TOPIC_CONFIG',
  'DYNAMIC_BROKER_CONFIG',
  'DYNAMIC_DEFAULT_BROKER_CONFIG',
  'STATIC_BROKER_CONFIG',
  'DEFAULT_CONFIG',
  'DYNAMIC_BROKER_LOGGER_CONFIG',
  'DYNAMIC_CLIENT_METRICS_CONFIG',
  'DYNAMIC_GROUP_CONFIG',
] as const
const forbiddenCodes: readonly number[] = [ErrorCode.GROUP_AUTHORIZATION_FAILED, ErrorCode.CLUSTER_AUTHORIZATION_FAILED]
/** Bounds the size of one request and its response. */
const resourcesPerRequestMax = 500

export type ConfigSource = (typeof sources)[number]

export interface ConfigResource {
  readonly type: keyof typeof resourceTypes
  /** For a broker or its loggers, the id. The broker with the empty name holds the cluster-wide defaults. */
  readonly name: string
}

const ownSources: Readonly<Record<ConfigResource['type'], ConfigSource>> = {
  topic: 'DYNAMIC_TOPIC_CONFIG',
  broker: 'DYNAMIC_BROKER_CONFIG',
  group: 'DYNAMIC_GROUP_CONFIG',
  'broker-logger': 'DYNAMIC_BROKER_LOGGER_CONFIG',
}

export interface ConfigEntry {
  readonly name: string
  /** Null if unset or sensitive. */
  readonly value: string | null
  readonly source: ConfigSource
  readonly isReadOnly: boolean
  readonly isSensitive: boolean
  /** With `includeSynonyms`: the values in each layer, highest precedence first. */
  readonly synonyms?: readonly Pick<ConfigEntry, 'name' | 'value' | 'source'>[]
}

export interface ResourceConfigs extends ConfigResource {
  /** Ordered by name. */
  readonly configs: readonly ConfigEntry[]
}

export interface ConfigChange {
  readonly name: string
  readonly operation: keyof typeof operations
  readonly value?: string
}

export interface ResourceChanges extends ConfigResource {
  readonly changes: readonly ConfigChange[]
}

export function resourceLabel({ type, name }: ConfigResource): string {
  if (type === 'broker-logger') return `the loggers of broker ${name}`
  return type === 'broker' && name === '' ? 'the cluster defaults' : `${type} ${name}`
}

interface DescribeOptions extends RetryOptions {
  /** Limits the entries. */
  readonly keys?: readonly string[]
  /** Omits topics that do not exist, instead of rejecting. */
  readonly ignoreMissing?: boolean
  /** Omits the groups and brokers that the user may not describe. */
  readonly ignoreForbidden?: boolean
  readonly includeSynonyms?: boolean
  /** The broker to ask, where any could respond. */
  readonly via?: NodeId
}

/** In the given order. */
export async function describeConfigs(
  client: AdminClient,
  resources: readonly ConfigResource[],
  { keys, ignoreMissing = false, ignoreForbidden = false, includeSynonyms = false, via, ...retry }: DescribeOptions = {},
): Promise<ResourceConfigs[]> {
  const described = new Map<ConfigResource, ResourceConfigs>()
  await inBatches(resources, async (broker, batch) => {
    const body = { resources: batch.map((it) => ({ ...wireResource(it), configurationKeys: keys ?? null })), includeSynonyms }
    const node = broker ?? via
    const { results } = await (node === undefined
      ? client.toAny(clientApis.describeConfigs, body, retry)
      : client.toNode(node, clientApis.describeConfigs, body, retry))
    for (const [resource, result] of matched(batch, results)) {
      if (ignoreMissing && result.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue
      if (ignoreForbidden && forbiddenCodes.includes(result.errorCode)) continue
      check(result.errorCode, `describe the configuration of ${resourceLabel(resource)}`, result.errorMessage)
      const configs = result.configs.map(({ name, value, configSource, readOnly, isSensitive, synonyms }) => ({
        name,
        value,
        source: sourceOf(configSource),
        isReadOnly: readOnly,
        isSensitive,
        ...(includeSynonyms && {
          synonyms: synonyms.map((it) => ({ name: it.name, value: it.value, source: sourceOf(it.source) })),
        }),
      }))
      described.set(resource, { type: resource.type, name: resource.name, configs: configs.sort((a, b) => (a.name < b.name ? -1 : 1)) })
    }
  })
  return resources.flatMap((it) => described.get(it) ?? [])
}

/** Changes only the named keys. Each resource changes atomically; if one fails, others may have changed. */
export async function alterConfigs(
  client: AdminClient,
  resources: readonly ResourceChanges[],
  { validateOnly = false, ignoreMissing = false }: { readonly validateOnly?: boolean; readonly ignoreMissing?: boolean } = {},
): Promise<void> {
  const api = clientApis.incrementalAlterConfigs
  await inBatches(resources, async (broker, batch) => {
    const body = {
      validateOnly,
      resources: batch.map((it) => ({
        ...wireResource(it),
        configs: it.changes.map(({ name, operation, value }) => ({ name, configOperation: operations[operation], value: value ?? null })),
      })),
    }
    const options = { errorCodes: ({ responses }: { responses: readonly { errorCode: number }[] }) => responses.map((it) => it.errorCode) }
    const { responses } = await (broker === null ? client.toController(api, body, options) : client.toNode(broker, api, body, options))
    for (const [resource, { errorCode, errorMessage }] of matched(batch, responses)) {
      if (ignoreMissing && errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue
      check(errorCode, `alter the configuration of ${resourceLabel(resource)}`, errorMessage)
    }
  })
}

/** The source of the properties that are set on the resource itself. */
export function ownSource({ type, name }: ConfigResource): ConfigSource {
  return type === 'broker' && name === '' ? 'DYNAMIC_DEFAULT_BROKER_CONFIG' : ownSources[type]
}

/** Whether a broker describes the result of these settings and deletions. True if it refuses to describe the resource. */
export async function hasApplied(client: AdminClient, broker: NodeId, resource: ResourceChanges, attempt: RetryOptions): Promise<boolean> {
  const resources = [{ ...wireResource(resource), configurationKeys: resource.changes.map((it) => it.name) }]
  const { results } = await client.toBroker(broker, clientApis.describeConfigs, { resources }, attempt)
  if (results.some((it) => it.errorCode !== ErrorCode.NONE)) return true
  const own = results.flatMap((it) => it.configs).filter((it) => sources[it.configSource] === ownSource(resource))
  return resource.changes.every(({ name, value }) => own.find((it) => it.name === name)?.value === value)
}

/** Only a broker itself describes and validates its configuration. Brokers are served in parallel, and all finish before a rejection. */
async function inBatches<R extends ConfigResource>(
  resources: readonly R[],
  send: (broker: NodeId | null, batch: readonly R[]) => Promise<void>,
): Promise<void> {
  const outcomes = await Promise.allSettled(
    [...Map.groupBy(resources, brokerOf)].map(async ([broker, own]) => {
      for (const batch of chunked(own, resourcesPerRequestMax)) await send(broker, batch)
    }),
  )
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
}

function brokerOf({ type, name }: ConfigResource): NodeId | null {
  if (type === 'topic' || type === 'group' || (type === 'broker' && name === '')) return null
  if (!/^\d+$/.test(name)) throw new AdminError('INVALID_ARGUMENT', `'${name}' is not a broker id.`)
  return Number(name)
}

export function sourceOf(configSource: number): ConfigSource {
  return sources[configSource] ?? 'UNKNOWN'
}

export function wireResource({ type, name }: ConfigResource): WireResource {
  return { resourceType: resourceTypes[type], resourceName: name }
}

interface WireResource {
  readonly resourceType: number
  readonly resourceName: string
}

function matched<R extends ConfigResource, T extends WireResource>(batch: readonly R[], results: readonly T[]): [R, T][] {
  const keyOf = (it: WireResource): string => `${it.resourceType} ${it.resourceName}`
  const byKey = new Map(results.map((it) => [keyOf(it), it]))
  return batch.map((resource) => {
    const result = byKey.get(keyOf(wireResource(resource)))
    if (result === undefined) throw new AdminError('UNKNOWN_SERVER_ERROR', `The response has no result for ${resourceLabel(resource)}.`)
    return [resource, result]
  })
}
