import { assert } from '../../base/assert.ts'
import { groupedRuns } from '../../base/grouped.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import {
  type Millis,
  NO_EPOCH,
  NO_NODE,
  NO_UUID,
  type NodeId,
  type Offset,
  partitionName,
  type TopicPartition,
  type Uuid,
} from '../../base/units.ts'
import { VisibleBatches } from './visible-batches.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import type { Pause } from '../../protocol/compression/work-budget.ts'
import { ErrorCode, isRetriable } from '../../protocol/errors.ts'
import type { FetchResponse } from '../../protocol/messages/fetch.ts'
import { type BatchHeader, batchHeaders } from '../../protocol/records/batch-header.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, brokerError, isBrokerUnavailable } from '../../network/client/admin-error.ts'
import { possiblyRemote } from '../../network/client/offsets.ts'
import { batchRecords, decompressedBytesMaxDefault, isDecodingError } from './batch-records.ts'
import { ClusterView, retryBackoffMs } from '../../network/client/cluster-view.ts'
import { firstHeader } from './log-sample.ts'
import { ReadReplicas } from './read-replicas.ts'
import { singleAttempt } from './single-attempt.ts'
import { type CheckedPosition, checkPositions, divergingEpochVersion, type PartitionData } from './position-checks.ts'
import { resolvePosition } from './positions.ts'
import { ReadEpochs } from '../../network/client/read-epochs.ts'
import { isStandInId } from '../../network/client/stand-in-ids.ts'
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
  /** The bytes to request from each partition; default 1 MiB, and more in a request for over 64 feeds. */
  readonly partitionBytesMax?: number | undefined
  /** A larger batch is an error; default 128 MiB. */
  readonly decompressedBytesMax?: number | undefined
  /** The partitions that are added to the topics later are read too, from their start. */
  readonly addsPartitions?: boolean
  /** Lets feeds read from a follower in this rack. */
  readonly rack?: string | undefined
  /** A full page has a multiple of this many records. */
  readonly batchSize?: number | undefined
  /** The view of a client that has one. It must watch the topics. */
  readonly view?: ClusterView
  /** Fetchers on one client need different names, so that they do not wait behind each other's long polls. */
  readonly connection?: string
  /** Called for each partition of a failed request that is repeated. */
  readonly onRetry?: (error: AdminError) => void
  /** Suspends idle feeds. A suspended feed is in no request, so its `onEndOffset` is not called. */
  readonly idleWatcher?: IdleWatcher
}

