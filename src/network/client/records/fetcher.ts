import { addTo, grouped } from '../../../base/grouped.ts'
import { TimeSlices } from '../../../base/time-slices.ts'
import { type Millis, NO_EPOCH, type NodeId, type Offset, partitionName, type TopicPartition } from '../../../base/units.ts'
import { VisibleBatches } from './visible-batches.ts'
import { apis } from '../../../protocol/apis.ts'
import { CodecUnavailableError, DecompressedTooLargeError } from '../../../protocol/compression/outcomes.ts'
import type { Pause } from '../../../protocol/compression/work-budget.ts'
import { ErrorCode, isRetriable } from '../../../protocol/errors.ts'
import type { FetchResponse } from '../../../protocol/messages/fetch.ts'
import { MalformedError } from '../../../protocol/reader.ts'
import { type BatchAt, type BatchHeader, batchHeaders } from '../../../protocol/records/batch-header.ts'
import type { AdminClient } from '../admin-client.ts'
import { AdminError, brokerError, isBrokerUnavailable } from '../admin-error.ts'
import { possiblyRemote } from '../offsets.ts'
import { batchRecords } from './batch-records.ts'
import { LeaderCache, retryBackoffMs, singleAttempt, unavailability } from './leader-cache.ts'
import { resolvePosition } from './positions.ts'
import { ReadEpochs } from './read-epochs.ts'
import type { ConsumedRecord } from './topic-record.ts'
import { type BatchStates, fetchByNameMax, fetchWaitMs, TransactionStates } from './transaction-states.ts'

const remoteTimeoutText = 'The remote storage did not deliver the records in time. Run `odradek health`.'

export interface OffsetRange extends TopicPartition {
  readonly offset: Offset
  readonly endOffset: Offset
}

export interface FetcherOptions {
  /** False continues beyond the end offsets, without end. */
  readonly toEnd: boolean
  readonly readCommitted?: boolean | undefined
  /** Sets `transaction` on transactional records, which can take further requests. */
  readonly marksTransactions?: boolean
  /** Skips the other batches without decoding them. */
  readonly selectsBatch?: (at: TopicPartition, header: BatchHeader) => boolean
  /** Takes one record from each range. */
  readonly firstOnly?: boolean
  /** Without it, a partition that cannot be read rejects the iteration. */
  readonly onUnreadable?: (at: TopicPartition, error: AdminError) => void
  /** Without it, a batch that cannot be decoded makes its partition unreadable. With it, the rest of the batch is skipped. */
  readonly onUndecodable?: (batch: OffsetRange, reason: string) => void
  /** A record with more headers cannot be decoded; default: no limit. */
  readonly headersMax?: number
  /** The bytes to request from each partition; default 1 MiB. */
  readonly partitionBytesMax?: number
  /** A larger batch is an error; default 128 MiB. */
  readonly decompressedBytesMax?: number | undefined
  /** The partitions that are added to the topics later are read too, from their start. */
  readonly addsPartitions?: boolean
}

export interface ReadProgress {
  readonly bytesFetched: number
  /** Offsets include transaction markers, aborted records and gaps from compaction. */
  readonly offsetsRead: number
  /** Up to the end offsets; without `toEnd`, up to the latest known ends. */
  readonly offsetsRemaining: number
}

/** Retention has removed the offset that was to be read next, or a truncation has removed records that were read. */
export interface OffsetReset extends TopicPartition {
  readonly from: Offset
  readonly to: Offset
}

export interface RecordPage {
  /** Empty if the page only reports progress. */
  readonly records: readonly ConsumedRecord[]
  readonly progress: ReadProgress
  readonly reset?: OffsetReset
}

interface Cursor extends TopicPartition {
  offset: Offset
  endOffset: Offset
  readonly epochs: ReadEpochs
  /** The time spent on failed attempts since the last success. The time that the caller takes does not count. */
  failingMs: Millis
}

