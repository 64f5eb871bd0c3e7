import { NO_UUID, type NodeId } from '../base/units.ts'
import { topicProtectionKey } from '../config/tables/internal-topics.ts'
import { apis } from '../protocol/apis.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { stateTopics } from '../protocol/internal-topics.ts'
import type { MetadataResponse } from '../protocol/messages/metadata.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { brokerError, check, hasCode, onlyResult } from '../network/client/admin-error.ts'
import { derivedReplicationField } from '../protocol/default-replication-field.ts'
import { invalidReplicationFactor, purgeTopicField, restoreTopicField, type TopicRestore } from '../protocol/deleted-topics.ts'
import type { RequestBody } from '../network/client/connections.ts'
import { reportingResends } from './resent-changes.ts'
import { describeConfigs } from '../network/client/configs.ts'
import { awaitPropagation } from './propagation.ts'
import type { TopicDescription } from './topics.ts'

export interface NewTopic {
  readonly name: string
  /** Defaults to the brokers' `num.partitions`. */
  readonly partitions?: number | undefined
  /** Defaults to the brokers' `default.replication.factor`. */
  readonly replicationFactor?: number | undefined
  /** The topic from which `replicationFactor` was copied. Both then grow with the cluster, or neither does. */
  readonly factorCopiedFrom?: string | undefined
  /** The replicas of each partition, instead of the two counts. */
  readonly assignment?: readonly (readonly NodeId[])[] | undefined
  readonly configs?: readonly { readonly name: string; readonly value: string }[]
  /** Creates the topic from reserved logs, instead of the counts or the assignment. */
  readonly restore?: TopicRestore
}

export interface CreatedTopic {
  readonly name: string
  /** Null if the user may not describe the topic's configuration. */
  readonly partitions: number | null
  readonly replicationFactor: number | null
}

const serverDefault = -1
/** DeleteTopics takes a name or an id from this version on. */
const deleteByIdVersion = 6

interface CreationOptions {
  readonly validateOnly?: boolean | undefined
  /** Called if the client or the forwarding broker has sent the request again. */
  readonly onResent?: () => void
}

/** Rejects with TOPIC_ALREADY_EXISTS if the topic exists. */
export async function createTopic(
  client: AdminClient,
  topic: NewTopic,
  { validateOnly = false, onResent }: CreationOptions = {},
): Promise<CreatedTopic> {
  const { name } = topic
  const result = await sendCreation(client, topic, validateOnly, onResent)
  const isCreated = (it: TopicMetadata) => it.errorCode === ErrorCode.NONE && it.topicId !== topic.restore?.replacedTopicId
  if (!validateOnly) await awaitTopicChange(client, name, (it) => isCreated(it) || isHidden(it))
  return { name, partitions: known(result.numPartitions), replicationFactor: known(result.replicationFactor) }
}

/**
 * Like `createTopic`, for a caller that reports TOPIC_ALREADY_EXISTS to the user. A retry, as after a controller change, may meet the topic
 * of its own first attempt. That is a success if the topic was missing before the call, and has the requested settings.
 */
export async function createTopicOnce(client: AdminClient, topic: NewTopic, { validateOnly = false } = {}): Promise<CreatedTopic> {
  // Controllers do not serve Metadata.
  if (validateOnly || (await client.version(apis.metadata)) === undefined) return createTopic(client, topic, { validateOnly })
  const wasMissing = (await client.metadata([topic.name])).topics[0]?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  const request = { isResent: false }
  try {
    return await createTopic(client, topic, { onResent: () => void (request.isResent = true) })
  } catch (error) {
    const created = wasMissing && request.isResent && hasCode(error, 'TOPIC_ALREADY_EXISTS') ? await matchingTopic(client, topic) : null
    if (created === null) throw error
    return created
  }
}

/** Null if the existing topic differs from `wanted`, or if the user may not compare them. */
async function matchingTopic(client: AdminClient, wanted: NewTopic): Promise<CreatedTopic | null> {
  const { name, assignment = [], configs = [] } = wanted
  await awaitTopicChange(client, name, (it) => it.errorCode === ErrorCode.NONE)
  const found = (await client.metadata([name])).topics[0]?.partitions ?? []
  const partitions = found.length
  const replicationFactor = found[0]?.replicaNodes.length ?? 0
  const fits = (count: number | undefined, actual: number): boolean => count === undefined || count === serverDefault || count === actual
  if (partitions === 0 || !fits(assignment.length || wanted.partitions, partitions) || !fits(wanted.replicationFactor, replicationFactor))
    return null
  if (assignment.length > 0 && found.some((it) => it.replicaNodes.join() !== assignment[it.partitionIndex]?.join())) return null
  try {
    const actual = (await describeConfigs(client, [{ type: 'topic', name }])).flatMap((it) => it.configs)
    const values = new Map(actual.filter((it) => it.source === 'DYNAMIC_TOPIC_CONFIG').map((it) => [it.name, it.value]))
    // A further setting, such as cleanup.policy=compact, shows that another client has created the topic.
    const isSame = values.size === configs.length && configs.every((it) => values.get(it.name) === it.value)
    return isSame ? { name, partitions, replicationFactor } : null
  } catch (error) {
    if (hasCode(error, 'TOPIC_AUTHORIZATION_FAILED')) return null
    throw error
  }
}

