// A release states the feature levels and configuration keys that it supports. A change of release compares them with those in use.
import { chunked, grouped } from '../base/grouped.ts'
import type { NodeId } from '../base/units.ts'
import { ResourceType } from '../config/alter.ts'
import { signOnKeys } from '../config/tables/sign-on.ts'
import { brokerConfigs, dynamicOnlyBrokerConfigs, listenerOverride } from '../config/broker-configs.ts'
import { rateLimitKey } from '../config/queue-rate-limit.ts'
import { removedBrokersKey } from '../config/tables/maintenance.ts'
import { groupConfigs, topicConfigs } from '../config/topic-configs.ts'
import { type FeatureRange, queueControlFeature, supportedFeatures } from '../metadata/supported-features.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { check, hasCode } from '../network/client/admin-error.ts'
import { type ConfigResource, describeConfigs, ownSource, resourceLabel } from '../network/client/configs.ts'
import { apis } from '../protocol/apis.ts'
import { pausedKey, timersKey, timersPendingKey } from '../protocol/queues/job-timers.ts'
import { formerNamesKey } from '../protocol/queues/layout.ts'
import { abbreviated } from './abbreviated.ts'
import { isUnavailable } from './brief-wait.ts'
import { liveBrokers } from './broker-settings.ts'
import { type Feature, listFeatures } from './features.ts'
import { brokersKeepHandled, deadRanges } from './queues/dead-jobs.ts'
import { findQueues } from './queues/queue.ts'
import { describeTopics } from './topics.ts'
import { retryNowKey } from '../protocol/queues/retry-now.ts'
import { clusterNameKey } from '../config/tables/cluster-name.ts'

/** Other releases read this from `supportPath`, so fields may only be added. */
export interface Support {
  readonly features: readonly FeatureRange[]
  /** The level of `queueControlFeature`. */
  readonly queueControl: number
  /** Of brokers, topics and groups. */
  readonly keys: readonly string[]
}

interface UsedKey extends ConfigResource {
  readonly key: string
}