/** The outcome of one request. Without a response, all its partitions have `errorCode`. */
interface Fetched {
  readonly leader: NodeId
  readonly cursors: readonly Cursor[]
  readonly response: FetchResponse | null
  readonly errorCode: number
  readonly tookMs: Millis
}

type PartitionData = FetchResponse['responses'][number]['partitions'][number]

/** As in Kafka, the first batch of a response may exceed these limits. */
const responseBytesMax = 4 * 1024 * 1024
const partitionBytesMaxDefault = 1024 * 1024
const firstRecordBytesMax = 32 * 1024
const decompressedBytesMaxDefault = 128 * 1024 * 1024
const pageRecordsMax = 500

function newCursor({ topic, partition, offset, endOffset }: OffsetRange): Cursor {
  return { topic, partition, offset, endOffset, epochs: new ReadEpochs(), failingMs: 0 }
}

function isDecodingError(error: unknown): error is Error {
  return error instanceof MalformedError || error instanceof DecompressedTooLargeError || error instanceof CodecUnavailableError
}

/** The records before a corrupt batch stay readable. */
function noStatesIfCorrupt(error: unknown): BatchStates {
  if (!isDecodingError(error)) throw error
  return new Map()
}

/**
 * Reads offset ranges from their leaders.
 *
 * A cursor is idle → in a request → being decoded → idle again, or finished. Each leader has at most one request in flight or undecoded,
 * and requests are sent only while the caller iterates. Memory is therefore bounded by one response per broker and one decompressed batch.
 * A cursor advances only past decoded batches, so a retry on a new leader neither skips nor repeats records.
 */
export class Fetcher {
  /** The given ranges. While the caller holds a page, each `offset` is the next one after the pages so far. */
  readonly positions: readonly OffsetRange[]
  private readonly client: AdminClient
  private readonly options: FetcherOptions
  private readonly leaders: LeaderCache
  private slices: TimeSlices
  /** Unfinished cursors. One that received data moves to the back, so that a full response does not starve the others. */
  private readonly cursors: Set<Cursor>
  private readonly busyCursors = new Set<Cursor>()
  private readonly busyLeaders = new Set<NodeId>()
  private readonly completed: Promise<Fetched>[] = []
  private onCompleted = (): void => {}
  private readonly partitionCounts: Map<string, number>
  private bytesFetched = 0
  private offsetsRead = 0

  /** Closing the client cancels the requests in flight. */
  constructor(client: AdminClient, ranges: readonly OffsetRange[], options: FetcherOptions) {
    this.client = client
    this.options = options
    this.leaders = new LeaderCache(client, [...new Set(ranges.map((it) => it.topic))])
    this.slices = new TimeSlices(client.ports.clock)
    this.partitionCounts = new Map([...grouped(ranges, (it) => it.topic)].map(([topic, own]) => [topic, own.length]))
    const cursors = ranges.map(newCursor)
    this.positions = cursors
    this.cursors = new Set(cursors.filter((it) => !this.isFinished(it)))
  }

  /** The first page is empty. Later ones come at least once per response, also when no record has arrived. */
  async *pages(): AsyncGenerator<RecordPage, void, undefined> {
    yield this.page([])
    const { clock } = this.client.ports
    while (this.cursors.size > 0) {
      const startedAt = clock.mono()
      await this.leaders.maybeRefresh()
      if (this.options.addsPartitions === true) this.addNewPartitions()
      this.sendRequests(startedAt)
      const fetched = await this.nextCompleted()
      yield* this.process(fetched)
      this.busyLeaders.delete(fetched.leader)
      for (const cursor of fetched.cursors) this.busyCursors.delete(cursor)
    }
  }

  private addNewPartitions(): void {
    for (const [topic, count] of this.partitionCounts) {
      for (let partition = count; partition < this.leaders.partitionCount(topic); partition += 1) {
        this.cursors.add(newCursor({ topic, partition, offset: 0, endOffset: 0 }))
        this.partitionCounts.set(topic, partition + 1)
      }
    }
  }

