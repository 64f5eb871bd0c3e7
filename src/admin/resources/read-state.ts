// Reads the part of a cluster that a plan or an export needs. An incomplete read rejects, so nothing counts as missing by mistake.
import { acceptsDeadLetters, deadLetterTopicOf } from '../../config/dead-letter-configs.ts'
import { noLayer } from '../../config/layers.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import type { MirrorLink } from '../../metadata/mirrors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check, hasCode } from '../../network/client/admin-error.ts'
import { type ConfigResource, describeConfigs } from '../../network/client/configs.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal-topics.ts'
import { timersKey } from '../../protocol/queues/job-timers.ts'
import { ownConfigs } from '../own-configs.ts'
import { defaultAttempts } from '../queues/create-queue.ts'
import { attemptsDefault } from '../queues/new-settings.ts'
import { queueKeys, Settings } from '../queues/queue.ts'
import { type EntityQuotas, listQuotas } from '../quotas.ts'
import { listReassignments, targetReplicationFactor } from '../rebalance/reassignments.ts'
import { listTopics, type TopicDescription } from '../topics.ts'
import type { Resources } from './declared.ts'

export interface TopicState extends TopicDescription {
  /** These two are read only for the topics that the resources may change. */
  readonly config: ConfigLayer
  readonly replicationFactor: number | undefined
  /** The feature that manages the topic, in place of a file. */
  readonly owner: 'cluster' | 'mirror' | 'queue' | null
  /** Also true if the caller may not read the queue's group, but sees one of its other topics. */
  readonly isQueue: boolean
}

export interface ResourceState {
  readonly topics: ReadonlyMap<string, TopicState>
  /** The own settings of the groups that are, or are to be, queues. */
  readonly groups: ReadonlyMap<string, ConfigLayer>
  /** The mirrors that still copy new topics. */
  readonly links: readonly Pick<MirrorLink, 'name' | 'topics' | 'excludedTopics'>[]
  /** Undefined if each queue without the option keeps its attempts. */
  readonly defaultAttempts: number | undefined
  readonly cluster: ConfigLayer
  readonly quotas: readonly EntityQuotas[]
}

