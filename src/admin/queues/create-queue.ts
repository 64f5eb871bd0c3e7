// Creates a queue: reads its parts, lets the cluster validate the missing ones, and makes the changes that `creation-plan.ts` decides on.
import { unreachable } from '../../base/assert.ts'
import { quoted } from '../../base/log-text.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import { deadLetterKeys } from '../../config/dead-letter-configs.ts'
import { noLayer } from '../../config/layers.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import { rateLimitKey } from '../../config/queue-rate-limit.ts'
import { kafkaDeliveryCountLimit } from '../../config/share-partition-configs.ts'
import { SHARE_VERSION } from '../../metadata/supported-features.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, hasCode } from '../../network/client/admin-error.ts'
import { alterConfigs, describeConfigs, type ResourceChanges } from '../../network/client/configs.ts'
import { apis } from '../../protocol/apis.ts'
import { SHARE_STATE_TOPIC } from '../../protocol/internal-topics.ts'
import { moverGroupOf, timersKey, timerTopicOf } from '../../protocol/queues/job-timers.ts'
import { deadLetterConfigs } from '../../protocol/queues/part-configs.ts'
import { isValidTopicName, topicNameLengthMax } from '../../protocol/topic-names.ts'
import { briefWait } from '../brief-wait.ts'
import { liveBrokers } from '../broker-settings.ts'
import { counted } from '../counted.ts'
import { type Feature, listFeatures } from '../features.ts'
import { findGroup } from '../groups/describe-group.ts'
import { changeConfigs } from '../propagation.ts'
import { targetReplicationFactor } from '../rebalance/reassignments.ts'
import { createTopic, type NewTopic } from '../topic-changes.ts'
import { describeTopic } from '../topics.ts'
import {
  type CreationFacts,
  type FoundSettings,
  type FoundTopic,
  isQueueGroup,
  lacksTimers,
  needsAdoption,
  type PartChange,
  planCreation,
  type TimerOutcome,
} from './creation-plan.ts'
import { attemptsDefault, chosenConfig, newDeadLetterTopicName, type Setting, settingsOf } from './new-settings.ts'
import { findTopic, type NewQueue, type Queue, queueKeys, Settings } from './queue.ts'
import { checkTimerSupport, inheritedJobsWarning, lookUpTimerTopic, newTimerTopic, transactionReplicasKey } from './timer-topic.ts'
import { findTopicUse } from './topic-use.ts'

export interface CreatedQueue extends Queue {
  /** Null if single jobs cannot be delayed. The topic may appear only on first use. */
  readonly timerTopic: string | null
  /** False if all parts existed. */
  readonly created: boolean
  /** Present if the queue adopts an existing topic, or may inherit the delayed jobs of an earlier queue. */
  readonly warning?: string
  /** The settings that the cluster does not support, each with the consequence. */
  readonly missing: readonly { readonly setting: string; readonly message: string }[]
}

interface CreationOptions {
  readonly validateOnly?: boolean | undefined
  /** The caller itself changes the settings and partitions of an existing topic, and the options of an existing group. */
  readonly converges?: boolean
  /** Rejects with TOPIC_ALREADY_EXISTS if the queue's topic exists. */
  readonly expectsNoTopic?: boolean
  /** Rejects instead of adopting a plain topic. */
  readonly keepsTopic?: boolean
}

type ExistingParts = Pick<CreationFacts, 'topic' | 'group' | 'deadLetterTopicName' | 'deadLetterTopic'>

/** The request that would create each topic. */
type NewTopics = Readonly<Record<Exclude<PartChange['part'], 'group' | 'adopted-topic'>, NewTopic>>

/** Kafka 4.4.0 writes dead letters only at this level of `share.version`. */
const kafkaDeadLetterLevel = 2
const transactionKeyType = 1
const shareKeyType = 2
const racesMax = 10
const raceBackoffMs: Millis = 200
const attemptsMaxKey = 'group.share.max.delivery.count.limit'
const stateReplicasKey = 'share.coordinator.state.topic.replication.factor'

