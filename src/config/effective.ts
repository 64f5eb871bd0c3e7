import { brokerConfigs, brokerSynonyms, dynamicOnlyBrokerConfigs } from './broker-configs.ts'
import { type ConfigKey, type ConfigType, isSensitive } from './config-key.ts'
import { deadLetterTopicOf } from './dead-letter-configs.ts'
import { defaultMinIsr, MIN_ISR } from './default-min-isr.ts'
import { brokerKey, type BrokerLayers, brokerText, mergeLayers, noLayer, topicValue } from './layers.ts'
import type { ConfigLayer } from './primitives.ts'
import { kafkaDeliveryCountLimit } from './share-partition-configs.ts'
import { clientMetricsConfigs, groupConfigs, isPublic, serverSynonym, topicConfigs } from './topic-configs.ts'
import { canonical, parseValue } from './values.ts'

/** The ids of Kafka's DescribeConfigsResponse.ConfigSource. */
export const ConfigSource = {
  UNKNOWN: 0,
  TOPIC_CONFIG: 1,
  DYNAMIC_BROKER_CONFIG: 2,
  DYNAMIC_DEFAULT_BROKER_CONFIG: 3,
  STATIC_BROKER_CONFIG: 4,
  DEFAULT_CONFIG: 5,
  DYNAMIC_BROKER_LOGGER_CONFIG: 6,
  CLIENT_METRICS_CONFIG: 7,
  GROUP_CONFIG: 8,
} as const
export type ConfigSource = (typeof ConfigSource)[keyof typeof ConfigSource]

const typeIds: Readonly<Record<ConfigType, number>> = {
  boolean: 1,
  string: 2,
  int: 3,
  short: 4,
  long: 5,
  double: 6,
  list: 7,
  class: 8,
  password: 9,
}
const unknownTypeId = 0

export interface ConfigSynonym {
  readonly name: string
  readonly value: string | null
  readonly source: ConfigSource
}

/** One config entry of a DescribeConfigs response. */
export interface DescribedConfig {
  readonly name: string
  /** Null if the key is not set or is sensitive. */
  readonly value: string | null
  readonly readOnly: boolean
  readonly configSource: ConfigSource
  readonly isSensitive: boolean
  readonly synonyms: readonly ConfigSynonym[]
  readonly configType: number
  readonly documentation: string
}

/** The description of a key, for DescribeConfigs and the reference page. */
export function documentationOf(key: ConfigKey | undefined): string {
  if (key === undefined) return ''
  if (key.acted) return key.doc
  return `Accepted for compatibility with ${key.name.startsWith('odradek.') ? 'earlier releases' : 'Kafka'}; has no effect.`
}

/** Describes a topic's configs, following ConfigHelper.createTopicConfigEntry. */
export function describeTopic(topic: ConfigLayer, layers: BrokerLayers): readonly DescribedConfig[] {
  const broker = mergeLayers(layers)
  const names = [...topicConfigs.values()].filter((key) => isPublic(key) || topic.has(key.name))
  return names.map((key) => {
    const value = topicValue(topic, broker, key.name)
    const text = value === null ? null : canonical(value, key.type)
    const server = serverSynonym(key.name)
    const inherited = server === undefined ? [] : brokerLayerSynonyms(server, layers)
    return described(key.name, key, text, false, withOverride(topic, key, text, ConfigSource.TOPIC_CONFIG, inherited))
  })
}

/** Describes all configs of this broker (ConfigHelper.createBrokerConfigEntry). */
export function describeBroker(layers: BrokerLayers): readonly DescribedConfig[] {
  const all = mergeLayers(layers)
  const names = new Set([...brokerConfigs.values()].filter(isPublic).map((key) => key.name))
  for (const name of all.keys()) names.add(name)
  return [...names].map((name) => {
    const key = brokerKey(name)
    return described(name, key, currentText(key, brokerText(all, name)), isReadOnly(name), brokerLayerSynonyms(name, layers))
  })
}

/** Describes only the keys set in the dynamic cluster-wide default. */
export function describeDefaultBroker(dynamicDefault: ConfigLayer): readonly DescribedConfig[] {
  const layers = { dynamicBroker: noLayer, dynamicDefault, staticConfig: noLayer }
  return [...dynamicDefault].map(([name, value]) => {
    const synonyms = brokerLayerSynonyms(name, layers).filter((it) => it.source === ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG)
    return described(name, brokerKey(name), value, isReadOnly(name), synonyms)
  })
}

const replicationFactorKeys: ReadonlySet<string> = new Set([
  'default.replication.factor',
  'offsets.topic.replication.factor',
  'transaction.state.log.replication.factor',
  'share.coordinator.state.topic.replication.factor',
])
const minIsrKeys: ReadonlySet<string> = new Set([MIN_ISR, 'transaction.state.log.min.isr', 'share.coordinator.state.topic.min.isr'])

/**
 * The tables have the defaults for three replicas. This returns the entries with the defaults that apply to a topic, or to the next topic of
 * a cluster, because tools compare them with the replicas, or send them in CreateTopics.
 */
