import { type Epoch, type NodeId, NO_UUID, type Uuid } from '../../../base/units.ts'
import { defaultMinIsr } from '../../../config/default-min-isr.ts'
import { needsExcludedReplica } from '../../../config/stall-exclusion.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { deletedEpochsRecords, firstEpochOf } from '../../../metadata/deleted-epochs.ts'
import { hasDirectories } from '../../../metadata/metadata-version.ts'
import { isControllerKey } from '../../../metadata/controller-keys.ts'
import { creatableTimerTopic, hasPendingTimers, mayHaveTimers, queueOfTimerName } from '../../../metadata/timer-topics.ts'
import { hasTimersTag } from '../../../protocol/queues/holds-timers.ts'
import { timersKey, timersPendingKey } from '../../../protocol/queues/job-timers.ts'
import { topicNameLengthMax } from '../../../protocol/topic-names.ts'
import { restoredMirror } from '../mirrors/restored-mirror.ts'
import type { ControllerRequest, ControllerResponse, RequestContext } from '../commands.ts'
import { done, isRefused, type Outcome, refused } from '../outcome.ts'
import { partitionsPerRequestMax } from '../settings.ts'
import { unsupportedKeyRefusal } from '../configs/key-support.ts'
import { chooseLeader, type ControllerState, directoryFor, isElrEnabled, type RecordBatch } from '../state.ts'
import { derivedReplicationField } from '../../../protocol/default-replication-field.ts'
import { restoreStateField, restoreTopicField, type TopicRestore } from '../../../protocol/deleted-topics.ts'
import { withReplicationFactor } from './replication-factor.ts'
import { markNewTopic } from './growth-marks.ts'
import { manualAssignmentProblem } from './manual-assignment.ts'
import { chargeMutations } from './mutation-quota.ts'
import { brokersInMaintenance } from '../../../metadata/maintenance.ts'
import { placeReplicas, preferredBrokers, usableBrokers } from './placement.ts'
import { assignFolder, maybeKeepFolderKey, releaseFolder, restoredFolder } from '../tiering/remote-folders.ts'
import { tieringProblem } from '../tiering/tiering-rules.ts'
import { enablesTiering } from '../../../config/effective-topic-config.ts'
import { missingRequiredConfigs, protectedConfigRefusal, protectionRefusal } from './topic-protection.ts'

type Request = ControllerRequest<'createTopics'>
type Response = ControllerResponse<'createTopics'>
type Topic = Request['topics'][number]
type Result = Response['topics'][number]

/** The replicas and initial ISR of a new partition. The first ISR member is the leader. */
export interface NewPartition {
  readonly replicas: readonly NodeId[]
  readonly isr: readonly NodeId[]
  /** Set for a restored partition, whose ISR members already have records of earlier epochs. */
  readonly leaderEpoch?: Epoch
}

/** Leaves half of the 31 bits for later elections. */
const restoredEpochMax = 2 ** 30

const METADATA_TOPIC = '__cluster_metadata'

/** CreateTopics (19) v2–7, ReplicationControlManager.createTopics. Topics succeed or fail independently, but share one record batch. */
export function createTopics(state: ControllerState, request: Request, context: RequestContext, out: RecordBatch): Response {
  const only = request.topics.length === 1 ? request.topics[0] : undefined
  const restoreState = only && state.restores.handle(only)
  if (only && restoreState) return { topics: [{ name: only.name, ...done, ...restoreStateField.write(restoreState) }] }
  if (partitionsWanted(state, request) > partitionsPerRequestMax) {
    const error = refused('POLICY_VIOLATION', 'Excessively large number of partitions per request.')
    return { topics: request.topics.map(({ name }) => ({ name, ...error })) }
  }
  if (request.topics.length > 1 && request.topics.some((it) => restoreTopicField.read(it) !== null)) {
    const error = refused('INVALID_REQUEST', 'A restored topic needs a request of its own.')
    return { topics: request.topics.map(({ name }) => ({ name, ...error })) }
  }
  const names = new NameCheck(state, request)
  const topics: Result[] = []
  for (const topic of uniqueByName(request.topics)) {
    const refusal = names.check(topic.name, restoreTopicField.read(topic)?.replacedTopicId)
    const create = hasTimersTag(topic) && restoreTopicField.read(topic) === null ? createOnFirstUse : createWithDefaults
    const result = refusal ?? create(state, topic, context, request.validateOnly ? null : out)
    topics.push({ name: topic.name, ...result })
    if (result.errorCode === 0) names.taken(topic.name)
  }
  return { topics }
}

