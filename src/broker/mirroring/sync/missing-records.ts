import { type Offset, partitionName, type TopicPartition } from '../../../base/units.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import { earliestTimestamp, type ListedOffset, listOffsets } from '../../../network/client/offsets.ts'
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
 * segments at different times. The mirror is read first, so a deletion between the reads causes no finding.
 * A topic that cannot be compared now gets the problem `waiting`.
 */
export async function findMissingRecords({ context, link, client, source, topics }: SourceRound): Promise<LinkProblem[]> {
  const partitions = topics.filter((it) => isSourceOf(it, source.topics.get(it.name))).flatMap(partitionsOf)
  const problems: LinkProblem[] = []
  const offsetsAt = async (site: AdminClient, wanted: readonly TopicPartition[], timestamp: number) => {
    const listed = wanted.length === 0 ? [] : await listOffsets(site, wanted, timestamp, oneAttempt)
    for (const { topic, partition, error } of listed)
      if (error !== null)
        problems.push({ topic, problem: 'waiting', detail: `Cannot compare the start offsets of partition ${partition} (${error}).` })
    return listed
  }
  const heldBySource = async (ranges: readonly MissingRange[], timestamp: number) =>
    rangesFrom(ranges, await offsetsAt(client, ranges, timestamp))
  const starts = await locally(offsetsAt(context.local, partitions, earliestTimestamp))
  const deleted = starts.flatMap(({ topic, partition, offset }) => (offset ? [{ topic, partition, from: 0, to: offset }] : []))
  for (const [topic, ranges] of Map.groupBy(await heldBySource(deleted, earliestTimestamp), (it) => it.topic)) {
    const configs = context.view.image.configs.ofTopic(topic)
    const limit = (key: string) => (configs.get('cleanup.policy')?.includes('delete') === true ? Number(configs.get(key) ?? -1) : -1)
    // No request tells which of the source's records exceed a size limit.
    if (link.keepsDeletedRecords && limit('retention.bytes') >= 0) continue
    const expiredBefore = limit('retention.ms') < 0 ? 0 : Math.ceil(context.ports.clock.wall() - limit('retention.ms'))
    const [first, ...others] = expiredBefore > 0 ? await heldBySource(ranges, expiredBefore) : ranges
    if (first === undefined) continue
    const range = `offsets ${first.from} to ${first.to - 1} of partition ${first.partition}`
    const more = others.length === 0 ? '' : ` (and offsets of ${others.length} more)`
    const detail = `The mirror lacks ${range}${more}, which the source still has. Delete the mirror topic to copy it again.`
    problems.push({ topic, problem: 'records-missing', detail })
  }
  return problems
}

/** The part of each range from the listed offset on. */
function rangesFrom(ranges: readonly MissingRange[], listed: readonly ListedOffset[]): MissingRange[] {
  const offsets = new Map(listed.map((it) => [partitionName(it.topic, it.partition), it.offset]))
  return ranges.map((it) => ({ ...it, from: offsets.get(partitionName(it.topic, it.partition)) ?? it.to })).filter((it) => it.from < it.to)
}