/** The keys that Kafka lacks. A queue works without them. */
const consequences: ReadonlyMap<string, string> = new Map([
  [queueKeys.backoffMs, 'a failed job is retried at once'],
  [queueKeys.maxBackoffMs, 'the back-off has no maximum of its own'],
  [queueKeys.keepFinishedMs, 'finished jobs stay in the topic until you delete them'],
  [deadLetterKeys.copyHeaders, 'a dead job loses its headers'],
])

/** Rejects before its first change if the cluster refuses a setting, or if a part has other settings. A race can fail it later. */
export async function createQueue(client: AdminClient, queue: NewQueue, options: CreationOptions = {}): Promise<CreatedQueue> {
  for (let races = 0; ; races += 1) {
    try {
      return await attemptCreation(client, queue, options)
    } catch (error) {
      // Another call, or a producer, has created a topic since the check.
      if (!hasCode(error, 'TOPIC_ALREADY_EXISTS') || races === racesMax) throw error
      await client.sleep(raceBackoffMs)
    }
  }
}

async function attemptCreation(
  client: AdminClient,
  queue: NewQueue,
  { validateOnly = false, converges = false, expectsNoTopic = false, keepsTopic = false }: CreationOptions,
): Promise<CreatedQueue> {
  const { name } = queue
  const { facts, topics, unsupported, warning } = await gatherFacts(client, queue, { converges, expectsNoTopic, keepsTopic })
  const plan = planCreation(facts)
  switch (plan.situation) {
    case 'topic-appeared':
      throw new AdminError('TOPIC_ALREADY_EXISTS', `Cannot create queue ${name}: another client has created its topic since the plan.`)
    case 'foreign-topic':
    case 'other-settings':
    case 'timer-name-taken':
      throw refusal(name, plan.reason)
    case 'compatible':
      break
    default:
      return unreachable(plan)
  }
  const { changes, timers } = plan
  if (!validateOnly) {
    for (const change of changes) await makeChange(client, name, change, topics)
    await prepareCoordinators(client, name, timers)
  }
  return {
    name,
    deadLetterTopic: facts.deadLetterTopicName,
    timerTopic: timers.kind === 'omitted' ? null : timerTopicOf(name),
    created: changes.length > 0,
    ...(warning === null ? {} : { warning }),
    missing: [
      ...unsupported.map((setting) => ({ setting, message: `The cluster does not support ${setting}, so ${consequences.get(setting)}.` })),
      ...(timers.kind === 'omitted' ? [{ setting: timersKey, message: `${timers.reason} So single jobs cannot be delayed.` }] : []),
    ],
  }
}

/** Changes nothing. Rejects if the cluster cannot have this queue, whichever parts exist. */
async function gatherFacts(
  client: AdminClient,
  queue: NewQueue,
  caller: Pick<CreationFacts, 'converges' | 'expectsNoTopic' | 'keepsTopic'>,
) {
  const { name } = queue
  if (!isValidTopicName(name)) {
    const rule = `a queue's name has 1 to ${topicNameLengthMax} ASCII letters, digits, ".", "_" and "-", as in email.send`
    throw new AdminError('INVALID_TOPIC_EXCEPTION', `Cannot create queue ${quoted(name)}: ${rule}.`)
  }
  if ((queue.backoffMs ?? 0) > (queue.maxBackoffMs ?? Infinity)) throw refusal(name, 'the back-off is longer than its maximum')
  const share = checkShareGroups(name, await listFeatures(client))
  const broker = await checkBrokers(client, name)
  const parts = await readParts(client, name, broker)
  const { wanted, unsupported } = await validateSettings(client, queue, parts, await requestedSettings(client, queue, parts, broker))
  // A cluster without the back-off may be Kafka.
  if (unsupported.includes(queueKeys.backoffMs) && share.level < Math.min(kafkaDeadLetterLevel, share.maxLevel))
    throw refusal(name, `dead-letter topics need a higher ${SHARE_VERSION}. ${upgradeAdvice(kafkaDeadLetterLevel)}`)

  const topics = newTopics(queue, parts, wanted)
  const timerTopic = await lookUpTimerTopic(client, name)
  const found = { ...parts, ...caller, queue, wanted, hasTimerTopic: timerTopic !== null && timerTopic !== 'forbidden' }
  const timerSupport = lacksTimers(found) ? await checkTimerSupport(client, queue, topics['timer-topic'], broker) : null
  const topicUse = needsAdoption(found) ? await findTopicUse(client, name) : null
  const warnings = [
    topicUse?.kind === 'known' ? adoptionWarning(queue, topicUse.records) : null,
    parts.topic === null || topicUse !== null ? await inheritedJobsWarning(client, name, timerTopic) : null,
  ].filter((it) => it !== null)
  return { facts: { ...found, timerSupport, topicUse }, topics, unsupported, warning: warnings.length === 0 ? null : warnings.join(' ') }
}

