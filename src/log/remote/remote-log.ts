import { int32At } from '../../base/big-endian.ts'
import type { Int64 } from '../../base/int64.ts'
import type { StoreError } from '../../base/object-store.ts'
import type { Clock } from '../../base/ports.ts'
import type { Millis, Offset, Uuid } from '../../base/units.ts'
import { baseOffsetAt, batchHeaders, lastOffsetAt, lengthAtByte, recordsLogOverhead } from '../../protocol/records/batch-header.ts'
import { type AbortedTransaction, type Read, RemoteTimeoutError, type TimestampedOffset } from '../outcomes.ts'
import { findRecord, type RecordTime } from '../record-times.ts'
import { runInSlices } from '../run-in-slices.ts'
import { type Chain, type ChainLink, firstEndingAfter, linkAt } from './chain.ts'
import type { RemoteWaiter } from './download-cache.ts'
import type { RemoteSegment } from './object-names.ts'
import type { Chunk, SegmentIndexes } from './segment-indexes.ts'

const readAheadBytesMax = 12 * 1024 * 1024
/** The read-ahead covers this many reads of the same size, so a look at one record downloads little. */
const readAheadReads = 12
const readAheadSegmentsMax = 8
/** A smaller read is copied, so that an unsent response does not keep a whole download in memory. */
const sharedBytesMin = 64 * 1024
const uncoveredRetryMs: Millis = 100
const damagedSegmentsMax = 100

/** A replica's knowledge of the bucket. */
export interface RemoteView {
  /** Null until the first listing is complete. */
  chain(): Chain | null
  copiesAt(offset: Offset): readonly ChainLink[]
  /** A reader needs an offset that the chain lacks. */
  onUncovered(offset: Offset): void
  onReadFailure(segment: RemoteSegment, error: StoreError): void
}

/** Access to the chunks of a segment, by their index. */
export interface SegmentReader {
  readonly indexes: SegmentIndexes
  isRequested(index: number): boolean
  /** Downloads the chunk unless it is requested already, and with it some of the next chunks below `untilOffset`. */
  request(index: number, untilOffset: Offset, fetchBytes?: number): void
  chunk(index: number, waiter: RemoteWaiter | null): Buffer | undefined
  markConsumed(index: number): void
}

interface RemoteLogDeps {
  readonly clock: Clock
  fetchMaxWaitMs(): Millis
  mayReadAhead(): boolean
  /** Null until the indexes are downloaded. */
  openSegment(segment: RemoteSegment, waiter: RemoteWaiter | null, onFailure: (error: StoreError) => void): SegmentReader | null
}

export interface RemoteFetch {
  readonly offset: Offset
  readonly maxBytes: number
  readonly untilOffset: Offset
  readonly minOneMessage: boolean
  readonly localLogStartOffset: Offset
}

export interface RemoteRead extends Read {
  readonly abortedTransactions?: () => readonly AbortedTransaction[]
}

/** The offsets of a lookup by time. The start is read repeatedly, because retention may raise it meanwhile. */
export interface RemoteSearch {
  startOffset(): Offset
  readonly endOffset: Offset
  readonly deadline: Millis
}

/** The remote tier of one replica. A failing store makes readers wait; only the view learns of the error (TS-5). */
export class RemoteLog {
  private readonly view: RemoteView
  private readonly deps: RemoteLogDeps
  private readonly uncoveredWaiters = new Set<RemoteWaiter>()
  /** The ids of missing or corrupt segments, with the latest failure last. */
  private damaged: readonly Uuid[] = []

  constructor(view: RemoteView, deps: RemoteLogDeps) {
    this.view = view
    this.deps = deps
  }

  get fetchMaxWaitMs(): Millis {
    return this.deps.fetchMaxWaitMs()
  }

  /** The offset after the last uploaded one, 0 if there is none, or null while it is unknown. */
  get endOffset(): Offset | null {
    const chain = this.view.chain()
    return chain === null ? null : (chain.at(-1)?.endOffset ?? 0)
  }

  /**
   * Reads cached batches of one segment. Null if they must be downloaded first. If the rest of the segment has no batches, the result is
   * empty and ends where the segment does.
   */
  read(fetch: RemoteFetch, waiter: RemoteWaiter): RemoteRead | null {
    const link = this.linkFor(fetch.offset, waiter)
    const reader = link && this.open(link, waiter)
    if (link === null || reader === null) return null
    const { indexes } = reader
    const first = firstEndingAfter(indexes, fetch.offset)
    if (first < indexes.length) {
      reader.request(first, Math.min(link.endOffset, fetch.localLogStartOffset), fetch.maxBytes)
      if (reader.chunk(first, waiter) === undefined) return null
    }
    const read = cachedBatches(reader, first, fetch, link.endOffset)
    this.readAhead(read.endOffset, fetch.localLogStartOffset, Math.min(readAheadBytesMax, read.sizeBytes * readAheadReads))
    return { ...read, abortedTransactions: () => indexes.abortedBetween(read.startOffset, read.endOffset) }
  }

