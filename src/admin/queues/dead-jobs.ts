// The dead jobs of a queue are the records of its dead-letter topic from the offsets that `retryQueue` has committed.
import type { Millis } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { type ResolvedPosition, resolvePosition, selectPartitions } from '../../client/records/positions.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { epochsIn } from '../../network/client/queue-retry.ts'
import { countFromField, recordCountField } from '../../protocol/share-status-fields.ts'
import { check, hasCode } from '../../network/client/admin-error.ts'
import { fetchOffsets } from '../../network/client/group-offsets.ts'
import { retryGroupsOf } from '../../protocol/queues/layout.ts'
import { offsetCommitOptions } from '../groups/reset-offsets.ts'
import type { Queue } from './queue.ts'
import { metadataOf, type RetryPosition, verifiedOffset } from './retry-position.ts'

export interface DeadRange extends ResolvedPosition {
  /** The committed position from which `offset` derives. Null if `offset` is the log start. */
  readonly retried: RetryPosition | null
}

/** The last version of OffsetCommit with a retention time. */
const retentionVersionMax = 4
const centuryMs: Millis = 100 * 365 * 86_400_000

/** For each partition of the dead-letter topic, the dead jobs are those from `offset` to `endOffset`. */
export async function deadRanges(client: AdminClient, queue: Queue, { requireStable = false } = {}): Promise<DeadRange[]> {
  const { name, deadLetterTopic: topic } = queue
  const committed = (await Promise.all(retryGroupsOf(name).map((it) => fetchOffsets(client, it, { requireStable })))).flat()
  const ranges = await resolvePosition(client, await selectPartitions(client, topic), { type: 'start' }, { readCommitted: true })
  const afterRetried = async (whole: ResolvedPosition): Promise<DeadRange> => {
    let range: DeadRange = { ...whole, retried: null }
    for (const { metadata, leaderEpoch: _leaderEpoch, ...at } of committed) {
      if (at.topic !== topic || at.partition !== range.partition || at.offset <= range.offset) continue
      const retried = { ...at, epochs: epochsIn(metadata) }
      const offset = await verifiedOffset(client, retried)
      // An offset beyond the end belongs to records that the log has lost, and must not hide their successors.
      if (offset > range.offset && offset <= range.endOffset) range = { ...range, offset, retried }
    }
    return range
  }
  return Promise.all(ranges.map(afterRetried))
}

/** An upper bound if several groups share the dead-letter topic, or if a dead letter was written twice. */
export async function countDeadJobs(client: AdminClient, queue: Queue): Promise<number> {
  const ranges = (await deadRanges(client, queue)).filter((it) => it.offset < it.endOffset)
  if (ranges.length === 0) return 0
  const offsets = new Map(ranges.map((it) => [it.partition, it.offset]))
  // Leaders leave out markers, such as that of a restore. For Kafka and earlier releases, every offset counts.
  const counts = new Map<number, number | undefined>()
  await client.toLeaders(ranges, async (leader, own, attempt) => {
    const partitions = own.map((it) => ({
      partitionIndex: it.partition,
      ...countFromField.write({ offset: offsets.get(it.partition) ?? 0 }),
    }))
    const body = { groupId: queue.name, topics: [{ name: queue.deadLetterTopic, partitions }] }
    try {
      const { topics } = await client.toBroker(leader, apis.describeSharePartitions, body, attempt)
      for (const it of topics[0]?.partitions ?? []) counts.set(it.partitionIndex, recordCountField.read(it)?.records)
    } catch (error) {
      if (!hasCode(error, 'UNSUPPORTED_VERSION')) throw error
    }
    return own.map((it) => ({ ...it, errorCode: ErrorCode.NONE }))
  })
  return ranges.reduce((sum, it) => sum + (counts.get(it.partition) ?? countOf([it])), 0)
}

/** The offsets in the ranges, including those of markers. */
export function countOf(ranges: readonly ResolvedPosition[]): number {
  return ranges.reduce((sum, it) => sum + Math.max(0, it.endOffset - it.offset), 0)
}

/** Keeps retried jobs that are still in the topic from counting as dead again after `offsets.retention.minutes`. */
export async function keepOffset(client: AdminClient, name: string, at: RetryPosition): Promise<void> {
  const [, groupId] = retryGroupsOf(name)
  const topics = [
    { name: at.topic, partitions: [{ partitionIndex: at.partition, committedOffset: at.offset, committedMetadata: metadataOf(at) }] },
  ]
  const options = { ...offsetCommitOptions, versionMax: retentionVersionMax }
  const response = await client.toCoordinator(groupId, apis.offsetCommit, { groupId, retentionTimeMs: centuryMs, topics }, options)
  for (const code of options.errorCodes(response)) check(code, `commit the offsets of group ${groupId}`)
}