function adoptionWarning({ name, keepFinishedMs }: NewQueue, records: number): string {
  return [
    `The queue adopts the existing topic ${name}, which has ${counted(records, 'record')}.`,
    ...(records > 0 ? ['Each record runs as a job at once, even if it has a delay header.'] : []),
    ...(keepFinishedMs === undefined ? ['Finished jobs are kept as long as the topic kept its records.'] : []),
  ].join(' ')
}

async function readParts(client: AdminClient, name: string, broker: ConfigLayer): Promise<ExistingParts> {
  const topic = await existingTopic(client, name)
  const group = await Settings.of(client, 'group', name)
  const type = (await findGroup(client, name))?.type ?? 'share'
  if (type !== 'share') throw refusal(name, `group ${name} is a ${type} group. Choose another name, or delete that group`)
  // A group that names the queue's own topic would run its dead jobs again. With another name here, the plan refuses it as a difference.
  const named = group.get(deadLetterKeys.topicName)
  const deadLetterTopicName = named && named !== name ? named : newDeadLetterTopicName(name, broker)
  return { topic, group, deadLetterTopicName, deadLetterTopic: await existingTopic(client, deadLetterTopicName) }
}

async function requestedSettings(
  client: AdminClient,
  queue: NewQueue,
  { topic, group, deadLetterTopicName, deadLetterTopic }: ExistingParts,
  broker: ConfigLayer,
): Promise<CreationFacts['wanted']> {
  const attempts = queue.attempts ?? (isQueueGroup(group) ? attemptsIn(group) : await defaultAttempts(client, queue.name, group, broker))
  const chosen = chosenConfig(queue)
  const jobBytesMax = chosen.get('max.message.bytes') ?? topic?.settings.get('max.message.bytes') ?? broker.get('message.max.bytes')
  // An existing dead-letter topic may be shared, so it need not be as durable as this queue.
  const inherited = deadLetterTopic === null ? (topic?.settings.own ?? chosen) : noLayer
  return settingsOf(queue, deadLetterTopicName, attempts, deadLetterConfigs(inherited, Number(jobBytesMax ?? 0)))
}

/** Returns the settings that the cluster accepts, and the keys of the optional ones that it lacks. Rejects if it refuses another one. */
async function validateSettings(client: AdminClient, queue: NewQueue, parts: ExistingParts, requested: CreationFacts['wanted']) {
  const topics = newTopics(queue, parts, requested)
  const validateChange = (type: 'topic' | 'group', name: string, settings: readonly Setting[]): Promise<void> =>
    alterConfigs(client, [changesOf(type, name, settings)], { validateOnly: true })
  const validateTopic = (topic: NewTopic, found: FoundTopic | null, configs: readonly Setting[]): Promise<unknown> =>
    found === null ? createTopic(client, { ...topic, configs }, { validateOnly: true }) : validateChange('topic', topic.name, configs)

  const unsupported: string[] = []
  const topic = await supported(requested.topic, unsupported, (it) => validateTopic(topics.topic, parts.topic, it))
  const group = await supported(requested.group, unsupported, (it) => validateChange('group', queue.name, it))
  await validateTopic(topics['dead-letter-topic'], parts.deadLetterTopic, requested.dead)
  return { wanted: { topic, group, dead: requested.dead }, unsupported }
}

