// The placement of one broker's replicas in its log directories (KIP-113).
import { byTopicAndPartition, type NodeId, partitionName, type TopicPartition } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { AdminError, check } from '../network/client/admin-error.ts'
import { apis } from '../protocol/apis.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { partitionsByTopic } from './log-dirs.ts'
import { describePartitions, nameOf, type PartitionScope } from './topics.ts'

/** A future replica is the copy that a move is still writing. */
export async function listDirectories(client: AdminClient, broker: NodeId) {
  const { errorCode, results } = await client.toBroker(broker, apis.describeLogDirs, { topics: null })
  check(errorCode, `describe the log directories of broker ${broker}`)
  return results.map((directory) => ({
    path: directory.logDir,
    isOffline: directory.errorCode !== ErrorCode.NONE,
    replicas: directory.topics
      .flatMap(({ name: topic, partitions }) =>
        partitions.map((it) => ({
          topic,
          partition: it.partitionIndex,
          sizeBytes: it.partitionSize,
          isFuture: it.isFutureKey,
          offsetLag: it.offsetLag,
        })),
      )
      .sort(byTopicAndPartition),
  }))
}

/** The replicas in scope that are in another directory than `to`, or are moving to another. `from` narrows them to one directory. */
export async function planDirectoryMove(
  client: AdminClient,
  broker: NodeId,
  { from, to, ...scope }: PartitionScope & { readonly from?: string; readonly to: string },
): Promise<TopicPartition[]> {
  const directories = (await listDirectories(client, broker)).filter((it) => !it.isOffline)
  const paths = directories.map((it) => it.path)
  const unknown = [to, from ?? to].find((it) => !paths.includes(it))
  if (unknown !== undefined)
    throw new AdminError('LOG_DIR_NOT_FOUND', `Broker ${broker} has no online log directory ${unknown}. It has ${paths.join(', ')}.`)
  const sources = directories.filter(({ path }) => path !== to && path === (from ?? path))
  const elsewhere = new Set(sources.flatMap((it) => it.replicas.map(nameOf)))
  return (await describePartitions(client, scope))
    .filter((it) => elsewhere.has(nameOf(it)))
    .map(({ topic, partition }) => ({ topic, partition }))
}

/** Only starts the moves. */
export async function moveToDirectory(
  client: AdminClient,
  broker: NodeId,
  replicas: readonly TopicPartition[],
  path: string,
): Promise<void> {
  const topics = partitionsByTopic(replicas).map(({ topic, partitions }) => ({ name: topic, partitions }))
  const { results } = await client.toBroker(broker, apis.alterReplicaLogDirs, { dirs: [{ path, topics }] })
  for (const { topicName, partitions } of results)
    for (const it of partitions) check(it.errorCode, `move ${partitionName(topicName, it.partitionIndex)} to ${path}`)
}