function uniqueByName(topics: readonly Topic[]): Iterable<Topic> {
  return new Map(topics.map((topic) => [topic.name, topic])).values()
}

export function partitionsWanted(state: ControllerState, request: Request): number {
  let wanted = 0
  for (const { assignments, numPartitions } of request.topics) {
    wanted +=
      assignments.length > 0 ? assignments.length : numPartitions === -1 ? state.settings.defaultPartitions : Math.max(numPartitions, 0)
  }
  return wanted
}

/** Validates topic names, and detects duplicates and collisions within the request and with existing topics. */
class NameCheck {
  private readonly image: ControllerState['image']
  private readonly timesNamed = new Map<string, number>()
  private readonly byCollisionKey = new Map<string, string>()

  constructor(state: ControllerState, request: Request) {
    this.image = state.image
    for (const { name } of request.topics) this.timesNamed.set(name, (this.timesNamed.get(name) ?? 0) + 1)
    if (!request.topics.some(({ name }) => mayCollide(name))) return
    for (const name of this.image.topics.names()) this.taken(name)
  }

  taken(name: string): void {
    if (mayCollide(name)) this.byCollisionKey.set(collisionKey(name), name)
  }

  check(name: string, replacedId: Uuid | undefined): Outcome | null {
    if ((this.timesNamed.get(name) ?? 0) > 1) return refused('INVALID_REQUEST', 'Duplicate topic name.')
    if (name === METADATA_TOPIC) return refused('INVALID_REQUEST', `Creation of internal topic ${METADATA_TOPIC} is prohibited.`)
    const problem = topicNameProblem(name)
    if (problem !== null) return refused('INVALID_TOPIC_EXCEPTION', problem)
    const existing = this.image.topics.byName(name)
    if (existing !== undefined)
      return existing.id === replacedId ? null : refused('TOPIC_ALREADY_EXISTS', `Topic '${name}' already exists.`)
    const other = mayCollide(name) ? this.byCollisionKey.get(collisionKey(name)) : undefined
    return other === undefined ? null : refused('INVALID_TOPIC_EXCEPTION', `Topic '${name}' collides with existing topic: ${other}`)
  }
}

type TopicResult = Omit<Result, 'name'>

/** The broker's metadata may be old: since then, the queue may have been changed, deleted, or fenced for a switch of sites. */
function createOnFirstUse(state: ControllerState, { name }: Topic, context: RequestContext, out: RecordBatch | null): TopicResult {
  const queue = queueOfTimerName(state.image, name)
  if (queue === null || !mayHaveTimers(state.image, queue))
    return refused('POLICY_VIOLATION', `Topic ${name} is not the pending timer topic of a writable queue.`)
  const topic = { ...creatableTimerTopic(state.image, queue), ...derivedReplicationField.write({ copiedFrom: queue }) }
  return createWithDefaults(state, topic, context, out)
}

function createWithDefaults(state: ControllerState, requested: Topic, context: RequestContext, out: RecordBatch | null): TopicResult {
  const isPlaced = requested.assignments.length === 0 && !restoreTopicField.isIn(requested)
  const topic = isPlaced ? withReplicationFactor(state, requested) : requested
  if ('errorCode' in topic) return topic
  const result = createTopic(state, topic, context, out)
  const { topicId = NO_UUID, replicationFactor = -1 } = result
  if (out !== null && topicId !== NO_UUID) markNewTopic(state, requested, topicId, replicationFactor, out)
  return result
}