  /** Repeats `attempt` after each download that it waits for, until it has a result. Rejects with RemoteTimeoutError. */
  async waitFor<T>(deadline: Millis, attempt: (waiter: RemoteWaiter) => T | null): Promise<T> {
    const { clock } = this.deps
    let resume: (() => void) | null = null
    const waiter = { onRemoteProgress: () => resume?.() }
    for (;;) {
      const result = attempt(waiter)
      if (result !== null) return result
      if (clock.mono() >= deadline) throw new RemoteTimeoutError()
      const timer = clock.after(Math.ceil(deadline - clock.mono()), waiter.onRemoteProgress)
      await new Promise<void>((resolve) => (resume = resolve))
      timer.cancel()
    }
  }

  /** The first record at or after the timestamp. Rejects with RemoteTimeoutError. */
  async offsetForTimestamp(timestamp: Int64, search: RemoteSearch): Promise<TimestampedOffset | null> {
    for (let from = 0; ;) {
      const part = await this.waitFor(search.deadline, (waiter) => this.nextChunkReaching(timestamp, from, search, waiter))
      if (part === 'none') return null
      const found = await this.findIn(part, timestamp, () => true)
      if (found !== null) return found
      from = part.endOffset
    }
  }

  /** The first record with the greatest timestamp, if that is at least `timestampMin`. Rejects with RemoteTimeoutError. */
  async offsetOfMaxTimestamp(timestampMin: Int64, search: RemoteSearch): Promise<TimestampedOffset | null> {
    // The maximum of a segment or chunk may belong to a record outside the chain. Each round therefore tries a lower bound.
    let best: TimestampedOffset | null = null
    for (let ceiling: Int64 = Infinity; best === null && ceiling > timestampMin;) {
      const below: Int64 = ceiling
      const chain = this.view.chain() ?? (await this.waitFor(search.deadline, (waiter) => this.view.chain() ?? this.retryLater(waiter)))
      ceiling = chain.reduce((max, { startOffset, segment: { maxTimestamp } }) => {
        return startOffset < search.endOffset && maxTimestamp < below && maxTimestamp > max ? maxTimestamp : max
      }, timestampMin)
      best = await this.greatestFrom(ceiling, search)
    }
    return best
  }

  private async greatestFrom(timestampMin: Int64, search: RemoteSearch): Promise<TimestampedOffset | null> {
    const found: { best: TimestampedOffset | null } = { best: null }
    for (let from = 0; ;) {
      const wanted = found.best === null ? timestampMin : BigInt(found.best.timestamp) + 1n
      const part = await this.waitFor(search.deadline, (waiter) => this.nextChunkReaching(wanted, from, search, waiter))
      if (part === 'none') return found.best
      await this.findIn(part, wanted, (record) => {
        if (found.best === null || record.timestamp > found.best.timestamp) found.best = record
        return false
      })
      from = part.endOffset
    }
  }

  /** The next chunk whose max timestamp is at least `timestamp`. Null while it waits. A hole is never skipped: it may have the record. */
  private nextChunkReaching(timestamp: Int64, from: Offset, search: RemoteSearch, waiter: RemoteWaiter): ChunkPart | 'none' | null {
    for (let offset = Math.max(from, search.startOffset()); offset < search.endOffset;) {
      const link = this.linkFor(offset, waiter)
      if (link === null) return null
      if (link.segment.maxTimestamp >= timestamp) {
        const reader = this.open(link, waiter)
        if (reader === null) return null
        const endOffset = Math.min(link.endOffset, search.endOffset)
        for (const [index, chunk] of chunksBetween(reader.indexes, offset, endOffset)) {
          if (chunk.maxTimestamp < timestamp) continue
          reader.request(index, chunk.endOffset)
          const bytes = reader.chunk(index, waiter)
          if (bytes === undefined) return null
          reader.markConsumed(index)
          return { bytes, startOffset: offset, endOffset: Math.min(chunk.endOffset, endOffset) }
        }
      }
      offset = link.endOffset
    }
    return 'none'
  }

  /** Offers the records at or after the timestamp to `accept`, and returns the first that it accepts. */
  private async findIn(
    part: ChunkPart,
    timestamp: Int64,
    accept: (record: TimestampedOffset) => boolean,
  ): Promise<TimestampedOffset | null> {
    const { bytes, startOffset, endOffset } = part
    for (const { at, header } of batchHeaders(bytes)) {
      if (header.exactMaxTimestamp < timestamp || header.lastOffset < startOffset || header.baseOffset >= endOffset) continue
      const { leaderEpoch } = header
      const isWanted = (it: RecordTime): boolean => it.timestamp >= timestamp && it.offset >= startOffset && accept({ ...it, leaderEpoch })
      const found = await runInSlices(this.deps.clock, findRecord(header, bytes.subarray(at, at + header.sizeBytes), isWanted))
      if (found !== null) return { ...found, leaderEpoch }
    }
    return null
  }

