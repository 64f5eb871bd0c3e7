// Reads the topics and replicas of either site.
import { type Millis, NO_UUID, type NodeId, type Offset, partitionName, type TopicPartition, type Uuid } from '../../../base/units.ts'
import type { MirrorLink } from '../../../metadata/mirrors.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { check, isRetriableError } from '../../../network/client/admin-error.ts'
import { latestTimestamp, listOffsets } from '../../../network/client/offsets.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { MetadataResponse } from '../../../protocol/messages/metadata.ts'
import type { describeMirrorsResponse, MirrorReplicaStatus } from '../../../protocol/messages/mirrors.ts'
import type { Message } from '../../../protocol/schema.ts'
import { SourceError } from '../source-error.ts'
import type { LinkTopic } from './link-topics.ts'
import type { Redirect } from '../../../protocol/messages/redirects.ts'

const attemptMs: Millis = 4_000
/** The next round is the retry, so that one dead broker does not hold up the work on the others. */
export const oneAttempt = { retry: false, timeoutMs: attemptMs } as const

export type DescribedMirror = Message<typeof describeMirrorsResponse>['topics'][number]

export interface SourceTopic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitionCount: number
  readonly mirror: DescribedMirror | null
}

export interface SourceState {
  readonly clusterId: string
  readonly brokers: readonly NodeId[]
  /** Whether the source reveals its mirror states. Apache Kafka has none. */
  readonly mirrorStates: 'known' | 'denied' | 'unsupported'
  readonly nextProducerId: number
  readonly redirect: Redirect | null
  /** Without internal topics. */
  readonly topics: ReadonlyMap<string, SourceTopic>
}

/** Null reads all topics. */
export async function readSource(client: AdminClient, names: readonly string[] | null): Promise<SourceState> {
  const metadata = await client.metadata(names, { timeoutMs: attemptMs })
  const isSupported = (await client.version(apis.describeMirrors)) !== undefined
  const described = isSupported ? await client.toAny(apis.describeMirrors, { topics: null }, { timeoutMs: attemptMs }) : null
  const isDenied = described?.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED
  if (described !== null && !isDenied) check(described.errorCode, "describe the source's mirrors", described.errorMessage)
  const mirrors = new Map(described?.topics.map((it) => [it.topicId, it]))
  const topics = new Map<string, SourceTopic>()
  for (const { name, topicId, partitions, isInternal } of metadata.topics) {
    if (name === null || isInternal || partitions.length === 0) continue
    topics.set(name, { name, topicId, partitionCount: partitions.length, mirror: mirrors.get(topicId) ?? null })
  }
  return {
    clusterId: metadata.clusterId ?? '',
    brokers: metadata.brokers.map((it) => it.nodeId),
    mirrorStates: !isSupported ? 'unsupported' : isDenied ? 'denied' : 'known',
    nextProducerId: described?.nextProducerId ?? 0,
    redirect: described?.redirect ?? null,
    topics,
  }
}

export function checkClusterId(link: MirrorLink, { clusterId }: Pick<MetadataResponse, 'clusterId'>): void {
  if ((clusterId ?? '') === link.sourceClusterId) return
  throw new SourceError('source-cluster-changed', `The link's address leads to cluster ${clusterId} instead of ${link.sourceClusterId}.`)
}

export function checkMirrorStatesAllowed({ mirrorStates }: SourceState): void {
  if (mirrorStates === 'denied') throw new SourceError('not-authorized', "The link's user needs Describe on the source cluster.")
}

/** A source that is upgraded from before Kafka 2.8 gains topic ids, so a missing id matches any. */
export function isSourceOf({ mirror }: Pick<LinkTopic, 'mirror'>, source: Pick<SourceTopic, 'topicId'> | undefined): boolean {
  return source !== undefined && (mirror.sourceTopicId === NO_UUID || mirror.sourceTopicId === source.topicId)
}

export interface ReplicaView extends MirrorReplicaStatus {
  readonly broker: NodeId
  /** The topic in that broker's metadata. */
  readonly topic: DescribedMirror
}

/** The replicas on the brokers that respond. */
export async function readReplicas(client: AdminClient, topics: readonly string[], { includeEpochs = false } = {}): Promise<ReplicaView[]> {
  const readBroker = async (broker: NodeId): Promise<ReplicaView[]> => {
    try {
      const response = await client.toBroker(broker, apis.describeMirrors, { topics, includeReplicas: true, includeEpochs }, oneAttempt)
      check(response.errorCode, `describe the mirrors of broker ${broker}`, response.errorMessage)
      return response.topics.flatMap((topic) => topic.replicas.map((it) => ({ ...it, broker, topic })))
    } catch (error) {
      if (isRetriableError(error)) return []
      throw error
    }
  }
  const { brokers } = await client.metadata([])
  return (await Promise.all(brokers.map((it) => readBroker(it.nodeId)))).flat()
}

/** By partition name. Of two brokers that claim a partition, the one with the higher epoch leads it. */
export function leadersAmong(replicas: readonly ReplicaView[]): ReadonlyMap<string, ReplicaView> {
  const leaders = replicas.filter((it) => it.isLeader).sort((a, b) => a.leaderEpoch - b.leaderEpoch)
  return new Map(leaders.map((it) => [partitionName(it.topic.name, it.partition), it]))
}

/** The high watermarks, last stable offsets or log end offsets, by partition name. Unavailable partitions are missing. */
export async function readEndOffsets(
  client: AdminClient,
  partitions: readonly TopicPartition[],
  { readCommitted = false, seesLogEnd = false } = {},
): Promise<ReadonlyMap<string, Offset>> {
  const listed = await listOffsets(client, partitions, latestTimestamp, { ...oneAttempt, readCommitted, seesLogEnd })
  const denied = listed.find((it) => it.error === 'TOPIC_AUTHORIZATION_FAILED')
  if (denied !== undefined) check(ErrorCode.TOPIC_AUTHORIZATION_FAILED, `list the offsets of topic ${denied.topic}`)
  return new Map(listed.flatMap(({ topic, partition, offset }) => (offset === null ? [] : [[partitionName(topic, partition), offset]])))
}
