// Counts the records of existing and deleted topics. A count never fails or delays a change for long: it reports a part as unknown instead.
import type { Offset, TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { earliestTimestamp, latestTimestamp, type ListedOffset, listOffsets } from '../../network/client/offsets.ts'
import { briefWait } from '../brief-wait.ts'
import type { MirrorTopic } from '../mirrors/describe-mirrors.ts'
import type { DeletedTopic } from '../restore/deleted-topics.ts'
import type { TopicDescription } from '../topics.ts'
import type { LossPart } from './record-loss.ts'

/** `reason` says why the offsets are unknown. */
export type StoredRange = TopicPartition & ({ readonly start: Offset; readonly end: Offset } | { readonly reason: string })

/** Returns the error's code in place of the result, unless the user has interrupted the command. */
export async function orReason<T>(work: Promise<T>): Promise<T | { readonly reason: string }> {
  try {
    return await work
  } catch (error) {
    if (!(error instanceof AdminError) || error.code === 'CANCELLED') throw error
    return { reason: error.code }
  }
}

/** Does not wait for an offline partition. */
export function offsetsAt(client: AdminClient, partitions: readonly TopicPartition[], timestamp: number): Promise<ListedOffset[]> {
  return listOffsets(client, partitions, timestamp, { ...briefWait(client), waitForLeaders: false })
}

/** In the given order. */
export async function storedRanges(client: AdminClient, partitions: readonly TopicPartition[]): Promise<StoredRange[]> {
  if (partitions.length === 0) return []
  const listed = await orReason(Promise.all([earliestTimestamp, latestTimestamp].map((it) => offsetsAt(client, partitions, it))))
  return partitions.map(({ topic, partition }, at) => {
    if ('reason' in listed) return { topic, partition, ...listed }
    const [start, end] = listed.map((it) => it[at])
    if (typeof start?.offset === 'number' && typeof end?.offset === 'number')
      return { topic, partition, start: start.offset, end: end.offset }
    return { topic, partition, reason: start?.error ?? end?.error ?? 'OFFSET_NOT_AVAILABLE' }
  })
}

/** The records of a range from `from` on. */
export function partOf(range: StoredRange, from: Offset = 0): LossPart {
  const { topic, partition } = range
  if ('reason' in range) return { topic, partition, records: null, reason: range.reason }
  return { topic, partition, records: Math.max(0, range.end - Math.max(range.start, from)) }
}

export function partitionsOf(topics: readonly TopicDescription[]): TopicPartition[] {
  return topics.flatMap(({ name, partitions }) => partitions.map(({ partition }) => ({ topic: name, partition })))
}

export async function storedParts(client: AdminClient, partitions: readonly TopicPartition[]): Promise<LossPart[]> {
  return (await storedRanges(client, partitions)).map((it) => partOf(it))
}

/** The records that mirrors delete when they follow the start of their source. Until a fetch has shown that start, all records count. */
export function unkeptParts(topics: readonly MirrorTopic[]): LossPart[] {
  return topics
    .filter((it) => it.state !== 'stopped' && it.state !== 'fenced')
    .flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition, logStartOffset: start, logEndOffset: end, sourceLogStartOffset }): LossPart => {
        if (start === null || end === null) return { topic, partition, records: null, reason: 'LEADER_NOT_AVAILABLE' }
        const limit = Math.min(end, Math.max(start, sourceLogStartOffset ?? end))
        return { topic, partition, records: limit - start, laterRecords: end - limit }
      }),
    )
}

/** The logs that the available brokers keep of a deleted topic. */
export function keptParts({ name: topic, recordCounts }: DeletedTopic): LossPart[] {
  return recordCounts.map(({ partition, records }) =>
    records === null ? { topic, partition, records, reason: 'the kept log does not list its offsets' } : { topic, partition, records },
  )
}
