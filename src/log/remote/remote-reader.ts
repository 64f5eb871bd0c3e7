import { type ObjectStore, StoreError } from '../../base/object-store.ts'
import type { Clock } from '../../base/ports.ts'
import { DownloadCache, type DownloadRequest, type Requester } from './download-cache.ts'
import type { RemoteSegment } from './object-names.ts'
import type { SegmentPart } from './read-failures.ts'
import { type DownloadSize, type OnDownload, RemoteLog, type RemoteView, type SegmentReader } from './remote-log.ts'
import { SegmentIndexes } from './segment-indexes.ts'
import { loadChunks, loadIndexes } from './segment-objects.ts'

/** The size of one ranged request, unless a single batch is larger. */
const requestBytesMax = 8 * 1024 * 1024
/** A download takes at most this part of the spare memory, so downloads shrink as readers are added. */
const spareShare = 1 / 8
/** Without spare memory, a download still covers one fetch, up to this part of the cache. Smaller ones would multiply the requests. */
const fetchShare = 1 / 32
/** Small downloads keep the rate close to the quota. */
const quotaSecondsPerDownload = 0.25

export interface RemoteReaderDeps {
  readonly store: ObjectStore
  readonly clock: Clock
  /** See `Disk.bufferToSend`. */
  bufferToSend(bytes: number): Buffer
  settings(): {
    /** For records. Indexes get half as much again. */
    readonly cacheBytes: number
    readonly downloadsMax: number
    readonly fetchMaxBytesPerSecond: number
    readonly fetchMaxWaitMs: number
  }
}

/** The downloads and caches that all tiered partitions of a broker share. */
export class RemoteReader {
  readonly stats = { requests: 0, bytes: 0, errors: 0 }
  private readonly deps: RemoteReaderDeps
  private readonly data: DownloadCache
  private readonly indexes: DownloadCache

  constructor(deps: RemoteReaderDeps) {
    this.deps = deps
    this.data = new DownloadCache(deps.clock, () => {
      const { cacheBytes, downloadsMax, fetchMaxBytesPerSecond } = deps.settings()
      return { capacityBytes: cacheBytes, downloadsMax, bytesPerSecond: fetchMaxBytesPerSecond }
    })
    this.indexes = new DownloadCache(deps.clock, () => {
      const { cacheBytes, downloadsMax } = deps.settings()
      return { capacityBytes: cacheBytes / 2, downloadsMax, bytesPerSecond: Infinity }
    })
  }

  get cachedBytes(): number {
    return this.data.usedBytes + this.indexes.usedBytes
  }

  open(view: RemoteView): RemoteLog {
    return new RemoteLog(view, {
      clock: this.deps.clock,
      fetchMaxWaitMs: () => this.deps.settings().fetchMaxWaitMs,
      bufferToSend: (bytes) => this.deps.bufferToSend(bytes),
      readAheadBytesMax: () => this.deps.settings().cacheBytes / 2,
      mayReadAhead: (reader) => this.data.mayReadAhead(reader),
      openSegment: (segment, requester, onDownload) => this.openSegment(segment, requester, onDownload),
    })
  }

  private openSegment(segment: RemoteSegment, requester: Requester, onDownload: OnDownload): SegmentReader | null {
    const { store } = this.deps
    const { id, startOffset, endOffset } = segment
    const { reader, waiter } = requester
    if (!this.indexes.has(id) && (waiter !== null || this.indexes.mayReadAhead(reader))) {
      const part: SegmentPart = { id, chunk: 'indexes', startOffset, endOffset }
      const load: DownloadRequest['load'] = (target) => {
        const values = loadIndexes(store, segment, target).then((it) => [it.bytes])
        return this.counted(values, target.signal, part, onDownload)
      }
      this.indexes.request({ keys: [id], sizeBytes: segment.indexesBytes, load }, reader)
    }
    const bytes = this.indexes.get(id, requester)
    if (bytes === undefined) return null
    const indexes = new SegmentIndexes(bytes)
    const keyOf = (index: number): string => `${id}.${index}`
    const isRequested = (index: number): boolean => this.data.has(keyOf(index))
    return {
      indexes,
      isRequested,
      request: (index, untilOffset, size) => {
        if (isRequested(index)) return
        const fitting = indexes.chunksFrom(index, size === null ? 0 : this.downloadBytes(size))
        const last = fitting.findIndex((it, at) => it.endOffset >= untilOffset || isRequested(index + at + 1))
        const chunks = last < 0 ? fitting : fitting.slice(0, last + 1)
        const previous = index === 0 ? undefined : indexes.at(index - 1)
        const part = { id, chunk: index, startOffset: previous?.endOffset ?? startOffset, endOffset: chunks[0]?.endOffset ?? endOffset }
        const request: DownloadRequest = {
          keys: chunks.map((_, at) => keyOf(index + at)),
          sizeBytes: chunks.reduce((sum, it) => sum + it.sizeBytes, 0),
          load: (target) => this.counted(loadChunks(store, segment, chunks, target), target.signal, part, onDownload),
        }
        this.data.request(request, reader)
      },
      chunk: (index, chunkWaiter) => this.data.get(keyOf(index), { reader, waiter: chunkWaiter }),
      markConsumed: (index) => {
        this.data.markConsumed(keyOf(index))
        this.indexes.markConsumed(id)
      },
    }
  }

  /** The cache's blocks are powers of two, so other sizes would waste memory. */
  private downloadBytes({ fetchBytes, wantedBytes }: DownloadSize): number {
    const { cacheBytes, fetchMaxBytesPerSecond } = this.deps.settings()
    const affordable = 2 ** Math.floor(Math.log2(Math.min(wantedBytes, this.data.spareBytes() * spareShare)))
    const needed = 2 ** Math.ceil(Math.log2(Math.min(fetchBytes, cacheBytes * fetchShare)))
    return Math.min(requestBytesMax, Math.max(affordable, needed), fetchMaxBytesPerSecond * quotaSecondsPerDownload)
  }

  private async counted(download: Promise<Buffer[]>, signal: AbortSignal, part: SegmentPart, onDownload: OnDownload): Promise<Buffer[]> {
    this.stats.requests += 1
    try {
      const values = await download
      for (const { length } of values) this.stats.bytes += length
      onDownload(part, values.length)
      return values
    } catch (error) {
      if (signal.aborted) return []
      this.stats.errors += 1
      onDownload(part, error instanceof StoreError ? error : new StoreError('unavailable', String(error)))
      return []
    }
  }
}