  /** If the chain's segment is damaged, the copies of the offset are tried in rotation. */
  private linkFor(offset: Offset, waiter: RemoteWaiter): ChainLink | null {
    const link = linkAt(this.view.chain() ?? [], offset)
    if (link === undefined) {
      this.view.onUncovered(offset)
      return this.retryLater(waiter)
    }
    const rank = ({ segment }: ChainLink): number => this.damaged.indexOf(segment.id)
    return rank(link) < 0 ? link : this.view.copiesAt(offset).reduce((best, it) => (rank(it) < rank(best) ? it : best), link)
  }

  private retryLater(waiter: RemoteWaiter): null {
    if (this.uncoveredWaiters.size === 0) {
      this.deps.clock.after(uncoveredRetryMs, () => {
        const waiters = [...this.uncoveredWaiters]
        this.uncoveredWaiters.clear()
        for (const it of waiters) it.onRemoteProgress()
      })
    }
    this.uncoveredWaiters.add(waiter)
    return null
  }

  private open({ segment }: ChainLink, waiter: RemoteWaiter | null): SegmentReader | null {
    return this.deps.openSegment(segment, waiter, (error) => {
      if (error.problem === 'corrupt' || error.problem === 'no-object')
        this.damaged = [...this.damaged.filter((id) => id !== segment.id), segment.id].slice(-damagedSegmentsMax)
      this.view.onReadFailure(segment, error)
    })
  }

  private readAhead(from: Offset, until: Offset, bytes: number): void {
    const chain = this.view.chain() ?? []
    const first = firstEndingAfter(chain, from)
    let bytesLeft = bytes
    for (const link of chain.slice(first, first + readAheadSegmentsMax)) {
      if (bytesLeft <= 0 || Math.max(from, link.startOffset) >= until || !this.deps.mayReadAhead()) return
      const reader = this.open(link, null)
      if (reader === null) {
        bytesLeft -= link.sizeBytes
        continue
      }
      const endOffset = Math.min(link.endOffset, until)
      for (const [index, { sizeBytes }] of chunksBetween(reader.indexes, Math.max(from, link.startOffset), endOffset)) {
        if (bytesLeft <= 0) return
        if (!reader.isRequested(index) && this.deps.mayReadAhead()) reader.request(index, endOffset)
        bytesLeft -= sizeBytes
      }
    }
  }
}

/** A chunk, and the range of its offsets that a search may return. */
interface ChunkPart {
  readonly bytes: Buffer
  readonly startOffset: Offset
  readonly endOffset: Offset
}

function* chunksBetween(indexes: SegmentIndexes, startOffset: Offset, endOffset: Offset): Generator<readonly [number, Chunk]> {
  for (let index = firstEndingAfter(indexes, startOffset); ; index++) {
    const chunk = indexes.at(index)
    if (chunk === undefined) return
    yield [index, chunk]
    if (chunk.endOffset >= endOffset) return
  }
}

function cachedBatches(reader: SegmentReader, firstChunk: number, fetch: RemoteFetch, linkEnd: Offset): Read {
  const pieces: Buffer[] = []
  let sizeBytes = 0
  let endOffset = fetch.offset
  let isLinkRead = firstChunk >= reader.indexes.length
  for (let index = firstChunk; ; index++) {
    const bytes = reader.chunk(index, null)
    if (bytes === undefined) break
    const batchBytesAt = (at: number): number => recordsLogOverhead + int32At(bytes, at + lengthAtByte)
    let from = 0
    while (lastOffsetAt(bytes, from) < fetch.offset) from += batchBytesAt(from)
    let to = from
    for (; to < bytes.length; to += batchBytesAt(to)) {
      isLinkRead = baseOffsetAt(bytes, to) >= linkEnd
      const fits = sizeBytes + batchBytesAt(to) <= fetch.maxBytes || (sizeBytes === 0 && fetch.minOneMessage)
      if (isLinkRead || !fits || lastOffsetAt(bytes, to) >= fetch.untilOffset) break
      sizeBytes += batchBytesAt(to)
      endOffset = lastOffsetAt(bytes, to) + 1
    }
    if (to > from) pieces.push(bytes.subarray(from, to))
    if (to === bytes.length || isLinkRead) reader.markConsumed(index)
    if (to < bytes.length) break
  }
  if (pieces[0] === undefined)
    return { kind: 'read', records: [], sizeBytes, startOffset: fetch.offset, endOffset: isLinkRead ? linkEnd : endOffset }
  const records = sizeBytes < sharedBytesMin ? [Buffer.concat(pieces)] : pieces
  return { kind: 'read', records, sizeBytes, startOffset: baseOffsetAt(pieces[0], 0), endOffset }
}
