// The properties of brokers with their documentation, and the values that a change replaces.
import type { NodeId } from '../base/units.ts'
import { boundAtStart, perListenerOnly } from '../config/alter.ts'
import { brokerSynonyms } from '../config/broker-configs.ts'
import { clusterWideSettings } from '../config/cluster-wide.ts'
import { isSensitive, type UpdateMode } from '../config/config-key.ts'
import { documentationOf } from '../config/effective.ts'
import { brokerKey } from '../config/layers.ts'
import type { ConfigLayer } from '../config/primitives.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { alterConfigs, type ConfigEntry, describeConfigs, type ResourceChanges, type ResourceConfigs } from '../network/client/configs.ts'
import { briefWait, isUnavailable } from './brief-wait.ts'
import type { ConfigDifference } from './topic-impact.ts'

export interface BrokerSetting extends Omit<ConfigEntry, 'isReadOnly'> {
  readonly updateMode: UpdateMode
  readonly documentation: string
}

export interface ClusterDefaults {
  /** The cluster-wide dynamic values. */
  readonly values: ConfigLayer
  /** The keys that every responding broker can change while it runs. Kafka has fewer. */
  readonly changeableKeys: ReadonlySet<string>
  /** The dynamic values that are not among `clusterWideSettings`, with the keys of a file that each overrides. */
  readonly overrides: readonly { id: NodeId; name: string; value: string | null; keys: readonly string[]; isClusterWide: boolean }[]
}

export async function liveBrokers(client: AdminClient): Promise<NodeId[]> {
  return (await client.metadata([])).brokers.map((it) => it.nodeId).sort((a, b) => a - b)
}

/** Omits a broker that has just died, and is still listed. */
async function describeLiveBrokers(client: AdminClient, includeSynonyms = false): Promise<ResourceConfigs[]> {
  const describe = (id: NodeId) =>
    describeConfigs(client, [{ type: 'broker', name: String(id) }], { ...briefWait(client), includeSynonyms }).catch((error: unknown) => {
      if (!isUnavailable(error)) throw error
      return []
    })
  return (await Promise.all((await liveBrokers(client)).map(describe))).flat()
}

export async function readClusterDefaults(client: AdminClient): Promise<ClusterDefaults & { readonly responding: readonly NodeId[] }> {
  const defaults = (await describeConfigs(client, [{ type: 'broker', name: '' }])).flatMap((it) => it.configs)
  const brokers = await describeLiveBrokers(client)
  const names = clusterWideSettings.map((it) => it.name)
  const overrides = brokers.flatMap((broker) =>
    broker.configs.flatMap(({ name, value, source }) => {
      const isClusterWide = source === 'DYNAMIC_DEFAULT_BROKER_CONFIG'
      const isOverride = isClusterWide
        ? !names.includes(name) && defaults.some((it) => it.name === name)
        : source === 'DYNAMIC_BROKER_CONFIG'
      return isOverride ? { id: Number(broker.name), name, value, keys: brokerSynonyms(name), isClusterWide } : []
    }),
  )
  return {
    values: new Map(defaults.flatMap(({ name, value }) => (value === null ? [] : [[name, value] as const]))),
    changeableKeys: new Set(
      names.filter((name) => brokers.every(({ configs }) => configs.some((it) => it.name === name && !it.isReadOnly))),
    ),
    overrides,
    responding: brokers.map((it) => Number(it.name)),
  }
}

/** The keys that a live broker has read from its configuration file, also under a synonym. */
export async function staticKeys(client: AdminClient): Promise<Set<string>> {
  const entries = (await describeLiveBrokers(client, true)).flatMap((it) => it.configs)
  return new Set(entries.filter(({ synonyms }) => synonyms?.some((it) => it.source === 'STATIC_BROKER_CONFIG')).map((it) => it.name))
}

export async function describeBrokerSettings(client: AdminClient, broker: NodeId): Promise<BrokerSetting[]> {
  const described = await describeConfigs(client, [{ type: 'broker', name: String(broker) }])
  return described
    .flatMap((it) => it.configs)
    .map(({ isReadOnly, ...entry }) => {
      const key = brokerKey(entry.name)
      const updateMode =
        key === undefined || isReadOnly || boundAtStart.has(entry.name) || perListenerOnly.has(entry.name) ? 'read-only' : key.mode
      return { ...entry, updateMode, documentation: withoutMarkdown(documentationOf(key)) }
    })
}

function withoutMarkdown(text: string): string {
  return text.replace(/\[([^\]]+)\]\([^)]+\)/g, '$1').replaceAll('`', '')
}

/** As in DescribeConfigs, an unknown key counts as a secret. */
export function mayBeSecret(name: string): boolean {
  const key = brokerKey(name)
  return key === undefined || isSensitive(key)
}

/** Validates a change to one broker or to the cluster defaults, and returns the values that it replaces on the live brokers. */
export async function describeBrokerChanges(client: AdminClient, resource: ResourceChanges): Promise<ConfigDifference[]> {
  await alterConfigs(client, [resource], { validateOnly: true })
  const isClusterWide = resource.name === ''
  const brokers = await (isClusterWide ? describeLiveBrokers(client) : describeConfigs(client, [resource]))
  return resource.changes.map(({ name, value: newValue = null }) => {
    const entries = brokers.flatMap((broker) => broker.configs.filter((it) => it.name === name))
    const replaced = entries.find((it) => it.source !== 'DYNAMIC_BROKER_CONFIG') ?? entries[0]
    return { name, oldValue: replaced?.value ?? null, newValue }
  })
}