/** Waits for the records of idle feeds at a lower cost than a request that lists them all. */
export interface IdleWatcher {
  /** A fetch found the feed at the end of its partition. True promises a call of `resume` when another fetch could find something else. */
  maybeWatch(feed: CheckedPosition, resume: () => void): boolean
  /** The feed was closed. */
  forget(feed: CheckedPosition): void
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

/** A consumer's place in one incarnation of a topic. */
export interface FeedStart extends TopicPartition {
  readonly topicId: Uuid
  readonly offset: Offset
  /** The epochs of the records before `offset`, as far as they are known. The fetcher adds to them. */
  readonly epochs: ReadEpochs
  /** Gets the last stable offset of each successful fetch. An empty fetch gives no page. */
  readonly onEndOffset?: (offset: Offset, leaderEpoch: number) => void
}

export interface FeedPage {
  readonly records: readonly ConsumedRecord[]
  /** The offset after this page. It also passes transaction markers and aborted records. */
  readonly nextOffset: Offset
  readonly reset?: OffsetReset
}

/** The pages of one partition. They reject with AdminError if it cannot be read within the client's timeout; the caller may follow it again. */
export interface Feed {
  readonly pages: AsyncGenerator<FeedPage, void, undefined>
  /** Ends the pages, and releases their memory. */
  readonly close: () => void
}

interface Cursor extends CheckedPosition {
  /** The next offset to decode. */
  offset: Offset
  endOffset: Offset
  /** The offset after the results that await decoding; 0 if there are none. */
  aheadOffset: Offset
  /** Whether a feed's latest response left records behind, or was large. */
  hasBacklog: boolean
  /** The time spent on failed attempts since the last success. The time that the caller takes does not count. */
  failingMs: Millis
  /** Since when the log has ended below the position. */
  shortSince: Millis | null
  /** In a request, or with a result that must be processed before the next request. */
  isBusy: boolean
  /** The end of its back-off. A new leader ends it earlier. */
  retryAt: Millis
  /** A feed's unprocessed results. The first is being decoded. */
  readonly results: Result[]
  onResult: () => void
  onEndOffset?: FeedStart['onEndOffset']
}

/** The outcome of one request. Without a response, all its partitions have `errorCode`. */
interface Fetched {
  readonly leader: NodeId
  readonly cursors: readonly Cursor[]
  readonly response: FetchResponse | null
  readonly parts: ReadonlyMap<Cursor, PartitionData>
  readonly errorCode: number
  readonly tookMs: Millis
}

/** One partition's part of a `Fetched`. */
interface Result {
  readonly fetchOffset: Offset
  readonly data: PartitionData | undefined
  /** NONE without data if the request was throttled. */
  readonly errorCode: number
  readonly tookMs: Millis
  /** An error that no retry removes, such as a refused login. */
  readonly failure?: Error
}

/** As in Kafka, the first batch of a response may exceed these limits. */
const responseBytesMax = 4 * 1024 * 1024
const partitionBytesMaxDefault = 1024 * 1024
const firstRecordBytesMax = 32 * 1024
const pageRecordsDefault = 500
/** While the feeds hold this much, only those without records fetch. */
const feedAheadBytesMax = 12 * 1024 * 1024
/** No request is sent while the feeds hold this much. It takes over 100 slow partitions, each with a batch of the default maximum size. */
const feedBytesMax = 128 * 1024 * 1024
/** The feeds divide this among their requests, so that slow partitions do not use up `feedBytesMax`. */
const feedRoundBytes = 6 * 1024 * 1024
const feedRequestBytesMin = 16 * 1024
/**
 * The view suspects a broker 300 ms after `fetchWaitMs`, and a feed's request uses most of that time. A response that is slightly late
 * therefore costs one Metadata request, but a dead host is noticed no later.
 */
const feedWaitMs: Millis = 750
/** Outside Kafka's replication protocol, a new leader can report a shorter log for a moment. */
const shortLogMsMax: Millis = 3_000
/** The wait of a request beside a long poll. */
const shortWaitMs: Millis = 20
/** Reading the clock costs as much as decoding a record. */
const recordsPerClockCheck = 64
/** The pauses of a partition that keeps failing. Each divides the one before, so that partitions retry together and share a refresh. */
const backoffStepsMs = [1_000, 500, 250, 125] as const
/** A pause is at most this share of the outage so far, so it adds little to the time of any election. */
const backoffShare = 1 / 8

function newCursor({ topic, partition, offset, endOffset }: OffsetRange, topicId: Uuid | null = null, epochs = new ReadEpochs()): Cursor {
  const idle = {
    aheadOffset: 0,
    fetchOffset: offset,
    fetchEpoch: NO_EPOCH,
    batchEpoch: NO_EPOCH,
    watchedUntil: -Infinity,
    hasBacklog: false,
    failingMs: 0,
    shortSince: null,
    isBusy: false,
    retryAt: -Infinity,
    results: [],
    onResult: () => {},
  }
  return { topic, partition, topicId, offset, endOffset, epochs, ...idle }
}

function bytesOf(result: Result | undefined): number {
  return result?.data?.records?.length ?? 0
}

function partsOf({ responses }: FetchResponse, cursors: readonly Cursor[], isByName: boolean): Map<Cursor, PartitionData> {
  const byKey = new Map<string, PartitionData>()
  for (const { topic, topicId, partitions } of responses)
    for (const data of partitions) byKey.set(partitionName(topic || topicId, data.partitionIndex), data)
  const parts = new Map<Cursor, PartitionData>()
  for (const cursor of cursors) {
    const data = byKey.get(partitionName(isByName ? cursor.topic : (cursor.topicId ?? NO_UUID), cursor.partition))
    if (data !== undefined) parts.set(cursor, data)
  }
  return parts
}

function hasRecords(data: PartitionData | undefined): data is PartitionData {
  return data?.errorCode === ErrorCode.NONE && data.divergingEpoch.epoch < 0
}

/** The records before a corrupt batch stay readable. */
function noStatesIfCorrupt(error: unknown): BatchStates {
  if (!isDecodingError(error)) throw error
  return new Map()
}

/**
 * Reads partitions from their leaders, either as one stream of `pages()`, or with a feed for each partition (`follow`).
 *
 * A cursor is idle → in a request → being decoded → idle again, or finished. It advances only past decoded batches, so a retry on a new
 * leader neither skips nor repeats records.
 *
 * With `pages()`, each leader has at most one request in flight or undecoded, and requests are sent only while the caller iterates. Memory
 * is therefore bounded by one response per broker and one decompressed batch.
 *
 * Feeds are decoded independently, and fetch one result ahead. A feed that becomes idle during its leader's long poll uses a second, short
 * request. Memory is bounded by `feedBytesMax`, the responses in flight, and the decompressed form of the batches that are being read.
 * With an `idleWatcher`, a feed also goes from idle → suspended → idle. Its position does not change meanwhile.
 *
 * Asserted invariants: a cursor is in at most one request; decoding never continues past offsets that were not fetched; a feed's offsets
 * ascend unless a page reports a reset; a feed holds at most two results, and `feedBytes` covers them. A failure rejects the pages.
 */
export class Fetcher {
  /** The given ranges. While the caller holds a page, each `offset` is the next one after the pages so far. */
  readonly positions: readonly OffsetRange[]
  private readonly client: AdminClient
  private readonly options: FetcherOptions
  private readonly view: ClusterView
  private readonly replicas: ReadReplicas | null
  private readonly pageRecordsMax: number
  private slices: TimeSlices
  /** Unfinished cursors. One that received data moves to the back, so that a full response does not starve the others. */
  private readonly cursors: Set<Cursor>
  /** The feeds that wait for the `idleWatcher`. They are not in `cursors`, so a request costs nothing for them. */
  private readonly suspended = new Set<Cursor>()
  private readonly longPolls = new Set<NodeId>()
  private readonly shortPolls = new Set<NodeId>()
  private readonly completed: Promise<Fetched>[] = []
  private onCompleted = (): void => {}
  private readonly partitionCounts: Map<string, number>
  /** The partitions whose latest feed timed out. Their next feed continues with the longest pause. */
  private readonly timedOut = new Set<string>()
  /** The back-offs up to this time have ended. The clock cannot say so, because a timer can fire early. */
  private resumedAt: Millis = -Infinity
  private feedBytes = 0
  private isSendScheduled = false
  private bytesFetched = 0
  private offsetsRead = 0

