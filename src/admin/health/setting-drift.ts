// Finds the settings that delete or protect data, and on which brokers disagree. It also compares their cluster names.
import type { NodeId } from '../../base/units.ts'
import { dataSettingKeys, dataSettings, dataSettingText } from '../../config/data-settings.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { type ConfigEntry, describeConfigs } from '../../network/client/configs.ts'
import { briefWait } from '../brief-wait.ts'
import { brokersText } from '../incidents/wording.ts'
import { clusterNameIn, clusterNameKey } from '../../config/tables/cluster-name.ts'

/** The entries that each broker describes. */
export type BrokerConfigs = ReadonlyMap<NodeId, readonly Pick<ConfigEntry, 'name' | 'value'>[]>

export interface SettingDrift {
  readonly message: string
  /** The brokers that differ from the most common value, or all if no value is the most common. */
  readonly nodes: readonly NodeId[]
}

const nameSetting = { keys: [clusterNameKey.name], effectIn: clusterNameIn }

export const driftRemedy = 'Give all brokers the same value, with odradek deploy or odradek config set.'

/** Omits a broker that does not respond or that refuses, as it does for a user without DESCRIBE_CONFIGS on the cluster. */
export async function readDataSettings(client: AdminClient, brokers: readonly NodeId[]): Promise<BrokerConfigs> {
  const options = { keys: [...dataSettingKeys, ...nameSetting.keys], retry: false, ...briefWait(client) }
  const read = async (id: NodeId) => {
    try {
      return (await describeConfigs(client, [{ type: 'broker', name: String(id) }], options)).map((it) => [id, it.configs] as const)
    } catch (error) {
      if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
      return []
    }
  }
  return new Map((await Promise.all(brokers.map(read))).flat())
}

export function settingDrift(configs: BrokerConfigs): SettingDrift[] {
  const brokers = [...configs].sort(([a], [b]) => a - b).map(([id, entries]) => ({ id, entries, layer: layerOf(entries) }))
  return [...dataSettings, nameSetting].flatMap((setting) => {
    // Kafka lacks some of the keys.
    const compared = brokers.filter(({ entries }) => entries.some((it) => setting.keys.includes(it.name)))
    const groups = [...Map.groupBy(compared, (it) => setting.effectIn(it.layer)).values()].sort((a, b) => b.length - a.length)
    if (groups.length < 2) return []
    const values = [...Map.groupBy(groups.flat(), (it) => dataSettingText(setting, it.layer))].map(
      ([text, own]) => `${text} on ${brokersText(own.map((it) => it.id))}`,
    )
    const outliers = groups[0]?.length === groups[1]?.length ? compared : groups.slice(1).flat()
    const subject = setting === nameSetting ? "the cluster's name" : 'a setting that deletes or protects data'
    const message = `Brokers disagree on ${subject}: ${values.join('; ')}.`
    return { message, nodes: outliers.map((it) => it.id) }
  })
}

function layerOf(entries: readonly Pick<ConfigEntry, 'name' | 'value'>[]): ConfigLayer {
  return new Map(entries.flatMap(({ name, value }) => (value === null ? [] : [[name, value] as const])))
}
