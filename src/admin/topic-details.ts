import { type Millis, type Offset, partitionName } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { hasCode } from '../network/client/admin-error.ts'
import { briefWait } from './brief-wait.ts'
import { type ConfigEntry, describeConfigs } from '../network/client/configs.ts'
import { describeLogs } from './log-dirs.ts'
import { earliestTimestamp, latestTimestamp, listOffsets } from '../network/client/offsets.ts'
import type { RemoteStatus } from '../protocol/remote-status.ts'
import { totalOf } from './paging.ts'
import { describeTopic, type PartitionDescription, type TopicDescription } from './topics.ts'

export interface TopicSummary {
  readonly name: string
  readonly isInternal: boolean
  /** Only for a timer topic or a dead-letter topic that serves one queue: the queue's name. */
  readonly queue?: string
  readonly partitions: number
  readonly replicationFactor: number
  /** Partitions without a leader. */
  readonly offlinePartitions: number
  /** Partitions that have a leader and a replica outside the ISR. */
  readonly underReplicatedPartitions: number
}

export function summarizeTopic({ name, isInternal, queue, partitions }: TopicDescription): TopicSummary {
  return {
    name,
    isInternal,
    ...(queue === undefined ? {} : { queue }),
    partitions: partitions.length,
    // A partition that is being reassigned has extra replicas.
    replicationFactor: partitions.reduce((least, it) => Math.min(least, it.replicas.length), partitions[0]?.replicas.length ?? 0),
    offlinePartitions: partitions.filter((it) => it.leader === null).length,
    underReplicatedPartitions: partitions.filter((it) => it.leader !== null && it.isr.length < it.replicas.length).length,
  }
}

/** Lists show a queue instead of its parts, but they hide no problem. */
export function isHealthyQueuePart({ queue, offlinePartitions, underReplicatedPartitions }: TopicSummary): boolean {
  return queue !== undefined && offlinePartitions + underReplicatedPartitions === 0
}

export interface RemoteTier {
  /** Includes the segments that are also local. Null until the leader has listed the store. */
  readonly sizeBytes: number | null
  readonly localStartOffset: Offset
  readonly uploadLagBytes: number
  readonly uploadLagMs: Millis
  readonly problem: string | null
}

export interface PartitionSizes {
  /** The local size of the leader's replica. */
  readonly sizeBytes: number | null
  /** Present if the leader reports the partition as tiered. */
  readonly remote?: RemoteTier
}

export interface TopicSizes {
  /** The sum over the leaders' replicas. Null if a size is unknown. */
  readonly sizeBytes: number | null
  /** Present for a tiered topic. */
  readonly remoteSizeBytes?: number | null
}

export function topicSizes(partitions: readonly PartitionSizes[]): TopicSizes {
  const sizeBytes = totalOf(partitions.map((it) => it.sizeBytes))
  if (partitions.every((it) => it.remote === undefined)) return { sizeBytes }
  return { sizeBytes, remoteSizeBytes: totalOf(partitions.map((it) => it.remote?.sizeBytes ?? null)) }
}

/** A value is null if the leader does not respond, or if the user may not read it. */
export interface PartitionDetails extends PartitionDescription, PartitionSizes {
  readonly startOffset: Offset | null
  readonly endOffset: Offset | null
}

export interface TopicDetails extends TopicDescription {
  readonly replicationFactor: number
  /** The topic's own settings. Null if the user may not describe them. */
  readonly configs: readonly ConfigEntry[] | null
  readonly partitions: readonly PartitionDetails[]
}

export async function describeTopicDetails(client: AdminClient, name: string): Promise<TopicDetails> {
  const topic = await describeTopic(client, name)
  const all = topic.partitions.map(({ partition }) => ({ topic: name, partition }))
  const options = { ...briefWait(client), waitForLeaders: false }
  const [configs, starts, ends, sizes] = await Promise.all([
    ownConfigs(client, name),
    listOffsets(client, all, earliestTimestamp, options),
    listOffsets(client, all, latestTimestamp, options),
    leaderSizes(client, [topic]),
  ])
  const partitions = topic.partitions.map((it, at) => ({
    ...it,
    startOffset: starts[at]?.offset ?? null,
    endOffset: ends[at]?.offset ?? null,
    ...(sizes.get(partitionName(name, it.partition)) ?? { sizeBytes: null }),
  }))
  const { id, isInternal } = topic
  return { name, id, isInternal, replicationFactor: summarizeTopic(topic).replicationFactor, configs, partitions }
}

async function ownConfigs(client: AdminClient, name: string): Promise<ConfigEntry[] | null> {
  try {
    const described = await describeConfigs(client, [{ type: 'topic', name }])
    return described.flatMap((it) => it.configs).filter((it) => it.source === 'DYNAMIC_TOPIC_CONFIG')
  } catch (error) {
    if (hasCode(error, 'TOPIC_AUTHORIZATION_FAILED')) return null
    throw error
  }
}

/** The sizes of the leaders' replicas, by partition name. Omits leaders that do not respond, and all if the user may not describe the cluster. */
export async function leaderSizes(client: AdminClient, topics: readonly TopicDescription[]): Promise<Map<string, PartitionSizes>> {
  const all = topics.flatMap(({ name, partitions }) => partitions.map(({ partition, leader }) => ({ topic: name, partition, leader })))
  const sizes = new Map<string, PartitionSizes>()
  await Promise.all(
    [...Map.groupBy(all, (it) => it.leader)].map(async ([leader, own]) => {
      if (leader === null) return
      try {
        const logs = await describeLogs(client, leader, own, { ...briefWait(client), retry: false })
        for (const [name, sizeBytes] of logs.sizes) {
          const status = logs.remote?.get(name)
          sizes.set(name, { sizeBytes, ...(status && { remote: remoteTierOf(status) }) })
        }
      } catch (error) {
        if (!hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')) throw error
      }
    }),
  )
  return sizes
}

function remoteTierOf({ isListed, remoteBytes, localLogStartOffset, uploadLagBytes, uploadLagMs, problem }: RemoteStatus): RemoteTier {
  return {
    sizeBytes: isListed ? remoteBytes : null,
    localStartOffset: localLogStartOffset,
    uploadLagBytes,
    uploadLagMs,
    problem: problem === '' ? null : problem,
  }
}
