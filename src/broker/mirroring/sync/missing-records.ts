import { grouped } from '../../../base/grouped.ts'
import { type Offset, partitionName, type TopicPartition } from '../../../base/units.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { earliestTimestamp, listOffsets } from '../../../network/client/offsets.ts'
import { isSourceOf, oneAttempt } from './cluster-state.ts'
import { partitionsOf } from './link-topics.ts'
import { type LinkProblem, locally } from './problems.ts'
import type { SourceRound } from './round.ts'

interface MissingRange extends TopicPartition {
  readonly from: Offset
  /** The mirror's log start offset. */
  readonly to: Offset
}

/**
 * Finds the mirrors whose log starts after a record that the source still has. Expired records do not count, because two sites delete
 * segments at different times. The mirror is read first, so a deletion between the reads causes no finding. Offline partitions are omitted.
 */
export async function findMissingRecords({ context, link, client, source, topics }: SourceRound): Promise<LinkProblem[]> {
  const partitions = topics.filter((it) => isSourceOf(it, source.topics.get(it.name))).flatMap(partitionsOf)
  const starts = await locally(listOffsets(context.local, partitions, earliestTimestamp, oneAttempt))
  const deleted = starts.flatMap(({ topic, partition, offset }) => (offset ? [{ topic, partition, from: 0, to: offset }] : []))
  const problems: LinkProblem[] = []
  for (const [topic, ranges] of grouped(await heldBySource(client, deleted, earliestTimestamp), (it) => it.topic)) {
    const configs = context.view.image.configs.ofTopic(topic)
    const limit = (key: string) => (configs.get('cleanup.policy')?.includes('delete') === true ? Number(configs.get(key) ?? -1) : -1)
    // No request tells which of the source's records exceed a size limit.
    if (link.keepsDeletedRecords && limit('retention.bytes') >= 0) continue
    const expiredBefore = limit('retention.ms') < 0 ? 0 : Math.ceil(context.ports.clock.wall() - limit('retention.ms'))
    const [first, ...others] = expiredBefore > 0 ? await heldBySource(client, ranges, expiredBefore) : ranges
    if (first === undefined) continue
    const range = `offsets ${first.from} to ${first.to - 1} of partition ${first.partition}`
    const more = others.length === 0 ? '' : ` (and offsets of ${others.length} more)`
    const detail = `The mirror lacks ${range}${more}, which the source still has. Delete the mirror topic to copy it again.`
    problems.push({ topic, problem: 'records-missing', detail })
  }
  return problems
}

/** The part of each range from the source's offset for `timestamp` on. */
async function heldBySource(client: AdminClient, ranges: readonly MissingRange[], timestamp: number): Promise<MissingRange[]> {
  if (ranges.length === 0) return []
  const listed = await listOffsets(client, ranges, timestamp, oneAttempt)
  const offsets = new Map(listed.map((it) => [partitionName(it.topic, it.partition), it.offset]))
  return ranges.map((it) => ({ ...it, from: offsets.get(partitionName(it.topic, it.partition)) ?? it.to })).filter((it) => it.from < it.to)
}