  /** Closing the client cancels the requests in flight. A fetcher for feeds has no ranges. */
  constructor(client: AdminClient, ranges: readonly OffsetRange[], options: FetcherOptions) {
    this.client = client
    this.options = options
    this.view = options.view ?? new ClusterView(client, [...new Set(ranges.map((it) => it.topic))])
    const { rack, batchSize = 1 } = options
    this.replicas = rack === undefined ? null : new ReadReplicas(this.view, rack)
    this.pageRecordsMax = batchSize * Math.ceil(pageRecordsDefault / batchSize)
    this.slices = new TimeSlices(client.ports.clock)
    this.partitionCounts = new Map([...Map.groupBy(ranges, (it) => it.topic)].map(([topic, own]) => [topic, own.length]))
    const cursors = ranges.map((it) => newCursor(it))
    this.positions = cursors
    this.cursors = new Set(cursors.filter((it) => !this.isFinished(it)))
  }

  /** No feed fetches until another has released a result. */
  get isFull(): boolean {
    return this.feedBytes >= feedBytesMax
  }

  /** The first page is empty. Later ones come at least once per response, also when no record has arrived. */
  async *pages(): AsyncGenerator<RecordPage, void, undefined> {
    yield this.page([])
    const { clock } = this.client.ports
    while (this.cursors.size > 0) {
      const startedAt = clock.mono()
      await this.view.maybeRefresh()
      if (this.options.addsPartitions === true) this.addNewPartitions()
      for (const [leader, cursors] of this.idleCursors()) {
        if (this.longPolls.has(leader)) continue
        const request = this.fetch(leader, cursors, this.longPolls, startedAt)
        const complete = (): void => {
          this.completed.push(request)
          this.onCompleted()
        }
        request.then(complete, complete)
      }
      if (this.completed.length === 0) await new Promise<void>((resolve) => (this.onCompleted = resolve))
      const fetched = await this.completed.shift()
      if (fetched === undefined) continue
      yield* this.process(fetched)
      this.longPolls.delete(fetched.leader)
      for (const cursor of fetched.cursors) cursor.isBusy = false
    }
  }

  /** Reads one partition without end, at the caller's own pace. It delivers nothing while the name belongs to a topic with another id. */
  follow(start: FeedStart): Feed {
    start.epochs.truncateFrom(start.offset + 1)
    const cursor = newCursor({ ...start, endOffset: start.offset }, start.topicId, start.epochs)
    cursor.onEndOffset = start.onEndOffset
    this.cursors.add(cursor)
    this.scheduleFeeds()
    const close = (): void => {
      this.cursors.delete(cursor)
      this.suspended.delete(cursor)
      this.options.idleWatcher?.forget(cursor)
      for (const result of cursor.results.splice(0)) this.feedBytes -= bytesOf(result)
      this.scheduleFeeds()
      cursor.onResult()
    }
    return { pages: this.feedPages(cursor), close }
  }

  private async *feedPages(cursor: Cursor): AsyncGenerator<FeedPage, void, undefined> {
    while (this.cursors.has(cursor) || this.suspended.has(cursor)) {
      if (cursor.results.length === 0) await new Promise<void>((resolve) => (cursor.onResult = resolve))
      else yield* this.firstResultPages(cursor)
    }
  }

