// Leader elections on request (KIP-460), and the replicas that can win one.
import { chunked } from '../base/grouped.ts'
import { type NodeId, partitionName, type TopicPartition } from '../base/units.ts'
import type { AdminClient, PartitionResult } from '../network/client/admin-client.ts'
import { check } from '../network/client/admin-error.ts'
import { apis } from '../protocol/apis.ts'
import { partitionsByTopic } from './log-dirs.ts'
import { awaitPropagation } from './propagation.ts'
import { describePartitions, nameOf, type PartitionDescription, type PartitionScope } from './topics.ts'

const electionTypes = { preferred: 0, unclean: 1 } as const
const partitionsPerRequestMax = 1_000

export type ElectionType = keyof typeof electionTypes

interface ElectionResult extends PartitionResult {
  readonly errorMessage: string | null
}

export function needsElection(type: ElectionType, { leader, replicas }: PartitionDescription): boolean {
  return type === 'unclean' ? leader === null : leader !== replicas[0]
}

/** The caller checks each partition's error code. */
export async function electLeaders(
  client: AdminClient,
  type: ElectionType,
  partitions: readonly TopicPartition[],
): Promise<ElectionResult[]> {
  const results: ElectionResult[] = []
  for (const batch of chunked(partitions, partitionsPerRequestMax)) {
    const body = { electionType: electionTypes[type], topicPartitions: partitionsByTopic(batch), timeoutMs: client.brokerTimeoutMs }
    const response = await client.toAny(apis.electLeaders, body, { errorCodes: (it) => [it.errorCode] })
    check(response.errorCode, `elect ${type} leaders`)
    for (const { topic, partitionResult } of response.replicaElectionResults)
      for (const { partitionId, errorCode, errorMessage } of partitionResult)
        results.push({ topic, partition: partitionId, errorCode, errorMessage })
  }
  return results
}

/** Waits until the brokers know a later leader epoch of each partition. */
export async function awaitElections(client: AdminClient, before: readonly (PartitionDescription & TopicPartition)[]): Promise<void> {
  const epochs = new Map(before.map((it) => [nameOf(it), it.leaderEpoch]))
  const body = { topics: partitionsByTopic(before).map((it) => ({ name: it.topic })), allowAutoTopicCreation: false }
  await awaitPropagation(client, async (broker, attempt) =>
    (await client.toBroker(broker, apis.metadata, body, attempt)).topics.every(({ name, partitions }) =>
      partitions.every((it) => it.leaderEpoch > (epochs.get(partitionName(name ?? '', it.partitionIndex)) ?? -Infinity)),
    ),
  )
}

/** With the eligible leader replicas (KIP-966), which are empty if the cluster does not report them. */
export async function listLeaders(client: AdminClient, scope: PartitionScope) {
  const partitions = await describePartitions(client, scope)
  const eligible = new Map<string, { elr: NodeId[]; lastKnownElr: NodeId[] }>()
  const topics = scope.topic === undefined ? [] : [{ name: scope.topic }]
  const readFrom = async (cursor: { readonly topicName: string; readonly partitionIndex: number } | null): Promise<void> => {
    const page = await client.toAny(apis.describeTopicPartitions, { topics, cursor })
    for (const topic of page.topics) {
      for (const { partitionIndex, eligibleLeaderReplicas, lastKnownElr } of topic.partitions)
        eligible.set(partitionName(topic.name ?? '', partitionIndex), {
          elr: [...(eligibleLeaderReplicas ?? [])],
          lastKnownElr: [...(lastKnownElr ?? [])],
        })
    }
    if (page.nextCursor !== null) await readFrom(page.nextCursor)
  }
  if ((await client.version(apis.describeTopicPartitions)) !== undefined) await readFrom(null)
  return partitions.map((it) => ({ ...it, ...(eligible.get(nameOf(it)) ?? { elr: [], lastKnownElr: [] }) }))
}
