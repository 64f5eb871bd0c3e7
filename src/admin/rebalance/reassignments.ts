// The controller's APIs for reassignments and preferred leader elections.
import { chunked } from '../../base/grouped.ts'
import { byTopicAndPartition, type NodeId, partitionName, type TopicPartition } from '../../base/units.ts'
import { safeReplicationFactor } from '../../config/default-min-isr.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AdminClient, RetryOptions } from '../../network/client/admin-client.ts'
import { type AdminError, brokerError, check, hasCode } from '../../network/client/admin-error.ts'
import { electLeaders } from '../elections.ts'
import type { TopicDescription } from '../topics.ts'

export interface Reassignment extends TopicPartition {
  /** The target replicas, and those that are being removed. */
  readonly replicas: readonly NodeId[]
  readonly adding: readonly NodeId[]
  readonly removing: readonly NodeId[]
}

export interface Target extends TopicPartition {
  /** Null cancels the ongoing reassignment. */
  readonly to: readonly NodeId[] | null
}

/** A controller refuses a request that needs more than 10,000 records. */
const partitionsPerRequestMax = 1000
const topLevelCode = { errorCodes: ({ errorCode }: { readonly errorCode: number }) => [errorCode] }

export async function listReassignments(client: AdminClient, options: RetryOptions = {}): Promise<Reassignment[]> {
  const body = { topics: null, timeoutMs: client.brokerTimeoutMs }
  const response = await client.toAny(apis.listPartitionReassignments, body, { ...options, ...topLevelCode })
  check(response.errorCode, 'list the reassignments', response.errorMessage)
  return response.topics
    .flatMap(({ name, partitions }) =>
      partitions.map((it) => ({
        topic: name,
        partition: it.partitionIndex,
        replicas: [...it.replicas],
        adding: [...it.addingReplicas],
        removing: [...it.removingReplicas],
      })),
    )
    .sort(byTopicAndPartition)
}

/** Counts the first partition's replicas, without those that a reassignment is removing. That needs DESCRIBE on the cluster. */
export async function targetReplicationFactor(
  client: AdminClient,
  topic: TopicDescription | undefined,
  list = () => listReassignments(client),
): Promise<number | undefined> {
  const first = topic?.partitions[0]
  if (topic === undefined || first === undefined) return undefined
  // A reassignment completes when its new replicas are in sync.
  if (first.isr.length === first.replicas.length) return first.replicas.length
  try {
    const moving = (await list()).find((it) => it.topic === topic.name && it.partition === 0)
    return moving === undefined ? first.replicas.length : moving.replicas.length - moving.removing.length
  } catch (error) {
    if (hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')) return first.replicas.length
    throw error
  }
}

/** Returns the errors by partition name. A partition that was deleted, or has nothing left to cancel, is not an error. */
export async function reassign(
  client: AdminClient,
  targets: readonly Target[],
  { keepFactor = false } = {},
): Promise<Map<string, AdminError>> {
  const errors = new Map<string, AdminError>()
  const harmless: readonly number[] = [ErrorCode.NONE, ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
  for (const batch of chunked(targets, partitionsPerRequestMax)) {
    const topics = [...Map.groupBy(batch, (it) => it.topic)].map(([name, own]) => ({
      name,
      partitions: own.map((it) => ({ partitionIndex: it.partition, replicas: it.to })),
    }))
    // Version 0 cannot forbid a change of the replication factor.
    const body = (version: number) => ({
      topics,
      timeoutMs: client.brokerTimeoutMs,
      allowReplicationFactorChange: !keepFactor || version < 1,
    })
    const response = await client.toAny(apis.alterPartitionReassignments, body, topLevelCode)
    check(response.errorCode, 'reassign partitions', response.errorMessage)
    for (const { name: topic, partitions } of response.responses) {
      for (const { partitionIndex, errorCode, errorMessage } of partitions) {
        const name = partitionName(topic, partitionIndex)
        if (!harmless.includes(errorCode)) errors.set(name, brokerError(errorCode, `reassign ${name}`, errorMessage))
      }
    }
  }
  return errors
}

/** Keeps a topic from growing with the cluster. A reassignment to the present replicas moves nothing, but counts as a choice. */
export async function keepReplicationFactor(
  client: AdminClient,
  [first]: readonly (TopicPartition & { readonly replicas: readonly NodeId[] })[],
): Promise<void> {
  if (first === undefined || first.replicas.length >= safeReplicationFactor) return
  const [error] = (await reassign(client, [{ ...first, to: first.replicas }])).values()
  if (error !== undefined) throw error
}

/** Returns the number of leaders that changed. A partition whose preferred replica is not in sync keeps its leader. */
export async function electPreferredLeaders(client: AdminClient, partitions: readonly TopicPartition[]): Promise<number> {
  const harmless: readonly number[] = [
    ErrorCode.ELECTION_NOT_NEEDED,
    ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ]
  const elected = (await electLeaders(client, 'preferred', partitions)).filter((it) => !harmless.includes(it.errorCode))
  for (const it of elected) check(it.errorCode, `elect the preferred leader of ${partitionName(it.topic, it.partition)}`, it.errorMessage)
  return elected.length
}