  /** A function of its own, so that a waiting feed keeps no reference to a response. */
  private async *firstResultPages(cursor: Cursor): AsyncGenerator<FeedPage, void, undefined> {
    const [result] = cursor.results
    if (result === undefined) return
    if (result.failure !== undefined) throw result.failure
    assert(cursor.results.length <= 2, 'a feed fetches only one result ahead')
    assert(this.feedBytes >= bytesOf(result) + bytesOf(cursor.results[1]), 'the bytes of every result are counted')
    assert(result.fetchOffset <= cursor.offset, 'a feed leaves no gap between its results')
    const { data } = result
    if (hasRecords(data) && isStandInId(cursor.topicId ?? '')) cursor.epochs.sample = firstHeader(data.records)
    const reset = hasRecords(data) ? undefined : await this.recover(cursor, result)
    let nextOffset = cursor.offset
    for await (const records of hasRecords(data) ? this.advance(cursor, data, false, null) : []) {
      assert((records[0]?.offset ?? -1) >= nextOffset, 'a feed repeats no record without a reset')
      nextOffset = cursor.offset
      yield { records, nextOffset }
    }
    yield reset === undefined ? { records: [], nextOffset: cursor.offset } : { records: [], nextOffset: cursor.offset, reset }
    this.feedBytes -= bytesOf(cursor.results.shift())
    if (!hasRecords(data)) cursor.isBusy = false
    this.scheduleFeeds()
  }

  private scheduleFeeds(): void {
    if (this.isSendScheduled) return
    this.isSendScheduled = true
    this.client.ports.clock.endOfIteration(() => {
      this.isSendScheduled = false
      this.fetchFeeds()
    })
  }

  private fetchFeeds(): void {
    if (this.isFull) return
    for (const [leader, cursors] of this.idleCursors()) {
      // The next long poll waits for a short one, so that it covers the partitions of both.
      if (this.shortPolls.has(leader)) continue
      const polls = this.longPolls.has(leader) ? this.shortPolls : this.longPolls
      const deliver = (results: ReadonlyMap<Cursor, Result>): void => {
        polls.delete(leader)
        const isShared = [...results.values()].filter((it) => bytesOf(it) > 0).length > 1
        for (const [cursor, result] of results) if (this.cursors.has(cursor)) this.deliver(cursor, result, isShared)
        this.fetchFeeds()
      }
      const request = async (): Promise<ReadonlyMap<Cursor, Result>> => {
        const fetched = await this.fetch(leader, cursors, polls, this.client.ports.clock.mono())
        const throttleMs = fetched.response?.throttleTimeMs ?? 0
        if (throttleMs > 0) await this.client.sleep(throttleMs)
        return this.resultsOf(fetched)
      }
      void request().then(deliver, (failure: Error) =>
        deliver(
          new Map(
            cursors.map((it) => [it, { fetchOffset: it.fetchOffset, data: undefined, errorCode: ErrorCode.NONE, tookMs: 0, failure }]),
          ),
        ),
      )
    }
  }

  private deliver(cursor: Cursor, result: Result, isShared: boolean): void {
    const { data } = result
    const isThrottled = data === undefined && result.errorCode === ErrorCode.NONE && result.failure === undefined
    if (!hasRecords(data) && !isThrottled && this.replicas?.maybeFallBack(cursor) === true) return void (cursor.isBusy = false)
    if (hasRecords(data)) {
      cursor.failingMs = 0
      cursor.shortSince = null
      cursor.isBusy = false
      if (this.timedOut.size > 0) this.timedOut.delete(partitionName(cursor.topic, cursor.partition))
      if (data.preferredReadReplica >= 0) this.replicas?.onRedirect(cursor, data.preferredReadReplica, cursor.fetchEpoch)
      else cursor.onEndOffset?.(data.lastStableOffset, cursor.fetchEpoch)
      const hasNews = data.records !== null && this.readAhead(cursor, data.records)
      cursor.hasBacklog = data.lastStableOffset > Math.max(cursor.offset, cursor.aheadOffset) || bytesOf(result) >= feedRequestBytesMin
      if (data.records === null || !hasNews) return this.maybeSuspend(cursor)
      // A slow partition must not keep the bytes of the others alive.
      if (isShared) result = { ...result, data: { ...data, records: Buffer.from(data.records) } }
      this.cursors.delete(cursor)
      this.cursors.add(cursor)
    }
    this.feedBytes += bytesOf(result)
    cursor.results.push(result)
    cursor.onResult()
  }