  private sendRequests(startedAt: Millis): void {
    const byLeader = new Map<NodeId, Cursor[]>()
    for (const cursor of this.cursors) {
      const { id } = this.leaders.leaderOf(cursor)
      if (!this.busyCursors.has(cursor) && !this.busyLeaders.has(id)) addTo(byLeader, id, cursor)
    }
    for (const [leader, cursors] of byLeader) {
      this.busyLeaders.add(leader)
      for (const cursor of cursors) this.busyCursors.add(cursor)
      const request = this.fetch(leader, cursors, startedAt)
      const complete = (): void => {
        this.completed.push(request)
        this.onCompleted()
      }
      request.then(complete, complete)
    }
  }

  private async nextCompleted(): Promise<Fetched> {
    for (;;) {
      const next = this.completed.shift()
      if (next !== undefined) return next
      await new Promise<void>((resolve) => (this.onCompleted = resolve))
    }
  }

  /** The partitions without a leader share the leader -1, for which this only waits. */
  private async fetch(leader: NodeId, cursors: readonly Cursor[], startedAt: Millis): Promise<Fetched> {
    const { client, options } = this
    const outcome = (response: FetchResponse | null, errorCode: number): Fetched => {
      return { leader, cursors, response, errorCode, tookMs: client.ports.clock.mono() - startedAt }
    }
    const partitionMaxBytes = options.firstOnly === true ? firstRecordBytesMax : (options.partitionBytesMax ?? partitionBytesMaxDefault)
    const topics = [...grouped(cursors, (it) => it.topic)].map(([topic, own]) => ({
      topic,
      partitions: own.map((it) => ({
        partition: it.partition,
        currentLeaderEpoch: this.leaders.leaderOf(it).epoch,
        fetchOffset: it.offset,
        // Outdated metadata can name a leader that precedes the records that were read.
        lastFetchedEpoch: it.epochs.latest <= this.leaders.leaderOf(it).epoch ? it.epochs.latest : NO_EPOCH,
        partitionMaxBytes,
      })),
    }))
    if (leader < 0 || cursors.every((it) => it.failingMs > 0)) await client.sleep(retryBackoffMs)
    if (leader < 0) return outcome(null, ErrorCode.NONE)
    const isolationLevel = options.readCommitted === true ? 1 : 0
    const body = { maxWaitMs: fetchWaitMs, minBytes: 1, maxBytes: responseBytesMax, isolationLevel, topics }
    const attempt = { retry: false, timeoutMs: singleAttempt(client).timeoutMs + fetchWaitMs, versionMax: fetchByNameMax }
    try {
      const response = await client.toBroker(leader, apis.fetch, body, { ...attempt, connection: 'fetch' })
      return outcome(response, response.errorCode)
    } catch (error) {
      if (!isBrokerUnavailable(error)) throw error
      return outcome(null, ErrorCode.NETWORK_EXCEPTION)
    }
  }

