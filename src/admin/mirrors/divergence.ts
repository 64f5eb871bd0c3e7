// The records that this cluster has and its source lacks.
import type { Epoch, Offset, Uuid } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { describeConfigs } from '../../network/client/configs.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import type { MirrorPartition, MirrorTopic } from './describe-mirrors.ts'
import { checkSameSource, type Link } from './links.ts'
import { type InspectedSource, inspectSource } from './requests.ts'

type Comparison = InspectedSource['topics'][number]['comparison'][number]

export interface PartitionDivergence extends Comparison {
  readonly partition: number
  /** The range that contains the diverging records. It starts before `divergesAt` if the source aborted a transaction. */
  readonly offset: Offset
  readonly endOffset: Offset
  readonly lastStableOffset: Offset
  readonly truncateTo: Offset
}

export interface TopicDivergence extends Pick<MirrorTopic, 'name' | 'topicId' | 'version'> {
  readonly source: { readonly topicId: Uuid; readonly promotionEpoch: Epoch }
  readonly partitions: readonly PartitionDivergence[]
}

export async function findDivergence(client: AdminClient, link: Link, topics: readonly MirrorTopic[]): Promise<TopicDivergence[]> {
  if (topics.length === 0) return []
  const names = topics.map((it) => it.name)
  const source = await inspectSource(client, link, names)
  checkSameSource(link, source)
  const sourceTopics = new Map(source.topics.map((it) => [it.name, it]))
  const policies = await describeConfigs(
    client,
    names.map((name) => ({ type: 'topic', name })),
    { keys: ['cleanup.policy'] },
  )
  return topics.map(({ name, topicId, version, problem, partitions }, index) => {
    const remote = sourceTopics.get(name)
    if (remote === undefined)
      throw new AdminError(
        'UNKNOWN_TOPIC_OR_PARTITION',
        `The source has no topic ${name} (source-topic-deleted). Fail it over, or delete it.`,
      )
    const isCompacted = policies[index]?.configs[0]?.value?.includes('compact') === true
    // The source has deleted records that such a mirror needs, so no local record can stay.
    const whole = problem === 'missed-tombstones' || problem === 'gap-in-transaction' ? { divergesAt: 0, aborted: [] } : undefined
    const compared = partitions.map((it) => divergenceOf(name, it, whole ?? remote.comparison[it.partition], isCompacted))
    return {
      name,
      topicId,
      version,
      source: { topicId: remote.topicId, promotionEpoch: remote.mirror?.promotionEpoch ?? -1 },
      partitions: compared,
    }
  })
}

type LocalOffsets = Pick<MirrorPartition, 'partition' | 'logStartOffset' | 'logEndOffset' | 'lastStableOffset'>

export function divergenceOf(
  topic: string,
  local: LocalOffsets,
  comparison: Comparison | undefined,
  isCompacted: boolean,
): PartitionDivergence {
  const { partition, logStartOffset, logEndOffset: endOffset, lastStableOffset } = local
  if (comparison === undefined || logStartOffset === null || endOffset === null || lastStableOffset === null)
    throw new AdminError('LEADER_NOT_AVAILABLE', `Cannot compare partition ${partition} of topic ${topic}: it has no leader.`)
  const { aborted } = comparison
  const divergesAt = Math.min(comparison.divergesAt, endOffset)
  const offset = Math.max(
    logStartOffset,
    aborted.reduce((first, it) => Math.min(first, it.firstOffset), divergesAt),
  )
  // Compaction may have removed a shared record in favour of a diverging one.
  const truncateTo = isCompacted && divergesAt < endOffset ? 0 : divergesAt
  return { partition, divergesAt, aborted, offset, endOffset, lastStableOffset, truncateTo }
}

export function isDiverging({ divergesAt, aborted }: Comparison, batch: Pick<BatchHeader, 'lastOffset' | 'producerId'>): boolean {
  return batch.lastOffset >= divergesAt || aborted.some((it) => it.producerId === batch.producerId && it.firstOffset <= batch.lastOffset)
}
