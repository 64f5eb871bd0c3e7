import type { NodeId, Timestamp, Uuid } from '../../base/units.ts'
import type { AdminClient, RetryOptions } from '../../network/client/admin-client.ts'
import { AdminError, check, hasCode } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import {
  deletedReplicasField,
  type IntendedUse,
  intendedUseField,
  type ListedReplica,
  purgeReplicasField,
} from '../../protocol/deleted-topics.ts'
import type { Tagged } from '../../protocol/schema.ts'
import { describeCluster } from '../cluster.ts'
import { listInLogDirs } from '../log-dirs.ts'

export interface DeletedTopic {
  readonly name: string
  readonly id: Uuid
  readonly partitions: number
  /** The sum of each partition's largest replica. */
  readonly sizeBytes: number
  /** 0 if unknown. */
  readonly deletedAt: Timestamp
  /** Null if only stray logs are left. */
  readonly expiresAt: Timestamp | null
  readonly replicas: readonly { readonly broker: NodeId; readonly partition: number }[]
  /** An upper bound for each partition that has a log; null if a log does not list its offsets. */
  readonly recordCounts: readonly { readonly partition: number; readonly records: number | null }[]
}

export interface DeletedTopics {
  /** The latest deletion comes first. */
  readonly topics: readonly DeletedTopic[]
  /** All registered brokers. */
  readonly brokers: readonly NodeId[]
  /** Brokers that may have further replicas: they are down, have an offline log directory, or cannot list deleted topics. */
  readonly unavailable: readonly NodeId[]
}

type BrokerReplica = ListedReplica & { readonly broker: NodeId }

/** Omits the topics that the user may not describe. Rejects if the user lacks the right for `intended`. */
export async function listDeletedTopics(client: AdminClient, intended?: IntendedUse, options: RetryOptions = {}): Promise<DeletedTopics> {
  const brokers = (await describeCluster(client)).brokers.map((it) => it.id)
  const lists = await Promise.all(brokers.map((it) => listOnBroker(client, it, intended, options)))
  const byTopic = Map.groupBy(
    lists.flatMap((it) => it.items),
    (it) => it.topicId,
  )
  return {
    topics: [...byTopic].map(([id, replicas]) => summarize(id, replicas)).sort((a, b) => b.deletedAt - a.deletedAt),
    brokers,
    unavailable: brokers.filter((_, at) => lists[at]?.isWhole !== true),
  }
}

function listOnBroker(client: AdminClient, broker: NodeId, intended: IntendedUse | undefined, options: RetryOptions) {
  return listInLogDirs(
    client,
    broker,
    {
      action: intended === undefined ? 'list deleted topics' : actionOf(intended),
      field: () => deletedReplicasField.write({ replicas: [] }, intended && intendedUseField.write(intended)),
      read: (response) => deletedReplicasField.read(response)?.replicas,
    },
    options,
  )
}

function actionOf({ topics, use }: IntendedUse): string {
  return `${use === 'purge' ? 'purge' : 'restore'} topic ${topics.join(', ')}${use === 'rename' ? ' under another name' : ''}`
}

function summarize(id: Uuid, replicas: readonly BrokerReplica[]): DeletedTopic {
  const kept = replicas.filter((it) => it.expiresAt >= 0)
  // A broker that was down dates the deletion too late.
  const first = (kept.length > 0 ? kept : replicas).reduce((a, b) => (b.deletedAt < a.deletedAt ? b : a))
  const byPartition = [...Map.groupBy(replicas, (it) => it.partition)]
  return {
    name: first.topic,
    id,
    partitions: replicas.reduce((count, it) => Math.max(count, it.partitionCount, it.partition + 1), 0),
    sizeBytes: byPartition.reduce((sum, [, own]) => sum + Math.max(...own.map((it) => it.sizeBytes)), 0),
    deletedAt: first.deletedAt,
    expiresAt: first.expiresAt < 0 ? null : first.expiresAt,
    replicas: byPartition.flatMap(([partition, own]) => [...new Set(own.map((it) => it.broker))].map((broker) => ({ broker, partition }))),
    recordCounts: byPartition.map(([partition, own]) => ({ partition, records: recordCountOf(own) })),
  }
}

function recordCountOf(replicas: readonly ListedReplica[]): number | null {
  if (replicas.some((it) => it.logEndOffset <= 0 && (it.sizeBytes > 0 || it.logEndOffset < 0))) return null
  return Math.max(...replicas.map((it) => it.logEndOffset - it.logStartOffset))
}

/** Erases the listed replicas of a topic that is already deleted. A restore that has not yet created its topic then fails. */
export async function purgeDeletedTopic(client: AdminClient, { name, id, replicas }: DeletedTopic): Promise<void> {
  try {
    for (const broker of new Set(replicas.map((it) => it.broker)))
      await alterDeletedReplicas(client, broker, `purge topic ${name}`, purgeReplicasField.write({ topicIds: [id] }))
  } catch (error) {
    if (!hasCode(error, 'REASSIGNMENT_IN_PROGRESS')) throw error
    const reason = 'a restore has taken its logs, or no controller is available to cancel the restore'
    throw new AdminError(error.code, `Cannot purge topic ${name}: ${reason}. List the topics, and try again.`)
  }
  if ((await listDeletedTopics(client, { topics: [name], use: 'purge' })).topics.some((it) => it.id === id))
    throw new AdminError('KAFKA_STORAGE_ERROR', `Cannot purge topic ${name}: some logs are left. Check the brokers' logs, and try again.`)
}

/** AlterReplicaLogDirs reports a missing right only per partition, so the request names one. No broker can move it. */
export async function alterDeletedReplicas(
  client: AdminClient,
  broker: NodeId,
  action: string,
  field: Tagged,
  options: { readonly retry?: boolean } = {},
): Promise<Tagged> {
  const dirs = [{ path: '', topics: [{ name: '', partitions: [0] }] }]
  const response = await client.toBroker(broker, apis.alterReplicaLogDirs, { dirs, ...field }, options)
  for (const { errorCode } of response.results.flatMap((it) => it.partitions)) check(errorCode, action)
  return response
}