/** A null `out` only validates. */
function createTopic(state: ControllerState, topic: Topic, context: RequestContext, out: RecordBatch | null): TopicResult {
  const restore = restoreTopicField.read(topic)
  const configs = configsOf(state, { ...topic, configs: topic.configs.filter((it) => restore === null || !isControllerKey(it.name)) })
  if ('errorCode' in configs) return configs
  const partitions =
    restore !== null ? restored(state, topic.name, restore) : topic.assignments.length > 0 ? assigned(state, topic) : placed(state, topic)
  if ('errorCode' in partitions) return partitions
  const mirror = restoredMirror(state, topic, partitions, { isTiered: enablesTiering(configs) })
  if ('errorCode' in mirror) return mirror
  const folder = restoredFolder(state, topic, configs)
  if (folder !== null && 'errorCode' in folder) return folder
  const throttled = chargeMutations(context, partitions.length)
  if (throttled !== null) return throttled
  const topicId = restore?.topicId ?? newTopicId(state)
  if (out !== null) {
    if (restore !== null) state.restores.end(topicId)
    const replaced = state.image.topics.byName(topic.name)
    if (replaced !== undefined) {
      out.add('removeTopic', { topicId: replaced.id })
      releaseFolder(state, replaced, { isPurged: false }, out)
      for (const record of deletedEpochsRecords(state.image, [replaced])) out.add('config', record)
    }
    if (enablesTiering(configs)) assignFolder(state, topic.name, folder ?? { topic: topic.name, topicId }, out)
    else if (restore !== null) maybeKeepFolderKey(topic, out)
    for (const [name, value] of [...configs, ...mirror.configs])
      out.add('config', { resourceType: ResourceType.TOPIC, resourceName: topic.name, name, value })
    out.add('topic', { name: topic.name, topicId })
    const chosenMinIsr = state.rules.minIsr(configs, state.image.configs.clusterDefaults())
    const firstEpoch = Math.max(mirror.firstEpoch, firstEpochOf(state.image, topic.name, replaced))
    partitions.forEach((partition, at) => addPartition(state, { name: topic.name, topicId, chosenMinIsr, firstEpoch }, at, partition, out))
    const queue = configs.has(timersKey) ? queueOfTimerName(state.image, topic.name) : null
    if (queue !== null && hasPendingTimers(state.image, queue))
      out.add('config', { resourceType: ResourceType.GROUP, resourceName: queue, name: timersPendingKey, value: null })
  }
  const replicationFactor = partitions[0]?.replicas.length ?? -1
  return {
    topicId: out === null ? NO_UUID : topicId,
    errorCode: 0,
    errorMessage: null,
    numPartitions: partitions.length,
    replicationFactor,
    configs: context.version >= 5 ? state.rules.topicConfigs(configs, state.image.configs.clusterDefaults(), replicationFactor) : null,
  }
}

function newTopicId(state: ControllerState): Uuid {
  for (;;) {
    const id = state.entropy.uuid()
    if (state.image.topics.byId(id) === undefined) return id
  }
}

function configsOf(state: ControllerState, topic: Topic): ReadonlyMap<string, string> | Outcome {
  const values = new Map<string, string>()
  for (const { name, value } of topic.configs) {
    if (value === null) return refused('INVALID_CONFIG', `Null value not supported for topic configs: ${name}`)
    if (values.has(name)) return refused('INVALID_REQUEST', `Duplicate topic config: ${name}`)
    values.set(name, value)
  }
  for (const [name, value] of missingRequiredConfigs(state, topic.name, values)) values.set(name, value)
  const resource = { type: ResourceType.TOPIC, name: topic.name }
  const problem = state.rules.problem(resource, values)
  if (problem !== null) return refused(problem.error, problem.message)
  const tiering = tieringProblem(state, topic.name, new Map(), values)
  if (tiering !== null) return refused('INVALID_CONFIG', tiering)
  const refusal = protectedConfigRefusal(state, topic.name, null, values)
  if (refusal !== null) return refusal
  return [...values].map(([name, value]) => unsupportedKeyRefusal(state, resource, name, value)).find(isRefused) ?? values
}

