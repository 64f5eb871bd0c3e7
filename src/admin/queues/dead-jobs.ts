// The dead jobs of a queue are the records of its dead-letter topic that no retry or discard has committed as handled.
import { sum } from '../../base/lists.ts'
import { offsetCount } from '../../base/offset-ranges.ts'
import type { Millis, TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { type ResolvedPosition, resolvePosition, selectPartitions } from '../../client/records/positions.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { type VerifiedProgress, verifiedProgress } from '../../network/client/queue-retry.ts'
import { countExceptField, countFromField, keepsHandledField, recordCountField } from '../../protocol/share-status-fields.ts'
import { check, hasCode } from '../../network/client/admin-error.ts'
import { fetchOffsets } from '../../network/client/group-offsets.ts'
import { retryGroupsOf, retryIdOf } from '../../protocol/queues/layout.ts'
import { offsetCommitOptions } from '../groups/reset-offsets.ts'
import type { Queue } from './queue.ts'
import { epochEnd, metadataOf, type RetryPosition } from './retry-position.ts'

export type DeadRange = ResolvedPosition & VerifiedProgress

/** The last version of OffsetCommit with a retention time. */
const retentionVersionMax = 4
const centuryMs: Millis = 100 * 365 * 86_400_000
const markerPollMs: Millis = 20
const markerWaitMsMax: Millis = 5_000

/** For each partition of the dead-letter topic, the dead jobs are those from `offset` to `endOffset`, outside `handled`. */
export async function deadRanges(client: AdminClient, queue: Queue, { requireStable = false } = {}): Promise<DeadRange[]> {
  const { name, deadLetterTopic: topic } = queue
  const committed = (await Promise.all(retryGroupsOf(name).map((it) => fetchOffsets(client, it, { requireStable })))).flat()
  const ranges = await resolvePosition(client, await selectPartitions(client, topic), { type: 'start' }, { readCommitted: true })
  const afterRetried = async (whole: ResolvedPosition): Promise<DeadRange> => {
    const own = committed.filter((it) => it.topic === topic && it.partition === whole.partition)
    return { ...whole, ...(await verifiedProgress(own, whole, (epoch) => epochEnd(client, whole, epoch))) }
  }
  return Promise.all(ranges.map(afterRetried))
}

/** An upper bound if several groups share the dead-letter topic, or if a dead letter was written twice. */
export async function countDeadJobs(client: AdminClient, queue: Queue): Promise<number> {
  const ranges = (await deadRanges(client, queue)).filter((it) => it.offset < it.endOffset)
  if (ranges.length === 0) return 0
  // Leaders leave out markers, such as that of a restore. For Kafka, every offset counts.
  const counts = new Map<number, number | undefined>()
  await client.toLeaders(ranges, async (leader, own, attempt) => {
    const partitions = own.map((it) => ({
      partitionIndex: it.partition,
      ...countFromField.write({ offset: it.offset }, countExceptField.write({ ranges: it.handled })),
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
  return sum(ranges, (it) => counts.get(it.partition) ?? countOf([it]))
}

/** The offsets in the ranges, including those of markers. */
export function countOf(ranges: readonly DeadRange[]): number {
  return sum(ranges, (it) => Math.max(0, it.endOffset - it.offset - offsetCount(it.handled)))
}

/** Markers follow the response to a commit. Until then, the letters that a compaction has appended are invisible. */
export async function awaitMarkers(client: AdminClient, partitions: readonly TopicPartition[]): Promise<void> {
  const endsOf = async (readCommitted: boolean): Promise<number> =>
    sum(await resolvePosition(client, partitions, { type: 'start' }, { readCommitted }), (it) => it.endOffset)
  const written = await endsOf(false)
  const deadline = client.ports.clock.mono() + markerWaitMsMax
  while ((await endsOf(true)) < written && client.ports.clock.mono() < deadline) await client.sleep(markerPollMs)
}

/** False while a broker runs Kafka. It would let an older `queue retry` send the handled jobs. */
export async function brokersKeepHandled(client: AdminClient, name: string): Promise<boolean> {
  try {
    return keepsHandledField.read(await client.toAny(apis.describeSharePartitions, { groupId: retryIdOf(name), topics: [] })) !== null
  } catch (error) {
    if (!hasCode(error, 'UNSUPPORTED_VERSION')) throw error
    return false
  }
}

/** Kafka expires the transaction's offset. Handled letters that are still in the topic would then be dead again. */
export async function keepOffset(client: AdminClient, name: string, at: RetryPosition): Promise<void> {
  const [, groupId] = retryGroupsOf(name)
  const topics = [
    { name: at.topic, partitions: [{ partitionIndex: at.partition, committedOffset: at.offset, committedMetadata: metadataOf(at) }] },
  ]
  const options = { ...offsetCommitOptions, versionMax: retentionVersionMax }
  const response = await client.toCoordinator(groupId, apis.offsetCommit, { groupId, retentionTimeMs: centuryMs, topics }, options)
  for (const code of options.errorCodes(response)) check(code, `commit the offsets of group ${groupId}`)
}