  /** A result that awaits decoding can still change the position. */
  private maybeSuspend(cursor: Cursor): void {
    const { idleWatcher } = this.options
    if (idleWatcher === undefined || cursor.hasBacklog || cursor.results.length > 0) return
    if (!idleWatcher.maybeWatch(cursor, () => this.resume(cursor))) return
    this.cursors.delete(cursor)
    this.suspended.add(cursor)
  }

  private resume(cursor: Cursor): void {
    if (!this.suspended.delete(cursor)) return
    this.cursors.add(cursor)
    this.scheduleFeeds()
  }

  /** Finds the offset and the epoch for the next request. Returns whether the bytes need decoding. */
  private readAhead(cursor: Cursor, bytes: Buffer): boolean {
    const from = Math.max(cursor.offset, cursor.aheadOffset)
    try {
      for (const { header } of batchHeaders(bytes)) {
        cursor.epochs.onBatch(header.leaderEpoch, Math.max(from, header.baseOffset))
        cursor.batchEpoch = header.leaderEpoch
        cursor.aheadOffset = header.lastOffset + 1
      }
      return cursor.aheadOffset > from
    } catch {
      // Decoding meets the same error, and reports it after the records before it.
      return (cursor.isBusy = true)
    }
  }

  private addNewPartitions(): void {
    for (const [topic, count] of this.partitionCounts) {
      for (let partition = count; partition < this.view.partitionCount(topic); partition += 1) {
        this.cursors.add(newCursor({ topic, partition, offset: 0, endOffset: 0 }))
        this.partitionCounts.set(topic, partition + 1)
      }
    }
  }

  private idleCursors(): Map<NodeId, Cursor[]> {
    const resultsMax = this.feedBytes < feedAheadBytesMax ? 1 : 0
    const byLeader = new Map<NodeId, Cursor[]>()
    for (const cursor of this.cursors) {
      if (cursor.isBusy || cursor.results.length > resultsMax) continue
      if (cursor.retryAt > this.resumedAt && this.view.leaderOf(cursor).epoch <= cursor.fetchEpoch) continue
      byLeader
        .getOrInsert(this.isReplaced(cursor) ? NO_NODE : (this.replicas?.choose(cursor) ?? this.view.leaderOf(cursor).id), [])
        .push(cursor)
    }
    return byLeader
  }

  private isReplaced({ topic, topicId }: Cursor): boolean {
    return topicId !== null && this.view.topic(topic)?.id !== topicId
  }

  /** The partitions without a leader share the leader -1, for which this only waits. The caller removes the leader from `polls`. */
  private async fetch(leader: NodeId, cursors: readonly Cursor[], polls: Set<NodeId>, startedAt: Millis): Promise<Fetched> {
    const { client, options, view } = this
    polls.add(leader)
    for (const cursor of cursors) {
      assert(!cursor.isBusy, 'a partition is in at most one fetch request')
      cursor.isBusy = true
      cursor.retryAt = -Infinity
      cursor.fetchEpoch = view.leaderOf(cursor).epoch
      cursor.fetchOffset = Math.max(cursor.offset, cursor.aheadOffset)
    }
    const outcome = (response: FetchResponse | null, errorCode: number, parts: Fetched['parts'] = new Map()): Fetched => {
      if (parts.size === 0) for (const cursor of cursors) cursor.watchedUntil = -Infinity
      return { leader, cursors, response, parts, errorCode, tookMs: client.ports.clock.mono() - startedAt }
    }
    const isFeed = cursors.some((it) => it.topicId !== null)
    // Each listed partition costs CPU time on both sides, so a long request must be able to return more.
    const usualBytes = Math.max(partitionBytesMaxDefault, isFeed ? cursors.length * feedRequestBytesMin : 0)
    const bytesMax = options.firstOnly === true ? firstRecordBytesMax : (options.partitionBytesMax ?? usualBytes)
    const shareAmong = (count: number): number =>
      isFeed ? Math.min(bytesMax, Math.max(feedRequestBytesMin, Math.ceil(feedRoundBytes / count))) : bytesMax
    const [idleBytes, backlogBytes] = [shareAmong(this.feedCount), shareAmong(this.sharingCount())]
    if (leader < 0 || cursors.every((it) => it.failingMs > 0)) await client.sleep(retryBackoffMs)
    if (leader < 0) {
      // Unlike `invalidate`, this rejects if the brokers refuse the client.
      await view.refresh()
      return outcome(null, ErrorCode.NONE)
    }
    // A broker fills its response in the order of the request. To keep the cursors' order, a topic can appear several times, as in Java.
    const topics = groupedRuns(cursors, (it) => it.topicId ?? it.topic).map((own) => ({
      topic: own[0].topic,
      topicId: own[0].topicId ?? NO_UUID,
      partitions: own.map((it) => ({
        partition: it.partition,
        currentLeaderEpoch: view.leaderOf(it).epoch,
        fetchOffset: it.fetchOffset,
        lastFetchedEpoch: this.precedesRecords(it) ? NO_EPOCH : it.epochs.latest,
        partitionMaxBytes: it.hasBacklog ? backlogBytes : idleBytes,
      })),
    }))
    const isShort = polls === this.shortPolls
    const longWaitMs = isFeed ? feedWaitMs : fetchWaitMs
    const waitMs = isShort ? shortWaitMs : longWaitMs
    const isolationLevel = options.readCommitted === true ? 1 : 0
    const rackId = this.replicas?.rackFor(cursors) ?? ''
    const connection = `${options.connection ?? 'fetch'}${isShort ? ' short' : ''}`
    const sent = { version: 0, sentAt: 0, waitMs, connection: this.replicas === null ? connection : 'samples' }
    const body = (version: number) => {
      sent.version = version
      sent.sentAt = client.ports.clock.mono()
      if (version < divergingEpochVersion) for (const { partitions } of topics) for (const it of partitions) it.lastFetchedEpoch = NO_EPOCH
      return { maxWaitMs: waitMs, minBytes: 1, maxBytes: responseBytesMax, isolationLevel, topics, rackId }
    }
    const attempt = {
      connection,
      waitMs: Math.min(waitMs, fetchWaitMs),
      timeoutMs: (isFeed ? client.options : singleAttempt(client)).timeoutMs + waitMs,
      versionMax: isFeed && !topics.some((it) => isStandInId(it.topicId)) ? clientApis.fetch.versionMax : fetchByNameMax,
    }
    try {
      const response = await view.toLeader(leader, cursors, clientApis.fetch, body, attempt)
      const isByName = sent.version <= fetchByNameMax
      const parts = partsOf(response, cursors, isByName)
      if (isFeed && isByName) await checkPositions(view, parts, sent)
      return outcome(response, response.errorCode, parts)
    } catch (error) {
      if (!isBrokerUnavailable(error)) throw error
      return outcome(null, ErrorCode.NETWORK_EXCEPTION)
    }
  }

