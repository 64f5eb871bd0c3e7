import { sum } from '../../base/lists.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import type { Offset, Timestamp, TopicPartition } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { type AdminError, brokerError } from '../../network/client/admin-error.ts'
import { latestTimestamp, listOffsets } from '../../network/client/offsets.ts'
import { Fetcher, type OffsetRange } from '../../client/records/fetcher.ts'
import type { Position } from '../../client/records/positions.ts'
import { type ConsumedRecord, contentBytes } from '../../client/records/topic-record.ts'
import { type DecodedRecord, fieldNames, type RecordDecoder } from '../../client/records/decoded-record.ts'
import { withheldRanges } from './open-transactions.ts'
import { matchRecord, type RecordFilter, searchInSlices } from './record-filter.ts'
import { timeRangeTest } from './time-range.ts'

export interface TopicReaderOptions {
  readonly topic: string
  readonly readCommitted: boolean
  /** Default: true, unless only committed records are read. */
  readonly marksTransactions?: boolean
  readonly from?: Position
  /** The exclusive end of a time range. */
  readonly until?: Timestamp | undefined
  /** Default: every record matches. */
  readonly filter?: RecordFilter | undefined
  /** Runs before the filter. */
  readonly decoder?: RecordDecoder | undefined
}

/** A part of the topic that was not read. */
export interface ReadWarning {
  readonly partition: number
  readonly message: string
}

export interface ReadRecord {
  readonly record: ConsumedRecord
  /** The same record if it names no schema. */
  readonly decoded: DecodedRecord
  readonly isMatch: boolean
}

/** These limits are below those of the command line, because the reader shares its memory with a broker. */
const decompressedBytesMax = 32 * 1024 * 1024
const headersMax = 10_000
const warningsMax = 20
/** One pass over the partitions requests about this many bytes. */
const passBytes = 2 * 1024 * 1024
const partitionBytesMin = 16 * 1024
const listTimeoutMs = 2_000

/** Reads and filters one topic in time slices. An unavailable partition or an undecodable batch becomes a warning, and the rest is read. */
export class TopicReader {
  /** The greater of the fetched and the decompressed bytes, summed over all reads. */
  bytesRead = 0
  /** The offsets that open transactions withheld at the last `endOffsets`. */
  offsetsWithheld = 0
  readonly warnings: ReadWarning[] = []
  readonly unavailable = new Set<number>()
  private readonly client: AdminClient
  private readonly options: TopicReaderOptions
  private hasWarnedOfDecoding = false

  constructor(client: AdminClient, options: TopicReaderOptions) {
    this.client = client
    this.options = options
  }

  /** ListOffsets by partition. Omits unavailable partitions, and those without a record at or after the timestamp. */
  async offsets(partitions: readonly TopicPartition[], timestamp: number): Promise<Map<number, Offset>> {
    const options = { readCommitted: this.options.readCommitted, waitForLeaders: false, timeoutMs: listTimeoutMs }
    const offsets = new Map<number, Offset>()
    for (const at of await listOffsets(this.client, this.availableAmong(partitions), timestamp, options)) {
      if (at.error !== null) this.onUnreadable(at, brokerError(ErrorCode[at.error], `read partition ${at.partition}`))
      else if (at.offset !== null) offsets.set(at.partition, at.offset)
    }
    return offsets
  }

  /** Like `offsets` for the ends of the partitions. It also updates `offsetsWithheld`. */
  async endOffsets(partitions: readonly TopicPartition[]): Promise<Map<number, Offset>> {
    const [ends, withheld] = await Promise.all([
      this.offsets(partitions, latestTimestamp),
      this.options.readCommitted ? withheldRanges(this.client, this.availableAmong(partitions)) : [],
    ])
    this.offsetsWithheld = sum(withheld, (it) => it.endOffset - it.offset)
    return ends
  }

  private availableAmong(partitions: readonly TopicPartition[]): TopicPartition[] {
    return partitions.filter((it) => !this.unavailable.has(it.partition))
  }

  /** Yields the records of the ranges in pages, which are empty while nothing arrives. */
  async *read(ranges: readonly OffsetRange[], toEnd: boolean): AsyncGenerator<ReadRecord[], void, undefined> {
    const { client } = this
    const { readCommitted, marksTransactions = !readCommitted, filter, decoder } = this.options
    const isInRange = timeRangeTest(this.options.from, this.options.until)
    const fetcher = new Fetcher(client, ranges, {
      toEnd,
      readCommitted,
      marksTransactions,
      decompressedBytesMax,
      headersMax,
      partitionBytesMax: Math.max(partitionBytesMin, Math.floor(passBytes / Math.max(2, ranges.length))),
      onUnreadable: (at, error) => this.onUnreadable(at, error),
      onUndecodable: ({ partition, offset, endOffset }, reason) => {
        this.bytesRead += decompressedBytesMax
        this.warn(
          partition,
          `Skipped the batch at offsets ${offset} to ${endOffset - 1} of partition ${partition}: ${reason}. Try "odradek consume".`,
        )
      },
    })
    let [counted, decodedBytes] = [0, 0]
    const slices = new TimeSlices(client.ports.clock)
    for await (const { records, progress } of fetcher.pages()) {
      for (const record of records) decodedBytes += contentBytes(record)
      const total = Math.max(decodedBytes, progress.bytesFetched)
      this.bytesRead += total - counted
      counted = total
      let at = 0
      for await (const part of decoder !== undefined && records.some(isInRange) ? decoder.decode(records) : [records]) {
        const page: ReadRecord[] = []
        for (const decoded of part) {
          const isMatch = isInRange(decoded) && (filter === undefined || (await searchInSlices(matchRecord(decoded, filter), slices)))
          if (filter !== undefined && !isMatch && isInRange(decoded)) this.warnIfNotDecoded(decoded, filter)
          page.push({ record: records[at++] ?? decoded, decoded, isMatch })
        }
        yield page
        // Rejects if the client has closed.
        if (at < records.length) await client.sleep(0)
      }
    }
  }

  /** Without this warning, a search or an export would look complete while the schema registry is down. */
  private warnIfNotDecoded({ partition, offset, schemas }: DecodedRecord, filter: RecordFilter): void {
    if (schemas === undefined || this.hasWarnedOfDecoding) return
    for (const name of fieldNames) {
      const schema = schemas[name]
      const isSearched = (filter.text ?? (name === 'key' ? filter.key : filter.field)) !== undefined
      if (!isSearched || schema === undefined || !('problem' in schema)) continue
      const place = `the ${name} at offset ${offset} of partition ${partition}`
      this.warn(partition, `The filter may have missed records that were not decoded, such as ${place}: ${schema.problem}.`)
      this.hasWarnedOfDecoding = true
    }
  }

  private onUnreadable({ partition }: TopicPartition, error: AdminError): void {
    if (error.code === 'TOPIC_AUTHORIZATION_FAILED' || error.code === 'UNKNOWN_TOPIC_OR_PARTITION') throw error
    this.unavailable.add(partition)
    this.warn(partition, error.message)
  }

  warn(partition: number, message: string): void {
    if (this.warnings.length < warningsMax && !this.warnings.some((it) => it.message === message))
      this.warnings.push({ partition, message })
  }
}