function assigned(state: ControllerState, topic: Topic): readonly NewPartition[] | Outcome {
  if (topic.replicationFactor !== -1) {
    return refused('INVALID_REQUEST', 'A manual partition assignment was specified, but replication factor was not set to -1.')
  }
  if (topic.numPartitions !== -1) {
    return refused('INVALID_REQUEST', 'A manual partition assignment was specified, but numPartitions was not set to -1.')
  }
  const partitions = new Map<number, NewPartition>()
  let replicationFactor: number | null = null
  for (const { partitionIndex, brokerIds } of topic.assignments) {
    if (partitions.has(partitionIndex)) {
      return refused('INVALID_REPLICA_ASSIGNMENT', `Found multiple manual partition assignments for partition ${partitionIndex}`)
    }
    const partition = newPartition(state, partitionIndex, brokerIds, replicationFactor)
    if ('errorCode' in partition) return partition
    replicationFactor = brokerIds.length
    partitions.set(partitionIndex, partition)
  }
  const inOrder = [...partitions].sort(([a], [b]) => a - b)
  if (inOrder.some(([index], at) => index !== at)) {
    return refused('INVALID_REPLICA_ASSIGNMENT', 'partitions should be a consecutive 0-based integer sequence')
  }
  return inOrder.map(([, partition]) => partition)
}

/** The partitions of a restored topic. Only the given ISR members have all records. */
function restored(
  state: ControllerState,
  name: string,
  { topicId, replacedTopicId, partitions }: TopicRestore,
): readonly NewPartition[] | Outcome {
  if (replacedTopicId !== NO_UUID && !state.settings.deleteTopicEnable)
    return refused('TOPIC_DELETION_DISABLED', 'Topic deletion is disabled.')
  const refusal = replacedTopicId === NO_UUID ? null : protectionRefusal(state, name)
  if (refusal !== null) return refusal
  if (topicId === NO_UUID || state.image.topics.byId(topicId) !== undefined) return refused('INVALID_REQUEST', 'The topic id is in use.')
  if (!state.restores.mayCreate(topicId, name))
    return refused(
      'INVALID_REQUEST',
      'The restore was cancelled by a purge, an expiry, another restore or a change of the controller. No topic was changed. Run it again.',
    )
  if (partitions.length === 0 || partitions.length > partitionsPerRequestMax)
    return refused('INVALID_PARTITIONS', `A restored topic has 1 to ${partitionsPerRequestMax} partitions.`)
  const created: NewPartition[] = []
  for (const [index, { replicas, isr: complete, leaderEpoch }] of partitions.entries()) {
    if (leaderEpoch < 0 || leaderEpoch > restoredEpochMax) return refused('INVALID_REQUEST', `Invalid leader epoch ${leaderEpoch}.`)
    const partition = newPartition(state, index, replicas, null)
    if ('errorCode' in partition) return partition
    const isr = partition.isr.filter((it) => complete.includes(it))
    if (isr.length === 0)
      return refused(
        'INVALID_REPLICA_ASSIGNMENT',
        `All brokers with the records of partition ${index} are fenced or in controlled shutdown.`,
      )
    created.push({ replicas, isr, leaderEpoch })
  }
  return created
}

/** Validates a manual assignment and builds its partition. */
export function newPartition(
  state: ControllerState,
  index: number,
  brokers: readonly NodeId[],
  replicationFactor: number | null,
): NewPartition | Outcome {
  const problem = manualAssignmentProblem(state, brokers, replicationFactor)
  if (problem !== null) return refused('INVALID_REPLICA_ASSIGNMENT', problem)
  const isr = brokers.filter((broker) => state.image.brokers.isActive(broker))
  if (isr.length > 0) return { replicas: brokers, isr }
  return refused(
    'INVALID_REPLICA_ASSIGNMENT',
    `All brokers specified in the manual partition assignment for partition ${index} are fenced or in controlled shutdown.`,
  )
}