  private get feedCount(): number {
    return this.cursors.size + this.suspended.size
  }

  /**
   * The number of feeds that divide `feedRoundBytes` when one with a backlog fetches. An idle feed asks for its share among all feeds, because
   * all may get records at once. So does every feed while memory is short, because more and more of them may become slow.
   */
  private sharingCount(): number {
    if (this.feedBytes >= feedAheadBytesMax) return this.feedCount
    let count = 0
    for (const cursor of this.cursors) if (cursor.hasBacklog) count += 1
    return count
  }

  /** Outdated metadata can name a leader that precedes the records that were read. */
  private precedesRecords(cursor: Cursor): boolean {
    const { id, epoch } = this.view.leaderOf(cursor)
    // Before version 7, Metadata names a leader without its epoch.
    return cursor.epochs.latest > epoch && (id < 0 || epoch >= 0)
  }

  private resultsOf({ cursors, response, parts, errorCode, tookMs }: Fetched): Map<Cursor, Result> {
    const resultOf = (cursor: Cursor): Result => {
      const data = parts.get(cursor)
      if (data !== undefined) this.view.onLeaderHint(cursor, data.currentLeader, response?.nodeEndpoints)
      const withoutResponse = response === null ? this.view.leaderOf(cursor).errorCode || ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.NONE
      return { fetchOffset: cursor.fetchOffset, data, errorCode: data?.errorCode ?? (errorCode || withoutResponse), tookMs }
    }
    return new Map(cursors.map((it) => [it, resultOf(it)]))
  }

  private async *process(fetched: Fetched): AsyncGenerator<RecordPage, void, undefined> {
    const { leader, cursors, response, tookMs } = fetched
    const results = this.resultsOf(fetched)
    const responseBytes = [...results.values()].reduce((sum, it) => sum + bytesOf(it), 0)
    this.bytesFetched += responseBytes
    const isExhausted = responseBytes === 0 && response?.throttleTimeMs === 0
    const empty = isExhausted && this.options.toEnd ? cursors.filter((it) => hasRecords(results.get(it)?.data)) : []
    const awaitingStore = await possiblyRemote(this.client, empty)
    const transactions = this.options.marksTransactions === true ? new TransactionStates(this.client, leader) : null
    for (const [cursor, result] of results) {
      const before = cursor.offset
      assert(result.fetchOffset === before, 'a cursor does not move during its request')
      try {
        if (awaitingStore.has(cursor)) this.onError(cursor, ErrorCode.REQUEST_TIMED_OUT, tookMs, remoteTimeoutText)
        else if (hasRecords(result.data)) {
          cursor.failingMs = 0
          for await (const records of this.advance(cursor, result.data, isExhausted, transactions)) yield this.page(records)
        } else {
          const reset = await this.recover(cursor, result)
          if (reset !== undefined) yield { ...this.page([]), reset }
        }
      } catch (error) {
        if (this.options.onUnreadable === undefined || !(error instanceof AdminError) || error.code === 'CANCELLED') throw error
        this.options.onUnreadable(cursor, error)
        this.cursors.delete(cursor)
      }
      if (this.isFinished(cursor)) this.cursors.delete(cursor)
      else if (cursor.offset > before && this.cursors.delete(cursor)) this.cursors.add(cursor)
    }
    yield this.page([])
    if (response !== null && response.throttleTimeMs > 0) await this.client.sleep(response.throttleTimeMs)
  }