export interface Usage {
  readonly features: readonly Feature[]
  /** The dynamic settings. */
  readonly keys: readonly UsedKey[]
  /** The queues whose dead-letter topic still has discarded or retried jobs behind a dead one. */
  readonly handledLetters: readonly string[]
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

const keysAfter060 = [
  clusterNameKey.name,
  'odradek.durability.default',
  'odradek.http.public.hosts',
  'odradek.internal.topic.protection.enable',
  'odradek.queue.timers.enable',
  'odradek.transaction.abort.forgotten.enable',
  'odradek.unclean.recovery.wait.ms',
  'odradek.background.time.percent',
  formerNamesKey,
  timersPendingKey,
  rateLimitKey,
  retryNowKey,
  ...Object.values(signOnKeys).map((it) => it.name),
]
export const keysAfter050 = [...keysAfter060, 'odradek.log.journal.bytes', removedBrokersKey.name, timersKey, pausedKey]

/**
 * The releases that have an archive, but no `supportPath`. A test compares the entries with their builds. A later release needs no entry:
 * `deploy` reads its `supportPath`, and its own guard checks a return to it.
 */
export const releasedSupport = {
  '0.5.0': { features: supportedFeatures, queueControl: 0, keys: ownSupport.keys.filter((it) => !keysAfter050.includes(it)) },
  '0.6.0': { features: supportedFeatures, queueControl: 1, keys: ownSupport.keys.filter((it) => !keysAfter060.includes(it)) },
} as const satisfies Record<string, Support>

/** `keys` limits the configuration keys, for a caller that polls. @throws AdminError */
export async function readUsage(client: AdminClient, keys?: readonly string[]): Promise<Usage> {
  return { features: await listFeatures(client), keys: await usedKeys(client, keys), handledLetters: await withHandledLetters(client) }
}

/** `leavingKeys` are cluster-wide settings that the caller removes in the same change. @throws AdminError */
export async function releaseObstacles(client: AdminClient, target: Support, leavingKeys: readonly string[] = []): Promise<string[]> {
  const keys = (await usedKeys(client)).filter((it) => it.name !== '' || !leavingKeys.includes(it.key))
  // Only this part needs partition leaders, which an upgrade must not depend on.
  const handledLetters = target.queueControl < 2 ? await withHandledLetters(client) : []
  return obstaclesOf({ features: await listFeatures(client), keys, handledLetters }, target)
}

/** Each entry names something that the cluster uses and the target release lacks, with the remedy. */
export function obstaclesOf({ features, keys, handledLetters }: Usage, target: Support): string[] {
  // A release that ignores the list of removed brokers keeps it for the next upgrade, so deleting the list would only do harm.
  const accepted = new Set([...target.keys, removedBrokersKey.name])
  const lacking = keys.filter(({ key }) => !accepted.has(listenerOverride(key)?.name ?? key))
  const letters =
    `The target release would show the discarded and retried jobs of ${abbreviated(handledLetters)} as dead, and a retry would run them. ` +
    'Run "odradek queue discard NAME --compact".'
  return [
    ...levelObstacles(features, target),
    ...[...grouped(lacking, (it) => it.key)].map(([key, uses]) => keyObstacle(key, uses, target)).sort(),
    ...(target.queueControl < 2 && handledLetters.length > 0 ? [letters] : []),
  ]
}

/** The preparations that depend on the applications, so that the cluster cannot show whether they are done. @throws AdminError */
export async function releaseWarnings(client: AdminClient, target: Support): Promise<string[]> {
  const queues = target.queueControl < 2 ? (await findQueues(client)).map((it) => it.name) : []
  if (queues[0] === undefined || !(await brokersKeepHandled(client, queues[0]))) return []
  const names = abbreviated(queues)
  const rights = `In the target release, rights on a queue do not cover its parts. If you use ACLs, grant the explicit rights for ${names}.`
  const movers = `Brokers of the target release move no delayed jobs. Keep a Node worker or "odradek queue timers" running for ${names}.`
  return target.queueControl === 0 ? [rights] : [movers, rights]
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
async function usedKeys(client: AdminClient, keys?: readonly string[]): Promise<UsedKey[]> {
  const { errorCode, configResources } = await client.toAny(apis.listConfigResources, { resourceTypes: [ResourceType.GROUP] })
  check(errorCode, 'list the groups that have settings')
  const shared = [
    { type: 'broker', name: '' } as const,
    ...configResources.map((it) => ({ type: 'group', name: it.resourceName }) as const),
    ...(await describeTopics(client, null)).map((it) => ({ type: 'topic', name: it.name }) as const),
  ]
  const ask = async (via: NodeId): Promise<UsedKey[]> => {
    const options = { via, ignoreMissing: true, ...(keys && { keys }) }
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

function keyObstacle(key: string, uses: readonly UsedKey[], target: Support): string {
  const list = (textOf: (use: UsedKey) => string): string => abbreviated([...new Set(uses.map(textOf))].sort())
  const names = list((it) => it.name)
  const deletions = list(({ type, name }) => `"odradek config delete ${name === '' ? '--cluster' : `--${type} NAME`} ${key}"`)
  if (key === pausedKey)
    return `The target release ignores a pause, and would run the jobs of ${names}. When they may run, use "odradek queue resume NAME" or ${deletions}.`
  if (key === timersKey)
    return `The target release never runs the delayed jobs in ${names}. When "odradek queue list" shows none, run "odradek topic delete NAME".`
  if (key === formerNamesKey)
    return `The target release cannot list the restored dead jobs of ${names}. Retry or discard them, and run ${deletions}.`
  if (key === rateLimitKey)
    return `The target release ignores the rate limit of ${names}. Give the workers their own rateLimit, and run ${deletions}.`
  if (key === timersPendingKey) {
    const remedy = target.keys.includes(timersKey) ? '"odradek queue create NAME --job-delays"' : deletions
    return `The target release cannot create the timer topic of ${names} on first use. Run ${remedy}.`
  }
  return `The target release lacks ${key}, which is set for ${list(resourceLabel)}. Run ${deletions}.`
}

async function withHandledLetters(client: AdminClient): Promise<string[]> {
  const names: string[] = []
  for (const queue of await findQueues(client)) {
    try {
      if ((await deadRanges(client, queue)).some((it) => it.handled.length > 0)) names.push(queue.name)
    } catch (error) {
      if (!hasCode(error, 'UNKNOWN_TOPIC_OR_PARTITION')) throw error
    }
  }
  return names
}