/** The other topics follow the queue's topic, as it is or as it will be. */
function newTopics(queue: NewQueue, { topic, deadLetterTopicName }: ExistingParts, wanted: CreationFacts['wanted']): NewTopics {
  const { name, partitions } = queue
  const replicationFactor = topic?.replicationFactor ?? queue.replicationFactor
  const factorCopiedFrom = topic === null ? undefined : name
  const own = topic?.settings.own ?? new Map(wanted.topic.map((it) => [it.name, it.value]))
  return {
    topic: { name, partitions, replicationFactor, configs: wanted.topic },
    'dead-letter-topic': { name: deadLetterTopicName, partitions: 1, replicationFactor, factorCopiedFrom, configs: wanted.dead },
    'timer-topic': { ...newTimerTopic(name, replicationFactor, own), factorCopiedFrom },
  }
}

function makeChange(client: AdminClient, name: string, change: PartChange, topics: NewTopics): Promise<unknown> {
  if ('settings' in change) return changeConfigs(client, changesOf(change.part === 'group' ? 'group' : 'topic', name, change.settings))
  return createTopic(client, topics[change.part])
}

function changesOf(type: 'topic' | 'group', name: string, settings: readonly Setting[]): ResourceChanges {
  return { type, name, changes: settings.map((it) => ({ ...it, operation: 'set' })) }
}

function attemptsIn(group: FoundSettings): number {
  return Number(group.get(queueKeys.attempts) ?? kafkaDeliveryCountLimit)
}

/** Fewer than the usual default if the brokers allow no more. */
export async function defaultAttempts(client: AdminClient, name: string, group: FoundSettings, broker: ConfigLayer): Promise<number> {
  if (broker.has(attemptsMaxKey)) return Math.min(attemptsDefault, Number(broker.get(attemptsMaxKey)))
  try {
    const changes = [{ name: queueKeys.attempts, value: String(attemptsDefault), operation: 'set' }] as const
    await alterConfigs(client, [{ type: 'group', name, changes }], { validateOnly: true })
    return attemptsDefault
  } catch (error) {
    if (!hasCode(error, 'INVALID_CONFIG')) throw error
    return attemptsIn(group)
  }
}

async function prepareCoordinators(client: AdminClient, name: string, timers: TimerOutcome): Promise<void> {
  const addsTimers = timers.kind === 'created' || timers.kind === 'deferred'
  await Promise.all([
    prepareCoordinator(client, shareKeyType, async () => `${name}:${(await describeTopic(client, name)).id}:0`),
    ...(addsTimers ? [prepareCoordinator(client, transactionKeyType, () => `${moverGroupOf(name)}-`)] : []),
  ])
}

/** The first lookup of a coordinator creates its topic. If the lookup fails, the first worker waits for that instead. */
async function prepareCoordinator(client: AdminClient, keyType: number, key: () => string | Promise<string>): Promise<void> {
  try {
    const body = { keyType, coordinatorKeys: [await key()] }
    await client.toAny(apis.findCoordinator, body, {
      ...briefWait(client),
      errorCodes: (it) => it.coordinators.map(({ errorCode }) => errorCode),
    })
  } catch (error) {
    if (!(error instanceof AdminError)) throw error
  }
}

