import type { NodeId } from '../../base/units.ts'
import { ResourceType } from '../../config/alter.ts'
import { ConfigSource } from '../../config/effective.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AdminClient, Endpoint } from '../../network/client/admin-client.ts'
import { check, onlyResult } from '../../network/client/admin-error.ts'

/** A null value is hidden. Kafka hides passwords, and every key that it does not define itself, such as `super.users`. */
export type Settings = ReadonlyMap<string, string | null>

export interface NodeSettings {
  /** `server.properties`, including the values that a dynamic configuration overrides. */
  readonly file: Settings
  readonly dynamicDefault: Settings
  readonly dynamicBroker: Settings
  /** The node's own defaults, for the keys that nothing sets. */
  readonly defaults: Settings
}

export interface ResourceSettings {
  /** The values that are set on the topic or group itself. */
  readonly overrides: Settings
  readonly effective: Settings
}

/** Bounds the size of one response. */
const resourcesPerRequestMax = 200

/** Works for brokers and controllers. One attempt, so that a dead node costs little time. */
export async function describeNodeSettings(client: AdminClient, id: NodeId, endpoint: Endpoint): Promise<NodeSettings> {
  const action = `describe the configuration of node ${id}`
  const resources = [{ resourceType: ResourceType.BROKER, resourceName: String(id), configurationKeys: null }]
  const { results } = await client.toEndpoint(endpoint, apis.describeConfigs, { resources, includeSynonyms: true }, { retry: false })
  const { errorCode, errorMessage, configs } = onlyResult(results, action)
  check(errorCode, action, errorMessage)
  const layer = (source: number): Settings =>
    new Map(
      configs.flatMap(({ name, value, configSource, synonyms }) => {
        const own = synonyms.find((it) => it.name === name && it.source === source)
        if (own !== undefined) return [[name, own.value] as const]
        return configSource === source ? [[name, value] as const] : []
      }),
    )
  return {
    file: layer(ConfigSource.STATIC_BROKER_CONFIG),
    dynamicDefault: layer(ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG),
    dynamicBroker: layer(ConfigSource.DYNAMIC_BROKER_CONFIG),
    defaults: new Map(configs.filter((it) => it.configSource === ConfigSource.DEFAULT_CONFIG).map((it) => [it.name, it.value])),
  }
}

/** By name. Null stands for a resource that the broker refused to describe. A topic that no longer exists is omitted. */
export async function describeResourceSettings(
  client: AdminClient,
  resourceType: typeof ResourceType.TOPIC | typeof ResourceType.GROUP,
  names: readonly string[],
): Promise<Map<string, ResourceSettings | null>> {
  const ownSource = resourceType === ResourceType.TOPIC ? ConfigSource.TOPIC_CONFIG : ConfigSource.GROUP_CONFIG
  const described = new Map<string, ResourceSettings | null>()
  for (let at = 0; at < names.length; at += resourcesPerRequestMax) {
    const resources = names
      .slice(at, at + resourcesPerRequestMax)
      .map((it) => ({ resourceType, resourceName: it, configurationKeys: null }))
    for (const { resourceName, errorCode, configs } of (await client.toAny(apis.describeConfigs, { resources })).results) {
      if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue
      const valuesOf = (entries: typeof configs): Settings => new Map(entries.map((it) => [it.name, it.value]))
      const settings = { overrides: valuesOf(configs.filter((it) => it.configSource === ownSource)), effective: valuesOf(configs) }
      described.set(resourceName, errorCode === ErrorCode.NONE ? settings : null)
    }
  }
  return described
}
