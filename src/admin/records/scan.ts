import type { Int64 } from '../../base/int64.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import type { Millis, Offset } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { earliestTimestamp, latestTimestamp } from '../../network/client/offsets.ts'
import { type Position, selectPartitions } from '../../client/records/positions.ts'
import type { DecodedRecord } from '../../client/records/decoded-record.ts'
import { listedRecordLimits, recordExcerpt, type RecordExcerpt } from './record-excerpt.ts'
import { formatCursor, parseCursor, type ScanUpdate, type StopReason } from './scan-update.ts'
import { type ReadRecord, TopicReader, type TopicReaderOptions } from './topic-reader.ts'

export interface ScanOptions extends TopicReaderOptions {
  /** Default: all. */
  readonly partitions?: readonly number[] | undefined
  /** `end` scans backward, and the others forward. */
  readonly from: Exclude<Position, { type: 'before-end' }>
  /** Replaces the partitions and the offsets of `from`. */
  readonly cursor?: string | undefined
  readonly recordsMax: number
  readonly bytesMax: number
  readonly durationMsMax: Millis
}

interface Match {
  readonly excerpt: RecordExcerpt
  readonly timestamp: Int64
  /** The number of records before it in its window. */
  readonly index: number
}

interface PartitionScan {
  readonly partition: number
  /** The unread offsets. */
  low: Offset
  high: Offset
  windowOffsets: number
  /** Matches that have not been returned, in scan order. */
  queue: Match[]
  /** The index of the record at which the last window ended. */
  lastIndex: number
  /** The timestamp at which the last window ended. */
  reached: Int64 | null
}

/** The offsets of one partition that one round reads. */
interface Window {
  readonly scan: PartitionScan
  readonly offset: Offset
  readonly endOffset: Offset
  readonly matches: Match[]
  recordCount: number
  isOverfull: boolean
  reached: Int64 | null
}

/** The matches that wait for the merge, over all partitions. Each partition may hold at least one. */
const queuedRecordsMax = 1_000
const windowOffsetsFirst = 16
const windowGrowth = 4
/** A round that reads more is repeated with smaller windows. */
const roundBytesMax = 64 * 1024 * 1024
const updateIntervalMs: Millis = 200

/**
 * Returns the matching records of a topic, merged by timestamp and in offset order within each partition.
 *
 * Kafka reads only forward, so the scan works in rounds. A round reads one window of offsets from each partition that holds up the merge,
 * and queues the matches nearest to the scan's position. Windows grow while they hold few matches, which also crosses compacted gaps. A
 * match is returned once no other partition can precede it. A round takes effect as a whole or not at all, and the cursor points at the
 * first queued match, so a continued scan neither repeats nor omits a record.
 */
export class Scan {
  private readonly client: AdminClient
  private readonly options: ScanOptions
  private readonly reader: TopicReader
  private readonly isBackward: boolean
  private readonly deadline: Millis
  private partitions: PartitionScan[] = []
  /** Entries of the given cursor whose partitions are unavailable. */
  private postponed: [number, Offset][] = []
  private scanned = 0
  private matched = 0
  private updatedAt: Millis

  /** Closing the client ends the scan with CANCELLED. */
  constructor(client: AdminClient, options: ScanOptions) {
    this.client = client
    this.options = options
    this.reader = new TopicReader(client, options)
    this.isBackward = options.from.type === 'end'
    this.updatedAt = client.ports.clock.mono()
    this.deadline = this.updatedAt + options.durationMsMax
  }

  async *updates(): AsyncGenerator<ScanUpdate, void, undefined> {
    await this.seek()
    for (;;) {
      yield* this.readRound()
      const limit = this.exceededLimit()
      const records = await this.merge(limit !== null)
      const stopReason = this.stopReason(limit)
      if (stopReason !== null || records.length > 0) yield this.update(records, stopReason)
      if (stopReason !== null) return
    }
  }

