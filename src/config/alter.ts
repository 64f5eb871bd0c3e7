import { brokerConfigs, listenerOverride } from './broker-configs.ts'
import type { ConfigKey } from './config-key.ts'
import { brokerKey, noLayer } from './layers.ts'
import { connectionsProblem } from './listeners.ts'
import type { ConfigLayer } from './primitives.ts'
import { isDynamicSaslKey, saslUpdateProblem } from './sasl-settings.ts'
import { securityRows } from './tables/security.ts'
import { clientMetricsConfigs, groupConfigs, topicConfigs } from './topic-configs.ts'
import { validateValue, valueIfValid } from './values.ts'

/** The ids of Kafka's ConfigResource.Type. All but BROKER_LOGGER are stored in the cluster metadata. */
export const ResourceType = { TOPIC: 2, BROKER: 4, BROKER_LOGGER: 8, CLIENT_METRICS: 16, GROUP: 32 } as const
export type ResourceType = (typeof ResourceType)[keyof typeof ResourceType]

/** The ids of Kafka's AlterConfigOp.OpType. */
export const AlterOp = { SET: 0, DELETE: 1, APPEND: 2, SUBTRACT: 3 } as const
export type AlterOp = (typeof AlterOp)[keyof typeof AlterOp]

/** ConfigurationControlManager rejects longer values, because a string in a record has a 16-bit length. */
export const configValueBytesMax = 32767

export function isResourceType(id: number): id is ResourceType {
  return Object.values(ResourceType).some((it) => it === id)
}

export function isAlterOp(id: number): id is AlterOp {
  return Object.values(AlterOp).some((it) => it === id)
}

/** The definition of a config key, or undefined if the resource type has no such key. */
export function configKeyOf(type: ResourceType, name: string): ConfigKey | undefined {
  switch (type) {
    case ResourceType.TOPIC:
      return topicConfigs.get(name)
    case ResourceType.BROKER:
      return brokerKey(name)
    case ResourceType.GROUP:
      return groupConfigs.get(name)
    case ResourceType.CLIENT_METRICS:
      return clientMetricsConfigs.get(name)
    default:
      return undefined
  }
}

export type AlterResult = { readonly value: string | null } | { readonly problem: string }

/**
 * Applies one IncrementalAlterConfigs operation, as ConfigurationControlManager does. `current` is the resource's override; a null result
 * removes it. APPEND to an unset key starts from the default and skips duplicates. A problem maps to INVALID_CONFIG.
 */
export function applyAlterOp(
  type: ResourceType,
  name: string,
  current: string | undefined,
  op: AlterOp,
  operand: string | null,
): AlterResult {
  if (op === AlterOp.DELETE) return { value: null }
  const text = operand ?? ''
  if (op === AlterOp.SET) return checkSize(name, text)
  const verb = op === AlterOp.APPEND ? 'APPEND' : 'SUBTRACT'
  const key = configKeyOf(type, name)
  if (key?.type !== 'list') return { problem: `Can't ${verb} to key ${name} because its type is not LIST.` }
  const items = itemsOf(current ?? key.default ?? '')
  const change = itemsOf(text)
  if (op === AlterOp.SUBTRACT) return checkSize(name, items.filter((item) => !change.includes(item)).join(','))
  return checkSize(name, [...new Set([...items, ...change])].join(','))
}

function checkSize(name: string, value: string): AlterResult {
  if (Buffer.byteLength(value) <= configValueBytesMax) return { value }
  return {
    problem: `The configuration value of ${name} cannot be added because it exceeds the maximum value size of ${configValueBytesMax} bytes.`,
  }
}

function itemsOf(text: string): readonly string[] {
  return text === '' ? [] : text.split(',').map((item) => item.trim())
}

/** Validates one topic config. Returns null if it is valid. */
export function validateTopicConfig(name: string, value: string): string | null {
  const key = topicConfigs.get(name)
  if (key === undefined) return `Unknown topic config name: ${name}`
  return validateValue(key, value)
}

/** Validates the full set of a topic's overrides (LogConfig.validate). Returns null, or the message for INVALID_CONFIG. */
export function validateTopicConfigs(configs: ConfigLayer): string | null {
  for (const [name, value] of configs) {
    const problem = validateTopicConfig(name, value)
    if (problem !== null) return problem
  }
  return compactionLagProblem(configs)
}

/** Rejects values that would delete all data or block all connections. `server.properties` has the same checks. */
function unsafeValueProblem(configs: ConfigLayer): string | null {
  if (Number(configs.get('log.retention.ms') ?? -1) === 0) return 'log.retention.ms must be unlimited (-1) or, equal or greater than 1'
  if (Number(configs.get('log.roll.ms') ?? 1) < 1) return 'log.roll.ms must be greater than or equal to 1'
  if (Number(configs.get('log.roll.jitter.ms') ?? 0) < 0) return 'log.roll.jitter.ms must be greater than or equal to 0'
  const perIpMax = Number(configs.get('max.connections.per.ip') ?? Infinity)
  return connectionsProblem(perIpMax, configs.get('max.connections.per.ip.overrides') ?? '')?.join(' ') ?? null
}

