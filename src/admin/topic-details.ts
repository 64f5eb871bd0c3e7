import { grouped } from '../base/grouped.ts'
import { type Offset, partitionName } from '../base/units.ts'
import type { AdminClient } from '../network/client/admin-client.ts'
import { hasCode, onlyResult } from '../network/client/admin-error.ts'
import { briefWait } from './brief-wait.ts'
import { type ConfigEntry, describeConfigs } from '../network/client/configs.ts'
import { describeLogs } from './log-dirs.ts'
import { earliestTimestamp, latestTimestamp, listOffsets } from '../network/client/offsets.ts'
import { describeTopics, type PartitionDescription, type TopicDescription } from './topics.ts'

export interface TopicSummary {
  readonly name: string
  readonly isInternal: boolean
  readonly partitions: number
  readonly replicationFactor: number
  /** Partitions without a leader. */
  readonly offlinePartitions: number
  /** Partitions that have a leader and a replica outside the ISR. */
  readonly underReplicatedPartitions: number
}

export function summarizeTopic({ name, isInternal, partitions }: TopicDescription): TopicSummary {
  return {
    name,
    isInternal,
    partitions: partitions.length,
    // A partition that is being reassigned has extra replicas.
    replicationFactor: partitions.reduce((least, it) => Math.min(least, it.replicas.length), partitions[0]?.replicas.length ?? 0),
    offlinePartitions: partitions.filter((it) => it.leader === null).length,
    underReplicatedPartitions: partitions.filter((it) => it.leader !== null && it.isr.length < it.replicas.length).length,
  }
}

/** A value is null if the leader does not respond, or if the user may not read it. */
export interface PartitionDetails extends PartitionDescription {
  readonly startOffset: Offset | null
  readonly endOffset: Offset | null
  /** The size of the leader's replica. */
  readonly sizeBytes: number | null
}

export interface TopicDetails extends TopicDescription {
  readonly replicationFactor: number
  /** The topic's own settings. Null if the user may not describe them. */
  readonly configs: readonly ConfigEntry[] | null
  readonly partitions: readonly PartitionDetails[]
}

export async function describeTopicDetails(client: AdminClient, name: string): Promise<TopicDetails> {
  const topic = onlyResult(await describeTopics(client, [name]), `describe topic ${name}`)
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
    sizeBytes: sizes.get(partitionName(name, it.partition)) ?? null,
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
export async function leaderSizes(client: AdminClient, topics: readonly TopicDescription[]): Promise<Map<string, number>> {
  const all = topics.flatMap(({ name, partitions }) => partitions.map(({ partition, leader }) => ({ topic: name, partition, leader })))
  const sizes = new Map<string, number>()
  await Promise.all(
    [...grouped(all, (it) => it.leader)].map(async ([leader, own]) => {
      if (leader === null) return
      try {
        const logs = await describeLogs(client, leader, own, { ...briefWait(client), retry: false })
        for (const [name, bytes] of logs.sizes) sizes.set(name, bytes)
      } catch (error) {
        if (!hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')) throw error
      }
    }),
  )
  return sizes
}