  private async seek(): Promise<void> {
    const { reader } = this
    const { topic, from } = this.options
    const cursor = this.options.cursor === undefined ? null : parseCursor(this.options.cursor)
    const selected = await selectPartitions(this.client, topic, cursor === null ? this.options.partitions : [...cursor.keys()])
    const [starts, ends] = await Promise.all([reader.offsets(selected, earliestTimestamp), reader.endOffsets(selected)])
    const positions = cursor ?? (from.type === 'time' ? await reader.offsets(selected, from.timestamp) : null)
    this.postponed = [...(cursor ?? [])].filter(([partition]) => reader.unavailable.has(partition))
    this.partitions = selected.flatMap(({ partition }) => {
      if (reader.unavailable.has(partition)) return []
      const [start, end] = [starts.get(partition) ?? 0, ends.get(partition) ?? 0]
      let wanted = positions?.get(partition) ?? end
      if (cursor === null && from.type === 'start') wanted = start
      else if (cursor === null && from.type === 'offset') wanted = from.offset
      const at = Math.max(start, Math.min(end, wanted))
      const [low, high] = this.isBackward ? [start, at] : [at, end]
      return [{ partition, low, high, windowOffsets: windowOffsetsFirst, queue: [], lastIndex: 0, reached: null }]
    })
  }

  private async *readRound(): AsyncGenerator<ScanUpdate, void, undefined> {
    const { reader, isBackward } = this
    const windows = new Map<number, Window>()
    for (const scan of this.partitions.filter((it) => this.needsWindow(it))) {
      const offset = isBackward ? Math.max(scan.low, scan.high - scan.windowOffsets) : scan.low
      const endOffset = Math.min(scan.high, offset + scan.windowOffsets)
      windows.set(scan.partition, { scan, offset, endOffset, matches: [], recordCount: 0, isOverfull: false, reached: null })
    }
    const { topic, recordsMax } = this.options
    const ranges = [...windows].map(([partition, { offset, endOffset }]) => ({ topic, partition, offset, endOffset }))
    const matchesMax = Math.min(recordsMax - this.matched, Math.ceil(queuedRecordsMax / this.partitions.length))
    const canShrink = [...windows.values()].some((it) => it.scan.windowOffsets > windowOffsetsFirst)
    const bytesBefore = reader.bytesRead
    // The first round ignores the limits, so that every continuation makes progress.
    const isFirst = bytesBefore === 0
    for await (const page of reader.read(ranges, true)) {
      for (const read of page) {
        const window = windows.get(read.record.partition)
        if (window !== undefined) this.collect(window, read, matchesMax)
      }
      if (!isFirst && this.exceededLimit() !== null) return
      if (canShrink && reader.bytesRead - bytesBefore > roundBytesMax) {
        for (const { scan } of windows.values())
          scan.windowOffsets = Math.max(windowOffsetsFirst, Math.floor(scan.windowOffsets / windowGrowth ** 2))
        return
      }
      if (this.client.ports.clock.mono() - this.updatedAt >= updateIntervalMs) yield this.update([], null)
    }
    const mayGrow = (reader.bytesRead - bytesBefore) * windowGrowth < roundBytesMax
    for (const window of windows.values()) if (!reader.unavailable.has(window.scan.partition)) this.commit(window, mayGrow)
  }

  private collect(window: Window, { decoded: record, isMatch }: ReadRecord, matchesMax: number): void {
    const index = window.recordCount++
    if (!this.isBackward || index === 0) window.reached = record.timestamp
    if (!isMatch) return
    if (window.matches.length === matchesMax) {
      window.isOverfull = true
      if (!this.isBackward) return
      window.matches.shift()
    }
    window.matches.push({ excerpt: recordExcerpt(record, listedRecordLimits), timestamp: record.timestamp, index })
  }

  private commit({ scan, offset, endOffset, matches, recordCount, isOverfull, reached }: Window, mayGrow: boolean): void {
    scan.queue = this.isBackward ? matches.reverse() : matches
    const last = isOverfull ? scan.queue.at(-1) : undefined
    if (this.isBackward) scan.high = last?.excerpt.offset ?? offset
    else scan.low = last === undefined ? endOffset : last.excerpt.offset + 1
    scan.lastIndex = last?.index ?? (this.isBackward ? 0 : recordCount - 1)
    this.scanned += this.isBackward ? recordCount - scan.lastIndex : scan.lastIndex + 1
    scan.reached = last?.timestamp ?? reached ?? scan.reached
    if (!isOverfull && mayGrow && scan.low < scan.high) scan.windowOffsets *= windowGrowth
  }

