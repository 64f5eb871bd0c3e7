import { brokerConfigs, brokerSynonyms, dynamicOnlyBrokerConfigs, listenerOverride } from './broker-configs.ts'
import { type ConfigKey, keyOf } from './config-key.ts'
import { MIN_ISR, withoutDefaultMinIsr } from './default-min-isr.ts'
import type { ConfigLayer } from './primitives.ts'
import { fromSynonym, topicConfigs, topicSynonyms } from './topic-configs.ts'
import { asNumber, canonical, type ConfigValue, parseValue } from './values.ts'

/** The sources of a broker's configuration, highest precedence first. */
export interface BrokerLayers {
  /** The dynamic per-broker config (resource BROKER with this broker's id). */
  readonly dynamicBroker: ConfigLayer
  /** The dynamic cluster-wide default (resource BROKER with an empty name). */
  readonly dynamicDefault: ConfigLayer
  /** `server.properties`. */
  readonly staticConfig: ConfigLayer
}

export const noLayer: ConfigLayer = new Map()

/** The definition of a broker key, including listener-prefixed and dynamic-only keys. */
export function brokerKey(name: string): ConfigKey | undefined {
  const key = brokerConfigs.get(name) ?? dynamicOnlyBrokerConfigs.get(name)
  if (key !== undefined) return key
  const override = listenerOverride(name)
  return override === undefined ? undefined : brokerConfigs.get(override.name)
}

/** The layers without the default that the controller has stored, and without the value in a file that it overrides. */
export function chosenLayers({ dynamicBroker, dynamicDefault, staticConfig }: BrokerLayers): BrokerLayers {
  return {
    dynamicBroker,
    dynamicDefault: withoutDefaultMinIsr(dynamicDefault, dynamicDefault),
    staticConfig: withoutDefaultMinIsr(staticConfig, dynamicDefault),
  }
}

/**
 * Merges the three layers. A dynamic value removes its synonyms from lower layers, so that none of them can shadow it
 * (DynamicBrokerConfig.overrideProps).
 */
export function mergeLayers(stored: BrokerLayers): ConfigLayer {
  const layers = chosenLayers(stored)
  const out = new Map(layers.staticConfig)
  for (const layer of [layers.dynamicDefault, layers.dynamicBroker]) {
    // A value for one listener does not replace the general value.
    const general = [...layer.keys()].filter((name) => listenerOverride(name) === undefined)
    for (const synonym of general.flatMap(brokerSynonyms)) out.delete(synonym)
    for (const [name, value] of layer) out.set(name, value)
  }
  return out
}

/** The effective value of a broker key, ignoring synonyms. Null if it is not set and has no default. */
export function brokerText(layer: ConfigLayer, name: string): string | null {
  return layer.get(name) ?? brokerConfigs.get(name)?.default ?? null
}

/** The effective value of a topic key: the topic's override, else the broker's synonym, else the default. */
export function topicText(topic: ConfigLayer, broker: ConfigLayer, name: string): string | null {
  const own = topic.get(name)
  if (own !== undefined) return own
  const key = keyOf(topicConfigs, name)
  for (const synonym of topicSynonyms.get(name) ?? []) {
    const value = canonicalOrDefault(brokerText(broker, synonym.name), keyOf(brokerConfigs, synonym.name))
    if (value !== null) return fromSynonym(synonym, value)
  }
  return key.default ?? null
}

function canonicalOrDefault(text: string | null, key: ConfigKey): string | null {
  if (text === null) return null
  const parsed = parseValue(key, text)
  return 'value' in parsed ? canonical(parsed.value, key.type) : (key.default ?? null)
}

/** The parsed value of a topic key. An unparsable stored value falls back to the default, because it must not stop the broker. */
export function topicValue(topic: ConfigLayer, broker: ConfigLayer, name: string): ConfigValue | null {
  const key = keyOf(topicConfigs, name)
  const text = topicText(topic, broker, name)
  if (text === null) return null
  const parsed = parseValue(key, text)
  if ('value' in parsed) return parsed.value
  if (topic.has(name)) return topicValue(noLayer, broker, name)
  const fallback = key.default ?? null
  const last = fallback === null ? null : parseValue(key, fallback)
  return last !== null && 'value' in last ? last.value : null
}

/** A topic's `min.insync.replicas`. Null if no layer sets it, so that `defaultMinIsr` applies. */
export function chosenMinIsr(topic: ConfigLayer, broker: ConfigLayer): number | null {
  const value = topic.has(MIN_ISR) || broker.has(MIN_ISR) ? topicValue(topic, broker, MIN_ISR) : null
  return value === null ? null : asNumber(value)
}
