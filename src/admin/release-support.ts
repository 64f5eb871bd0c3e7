// A release states the feature levels and configuration keys that it supports. A change of release compares them with those in use.
import { chunked } from '../base/grouped.ts'
import type { NodeId } from '../base/units.ts'
import { ResourceType } from '../config/alter.ts'
import { brokerConfigs, dynamicOnlyBrokerConfigs, listenerOverride } from '../config/broker-configs.ts'
import { groupConfigs, topicConfigs } from '../config/topic-configs.ts'
import { type FeatureRange, queueControlFeature, supportedFeatures } from '../metadata/supported-features.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { check } from '../network/client/admin-error.ts'
import { type ConfigResource, describeConfigs, ownSource, resourceLabel } from '../network/client/configs.ts'
import { apis } from '../protocol/apis.ts'
import { abbreviated } from './abbreviated.ts'
import { isUnavailable } from './brief-wait.ts'
import { liveBrokers } from './broker-settings.ts'
import { type Feature, listFeatures } from './features.ts'
import { describeTopics } from './topics.ts'

/** Other releases read this from `supportPath`, so fields may only be added. */
export interface Support {
  readonly features: readonly FeatureRange[]
  /** The level of `queueControlFeature`. Only release 0.8.0 reads it. */
  readonly queueControl: number
  /** Of brokers, topics and groups. */
  readonly keys: readonly string[]
}

interface UsedKey extends ConfigResource {
  readonly key: string
}

/** A description includes every default. Those of all topics from all brokers could exceed the guard's memory limit. */
const resourcesAtOnceMax = 500

/** Relative to the release's directory. The build writes it. */
export const supportPath = 'dist/app/support.json'

export const ownSupport: Support = {
  features: supportedFeatures,
  queueControl: queueControlFeature.maxSupportedVersion,
  keys: [brokerConfigs, dynamicOnlyBrokerConfigs, topicConfigs, groupConfigs].flatMap((it) => [...it.keys()]),
}

/**
 * Each entry names something that the cluster uses and the target release lacks, with the remedy. `leavingKeys` are cluster-wide settings
 * that the caller removes in the same change. @throws AdminError
 */
export async function releaseObstacles(client: AdminClient, target: Support, leavingKeys: readonly string[] = []): Promise<string[]> {
  const accepted = new Set(target.keys)
  const used = (await usedKeys(client)).filter((it) => it.name !== '' || !leavingKeys.includes(it.key))
  const lacking = used.filter(({ key }) => !accepted.has(listenerOverride(key)?.name ?? key))
  return [
    ...levelObstacles(await listFeatures(client), target),
    ...[...Map.groupBy(lacking, (it) => it.key)].map(([key, uses]) => keyObstacle(key, uses)).sort(),
  ]
}

function levelObstacles(features: readonly Feature[], target: Support): string[] {
  return features.flatMap(({ name, level }) => {
    const { min = 0, max = 0 } = target.features.find((it) => it.name === name) ?? {}
    if (min <= level && level <= max) return []
    const command = level > max ? `downgrade --feature ${name}=${max}` : `upgrade --feature ${name}=${min}`
    return `${name} is at level ${level}, but the target release supports ${min} to ${max}. Run "odradek cluster feature ${command}".`
  })
}

/** Asks every live broker, because one that runs an earlier release hides the keys that it does not know. */
async function usedKeys(client: AdminClient): Promise<UsedKey[]> {
  const { errorCode, configResources } = await client.toAny(apis.listConfigResources, { resourceTypes: [ResourceType.GROUP] })
  check(errorCode, 'list the groups that have settings')
  const shared = [
    { type: 'broker', name: '' } as const,
    ...configResources.map((it) => ({ type: 'group', name: it.resourceName }) as const),
    ...(await describeTopics(client, null)).map((it) => ({ type: 'topic', name: it.name }) as const),
  ]
  const ask = async (via: NodeId): Promise<UsedKey[]> => {
    const options = { via, ignoreMissing: true }
    const used: UsedKey[] = []
    for (const batch of chunked([...shared, { type: 'broker', name: String(via) } as const], resourcesAtOnceMax))
      for (const { type, name, configs } of await describeConfigs(client, batch, options)) {
        // A stored key that the broker does not know counts as sensitive. It has no effect now, so no release can lack it.
        const own = configs.filter((it) => it.source === ownSource({ type, name }) && !it.isSensitive)
        used.push(...own.map((it) => ({ type, name, key: it.name })))
      }
    return used
  }
  const outcomes = await Promise.allSettled((await liveBrokers(client)).map(ask))
  const responses = outcomes.flatMap((it) => (it.status === 'fulfilled' ? [it.value] : []))
  // A crashing broker must not prevent the return to a release that works.
  for (const it of outcomes) if (it.status === 'rejected' && (responses.length === 0 || !isUnavailable(it.reason))) throw it.reason
  return responses.flat()
}

function keyObstacle(key: string, uses: readonly UsedKey[]): string {
  const list = (textOf: (use: UsedKey) => string): string => abbreviated([...new Set(uses.map(textOf))].sort())
  const deletions = list(({ type, name }) => `"odradek config delete ${name === '' ? '--cluster' : `--${type} NAME`} ${key}"`)
  return `The target release lacks ${key}, which is set for ${list(resourceLabel)}. Run ${deletions}.`
}