function placed(state: ControllerState, topic: Topic): readonly NewPartition[] | Outcome {
  if (topic.replicationFactor < -1 || topic.replicationFactor === 0) {
    return refused('INVALID_REPLICATION_FACTOR', 'Replication factor must be larger than 0, or -1 to use the default value.')
  }
  if (topic.numPartitions < -1 || topic.numPartitions === 0) {
    return refused('INVALID_PARTITIONS', 'Number of partitions was set to an invalid non-positive value.')
  }
  const partitions = topic.numPartitions === -1 ? state.settings.defaultPartitions : topic.numPartitions
  return placePartitions(state, partitions, topic.replicationFactor)
}

/** Builds partitions with automatic replica placement. */
export function placePartitions(state: ControllerState, partitions: number, replicationFactor: number): readonly NewPartition[] | Outcome {
  const failed = (why: string): Outcome =>
    refused('INVALID_REPLICATION_FACTOR', `Unable to replicate the partition ${replicationFactor} time(s): ${why}`)
  const brokers = preferredBrokers(usableBrokers(state.image.brokers.all()), brokersInMaintenance(state.image), replicationFactor)
  const placement = placeReplicas(brokers, partitions, replicationFactor, state.entropy)
  if ('problem' in placement) return failed(placement.problem)
  const created = placement.replicas.map((replicas) => ({
    replicas,
    isr: replicas.filter((broker) => state.image.brokers.isActive(broker)),
  }))
  return created.some(({ isr }) => isr.length === 0) ? failed('All brokers are currently fenced or in controlled shutdown.') : created
}

/**
 * Writes a new partition, with a leader that `chooseLeader` takes from the ISR. If the ISR is below min ISR, the other replicas join the
 * ELR, because no record has been acknowledged yet, unless the partition is restored. Kafka leaves the ELR empty.
 */
export function addPartition(
  state: ControllerState,
  { name, topicId, chosenMinIsr, firstEpoch }: Readonly<{ name: string; topicId: Uuid; chosenMinIsr: number | null; firstEpoch: Epoch }>,
  partitionId: number,
  { replicas, isr: active, leaderEpoch }: NewPartition,
  out: RecordBatch,
): void {
  const minIsr = chosenMinIsr ?? defaultMinIsr(replicas.length)
  const isr = active.filter((broker) => !state.fitness.isExcluded(broker))
  for (const broker of active) if (!isr.includes(broker) && needsExcludedReplica(isr.length, minIsr)) isr.push(broker)
  const isEligible = leaderEpoch === undefined && isElrEnabled(state) && isr.length < Math.min(minIsr, replicas.length)
  out.add('partition', {
    partitionId,
    topicId,
    replicas,
    isr,
    removingReplicas: [],
    addingReplicas: [],
    leader: chooseLeader(state, name, isr, replicas, minIsr) ?? -1,
    leaderRecoveryState: 0,
    leaderEpoch: Math.max(leaderEpoch ?? 0, firstEpoch),
    partitionEpoch: 0,
    directories: hasDirectories(state.image.metadataVersion) ? replicas.map((broker) => directoryFor(state, broker)) : [],
    eligibleLeaderReplicas: isEligible ? replicas.filter((broker) => !isr.includes(broker)) : null,
  })
}

const legal = /^[a-zA-Z0-9._-]+$/

/** Returns Kafka's message for an invalid name, or null. */
export function topicNameProblem(name: string): string | null {
  if (name === '') return 'Topic name is invalid: the empty string is not allowed'
  if (name === '.') return "Topic name is invalid: '.' is not allowed"
  if (name === '..') return "Topic name is invalid: '..' is not allowed"
  if (name.length > topicNameLengthMax) {
    return `Topic name is invalid: the length of '${name}' is longer than the max allowed length ${topicNameLengthMax}`
  }
  if (!legal.test(name))
    return `Topic name is invalid: '${name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'`
  return null
}

/** Metric names do not distinguish '.' from '_', so topic names that differ only in those characters collide. */
function collisionKey(name: string): string {
  return name.replaceAll('.', '_')
}

function mayCollide(name: string): boolean {
  return name.includes('.') || name.includes('_')
}
