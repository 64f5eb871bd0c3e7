import { topicConfigs } from '../../../config/topic-configs.ts'
import { topicText } from '../../../config/layers.ts'
import type { ConfigLayer } from '../../../config/primitives.ts'
import { linkOwnedKeys } from '../../../metadata/mirror-settings.ts'

export interface SourceSetting {
  readonly name: string
  readonly value: string | null
  readonly configSource: number
}

export interface SettingsPlan {
  readonly configs: { readonly name: string; readonly value: string }[]
  /** The settings in which the mirror differs from the source, each with the reason. */
  readonly skipped: readonly string[]
}

/** DescribeConfigsResponse.ConfigSource.TOPIC_CONFIG. */
const topicOverride = 1
/** Kafka before 4.0 allows smaller segments. */
const segmentBytesMin = 1024 * 1024
/** For a source that hides these settings. The brokers' defaults could delete records that the source keeps. */
const keepEverything = { 'cleanup.policy': 'delete', 'retention.bytes': '-1', 'retention.ms': '-1' }

/** `topic` and `broker` are the local settings. */
export function planSettings(source: readonly SourceSetting[], topic: ConfigLayer, broker: ConfigLayer): SettingsPlan {
  const copied = new Map<string, string>()
  const skipped: string[] = []
  for (const { name, value, configSource } of source) {
    if (value === null) continue
    if (linkOwnedKeys.includes(name)) copied.set(name, value)
    // Throttles name the source's brokers.
    else if (configSource !== topicOverride || name.endsWith('.throttled.replicas')) continue
    else if (!topicConfigs.has(name)) skipped.push(`${name} (not supported)`)
    else if (topicText(topic, broker, name)?.trim().toLowerCase() !== value.toLowerCase()) skipped.push(`${name} (set by each cluster)`)
  }
  if (Number(copied.get('segment.bytes')) < segmentBytesMin) {
    copied.set('segment.bytes', String(segmentBytesMin))
    skipped.push('segment.bytes (raised to 1 MiB)')
  }
  for (const [name, value] of Object.entries(keepEverything)) {
    if (copied.has(name)) continue
    copied.set(name, topic.get(name) ?? value)
    skipped.push(`${name} (hidden by the source)`)
  }
  return { configs: Array.from(copied, ([name, value]) => ({ name, value })), skipped }
}
