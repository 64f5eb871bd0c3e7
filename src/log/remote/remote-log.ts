import { int32At } from '../../base/big-endian.ts'
import type { Int64 } from '../../base/int64.ts'
import type { StoreError, StoreProblem } from '../../base/object-store.ts'
import type { Clock } from '../../base/ports.ts'
import type { Millis, Offset } from '../../base/units.ts'
import { baseOffsetAt, batchHeaders, lastOffsetAt, lengthAtByte, recordsLogOverhead } from '../../protocol/records/batch-header.ts'
import { type AbortedTransaction, type Read, RemoteTimeoutError, RemoteUnreadableError, type TimestampedOffset } from '../outcomes.ts'
import { findRecord, type RecordTime } from '../record-times.ts'
import { runInSlices } from '../run-in-slices.ts'
import { type Chain, type ChainLink, firstEndingAfter, linkAt } from './chain.ts'
import type { Reader, RemoteWaiter, Requester } from './download-cache.ts'
import type { RemoteSegment } from './object-names.ts'
import { confirmationMs, isConfirmed, ReadFailures, type SegmentPart } from './read-failures.ts'
import type { Chunk, SegmentIndexes } from './segment-indexes.ts'

/** The read-ahead is this multiple of the recently read bytes, or 2 s at a steady rate. A look at one record downloads little. */
const readAheadFactor = 4
/** The time constant with which read bytes stop being recent. */
const recentMs: Millis = 500
/** The read-ahead is extended each time that this part of it has been read. */
const readAheadStep = 1 / 16
/** A segment's records take three requests in sequence, so its indexes are requested three times as far ahead. */
const indexesAheadFactor = 3
const readAheadSegmentsMax = 32
const uncoveredRetryMs: Millis = 100
const uncoveredOffsetsMax = 1_000
/** After these times, the store is asked again before a new reader gets an error, because the object may have been put back. */
const failureValidMs: Millis = 2_000
const listingValidMs: Millis = 10_000
/** These concern one object. All others concern the store, and only delay readers. */
const objectProblems: ReadonlySet<StoreProblem> = new Set(['corrupt', 'no-object', 'archived'])

/** A replica's knowledge of the bucket. */
export interface RemoteView {
  /** Null until the first listing is complete. */
  chain(): Chain | null
  /** The time of the last complete listing. */
  listedAt(): Millis
  /** The leader has deleted the offset, and this follower has yet to learn the new log start. */
  isDeleted(offset: Offset): boolean
  copiesAt(offset: Offset): readonly ChainLink[]
  /** A reader needs an offset that the chain lacks. */
  onUncovered(offset: Offset): void
  onReadFailure(segment: RemoteSegment, error: StoreError): void
}

export interface DownloadSize {
  /** The size if memory is short. */
  readonly fetchBytes: number
  readonly wantedBytes: number
}

/** Gets the first part of a download, and the number of valid parts or the error. */
export type OnDownload = (part: SegmentPart, outcome: number | StoreError) => void

/** Access to the chunks of a segment, by their index. The indexes and chunks are the cache's memory: do not keep them across an await. */
export interface SegmentReader {
  readonly indexes: SegmentIndexes
  isRequested(index: number): boolean
  /** Downloads the chunk unless it is requested already, and with a `size` some of the next chunks below `untilOffset`. */
  request(index: number, untilOffset: Offset, size: DownloadSize | null): void
  chunk(index: number, waiter: RemoteWaiter | null): Buffer | undefined
  markConsumed(index: number): void
}

interface RemoteLogDeps {
  readonly clock: Clock
  fetchMaxWaitMs(): Millis
  bufferToSend(bytes: number): Buffer
  readAheadBytesMax(): number
  mayReadAhead(reader: Reader): boolean
  /** Null until the indexes are downloaded. */
  openSegment(segment: RemoteSegment, requester: Requester, onDownload: OnDownload): SegmentReader | null
}

export interface RemoteFetch {
  readonly reader: Reader
  /** The records go to at most one `Connection.write`, after which their memory is reused. */
  readonly isToSend: boolean
  readonly offset: Offset
  readonly maxBytes: number
  readonly untilOffset: Offset
  readonly minOneMessage: boolean
  readonly localLogStartOffset: Offset
}

export interface RemoteRead extends Read {
  readonly abortedTransactions?: readonly AbortedTransaction[]
}

/** The offsets of a lookup by time. The start is read repeatedly, because retention may raise it meanwhile. */
export interface RemoteSearch {
  readonly reader: Reader
  startOffset(): Offset
  readonly endOffset: Offset
  readonly deadline: Millis
}