  private async *process({ leader, cursors, response, errorCode, tookMs }: Fetched): AsyncGenerator<RecordPage, void, undefined> {
    const results = new Map<string, PartitionData>()
    let responseBytes = 0
    for (const { topic, partitions } of response?.responses ?? []) {
      for (const data of partitions) {
        results.set(partitionName(topic, data.partitionIndex), data)
        responseBytes += data.records?.length ?? 0
      }
    }
    this.bytesFetched += responseBytes
    const isExhausted = responseBytes === 0 && response?.throttleTimeMs === 0
    const dataOf = ({ topic, partition }: Cursor): PartitionData | undefined => results.get(partitionName(topic, partition))
    const empty = isExhausted && this.options.toEnd ? cursors.filter((it) => dataOf(it)?.errorCode === ErrorCode.NONE) : []
    const awaitingStore = await possiblyRemote(this.client, empty)
    const transactions = this.options.marksTransactions === true ? new TransactionStates(this.client, leader) : null
    for (const cursor of cursors) {
      const data = dataOf(cursor)
      try {
        if (data?.errorCode === ErrorCode.NONE && data.divergingEpoch.epoch >= 0) yield this.rewind(cursor, data)
        else if (awaitingStore.has(cursor)) this.onError(cursor, ErrorCode.REQUEST_TIMED_OUT, tookMs, remoteTimeoutText)
        else if (data?.errorCode === ErrorCode.NONE) yield* this.advance(cursor, data, isExhausted, transactions)
        else if (data?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) yield await this.resetOffset(cursor, tookMs)
        else if (data !== undefined) this.onError(cursor, data.errorCode, tookMs)
        // The response of a throttled request has no partitions.
        else if (response === null || errorCode !== ErrorCode.NONE)
          this.onError(cursor, errorCode || this.leaders.leaderOf(cursor).errorCode || ErrorCode.LEADER_NOT_AVAILABLE, tookMs)
      } catch (error) {
        if (this.options.onUnreadable === undefined || !(error instanceof AdminError) || error.code === 'CANCELLED') throw error
        this.options.onUnreadable(cursor, error)
        this.cursors.delete(cursor)
      }
      if (this.isFinished(cursor)) this.cursors.delete(cursor)
    }
    yield this.page([])
    if (response !== null && response.throttleTimeMs > 0) await this.client.sleep(response.throttleTimeMs)
  }

  private async *advance(
    cursor: Cursor,
    data: PartitionData,
    isExhausted: boolean,
    transactions: TransactionStates | null,
  ): AsyncGenerator<RecordPage, void, undefined> {
    const visibleEnd = this.options.readCommitted === true ? data.lastStableOffset : data.highWatermark
    cursor.failingMs = 0
    if (!this.options.toEnd) cursor.endOffset = visibleEnd
    // The broker had capacity and returned nothing, so compaction has removed the rest of the range.
    else if (isExhausted && visibleEnd >= cursor.endOffset) this.moveTo(cursor, cursor.endOffset)
    const before = cursor.offset
    const records: ConsumedRecord[] = []
    try {
      const states = transactions && (await transactions.of(cursor, data, cursor.endOffset).catch(noStatesIfCorrupt))
      for (const record of this.decode(cursor, data, states)) {
        if (typeof record === 'object') records.push(record)
        if (records.length < pageRecordsMax && !this.slices.isOver) continue
        if (records.length > 0) yield this.page(records.splice(0))
        if (!this.slices.isOver) continue
        // Unlike `slices.next()`, this pause rejects when the client is closed.
        await this.client.sleep(0)
        this.slices = new TimeSlices(this.client.ports.clock)
      }
    } catch (error) {
      if (!isDecodingError(error)) throw error
      if (records.length > 0) yield this.page(records)
      const place = `${partitionName(cursor.topic, cursor.partition)} at offset ${cursor.offset}`
      throw new AdminError('CORRUPT_MESSAGE', `Cannot decode ${place}: ${error.message}. Start at a later offset to skip the batch.`)
    }
    if (records.length > 0) yield this.page(records)
    if (cursor.offset > before && this.cursors.delete(cursor)) this.cursors.add(cursor)
  }

  private *decode(
    cursor: Cursor,
    { records: bytes, abortedTransactions }: PartitionData,
    states: BatchStates | null,
  ): Generator<ConsumedRecord | Pause, void, undefined> {
    if (bytes === null) return
    const { toEnd, firstOnly = false, selectsBatch } = this.options
    const visible = new VisibleBatches(bytes, abortedTransactions ?? [])
    for (const batch of batchHeaders(bytes)) {
      if (this.isFinished(cursor)) return
      cursor.epochs.onBatch(batch.header.leaderEpoch, Math.max(cursor.offset, batch.header.baseOffset))
      const isWanted = visible.admit(batch) && selectsBatch?.(cursor, batch.header) !== false
      const transaction = states !== null && batch.header.isTransactional ? (states.get(batch.header.baseOffset) ?? 'unknown') : null
      for (const record of isWanted ? this.recordsOf(cursor, bytes, batch) : []) {
        if (typeof record !== 'object' || record.offset < cursor.offset) yield
        else if (toEnd && record.offset >= cursor.endOffset) break
        else {
          this.moveTo(cursor, firstOnly ? cursor.endOffset : record.offset + 1)
          yield transaction === null ? record : { ...record, transaction }
          if (firstOnly) return
        }
      }
      this.moveTo(cursor, batch.header.lastOffset + 1)
      yield
    }
  }

