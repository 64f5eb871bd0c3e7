import type { Millis, Offset } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { earliestTimestamp, latestTimestamp } from '../../network/client/offsets.ts'
import type { OffsetRange } from '../../client/records/fetcher.ts'
import { selectPartitions } from '../../client/records/positions.ts'
import { type ConsumedRecord, contentBytes } from '../../client/records/topic-record.ts'
import { awaitOpenTransactions, describeWithheld } from './open-transactions.ts'
import { recordToJson } from './record-json.ts'
import type { ScanOptions } from './scan.ts'
import type { ScanUpdate, StopReason } from './scan-update.ts'
import { TopicReader, type TopicReaderOptions } from './topic-reader.ts'

type Place = readonly [partition: number, offset: Offset]

export interface ExportOptions extends TopicReaderOptions, Pick<ScanOptions, 'partitions' | 'durationMsMax'> {
  /** The start of the scan whose records are exported. `end` therefore covers the whole topic. */
  readonly from: ScanOptions['from']
  /** Restricts the export to these records. */
  readonly only?: readonly Place[] | undefined
  readonly outputBytesMax: number
}

/** One step of an export. The lines are new; the other fields are totals. */
export interface ExportUpdate extends Pick<ScanUpdate, 'scanned' | 'warnings' | 'stopReason'> {
  readonly lines: string
  readonly exported: number
  readonly sizeBytes: number
}

/** A record becomes JSON in one step, during which the broker serves no requests. */
const recordBytesMax = 4 * 1024 * 1024
const updateChars = 128 * 1024
const updateIntervalMs: Millis = 200
/** Selected records that are further apart are fetched separately. */
const gapOffsetsMax = 1_000

/**
 * Returns whole records as the JSON Lines that `odradek produce -i json` reads. Each partition is in offset order, so that a replay keeps
 * the order of every key. Closing the client ends the export with CANCELLED.
 */
export async function* exportRecords(client: AdminClient, options: ExportOptions): AsyncGenerator<ExportUpdate, void, undefined> {
  const { clock } = client.ports
  const { only } = options
  // The export holds the stored bytes, so only a filter needs the decoder.
  const reader = new TopicReader(client, { ...options, marksTransactions: false, decoder: options.filter && options.decoder })
  const deadline = clock.mono() + options.durationMsMax
  const unread = only && new Map(only.map((it) => [it.join(), it]))
  const counts = { scanned: 0, exported: 0, sizeBytes: 0 }
  let pending = { lines: '', since: clock.mono() }
  const update = (stopReason: StopReason | null): ExportUpdate => {
    const { lines } = pending
    pending = { lines: '', since: clock.mono() }
    return { lines, ...counts, warnings: [...reader.warnings], stopReason }
  }

  const ranges = await rangesOf(client, reader, options)
  for (const round of only === undefined ? [ranges] : roundsOf(ranges, only)) {
    const available = round.filter((it) => !reader.unavailable.has(it.partition))
    for await (const page of reader.read(available, true)) {
      for (const { record, isMatch } of page) {
        counts.scanned += 1
        const isSelected = unread?.delete([record.partition, record.offset].join()) ?? true
        const line = isSelected && isMatch ? lineOf(record, reader) : null
        if (line === null) continue
        const sizeBytes = counts.sizeBytes + Buffer.byteLength(line)
        if (sizeBytes > options.outputBytesMax) return yield update('byte-limit')
        counts.sizeBytes = sizeBytes
        counts.exported += 1
        pending.lines += line
        if (pending.lines.length < updateChars) continue
        yield update(null)
        await client.sleep(0)
      }
      if (clock.mono() >= deadline) return yield update('time-limit')
      if (clock.mono() - pending.since >= updateIntervalMs) yield update(null)
    }
  }
  warnOfMissing(reader, unread?.values() ?? [], options)
  return yield update(reader.unavailable.size > 0 ? 'unavailable' : 'end')
}

function warnOfMissing(reader: TopicReader, places: Iterable<Place>, { readCommitted }: ExportOptions): void {
  const causes = `It may have been deleted or compacted${readCommitted ? ', or a transaction may be open or aborted' : ''}.`
  for (const [partition, offset] of places) {
    if (!reader.unavailable.has(partition))
      reader.warn(partition, `Found no record at offset ${offset} of partition ${partition}. ${causes}`)
  }
}

function lineOf(record: ConsumedRecord, reader: TopicReader): string | null {
  if (contentBytes(record) <= recordBytesMax) return `${JSON.stringify(recordToJson(record))}\n`
  const place = `offset ${record.offset} of partition ${record.partition}`
  reader.warn(record.partition, `Skipped the record at ${place}: it has more than ${recordBytesMax} bytes. Try "odradek consume".`)
  return null
}

async function rangesOf(client: AdminClient, reader: TopicReader, options: ExportOptions): Promise<OffsetRange[]> {
  const { topic, partitions, only, from } = options
  const selected = await selectPartitions(client, topic, partitions ?? only?.map(([partition]) => partition))
  if (options.readCommitted && only === undefined)
    for (const range of await awaitOpenTransactions(client, selected)) reader.warn(range.partition, describeWithheld([range]))
  const starts = await reader.offsets(selected, from.type === 'time' ? from.timestamp : earliestTimestamp)
  return Array.from(await reader.offsets(selected, latestTimestamp), ([partition, endOffset]) => {
    const offset = Math.max(starts.get(partition) ?? endOffset, from.type === 'offset' ? from.offset : 0)
    return { topic, partition, offset, endOffset }
  })
}

/** Narrows the ranges to runs of nearby places. A fetch names a partition once, so round N holds the Nth run of each partition. */
function roundsOf(ranges: readonly OffsetRange[], places: readonly Place[]): OffsetRange[][] {
  const byPartition = Map.groupBy(places, ([partition]) => partition)
  const rounds: OffsetRange[][] = []
  for (const range of ranges) {
    const runs: { offset: Offset; endOffset: Offset }[] = []
    for (const offset of (byPartition.get(range.partition) ?? []).map(([, it]) => it).sort((a, b) => a - b)) {
      if (offset < range.offset || offset >= range.endOffset) continue
      const last = runs.at(-1)
      if (last !== undefined && offset - last.endOffset <= gapOffsetsMax) last.endOffset = offset + 1
      else runs.push({ offset, endOffset: offset + 1 })
    }
    for (const [at, run] of runs.entries()) (rounds[at] ??= []).push({ ...range, ...run })
  }
  return rounds
}
