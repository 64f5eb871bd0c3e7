import type { Int64 } from '../../base/int64.ts'
import { partitionName, type Timestamp, type TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { Fetcher, type FetcherOptions, type OffsetRange, type RecordPage } from '../../client/records/fetcher.ts'
import { type Position, resolvePosition, selectPartitions } from '../../client/records/positions.ts'
import { timeRangeTest } from './time-range.ts'

export interface ReadOptions extends Pick<FetcherOptions, 'toEnd' | 'readCommitted' | 'decompressedBytesMax'> {
  readonly topic: string | readonly string[]
  /** The same in each topic. Default: all. */
  readonly partitions?: readonly number[] | undefined
  readonly from: Position
  /** The exclusive end of a time range. */
  readonly until?: Timestamp | undefined
  /** The iteration ends after this many records. */
  readonly recordsMax?: number | undefined
  /** Aborting this signal or that of the client rejects the iteration with CANCELLED. */
  readonly signal?: AbortSignal
}

/**
 * Reads topics without a consumer group, in order within each partition. It fetches only as fast as the caller iterates, and decodes in
 * time slices. It has connections of its own, which close when the iteration ends for any reason. `readCommitted` is true by default.
 */
export async function* readRecords(client: AdminClient, options: ReadOptions): AsyncGenerator<RecordPage, void, undefined> {
  const { topic, partitions, from, toEnd, readCommitted = true, decompressedBytesMax, signal } = options
  const isInRange = timeRangeTest(from, options.until)
  const own = client.fork(client.options.signal)
  signal?.addEventListener('abort', own.close)
  if (signal?.aborted === true) own.close()
  try {
    const topics = [...new Set([topic].flat())]
    const selected = await Promise.all(topics.map((it) => selectPartitions(own, it, partitions)))
    const ranges = await resolvePosition(own, selected.flat(), from, { readCommitted })
    const addsPartitions = !toEnd && partitions === undefined
    let remaining = options.recordsMax ?? Infinity
    for await (const page of new Fetcher(own, ranges, { toEnd, readCommitted, decompressedBytesMax, addsPartitions }).pages()) {
      const records = page.records.filter(isInRange).slice(0, remaining)
      yield { ...page, records }
      remaining -= records.length
      if (remaining <= 0) return
    }
  } finally {
    signal?.removeEventListener('abort', own.close)
    own.close()
  }
}

/** The offset and timestamp of each range's first record, by partition name; null if it has no record. Omits ranges that cannot be read. */
export async function firstRecords(client: AdminClient, ranges: readonly OffsetRange[]) {
  const firsts = new Map<string, { readonly offset: number; readonly timestamp: Int64 } | null>(
    ranges.map((it) => [partitionName(it.topic, it.partition), null]),
  )
  const onUnreadable = ({ topic, partition }: TopicPartition): void => void firsts.delete(partitionName(topic, partition))
  for await (const { records } of new Fetcher(client, ranges, { toEnd: true, firstOnly: true, onUnreadable }).pages()) {
    for (const { topic, partition, offset, timestamp } of records) firsts.set(partitionName(topic, partition), { offset, timestamp })
  }
  return firsts
}