  /** Yields the records of a response in pages, none of which is empty. */
  private async *advance(
    cursor: Cursor,
    data: PartitionData,
    isExhausted: boolean,
    transactions: TransactionStates | null,
  ): AsyncGenerator<ConsumedRecord[], void, undefined> {
    const visibleEnd = this.options.readCommitted === true ? data.lastStableOffset : data.highWatermark
    if (!this.options.toEnd) cursor.endOffset = visibleEnd
    // The broker had capacity and returned nothing, so compaction has removed the rest of the range.
    else if (isExhausted && visibleEnd >= cursor.endOffset) this.moveTo(cursor, cursor.endOffset)
    const records: ConsumedRecord[] = []
    try {
      const states = transactions && (await transactions.of(cursor, data, cursor.endOffset).catch(noStatesIfCorrupt))
      const steps = this.decode(cursor, data, states, records)
      while (steps.next().done !== true) {
        if (records.length < this.pageRecordsMax && !this.slices.isOver) continue
        if (records.length > 0 && records.length % (this.options.batchSize ?? 1) === 0) yield records.splice(0)
        if (!this.slices.isOver) continue
        // Unlike `slices.next()`, this pause rejects when the client is closed.
        await this.client.sleep(0)
        this.slices = new TimeSlices(this.client.ports.clock)
      }
    } catch (error) {
      if (!isDecodingError(error)) throw error
      if (records.length > 0) yield records
      const place = `${partitionName(cursor.topic, cursor.partition)} at offset ${cursor.offset}`
      throw new AdminError('CORRUPT_MESSAGE', `Cannot decode ${place}: ${error.message}. Start at a later offset to skip the batch.`)
    }
    if (records.length > 0) yield records
  }

  /** Appends to `records`. It pauses when they fill a page, and often enough for the time slices. */
  private *decode(
    cursor: Cursor,
    { records: bytes, abortedTransactions }: PartitionData,
    states: BatchStates | null,
    records: ConsumedRecord[],
  ): Generator<Pause, void, undefined> {
    if (bytes === null) return
    const { toEnd, firstOnly = false, selectsBatch, onUndecodable, headersMax } = this.options
    const { decompressedBytesMax = decompressedBytesMaxDefault } = this.options
    const visible = new VisibleBatches(bytes, abortedTransactions ?? [])
    let seen = 0
    for (const batch of batchHeaders(bytes)) {
      const { header } = batch
      if (this.isFinished(cursor)) return
      if (cursor.topicId === null) cursor.epochs.onBatch(header.leaderEpoch, Math.max(cursor.offset, header.baseOffset))
      const isWanted = visible.admit(batch) && selectsBatch?.(cursor, header) !== false
      const transaction = states !== null && header.isTransactional ? (states.get(header.baseOffset) ?? 'unknown') : null
      try {
        for (const record of isWanted ? batchRecords(cursor, bytes, batch, decompressedBytesMax, headersMax) : []) {
          if (typeof record === 'object' && record.offset >= cursor.offset) {
            if (toEnd && record.offset >= cursor.endOffset) break
            this.moveTo(cursor, firstOnly ? cursor.endOffset : record.offset + 1)
            records.push(transaction === null ? record : { ...record, transaction })
            if (firstOnly) return
          }
          if (typeof record !== 'object' || records.length >= this.pageRecordsMax || ++seen % recordsPerClockCheck === 0) yield
        }
      } catch (error) {
        if (onUndecodable === undefined || !isDecodingError(error)) throw error
        const { topic, partition } = cursor
        onUndecodable({ topic, partition, offset: header.baseOffset, endOffset: header.lastOffset + 1 }, error.message)
      }
      this.moveTo(cursor, header.lastOffset + 1)
      yield
    }
  }