/** It needs rights only on the declared resources. */
export async function readState(client: AdminClient, resources: Resources | 'all'): Promise<ResourceState> {
  const isAll = resources === 'all'
  const { topics = [], queues = [], quotas = [], cluster }: Resources = isAll ? {} : resources
  const listed = await listTopics(client)
  const existing = new Set(listed.map((it) => it.name))
  const declared = [...topics, ...queues]
  await checkMissing(
    client,
    declared.filter((it) => it.ifExists === undefined && !existing.has(it.name)).map((it) => it.name),
  )
  const names = isAll ? [...existing] : declared.filter((it) => existing.has(it.name) && it.ifExists !== 'keep').map((it) => it.name)
  const configs = await readConfigs(client, 'topic', names, { ignoreMissing: isAll })
  const mirrors = isAll || declared.some((it) => it.ifExists === undefined) ? await readMirrors(client) : null
  const mirrored = new Set(mirrors?.topics.filter((it) => it.state !== 'stopped').map((it) => it.name))
  const groups = await readConfigs(
    client,
    'group',
    queues.map((it) => it.name),
  )
  const withParts = new Set(listed.flatMap((it) => it.queue ?? []))
  // Brokers log each refused request, and old ones have no group settings, so only a topic that looks like a queue has its group read.
  const looksLikeQueue = (name: string): boolean =>
    acceptsDeadLetters(configs.get(`dlq.${name}`) ?? noLayer) ||
    configs.get(name)?.has(queueKeys.keepFinishedMs) === true ||
    (configs.has(name) && (withParts.has(name) || existing.has(`dlq.${name}`)))
  const others = [...existing].filter((it) => !groups.has(it) && looksLikeQueue(it))
  for (const [name, own] of await readOtherGroups(client, others)) if (deadLetterTopicOf(own) !== null) groups.set(name, own)
  const deadLetterTopics = queues
    .filter((it) => it.deadLetterConfig !== undefined)
    .map(({ name }) => deadLetterTopicOf(groups.get(name) ?? noLayer) ?? `dlq.${name}`)
  for (const [name, own] of await readConfigs(
    client,
    'topic',
    deadLetterTopics.filter((it) => existing.has(it)),
  ))
    configs.set(name, own)
  const withFactor = new Set(
    isAll ? names : declared.filter((it) => it.replicationFactor !== undefined && it.ifExists === undefined).map((it) => it.name),
  )
  let reassignments: ReturnType<typeof listReassignments> | undefined
  const listOnce = () => (reassignments ??= listReassignments(client))
  // The dead-letter topic of an ordinary share group is an ordinary topic.
  const ofQueues = new Set([...groups.values()].map(deadLetterTopicOf))
  const states = new Map<string, TopicState>()
  for (const topic of listed) {
    const { name } = topic
    if (isAll && !configs.has(name)) continue
    const config = configs.get(name) ?? noLayer
    const isPart = topic.queue !== undefined || ((config.has(timersKey) || ofQueues.has(name)) && !groups.has(name))
    const owner = topic.isInternal || name === SCHEMAS_TOPIC ? 'cluster' : mirrored.has(name) ? 'mirror' : isPart ? 'queue' : null
    const replicationFactor = withFactor.has(name) ? await targetReplicationFactor(client, topic, listOnce) : undefined
    states.set(name, { ...topic, config, replicationFactor, owner, isQueue: groups.has(name) || withParts.has(name) })
  }
  const reverting = queues
    .filter((it) => it.attempts === undefined && it.absent !== true && it.ifExists === undefined)
    .find((it) => Number(groups.get(it.name)?.get(queueKeys.attempts) ?? attemptsDefault) !== attemptsDefault)
  return {
    topics: states,
    groups,
    links: mirrors?.links.filter((it) => it.state !== 'stopped') ?? [],
    defaultAttempts: reverting !== undefined && (await allowsDefaultAttempts(client, reverting.name)) ? attemptsDefault : undefined,
    cluster: (await readConfigs(client, 'broker', cluster !== undefined ? [''] : [])).get('') ?? noLayer,
    quotas: quotas.length > 0 ? await listQuotas(client, {}) : [],
  }
}

/** The probe needs AlterConfigs. Without that right, the validation of the step reports it. */
async function allowsDefaultAttempts(client: AdminClient, name: string): Promise<boolean> {
  try {
    return (await defaultAttempts(client, name, await Settings.of(client, 'group', name), noLayer)) === attemptsDefault
  } catch (error) {
    if (!hasCode(error, 'GROUP_AUTHORIZATION_FAILED')) throw error
    return true
  }
}

/** The list of all topics omits those that the caller may not describe. */
async function checkMissing(client: AdminClient, names: readonly string[]): Promise<void> {
  if (names.length === 0) return
  for (const { name, errorCode } of (await client.metadata(names)).topics)
    if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) check(errorCode, `describe topic ${name}`)
}

async function readConfigs(
  client: AdminClient,
  type: ConfigResource['type'],
  names: readonly string[],
  options: Parameters<typeof describeConfigs>[2] = {},
) {
  const described = await describeConfigs(
    client,
    names.map((name) => ({ type, name })),
    options,
  )
  return new Map<string, ConfigLayer>(described.map((it) => [it.name, new Map(Object.entries(ownConfigs(it)))]))
}

function readOtherGroups(client: AdminClient, names: readonly string[]): Promise<Iterable<[string, ConfigLayer]>> {
  return readConfigs(client, 'group', names, { ignoreForbidden: true }).catch((error: unknown) => {
    if (!hasCode(error, 'INVALID_REQUEST')) throw error
    return []
  })
}

/** Without Describe on the cluster, only the controller's own checks protect a mirror. */
async function readMirrors(client: AdminClient) {
  if ((await client.version(apis.describeMirrors)) === undefined) return null
  const response = await client.toAny(apis.describeMirrors, { topics: null, includeEpochs: false, includeReplicas: false })
  if (response.errorCode !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    check(response.errorCode, 'describe the mirrors', response.errorMessage)
  return response
}
