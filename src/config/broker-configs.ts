import { assert } from '../base/assert.ts'
import { atLeast, type ConfigKey, long } from './config-key.ts'
import { cleanerRows } from './tables/cleaner.ts'
import { deadLetterBrokerRows } from './tables/dead-letters.ts'
import { groupsRows } from './tables/groups.ts'
import { maintenanceKey, removedBrokersKey } from './tables/maintenance.ts'
import { networkRows } from './tables/network.ts'
import { nodeRows } from './tables/node.ts'
import { oauthRows } from './tables/oauth.ts'
import { objectStoreKeys } from './tables/object-store.ts'
import { schemaRegistryKeys } from './tables/schema-registry.ts'
import { odradekRows } from './tables/odradek.ts'
import { quorumRows } from './tables/quorum.ts'
import { quotasAndMetricsRows } from './tables/quotas-and-metrics.ts'
import { remoteStorageRows } from './tables/remote-storage.ts'
import { replicationRows } from './tables/replication.ts'
import { securityRows } from './tables/security.ts'
import { withDescription } from './tables/security-descriptions.ts'
import { serverSecurityRows } from './tables/server-security.ts'
import { shareGroupsRows } from './tables/share-groups.ts'
import { storageRows } from './tables/storage.ts'
import { transactionsRows } from './tables/transactions.ts'
import { replicaWaitKey, uncleanRecoveryKey } from './tables/unclean-recovery.ts'
import { zookeeperRows } from './tables/zookeeper.ts'
import { repairKeys, repairStateKey } from './tables/repair.ts'
import { demotionKey } from './tables/demotion.ts'
import { topicProtectionKey } from './tables/internal-topics.ts'
import { clusterNameKey } from './tables/cluster-name.ts'

/** Every key that `server.properties` accepts: those of KafkaConfig and the `odradek.` keys. */
export const brokerConfigs: ReadonlyMap<string, ConfigKey> = byName([
  ...nodeRows,
  ...networkRows,
  ...storageRows,
  ...cleanerRows,
  ...replicationRows,
  ...quorumRows,
  ...groupsRows,
  ...shareGroupsRows,
  ...deadLetterBrokerRows,
  ...transactionsRows,
  ...securityRows.map(withDescription),
  ...oauthRows.map(withDescription),
  ...serverSecurityRows,
  ...remoteStorageRows,
  ...quotasAndMetricsRows,
  ...zookeeperRows,
  ...odradekRows,
  uncleanRecoveryKey,
  replicaWaitKey,
  demotionKey,
  topicProtectionKey,
  clusterNameKey,
  ...Object.values(repairKeys),
  ...Object.values(objectStoreKeys),
  ...schemaRegistryKeys,
])

/** Broker keys that can only be set dynamically (QuotaConfig.brokerQuotaConfigs). */
export const dynamicOnlyBrokerConfigs: ReadonlyMap<string, ConfigKey> = byName([
  maintenanceKey,
  removedBrokersKey,
  repairStateKey,
  ...Object.entries({
    'leader.replication.throttled.rate':
      'Maximum total rate, in bytes per second, at which a broker sends throttled replicas to followers.',
    'follower.replication.throttled.rate': 'Maximum total rate, in bytes per second, at which a broker fetches throttled replicas.',
    'replica.alter.log.dirs.io.max.bytes.per.second': 'Maximum total rate, in bytes per second, of replica moves between log directories.',
  }).map(([name, does]) => long(name, '9223372036854775807', 'medium', { mode: 'cluster-wide', valid: atLeast(0), does })),
])

/** Indexes keys by name, in sorted order. */
export function byName(rows: readonly ConfigKey[]): ReadonlyMap<string, ConfigKey> {
  const sorted = [...rows].sort((a, b) => (a.name < b.name ? -1 : 1))
  const out = new Map(sorted.map((key) => [key.name, key]))
  assert(out.size === rows.length, 'duplicate configuration key')
  return out
}

/**
 * Splits a listener-prefixed key such as `listener.name.internal.ssl.keystore.location` into the listener and the base key. Returns
 * undefined if the key has no listener prefix.
 */
export function listenerOverride(name: string): { readonly listener: string; readonly name: string } | undefined {
  const match = /^listener\.name\.([^.]+)\.(.+)$/.exec(name)
  if (match === null) return undefined
  const [, listener = '', rest = ''] = match
  const plain = [...brokerConfigs.keys()].find((known) => rest === known || rest.endsWith(`.${known}`))
  return { listener, name: plain ?? rest }
}

/** Keys with these prefixes belong to plug-ins, so the broker cannot validate them. */
const pluginPrefixes = ['rsm.config.', 'rlmm.config.', 'config.providers.']

export function isPluginConfig(name: string): boolean {
  return pluginPrefixes.some((prefix) => name.startsWith(prefix))
}

const orders: readonly (readonly string[])[] = [
  ['log.roll.ms', 'log.roll.hours'],
  ['log.roll.jitter.ms', 'log.roll.jitter.hours'],
  ['log.retention.ms', 'log.retention.minutes', 'log.retention.hours'],
]

/** The synonyms of a broker key, highest precedence first (DynamicBrokerConfig.brokerConfigSynonyms). */
export function brokerSynonyms(name: string): readonly string[] {
  if (name === 'log.flush.interval.ms') return ['log.flush.interval.ms', 'log.flush.scheduler.interval.ms']
  const override = listenerOverride(name)
  if (override !== undefined) return [name, override.name]
  return orders.find((order) => order.includes(name)) ?? [name]
}