function compactionLagProblem(configs: ConfigLayer): string | null {
  const min = longOverride(configs, 'min.compaction.lag.ms')
  const max = longOverride(configs, 'max.compaction.lag.ms')
  if (min === undefined || max === undefined || min <= max) return null
  return `conflict topic config setting min.compaction.lag.ms (${min}) > max.compaction.lag.ms (${max})`
}

/** Exact: as numbers, all values above 2^53 would compare as equal. */
function longOverride(configs: ConfigLayer, name: string): bigint | undefined {
  const value = valueIfValid(topicConfigs.get(name), configs.get(name))
  return typeof value === 'bigint' ? value : undefined
}

export const perListenerOnly: ReadonlySet<string> = new Set(
  securityRows.map((key) => key.name).filter((name) => /^ssl\.(key\.password|keystore\.|truststore\.)/.test(name)),
)

/** Kafka can update these keys dynamically. Odradek binds its listeners at start-up, so it rejects a change instead of ignoring it. */
export const boundAtStart: ReadonlySet<string> = new Set(['listeners', 'listener.security.protocol.map'])

/**
 * Validates the full dynamic config of one broker or, if `perBroker` is false, the cluster-wide default
 * (DynamicBrokerConfig.validateConfigs). Returns null, or the message for INVALID_REQUEST. Values that are already `stored` pass: another
 * version may have accepted them, and they must not block other changes.
 */
export function validateBrokerConfigs(
  configs: ConfigLayer,
  perBroker: boolean,
  { usesZooKeeper = false, stored = noLayer } = {},
): string | null {
  const changed = new Map([...configs].filter(([name, value]) => stored.get(name) !== value))
  // Kafka 4 does not know the ZooKeeper keys, so it stores them like any unknown key.
  const names = [...changed.keys()].filter((name) => usesZooKeeper || !name.startsWith('zookeeper.'))
  const readOnly = names.filter((name) => brokerConfigs.get(name)?.mode === 'read-only' || boundAtStart.has(name))
  if (readOnly.length > 0) return `Cannot update these configs dynamically: ${formatNames(readOnly)}`
  const unprefixed = names.filter((name) => perListenerOnly.has(name))
  if (unprefixed.length > 0)
    return `These security configs can be dynamically updated only per-listener using the listener prefix: ${formatNames(unprefixed)}`
  for (const [name, value] of changed) {
    const key = brokerKey(name)
    const problem =
      key === undefined ? null : (validateValue(key, value) ?? (isDynamicSaslKey(name) ? saslUpdateProblem(name, value) : null))
    if (problem !== null) return problem
  }
  const unsafe = unsafeValueProblem(configs)
  if (unsafe !== null) return unsafe
  const perBrokerOnly = perBroker ? [] : names.filter(isPerBroker)
  if (perBrokerOnly.length > 0)
    return `Cannot update these configs at default cluster level, broker id must be specified: ${formatNames(perBrokerOnly)}`
  return null
}

const clusterWideListenerKeys: ReadonlySet<string> = new Set(['max.connections', 'max.connection.creation.rate', 'num.network.threads'])

/** DynamicBrokerConfig.perBrokerConfigs. An unknown key may belong to a plug-in or a tool, so Kafka stores it at either level. */
function isPerBroker(name: string): boolean {
  const override = listenerOverride(name)
  return override === undefined ? brokerConfigs.get(name)?.mode === 'per-broker' : !clusterWideListenerKeys.has(override.name)
}

function formatNames(names: readonly string[]): string {
  return `[${names.join(', ')}]`
}

/** Validates a client metrics subscription. Returns null, or the message for INVALID_CONFIG. */
export function validateClientMetricsConfigs(configs: ConfigLayer): string | null {
  const interval = configs.get('interval.ms')
  const problem = validateAll(configs, clientMetricsConfigs, 'Unknown client metrics configuration')
  if (problem !== null || interval === undefined) return problem
  const ms = Number(interval)
  return ms >= 100 && ms <= 3_600_000
    ? null
    : `Invalid value ${interval} for interval.ms, interval must be between 100 and 3600000 (1 hour)`
}

function validateAll(configs: ConfigLayer, table: ReadonlyMap<string, ConfigKey>, unknown: string): string | null {
  for (const [name, value] of configs) {
    const key = table.get(name)
    const problem = key === undefined ? `${unknown}: ${name}` : validateValue(key, value)
    if (problem !== null) return problem
  }
  return null
}