export function withReplicationDefaults(configs: readonly DescribedConfig[], replicationFactor: number): readonly DescribedConfig[] {
  return configs.map((config) => {
    if (!replicationFactorKeys.has(config.name) && !minIsrKeys.has(config.name)) return config
    const value = String(minIsrKeys.has(config.name) ? defaultMinIsr(replicationFactor) : replicationFactor)
    const synonyms = config.synonyms.map((it) => (it.source === ConfigSource.DEFAULT_CONFIG ? { ...it, value } : it))
    return { ...config, synonyms, value: config.configSource === ConfigSource.DEFAULT_CONFIG ? value : config.value }
  })
}

/** The broker key that supplies a group key's default, if there is one. */
function groupSynonym(name: string): string | undefined {
  const synonym = name === 'streams.assignor.name' ? 'group.streams.assignors' : `group.${name}`
  return brokerConfigs.has(synonym) ? synonym : undefined
}

/** A default that depends on the group's other keys. */
function derivedGroupDefault(group: ConfigLayer, name: string): string | null {
  return name === 'share.delivery.count.limit' && deadLetterTopicOf(group) !== null ? String(kafkaDeliveryCountLimit) : null
}

export function describeGroup(group: ConfigLayer, layers: BrokerLayers): readonly DescribedConfig[] {
  const broker = mergeLayers(layers)
  const isSet = (name: string): boolean => group.has(name) || broker.has(`group.${name}`)
  const keys = [...groupConfigs.values()].filter((key) => isPublic(key) || isSet(key.name))
  return keys.map((key) => {
    const server = groupSynonym(key.name)
    const fallback = server === undefined ? (key.default ?? null) : brokerText(broker, server)
    const text = currentText(key, group.get(key.name) ?? fallback ?? derivedGroupDefault(group, key.name))
    const inherited = server === undefined ? defaultSynonym(key.name, key) : brokerLayerSynonyms(server, layers)
    return described(key.name, key, text, false, withOverride(group, key, text, ConfigSource.GROUP_CONFIG, inherited))
  })
}

export function describeClientMetrics(subscription: ConfigLayer): readonly DescribedConfig[] {
  return [...clientMetricsConfigs.values()].map((key) => {
    const text = currentText(key, subscription.get(key.name) ?? key.default ?? null)
    return described(key.name, key, text, false, withOverride(subscription, key, text, ConfigSource.CLIENT_METRICS_CONFIG, []))
  })
}

function described(
  name: string,
  key: ConfigKey | undefined,
  text: string | null,
  readOnly: boolean,
  synonyms: readonly ConfigSynonym[],
): DescribedConfig {
  const sensitive = isHidden(key)
  return {
    name,
    value: sensitive ? null : text,
    readOnly,
    configSource: synonyms[0]?.source ?? ConfigSource.DEFAULT_CONFIG,
    isSensitive: sensitive,
    synonyms,
    configType: key === undefined ? unknownTypeId : typeIds[key.type],
    documentation: documentationOf(key),
  }
}

/** An unknown key may hold a plug-in's secret, so it is hidden too. */
function isHidden(key: ConfigKey | undefined): boolean {
  return key === undefined || isSensitive(key)
}

function withOverride(
  layer: ConfigLayer,
  key: ConfigKey,
  text: string | null,
  source: ConfigSource,
  inherited: readonly ConfigSynonym[],
): readonly ConfigSynonym[] {
  if (!layer.has(key.name)) return inherited
  return [{ name: key.name, value: isHidden(key) ? null : text, source }, ...inherited]
}

/** Formats a value as Kafka does. An unparsable value is returned unchanged. */
function currentText(key: ConfigKey | undefined, text: string | null): string | null {
  if (key === undefined || text === null || key.type === 'string') return text
  const parsed = parseValue(key, text)
  return 'value' in parsed ? canonical(parsed.value, key.type) : text
}

function isReadOnly(name: string): boolean {
  return (
    (brokerConfigs.get(name) ?? dynamicOnlyBrokerConfigs.get(name))?.mode === 'read-only' ||
    (!brokerConfigs.has(name) && !dynamicOnlyBrokerConfigs.has(name))
  )
}

/**
 * Lists each synonym in each layer that sets it, highest precedence first. As in ConfigHelper.configSynonyms, entries before the first one
 * called `name` are dropped, so the list is empty if only another synonym has a value.
 */
function brokerLayerSynonyms(name: string, layers: BrokerLayers): readonly ConfigSynonym[] {
  const names = brokerSynonyms(name)
  const all = [
    ...layerSynonyms(names, layers.dynamicBroker, ConfigSource.DYNAMIC_BROKER_CONFIG),
    ...layerSynonyms(names, layers.dynamicDefault, ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG),
    ...layerSynonyms(names, layers.staticConfig, ConfigSource.STATIC_BROKER_CONFIG),
    ...names.flatMap((it) => defaultSynonym(it, brokerConfigs.get(it))),
  ]
  const first = all.findIndex((it) => it.name === name)
  return first < 0 ? [] : all.slice(first)
}

function layerSynonyms(names: readonly string[], layer: ConfigLayer, source: ConfigSource): readonly ConfigSynonym[] {
  return names.flatMap((name) => {
    const value = layer.get(name)
    return value === undefined ? [] : [{ name, value: isHidden(brokerKey(name)) ? null : value, source }]
  })
}

function defaultSynonym(name: string, key: ConfigKey | undefined): readonly ConfigSynonym[] {
  const value = key?.default
  return value === undefined || value === null ? [] : [{ name, value: isHidden(key) ? null : value, source: ConfigSource.DEFAULT_CONFIG }]
}
