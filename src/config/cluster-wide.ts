// The settings of a properties file that a cluster-wide dynamic default can replace, so that a change needs no restart.
import { brokerConfigs } from './broker-configs.ts'
import { type ConfigKey, isSensitive } from './config-key.ts'
import { brokerText, noLayer, topicText } from './layers.ts'
import type { ConfigLayer } from './primitives.ts'
import { topicSynonyms } from './topic-configs.ts'
import { canonical, parseValue } from './values.ts'

/**
 * Providers are loaded only at the start, and one dynamic change can at most double a thread pool. A wrong connection limit would lock the
 * administrator out of all brokers at once, where a roll stops at the first.
 */
const rolledKeys = /^config\.providers$|^max\.connection|\b(?:threads?|fetchers)\b/
/** A synonym that also sets the period of a task. */
const schedulerKey = 'log.flush.scheduler.interval.ms'

export interface ClusterWideSetting {
  /** The key in the metadata log. */
  readonly name: string
  /** The keys of a file that it replaces, such as log.retention.hours. */
  readonly keys: readonly string[]
  /** The value of `name` with the effect of these properties. Null if only a host can resolve it. */
  readonly valueIn: (properties: ConfigLayer) => string | null
}

export const clusterWideSettings: readonly ClusterWideSetting[] = [...brokerConfigs.values()]
  .filter((it) => it.mode === 'cluster-wide' && !isSensitive(it) && !rolledKeys.test(it.name))
  .map(settingOf)

function settingOf(key: ConfigKey): ClusterWideSetting {
  const [topicKey, synonyms] = [...topicSynonyms].find(([, it]) => it[0]?.name === key.name) ?? [null, [key]]
  const valueIn = (properties: ConfigLayer): string | null => {
    if (synonyms.some((it) => properties.get(it.name)?.includes('${'))) return null
    if (topicKey !== null) return topicText(noLayer, properties, topicKey)
    const parsed = parseValue(key, brokerText(properties, key.name) ?? '')
    return 'value' in parsed ? canonical(parsed.value, key.type) : null
  }
  return { name: key.name, keys: synonyms.map((it) => it.name).filter((it) => it !== schedulerKey), valueIn }
}
