import { deadLetterKeys } from '../../../config/dead-letter-configs.ts'
import { topicConfigs } from '../../../config/topic-configs.ts'
import { topicText } from '../../../config/layers.ts'
import type { ConfigLayer } from '../../../config/primitives.ts'
import { linkOwnedKeys } from '../../../metadata/mirror-settings.ts'
import { timersKey } from '../../../protocol/queues/job-timers.ts'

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

/** Has no effect on a mirror topic until its switch. */
export const finishedRetentionKey = 'odradek.share.finished.retention.ms'
const queueTopicKeys: readonly string[] = [finishedRetentionKey, 'odradek.share.delivery.delay.ms']
/** These mark a dead-letter topic and a timer topic. */
const queuePartKeys: readonly string[] = [deadLetterKeys.topicEnable, timersKey]

export function overridesOf(source: readonly SourceSetting[]): ConfigLayer {
  return new Map(source.filter((it) => it.configSource === topicOverride).map((it) => [it.name, it.value ?? '']))
}

/** `topic` and `broker` are the local settings. */
export function planSettings(
  source: readonly SourceSetting[],
  topic: ConfigLayer,
  broker: ConfigLayer,
  { isQueue = false } = {},
): SettingsPlan {
  const copied = new Map<string, string>()
  const skipped: string[] = []
  const overrides = overridesOf(source)
  for (const name of isQueue ? queueTopicKeys : []) {
    // A link cannot delete a setting, so the default replaces one that the source has deleted.
    const value = overrides.get(name) ?? (topic.has(name) ? topicText(new Map(), new Map(), name) : null)
    if (typeof value === 'string') copied.set(name, value)
  }
  for (const { name, value, configSource } of source) {
    if (value === null || copied.has(name)) continue
    if (linkOwnedKeys.includes(name) || (queuePartKeys.includes(name) && overrides.has(name))) copied.set(name, value)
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
