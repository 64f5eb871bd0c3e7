import type { Millis, Offset } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import type { OffsetRange } from '../../client/records/fetcher.ts'
import { selectPartitions } from '../../client/records/positions.ts'
import { listedRecordLimits, recordExcerpt, type RecordExcerpt } from './record-excerpt.ts'
import { formatCursor, parseCursor, type ScanUpdate } from './scan-update.ts'
import { TopicReader, type TopicReaderOptions } from './topic-reader.ts'

export interface TailOptions extends TopicReaderOptions {
  /** Default: all, including those that are added later. */
  readonly partitions?: readonly number[] | undefined
  /** Default: the current end. */
  readonly cursor?: string | undefined
  readonly recordsPerSecondMax: number
  readonly bytesPerSecondMax: number
  readonly durationMsMax: Millis
}

const secondMs: Millis = 1_000
/** The interval at which the tail looks for new and recovered partitions. */
const refreshIntervalMs: Millis = 10_000

/**
 * Follows the end of a topic. When a second's records or bytes exceed a limit, it stops fetching for the rest of that second and then jumps
 * to the end, so its cost does not depend on the topic's throughput. Closing the client ends it with CANCELLED.
 */
export async function* tailRecords(client: AdminClient, options: TailOptions): AsyncGenerator<ScanUpdate, void, undefined> {
  const { topic } = options
  const { clock } = client.ports
  const deadline = clock.mono() + options.durationMsMax
  const reader = new TopicReader(client, options)
  const positions = options.cursor === undefined ? new Map<number, Offset>() : parseCursor(options.cursor)
  const counts = { scanned: 0, matched: 0, skipped: 0 }
  const update = (records: readonly RecordExcerpt[]): ScanUpdate => {
    const { bytesRead, offsetsWithheld, warnings } = reader
    return {
      records,
      ...counts,
      bytesRead,
      offsetsRemaining: 0,
      offsetsWithheld,
      warnings: [...warnings],
      cursor: formatCursor(positions),
      stopReason: null,
    }
  }
  let second = { endsAt: 0, matched: 0, bytesRead: 0 }
  let isOverLimit = false
  let firstPartitionCount: number | null = null
  while (clock.mono() < deadline) {
    reader.unavailable.clear()
    const partitions = await selectPartitions(client, topic, options.partitions)
    firstPartitionCount ??= partitions.length
    const ranges: OffsetRange[] = []
    for (const [partition, end] of await reader.endOffsets(partitions)) {
      const isAdded = options.partitions === undefined && partition >= firstPartitionCount
      const position = positions.get(partition) ?? (isAdded ? 0 : end)
      const offset: Offset = isOverLimit ? Math.max(position, end) : position
      counts.skipped += offset - position
      positions.set(partition, offset)
      ranges.push({ topic, partition, offset, endOffset: end })
    }
    isOverLimit = false
    yield update([])
    const refreshAt = Math.min(deadline, clock.mono() + refreshIntervalMs)
    for await (const page of reader.read(ranges, false)) {
      if (clock.mono() >= second.endsAt) second = { endsAt: clock.mono() + secondMs, matched: counts.matched, bytesRead: reader.bytesRead }
      const records: RecordExcerpt[] = []
      for (const { decoded: record, isMatch } of page) {
        isOverLimit = isMatch && counts.matched - second.matched >= options.recordsPerSecondMax
        if (isOverLimit) break
        positions.set(record.partition, record.offset + 1)
        counts.scanned += 1
        if (!isMatch) continue
        counts.matched += 1
        records.push(recordExcerpt(record, listedRecordLimits))
      }
      if (page.length > 0) yield update(records)
      isOverLimit ||= reader.bytesRead - second.bytesRead > options.bytesPerSecondMax
      if (isOverLimit || clock.mono() >= refreshAt) break
    }
    if (isOverLimit) await client.sleep(Math.max(0, second.endsAt - clock.mono()))
    else if (clock.mono() < refreshAt) await client.sleep(secondMs)
  }
  yield { ...update([]), stopReason: 'time-limit' }
}
