// The broker settings that delete or protect data. Each broker applies its own value, so a cluster is only as safe as its weakest broker.
import { brokerConfigs } from './broker-configs.ts'
import { brokerText, noLayer, topicText } from './layers.ts'
import type { ConfigLayer } from './primitives.ts'
import { topicSynonyms } from './topic-configs.ts'
import { keyOf } from './config-key.ts'
import { canonical, parseValue } from './values.ts'

/** Topic keys whose defaults come from the broker. */
const topicDefaults = [
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'local.retention.ms',
  'local.retention.bytes',
  'delete.retention.ms',
  'min.compaction.lag.ms',
  'max.compaction.lag.ms',
  'message.timestamp.type',
  'min.insync.replicas',
  'unclean.leader.election.enable',
  'flush.messages',
  'flush.ms',
]

const brokerKeys = [
  'log.cleaner.enable',
  'delete.topic.enable',
  'default.replication.factor',
  'offsets.retention.minutes',
  'offsets.topic.replication.factor',
  'transaction.state.log.replication.factor',
  'transaction.state.log.min.isr',
  'share.coordinator.state.topic.replication.factor',
  'share.coordinator.state.topic.min.isr',
  'producer.id.expiration.ms',
  'transactional.id.expiration.ms',
  'transaction.partition.verification.enable',
  'remote.log.storage.system.enable',
  'odradek.remote.storage.url',
  'odradek.remote.recovery.enable',
  'odradek.deleted.topic.retention.ms',
  'odradek.unclean.recovery.enable',
  'odradek.metadata.loss.check.enable',
]

export interface DataSetting {
  /** The broker keys that set it, highest precedence first. */
  readonly keys: readonly string[]
  /** Equal for two configurations in which the setting has the same effect, such as 1 hour and 3600000 ms. */
  effectIn(properties: ConfigLayer): string | null
}

export const dataSettings: readonly DataSetting[] = [
  ...topicDefaults.map((name): DataSetting => ({
    keys: (topicSynonyms.get(name) ?? []).map((it) => it.name),
    effectIn: (properties) => topicEffect(properties, name),
  })),
  ...brokerKeys.map((name): DataSetting => ({ keys: [name], effectIn: (properties) => brokerEffect(properties, name) })),
]

/** Clocks decide on deletions too. Brokers whose clocks are further apart than this are reported. */
export const clockToleranceMs = 30_000

export const dataSettingKeys: readonly string[] = dataSettings.flatMap((it) => it.keys)

/** The key that decides the setting, with its value: `log.retention.hours=168`. */
export function dataSettingText({ keys }: DataSetting, properties: ConfigLayer): string {
  const name = keys.find((it) => brokerText(properties, it) !== null)
  return name === undefined ? `no ${keys[0]}` : `${name}=${brokerText(properties, name)}`
}

function topicEffect(properties: ConfigLayer, name: string): string | null {
  const text = topicText(noLayer, properties, name)
  if (name === 'cleanup.policy') return [...new Set(text?.split(','))].sort().join()
  // Every negative limit means that there is none.
  return Number(text) < 0 ? '-1' : text
}

function brokerEffect(properties: ConfigLayer, name: string): string | null {
  const text = brokerText(properties, name)
  if (text === null || text === '') return null
  const key = keyOf(brokerConfigs, name)
  const parsed = parseValue(key, text)
  // A final slash does not change the location that a URL names.
  return 'value' in parsed ? canonical(parsed.value, key.type).replace(/\/+$/, '') : text
}