  /** Handles a result without records. Returns the change of the position, if there is one. */
  private async recover(cursor: Cursor, { data, errorCode, tookMs }: Result): Promise<OffsetReset | undefined> {
    const { topic, partition, offset: from } = cursor
    cursor.aheadOffset = 0
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) await this.resetOffset(cursor, tookMs, data?.isOtherLog)
    else if (errorCode !== ErrorCode.NONE) this.onError(cursor, errorCode, tookMs)
    else if (data !== undefined) this.rewind(cursor, data)
    return cursor.offset === from ? undefined : { topic, partition, from, to: cursor.offset }
  }

  /** The log was truncated, and may have other records at the offsets that were read. */
  private rewind(cursor: Cursor, { divergingEpoch, highWatermark }: PartitionData): void {
    const to = Math.min(cursor.offset, cursor.epochs.divergingOffset(divergingEpoch))
    cursor.epochs.truncateFrom(to)
    if ((cursor.epochs.sample?.lastOffset ?? 0) >= to) cursor.epochs.sample = undefined
    cursor.batchEpoch = NO_EPOCH
    cursor.offset = to
    cursor.endOffset = Math.min(cursor.endOffset, Math.max(to, highWatermark))
  }

  private async resetOffset(cursor: Cursor, tookMs: Millis, isOtherLog = false): Promise<void> {
    const isFeed = cursor.topicId !== null
    // A deposed leader lacks the latest records. Only a log that stays behind has really lost them.
    if (isFeed && this.precedesRecords(cursor) && cursor.failingMs + tookMs < this.client.options.timeoutMs / 2)
      return this.onError(cursor, ErrorCode.OFFSET_NOT_AVAILABLE, tookMs)
    const [resolved] = await resolvePosition(this.client, [cursor], { type: 'offset', offset: cursor.offset })
    // The lookup went by name, and may have reached a new topic.
    if (isFeed) await this.view.refresh()
    if (isFeed && (!this.cursors.has(cursor) || this.isReplaced(cursor))) return
    if (!isOtherLog && (resolved?.offset ?? 0) < cursor.offset && this.mayLag(cursor))
      return this.onError(cursor, ErrorCode.OFFSET_NOT_AVAILABLE, tookMs)
    if (isOtherLog || resolved?.offset !== cursor.offset) cursor.epochs.sample = undefined
    // The error can also mean that the log no longer has the epoch.
    cursor.epochs.truncateFrom(0)
    cursor.batchEpoch = NO_EPOCH
    if (resolved === undefined || (isOtherLog ? resolved.logStartOffset : resolved.offset) === cursor.offset)
      return this.onError(cursor, ErrorCode.OFFSET_NOT_AVAILABLE, tookMs)
    // No epoch shows where a shorter log diverged, so any of its records may be new to a consumer.
    cursor.offset = isFeed ? resolved.logStartOffset : resolved.offset
    cursor.endOffset = Math.min(cursor.endOffset, resolved.endOffset)
  }

  /** Call it when the log ends below the position. If another log grows past the position meanwhile, the sample reveals that. */
  private mayLag(cursor: Cursor): boolean {
    const now = this.client.ports.clock.mono()
    cursor.shortSince ??= now
    return isStandInId(cursor.topicId ?? '') && now - cursor.shortSince < Math.min(shortLogMsMax, this.client.options.timeoutMs / 2)
  }

  private onError(cursor: Cursor, errorCode: number, tookMs: Millis, detail = this.view.unavailabilityOf(cursor, errorCode)): void {
    cursor.failingMs += Math.max(1, tookMs)
    const name = partitionName(cursor.topic, cursor.partition)
    const isOverdue = cursor.failingMs >= this.client.options.timeoutMs
    if (isOverdue) this.timedOut.add(name)
    const pauseMs = backoffStepsMs.find((it) => it <= cursor.failingMs * backoffShare || this.timedOut.has(name))
    // Without a leader, the next attempt is itself a refresh.
    if (pauseMs === undefined || this.view.leaderOf(cursor).id >= 0) this.view.invalidate()
    const error = brokerError(errorCode, `read ${name} at offset ${cursor.offset}`, detail)
    if (!isRetriable(errorCode) || errorCode === ErrorCode.CORRUPT_MESSAGE || isOverdue) throw error
    if (pauseMs !== undefined) this.backOff(cursor, pauseMs)
    this.options.onRetry?.(error)
  }

  /** Leaves the partition out of the requests, so that the others continue. */
  private backOff(cursor: Cursor, pauseMs: Millis): void {
    const now = this.client.ports.clock.mono()
    const retryAt = (cursor.retryAt = (Math.floor(now / pauseMs) + 1) * pauseMs)
    cursor.failingMs += retryAt - now
    const resume = (): void => {
      this.resumedAt = Math.max(this.resumedAt, retryAt)
      if (cursor.topicId === null) this.onCompleted()
      else this.scheduleFeeds()
    }
    this.client.sleep(retryAt - now).then(resume, resume)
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