/** Validates a new topic, and returns the settings that it would get. */
export async function previewTopic(
  client: AdminClient,
  topic: NewTopic,
): Promise<CreatedTopic & { readonly minInsyncReplicas: number | null }> {
  const { numPartitions, replicationFactor, configs } = await sendCreation(client, topic, true)
  const minIsr = configs?.find((it) => it.name === 'min.insync.replicas')?.value ?? null
  return {
    name: topic.name,
    partitions: known(numPartitions),
    replicationFactor: known(replicationFactor),
    minInsyncReplicas: minIsr === null ? null : Number(minIsr),
  }
}

function known(count: number): number | null {
  return count < 0 ? null : count
}

/** The topic's entry in a CreateTopics request. */
export function creatableTopic(topic: NewTopic) {
  const { name, partitions = serverDefault, replicationFactor = serverDefault, assignment = [], configs = [] } = topic
  const assignments = assignment.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
  const restore = topic.restore && { replicationFactor: invalidReplicationFactor, ...restoreTopicField.write(topic.restore) }
  const origin = topic.factorCopiedFrom === undefined ? {} : derivedReplicationField.write({ copiedFrom: topic.factorCopiedFrom })
  return { name, numPartitions: partitions, replicationFactor, assignments, configs, ...origin, ...restore }
}

export async function sendCreation(client: AdminClient, topic: NewTopic, validateOnly: boolean, onResent?: () => void) {
  const action = `create topic ${topic.name}`
  const api = apis.createTopics
  const body = { topics: [creatableTopic(topic)], validateOnly, timeoutMs: client.brokerTimeoutMs }
  const send = (own: RequestBody<typeof api.request>) =>
    client.toController(api, own, { errorCodes: (it) => it.topics.map(({ errorCode }) => errorCode) })
  const response = await (onResent === undefined ? send(body) : reportingResends(api, body, send, onResent))
  const result = onlyResult(response.topics, action)
  check(result.errorCode, action, result.errorMessage)
  return result
}

/** Raises the number of partitions to `count`. */
export async function createPartitions(client: AdminClient, name: string, count: number, { validateOnly = false } = {}): Promise<void> {
  const result = await requestPartitions(client, name, count, validateOnly)
  check(result.errorCode, `add partitions to topic ${name}`, result.errorMessage)
  if (!validateOnly) await awaitPartitions(client, name, count)
}

/** False if no broker describes that many partitions in time. */
export async function awaitPartitions(client: AdminClient, name: string, count: number): Promise<boolean> {
  let countMax = 0
  await awaitTopicChange(client, name, (it) => {
    countMax = Math.max(countMax, it.partitions.length)
    return it.partitions.length >= count || isHidden(it)
  })
  return countMax >= count
}

async function requestPartitions(client: AdminClient, name: string, count: number, validateOnly: boolean) {
  const response = await client.toController(
    apis.createPartitions,
    { topics: [{ name, count, assignments: null }], validateOnly, timeoutMs: client.brokerTimeoutMs },
    { errorCodes: (it) => it.results.map(({ errorCode }) => errorCode) },
  )
  return onlyResult(response.results, `add partitions to topic ${name}`)
}

/**
 * Rejects with POLICY_VIOLATION if the controller protects the topic. DeleteTopics cannot only validate, so this validates one more
 * partition, which the same rule refuses. A user without ALTER on the topic learns of the protection only from the deletion.
 */
export async function checkDeletable(client: AdminClient, { name, partitions }: TopicDescription): Promise<void> {
  if (!stateTopics.has(name)) return
  const { errorCode, errorMessage } = await requestPartitions(client, name, partitions.length + 1, true)
  if (errorCode !== ErrorCode.POLICY_VIOLATION) return
  const error = brokerError(errorCode, `delete topic ${name}`, errorMessage)
  if (error.configKeys.includes(topicProtectionKey.name)) throw error
}

/** The order for changing many topics, in which a protected one cannot keep the others from being changed. */
export function stateTopicsLast(topics: readonly TopicDescription[]): TopicDescription[] {
  return topics.toSorted((a, b) => Number(stateTopics.has(a.name)) - Number(stateTopics.has(b.name)))
}

/** Deletes the topic that `describeTopics` returned. Its id keeps a topic that was created again under the same name from being deleted. */
export async function deleteTopic(
  client: AdminClient,
  { name, id }: { readonly name: string; readonly id: string },
  { purge = false } = {},
): Promise<void> {
  const action = `delete topic ${name}`
  const timeoutMs = client.brokerTimeoutMs
  const response = await client.toController(
    apis.deleteTopics,
    (version) =>
      version < deleteByIdVersion
        ? { topicNames: [name], timeoutMs }
        : { topics: [{ name: id === NO_UUID ? name : null, topicId: id }], timeoutMs, ...(purge && purgeTopicField.write({})) },
    { errorCodes: (it) => it.responses.map(({ errorCode }) => errorCode) },
  )
  const { errorCode, errorMessage } = onlyResult(response.responses, action)
  // An earlier attempt, or another user, has deleted it.
  const isGone = errorCode === ErrorCode.UNKNOWN_TOPIC_ID || errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  if (!isGone) check(errorCode, action, errorMessage)
  await awaitTopicChange(client, name, (it) => it.errorCode !== ErrorCode.NONE || it.topicId !== id)
}

type TopicMetadata = MetadataResponse['topics'][number]

function isHidden(topic: TopicMetadata): boolean {
  return topic.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
}

function awaitTopicChange(client: AdminClient, name: string, isApplied: (topic: TopicMetadata) => boolean): Promise<void> {
  return awaitPropagation(client, async (broker, attempt) => {
    const { topics } = await client.toBroker(broker, apis.metadata, { topics: [{ name }], allowAutoTopicCreation: false }, attempt)
    return topics.every(isApplied)
  })
}