/** Returns the settings that the cluster accepts, and adds the other optional ones to `missing`. */
export async function supported(
  settings: readonly Setting[],
  missing: string[],
  validate: (settings: readonly Setting[]) => Promise<unknown>,
): Promise<readonly Setting[]> {
  try {
    await validate(settings)
    return settings
  } catch (error) {
    if (!hasCode(error, 'INVALID_CONFIG')) throw error
    const refused = settings.find((it) => error.configKeys.includes(it.name))
    if (refused === undefined) throw error
    if (error.reason !== 'unknown-config' && error.reason !== 'config-needs-upgrade')
      throw new AdminError(error.code, error.message + limitAdvice(refused))
    if (refused.name === rateLimitKey)
      throw new AdminError(error.code, `${error.message} A queue's rate limit needs Odradek on every node.`)
    if (!consequences.has(refused.name))
      throw new AdminError(error.code, `${error.message} A queue needs Odradek, or Kafka 4.4 or later, on every node.`)
    missing.push(refused.name)
    return supported(
      settings.filter((it) => it !== refused),
      missing,
      validate,
    )
  }
}

function limitAdvice({ name }: Setting): string {
  const bounds = (key: string): string => ` The brokers' group.share.min.${key} and group.share.max.${key} set the range`
  if (name === queueKeys.attempts)
    return `${bounds('delivery.count.limit')}, within 2 to 25. To run a job only once, reject it when it fails.`
  return name === queueKeys.lockDurationMs ? `${bounds('record.lock.duration.ms')}.` : ''
}

function checkShareGroups(name: string, features: readonly Feature[]): Feature {
  const share = features.find((it) => it.name === SHARE_VERSION)
  if (share === undefined) throw refusal(name, 'the cluster has no share groups. A queue needs Odradek, or Kafka 4.4 or later')
  if (share.level < 1) throw refusal(name, `share groups are disabled. ${upgradeAdvice(share.maxLevel)}`)
  return share
}

/** The settings of any one broker that affect a new queue; none if the user may not describe them. */
export async function readBrokerSettings(client: AdminClient, brokers: readonly NodeId[]): Promise<ConfigLayer> {
  const keys = [deadLetterKeys.namePrefix, stateReplicasKey, transactionReplicasKey, attemptsMaxKey, 'message.max.bytes']
  const describe = (id: number) => describeConfigs(client, [{ type: 'broker', name: String(id) }], { keys, ignoreForbidden: true })
  // A broker that has just died is still listed.
  const described = await Promise.any(brokers.map(describe)).catch((error: AggregateError) => Promise.reject(error.errors[0] as Error))
  return new Map(described.flatMap((it) => it.configs).map((it) => [it.name, it.value ?? '']))
}

/** Returns a broker's settings. Rejects if too few brokers are live to store the state of share groups. */
async function checkBrokers(client: AdminClient, name: string): Promise<ConfigLayer> {
  const brokers = await liveBrokers(client)
  const settings = await readBrokerSettings(client, brokers)
  const replicas = Number(settings.get(stateReplicasKey) ?? 1)
  if (replicas > brokers.length && (await client.metadata([SHARE_STATE_TOPIC])).topics[0]?.partitions.length === 0) {
    const reason = `${stateReplicasKey} is ${replicas}, but the cluster has ${counted(brokers.length, 'live broker')}`
    throw refusal(name, `${reason}. Start more brokers, or lower that setting and share.coordinator.state.topic.min.isr`)
  }
  return settings
}

async function existingTopic(client: AdminClient, name: string): Promise<FoundTopic | null> {
  const topic = await findTopic(client, name)
  if (topic === null) return null
  const settings = await Settings.of(client, 'topic', name)
  return { partitions: topic.partitions.length, replicationFactor: await targetReplicationFactor(client, topic), settings }
}

function upgradeAdvice(level: number): string {
  return `Run "odradek cluster feature upgrade --feature ${SHARE_VERSION}=${level}"`
}

function refusal(name: string, reason: string): AdminError {
  return new AdminError('INVALID_CONFIG', `Cannot create queue ${name}: ${reason.replace(/\.$/, '')}.`)
}