/** One reader's use of this log. */
interface Progress {
  /** Decays with `recentMs`. */
  recentBytes: number
  readAt: Millis
  bytesSinceReadAhead: number
  /** Null if the last attempt got records or an error. */
  waiting: { readonly offset: Offset; readonly since: Millis } | null
}

/**
 * The remote tier of one replica. A failing store makes readers wait (TS-5). Reads and lookups fail with RemoteUnreadableError only if a
 * working store has no valid copy of an offset. Results are copies, so they stay valid when the cache reuses its memory.
 */
export class RemoteLog {
  private readonly view: RemoteView
  private readonly deps: RemoteLogDeps
  private readonly uncoveredWaiters = new Set<RemoteWaiter>()
  private readonly failures = new ReadFailures()
  private readonly progress = new WeakMap<Reader, Progress>()
  /** When readers first and last needed each offset that the chain lacks, with the latest last. */
  private readonly uncovered = new Map<Offset, { readonly firstAt: Millis; readonly lastAt: Millis }>()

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
    const { offset, maxBytes } = fetch
    const link = this.linkFor(offset, waiter)
    const reader = link && this.open(link, { reader: fetch.reader, waiter })
    if (link === null || reader === null) return this.waitOrFail(offset, fetch.reader)
    const { indexes } = reader
    const first = firstEndingAfter(indexes, offset)
    if (first < indexes.length) {
      // After a failure, the chunk is requested alone: the cause may be a later chunk of a truncated object.
      const hasFailed = this.failures.at(link.segment.id, offset) !== undefined
      const size = hasFailed ? null : { fetchBytes: maxBytes, wantedBytes: maxBytes * readAheadFactor }
      reader.request(first, Math.min(link.endOffset, fetch.localLogStartOffset), size)
      if (reader.chunk(first, waiter) === undefined) return this.waitOrFail(offset, fetch.reader)
    }
    const read = cachedBatches(reader, first, fetch, link.endOffset)
    const records = read.sizeBytes === 0 ? [] : [this.copyOf(read, fetch.isToSend)]
    this.onRead(fetch, read)
    return { ...read, records, abortedTransactions: indexes.abortedBetween(read.startOffset, read.endOffset) }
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
      if (link === null) return this.waitOrFail(offset, search.reader)
      if (link.segment.maxTimestamp >= timestamp) {
        const reader = this.open(link, { reader: search.reader, waiter })
        if (reader === null) return this.waitOrFail(offset, search.reader)
        const endOffset = Math.min(link.endOffset, search.endOffset)
        for (const [index, chunk] of chunksBetween(reader.indexes, offset, endOffset)) {
          if (chunk.maxTimestamp < timestamp) {
            offset = chunk.endOffset
            continue
          }
          // This chunk may have failed, although the earlier ones have not.
          if (this.linkFor(offset, waiter)?.segment.id !== link.segment.id) return this.nextChunkReaching(timestamp, offset, search, waiter)
          reader.request(index, chunk.endOffset, null)
          const bytes = reader.chunk(index, waiter)
          if (bytes === undefined) return this.waitOrFail(offset, search.reader)
          reader.markConsumed(index)
          this.progressOf(search.reader).waiting = null
          return { bytes: Buffer.from(bytes), startOffset: offset, endOffset: Math.min(chunk.endOffset, endOffset) }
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
    const rank = ({ segment }: ChainLink): Millis => this.failures.at(segment.id, offset)?.lastAt ?? -Infinity
    return rank(link) === -Infinity ? link : this.view.copiesAt(offset).reduce((best, it) => (rank(it) < rank(best) ? it : best), link)
  }

  /** Call it after the offset has been requested, so that a repair is noticed. A reader gets every verdict that it has waited for. */
  private waitOrFail(offset: Offset, reader: Reader): null {
    const progress = this.progressOf(reader)
    const link = linkAt(this.view.chain() ?? [], offset)
    if (progress.waiting?.offset !== offset) progress.waiting = { offset, since: this.deps.clock.mono() }
    const { since } = progress.waiting
    const reason = link === undefined ? this.confirmedHole(offset, since) : this.confirmedDamage(link, offset, since)
    if (reason === null || this.view.isDeleted(offset)) return null
    progress.waiting = null
    throw new RemoteUnreadableError(offset, reason)
  }

  private confirmedDamage(link: ChainLink, offset: Offset, waitingSince: Millis): string | null {
    if (!isConfirmed(this.failures.at(link.segment.id, offset))) return null
    const failures = [link, ...this.view.copiesAt(offset)].map((it) => this.failures.at(it.segment.id, offset))
    const validFrom = Math.min(waitingSince, this.deps.clock.mono() - failureValidMs)
    return failures.every((it) => isConfirmed(it) && it.lastAt >= validFrom) ? (failures[0]?.reason ?? null) : null
  }

  /** A hole counts only if a later listing has it too. Meanwhile a follower learns of a new log start, which would explain it. */
  private confirmedHole(offset: Offset, waitingSince: Millis): string | null {
    if (this.view.chain() === null) return null
    const now = this.deps.clock.mono()
    const validFrom = Math.min(waitingSince, now - listingValidMs)
    const earlier = this.uncovered.get(offset)
    const firstAt = earlier !== undefined && earlier.lastAt >= validFrom ? earlier.firstAt : now
    this.uncovered.delete(offset)
    this.uncovered.set(offset, { firstAt, lastAt: now })
    const [oldest = offset] = this.uncovered.keys()
    if (this.uncovered.size > uncoveredOffsetsMax) this.uncovered.delete(oldest)
    return now - firstAt >= confirmationMs && this.view.listedAt() > Math.max(firstAt, validFrom) ? 'no remote segment has it' : null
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

  private open({ segment }: ChainLink, requester: Requester): SegmentReader | null {
    return this.deps.openSegment(segment, requester, (part, outcome) => {
      if (typeof outcome === 'number') return this.failures.onSuccess(part, outcome)
      if (objectProblems.has(outcome.problem)) this.failures.onFailure(part, outcome.message, this.deps.clock.mono())
      this.view.onReadFailure(segment, outcome)
    })
  }

  private copyOf({ records, sizeBytes }: Read, isToSend: boolean): Buffer {
    const copy = isToSend ? this.deps.bufferToSend(sizeBytes) : Buffer.allocUnsafe(sizeBytes)
    let at = 0
    for (const piece of records) at += piece.copy(copy, at)
    return copy
  }

  private progressOf(reader: Reader): Progress {
    const progress = this.progress.get(reader) ?? { recentBytes: 0, readAt: -Infinity, bytesSinceReadAhead: 0, waiting: null }
    this.progress.set(reader, progress)
    return progress
  }

  private onRead(fetch: RemoteFetch, { sizeBytes, endOffset }: Read): void {
    const progress = this.progressOf(fetch.reader)
    const now = this.deps.clock.mono()
    progress.recentBytes = progress.recentBytes * Math.exp((progress.readAt - now) / recentMs) + sizeBytes
    progress.readAt = now
    progress.waiting = null
    progress.bytesSinceReadAhead += sizeBytes
    const bytes = Math.min(this.deps.readAheadBytesMax(), progress.recentBytes * readAheadFactor)
    if (progress.bytesSinceReadAhead < bytes * readAheadStep || !this.deps.mayReadAhead(fetch.reader)) return
    progress.bytesSinceReadAhead = 0
    this.readAhead(fetch, endOffset, bytes)
  }

  private readAhead({ reader, maxBytes, localLogStartOffset }: RemoteFetch, from: Offset, bytes: number): void {
    const chain = this.view.chain() ?? []
    const first = firstEndingAfter(chain, from)
    const size = { fetchBytes: maxBytes, wantedBytes: Math.max(bytes, maxBytes * readAheadFactor) }
    let aheadBytes = 0
    for (const link of chain.slice(first, first + readAheadSegmentsMax)) {
      const startOffset = Math.max(from, link.startOffset)
      const endOffset = Math.min(link.endOffset, localLogStartOffset)
      const hasFailed = (offset: Offset): boolean => this.failures.at(link.segment.id, offset) !== undefined
      if (aheadBytes >= bytes * indexesAheadFactor || startOffset >= endOffset || hasFailed(startOffset)) return
      const segment = this.open(link, { reader, waiter: null })
      if (segment === null) {
        aheadBytes += link.sizeBytes
        continue
      }
      for (const [index, chunk] of chunksBetween(segment.indexes, startOffset, endOffset)) {
        if (aheadBytes >= bytes) {
          aheadBytes += link.segment.sizeBytes - chunk.position
          break
        }
        if (hasFailed(chunk.endOffset - 1)) return
        if (!segment.isRequested(index) && this.deps.mayReadAhead(reader)) segment.request(index, endOffset, size)
        aheadBytes += chunk.sizeBytes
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
  return { kind: 'read', records: pieces, sizeBytes, startOffset: baseOffsetAt(pieces[0], 0), endOffset }
}