  /** At the end of a scan, the queued matches do not wait for the unread offsets of other partitions. */
  private async merge(isLast: boolean): Promise<RecordExcerpt[]> {
    const records: RecordExcerpt[] = []
    const slices = new TimeSlices(this.client.ports.clock)
    while (this.matched < this.options.recordsMax) {
      let first: { readonly queue: Match[]; readonly match: Match } | null = null
      for (const { queue } of this.partitions) {
        const [match] = queue
        if (match !== undefined && (first === null || this.precedes(match.timestamp, first.match.timestamp))) first = { queue, match }
      }
      if (first === null) break
      const { timestamp, excerpt } = first.match
      const mayPrecede = (it: PartitionScan) => this.needsWindow(it) && (it.reached === null || this.precedes(it.reached, timestamp))
      if (!isLast && this.partitions.some(mayPrecede)) break
      first.queue.shift()
      records.push(excerpt)
      this.matched += 1
      if (slices.isOver) await slices.next()
    }
    return records
  }

  private precedes(one: Int64, other: Int64): boolean {
    return this.isBackward ? one > other : one < other
  }

  private needsWindow({ partition, queue, low, high }: PartitionScan): boolean {
    return queue.length === 0 && low < high && !this.reader.unavailable.has(partition)
  }

  private exceededLimit(): StopReason | null {
    if (this.reader.bytesRead >= this.options.bytesMax) return 'byte-limit'
    return this.client.ports.clock.mono() >= this.deadline ? 'time-limit' : null
  }

  private stopReason(limit: StopReason | null): StopReason | null {
    if (!this.partitions.some((it) => it.queue.length > 0 || this.needsWindow(it)))
      return this.reader.unavailable.size > 0 ? 'unavailable' : 'end'
    return this.matched >= this.options.recordsMax ? 'record-limit' : limit
  }

  private update(records: readonly RecordExcerpt[], stopReason: StopReason | null): ScanUpdate {
    this.updatedAt = this.client.ports.clock.mono()
    const offsets = [...this.postponed]
    const { isBackward, matched } = this
    let [scanned, offsetsRemaining] = [this.scanned, 0]
    for (const { partition, queue, lastIndex, low, high } of this.partitions) {
      const [next] = queue
      // A continuation reads the records from the first queued match on again, so they do not count yet.
      if (next !== undefined) scanned -= Math.abs(lastIndex - next.index) + 1
      const position = isBackward ? (next?.excerpt.offset ?? high - 1) + 1 : (next?.excerpt.offset ?? low)
      const remaining = isBackward ? position - low : high - position
      if (remaining > 0) offsets.push([partition, position])
      offsetsRemaining += remaining
    }
    const { bytesRead, offsetsWithheld, warnings } = this.reader
    return {
      records,
      scanned,
      matched,
      skipped: 0,
      bytesRead,
      offsetsRemaining,
      offsetsWithheld,
      warnings: [...warnings],
      cursor: formatCursor(offsets),
      stopReason,
    }
  }
}

/** The record at exactly this offset, also if its transaction is open or aborted. Null if the partition has no such record. */
export async function readRecord(
  client: AdminClient,
  topic: string,
  partition: number,
  offset: Offset,
  decoder?: TopicReaderOptions['decoder'],
): Promise<DecodedRecord | null> {
  const reader = new TopicReader(client, { topic, readCommitted: false, decoder })
  const ends = await reader.offsets(await selectPartitions(client, topic, [partition]), latestTimestamp)
  if (offset < (ends.get(partition) ?? 0)) {
    for await (const [read] of reader.read([{ topic, partition, offset, endOffset: offset + 1 }], true))
      if (read?.record.offset === offset) return read.decoded
  }
  const [warning] = reader.warnings
  if (warning !== undefined) throw new AdminError(reader.unavailable.size > 0 ? 'LEADER_NOT_AVAILABLE' : 'CORRUPT_MESSAGE', warning.message)
  return null
}