  private *recordsOf({ topic, partition }: Cursor, bytes: Buffer, batch: BatchAt): Generator<ConsumedRecord | Pause, void, undefined> {
    const { decompressedBytesMax = decompressedBytesMaxDefault, headersMax, onUndecodable } = this.options
    try {
      yield* batchRecords({ topic, partition }, bytes, batch, decompressedBytesMax, headersMax)
    } catch (error) {
      if (onUndecodable === undefined || !isDecodingError(error)) throw error
      onUndecodable({ topic, partition, offset: batch.header.baseOffset, endOffset: batch.header.lastOffset + 1 }, error.message)
    }
  }

  /** The log was truncated, and may have other records at the offsets that were read. */
  private rewind(cursor: Cursor, { divergingEpoch, highWatermark }: PartitionData): RecordPage {
    const { topic, partition, offset: from } = cursor
    const to = Math.min(from, cursor.epochs.divergingOffset(divergingEpoch))
    cursor.epochs.truncateFrom(to)
    cursor.offset = to
    cursor.endOffset = Math.min(cursor.endOffset, Math.max(to, highWatermark))
    return to === from ? this.page([]) : { ...this.page([]), reset: { topic, partition, from, to } }
  }

  private async resetOffset(cursor: Cursor, tookMs: Millis): Promise<RecordPage> {
    const { topic, partition, offset: from } = cursor
    // The error can also mean that the log no longer has the epoch.
    cursor.epochs.truncateFrom(0)
    const [resolved] = await resolvePosition(this.client, [cursor], { type: 'offset', offset: from })
    if (resolved === undefined || resolved.offset === from) {
      this.onError(cursor, ErrorCode.OFFSET_NOT_AVAILABLE, tookMs)
      return this.page([])
    }
    cursor.offset = resolved.offset
    cursor.endOffset = Math.min(cursor.endOffset, resolved.endOffset)
    return { ...this.page([]), reset: { topic, partition, from, to: resolved.offset } }
  }

  private onError(cursor: Cursor, errorCode: number, tookMs: Millis, detail = unavailability(errorCode)): void {
    cursor.failingMs += Math.max(1, tookMs)
    this.leaders.invalidate()
    if (!isRetriable(errorCode) || errorCode === ErrorCode.CORRUPT_MESSAGE || cursor.failingMs >= this.client.options.timeoutMs)
      throw brokerError(errorCode, `read ${partitionName(cursor.topic, cursor.partition)} at offset ${cursor.offset}`, detail)
  }

  private moveTo(cursor: Cursor, offset: Offset): void {
    const step = Math.max(0, (this.options.toEnd ? Math.min(offset, cursor.endOffset) : offset) - cursor.offset)
    cursor.offset += step
    this.offsetsRead += step
  }

  private isFinished({ offset, endOffset }: Cursor): boolean {
    return this.options.toEnd && offset >= endOffset
  }

  private page(records: readonly ConsumedRecord[]): RecordPage {
    let offsetsRemaining = 0
    for (const { offset, endOffset } of this.cursors) offsetsRemaining += Math.max(0, endOffset - offset)
    return { records, progress: { bytesFetched: this.bytesFetched, offsetsRead: this.offsetsRead, offsetsRemaining } }
  }
}
