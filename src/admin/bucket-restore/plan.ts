// Compares the bucket with the new cluster, and changes neither.
import type { ObjectStore } from '../../base/object-store.ts'
import type { Epoch } from '../../base/units.ts'
import { stillLostOffsets, type TopicObject } from '../../log/remote/topic-object.ts'
import { isRestoring } from '../../metadata/mirrors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import type { RestoredTopic } from '../../protocol/messages/mirrors.ts'
import { type CheckOptions, checkTopics } from '../restore-engine/checks.ts'
import type { Finding } from '../restore-engine/findings.ts'
import { isRestorableKey, type NewCluster, restoredReplication, readCluster, type TopicState } from '../restore-engine/new-cluster.ts'
import { expiresByAge } from '../restore-engine/retention.ts'
import { Bucket, type BucketTopic } from './bucket.ts'
import { holesText, type PartitionHistory } from './history.ts'
import { type Selection, selectTopics } from './selection.ts'

export interface PlanOptions extends Selection, CheckOptions {
  readonly replicationFactor?: number | undefined
  /** Selects each partition's history before its first loss of records in this leader epoch or a later one. */
  readonly lostHistory?: Epoch | undefined
  /** Selects a history that a take-over has displaced. */
  readonly history?: string | undefined
}

export interface PlannedTopic extends RestoredTopic {
  readonly state: TopicState
  readonly partitions: readonly PartitionHistory[]
  readonly groupOffsets: TopicObject['groupOffsets']
  readonly warnings: readonly string[]
}

export interface RestorePlan {
  readonly clusterId: string
  readonly topics: readonly PlannedTopic[]
  readonly findings: readonly Finding[]
}

const lostSettings = Object.entries({ 'remote.storage.enable': 'true', 'retention.ms': '-1', 'retention.bytes': '-1' }).map(
  ([name, value]) => ({ name, value }),
)

/** Rejects with AdminError or StoreError. */
export async function planRestore(client: AdminClient, store: ObjectStore, options: PlanOptions = {}): Promise<RestorePlan> {
  const cluster = await readCluster(client, 'from a bucket')
  const bucket = new Bucket(store, client)
  const { clusterId, topics } = selectTopics(await bucket.topics(options.clusterId, options.history), cluster, options)
  const planned = topics.map(async ({ topic, otherIds }) => {
    const plan = planTopic(topic, await bucket.histories(topic, options.lostHistory), cluster, options)
    const warnings = [...warningsOf(plan, topic, cluster), ...lostHistoryWarnings(plan.partitions, options)]
    if (otherIds.length > 0) warnings.push(`Selected id ${topic.id}. Other topics of this name, for --id: ${otherIds.join(', ')}.`)
    const others = bucket.otherHistories.get(clusterId) ?? []
    if (others.length > 0) warnings.push(`The bucket has other histories of this cluster, for --history: ${others.join(', ')}.`)
    const { groupOffsets } = options.lostHistory === undefined ? await bucket.offsets(topic) : plan
    return { ...plan, groupOffsets, warnings }
  })
  const plans = await Promise.all(planned)
  const checked = plans.map((it) => ({
    ...it,
    partitionBytes: it.partitions.map(({ sizeBytes }) => sizeBytes),
    expiresByAge: expiresByAge(new Map(it.configs.map(({ name, value }) => [name, value]))),
  }))
  return { clusterId, topics: plans, findings: await checkTopics(client, checked, options) }
}

function planTopic(
  topic: BucketTopic,
  partitions: readonly PartitionHistory[],
  cluster: NewCluster,
  options: PlanOptions,
): Omit<PlannedTopic, 'warnings'> {
  const { configs = lostSettings, replicationFactor = 3, groupOffsets = [] } = topic.object ?? {}
  const kept = configs.filter((it) => isRestorableKey(it.name, cluster))
  return {
    name: topic.name,
    state: stateOf(topic, cluster),
    sourceClusterId: topic.clusterId,
    sourceTopicId: topic.sourceId,
    partitionCount: partitions.length,
    ...restoredReplication(options.replicationFactor, replicationFactor, cluster),
    configs: [...new Map([...kept, ...(options.configs ?? [])].map(({ name, value }) => [name, { name, value }])).values()],
    leaderEpoch: partitions.reduce((max, it) => Math.max(max, it.epochs.at(-1)?.epoch ?? 0), 0),
    partitions,
    groupOffsets,
  }
}

function stateOf({ name, sourceId }: BucketTopic, { restores, topicIds }: NewCluster): TopicState {
  const earlier = restores.get(name)
  if (earlier?.sourceTopicId === sourceId) return isRestoring(earlier) ? 'interrupted' : 'restored'
  return topicIds.has(name) ? 'exists' : 'new'
}

function* lostHistoryWarnings(partitions: readonly PartitionHistory[], { lostHistory }: PlanOptions): Generator<string> {
  const epochs = [...new Set(partitions.flatMap((it) => it.lostEpochs))].sort((a, b) => a - b)
  if (lostHistory !== undefined && epochs.every((it) => it < lostHistory))
    yield `It has no lost history at or after leader epoch ${lostHistory}, so the newest history is restored.`
  if (lostHistory === undefined && epochs.length > 0)
    yield `It lost records that the bucket kept. To restore that history instead, pass --lost-history ${epochs.join(' or ')}.`
}

function* warningsOf(plan: Omit<PlannedTopic, 'warnings'>, { object }: BucketTopic, cluster: NewCluster): Generator<string> {
  const { state, partitions, replicationFactor } = plan
  if (state === 'exists') yield 'Another topic has this name, and is left unchanged. To restore this one, delete that topic.'
  if (state === 'exists' || state === 'restored') return
  if (partitions.some((it) => it.holes.length > 0)) yield `The bucket lacks offsets ${holesText(partitions)}.`
  const empty = partitions.filter((it) => it.sizeBytes === 0).length
  if (empty > 0) yield `The bucket has no records for ${empty} of ${partitions.length} partitions.`
  const lostGroups = new Set(object === null ? [] : stillLostOffsets(object).map((it) => it.group))
  if (lostGroups.size > 0)
    yield `These groups get offsets that the old cluster had lost: ${[...lostGroups].join(', ')}. If one was rewound just before that loss, rewind it again, or it skips records.`
  if (state === 'interrupted') return yield 'It keeps the settings and replicas of the first attempt.'
  if (object === null) yield 'Its settings and group offsets are lost, so its retention is unlimited. Check its partition count.'
  else if (replicationFactor < object.replicationFactor) yield `It had ${object.replicationFactor} replicas, and gets ${replicationFactor}.`
  if (!cluster.hasTiering) yield "This cluster has no tiered storage, so all records stay on the brokers' disks."
}
