import { type ObjectStore, StoreError } from '../../base/object-store.ts'
import type { Clock } from '../../base/ports.ts'
import { DownloadCache, type RemoteWaiter } from './download-cache.ts'
import type { RemoteSegment } from './object-names.ts'
import { RemoteLog, type RemoteView, type SegmentReader } from './remote-log.ts'
import { SegmentIndexes } from './segment-indexes.ts'
import { downloadBytesMax, loadChunks, loadIndexes } from './segment-objects.ts'
import { unlimitedMemory } from '../../config/memory-plan.ts'

/** A download takes at most this part of the spare memory, so downloads shrink as readers are added. */
const spareShare = 1 / 5
/** Without spare memory, a download still covers one fetch, up to this part of the cache. Smaller ones would multiply the requests. */
const fetchShare = 1 / 32
/** Small downloads keep the rate close to the quota. */
const quotaSecondsPerDownload = 0.25

export interface RemoteReaderDeps {
  readonly store: ObjectStore
  readonly clock: Clock
  readonly dataCacheBytes?: number
  readonly indexesCacheBytes?: number
  settings(): { readonly downloadsMax: number; readonly fetchMaxBytesPerSecond: number; readonly fetchMaxWaitMs: number }
}

/** The downloads and caches that all tiered partitions of a broker share. */
export class RemoteReader {
  readonly stats = { requests: 0, bytes: 0, errors: 0 }
  private readonly deps: RemoteReaderDeps
  private readonly dataCacheBytes: number
  private readonly data: DownloadCache
  private readonly indexes: DownloadCache

  constructor(deps: RemoteReaderDeps) {
    this.deps = deps
    this.dataCacheBytes = deps.dataCacheBytes ?? unlimitedMemory.remoteCacheBytes
    const { indexesCacheBytes = unlimitedMemory.remoteCacheBytes / 2 } = deps
    this.data = new DownloadCache(deps.clock, () => {
      const { downloadsMax, fetchMaxBytesPerSecond } = deps.settings()
      return { capacityBytes: this.dataCacheBytes, downloadsMax, bytesPerSecond: fetchMaxBytesPerSecond }
    })
    this.indexes = new DownloadCache(deps.clock, () => {
      return { capacityBytes: indexesCacheBytes, downloadsMax: deps.settings().downloadsMax, bytesPerSecond: Infinity }
    })
  }

  get cachedBytes(): number {
    return this.data.usedBytes + this.indexes.usedBytes
  }

  open(view: RemoteView): RemoteLog {
    return new RemoteLog(view, {
      clock: this.deps.clock,
      fetchMaxWaitMs: () => this.deps.settings().fetchMaxWaitMs,
      mayReadAhead: () => !this.data.isBusy && this.data.spareBytes() > this.dataCacheBytes / 2,
      openSegment: (segment, waiter, onFailure) => this.openSegment(segment, waiter, onFailure),
    })
  }

  private openSegment(segment: RemoteSegment, waiter: RemoteWaiter | null, onFailure: (error: StoreError) => void): SegmentReader | null {
    const { store } = this.deps
    const { id } = segment
    if (!this.indexes.has(id)) {
      const load = async (): Promise<Buffer[]> => [(await loadIndexes(store, segment)).bytes]
      this.indexes.request({ keys: [id], sizeBytes: segment.indexesBytes, load: () => this.counted(load(), onFailure) })
    }
    const bytes = this.indexes.get(id, waiter)
    if (bytes === undefined) return null
    const indexes = new SegmentIndexes(bytes)
    const keyOf = (index: number): string => `${id}.${index}`
    const isRequested = (index: number): boolean => this.data.has(keyOf(index))
    return {
      indexes,
      isRequested,
      request: (index, untilOffset, fetchBytes = 0) => {
        if (isRequested(index)) return
        const fitting = indexes.chunksFrom(index, this.downloadBytes(fetchBytes))
        const last = fitting.findIndex((it, at) => it.endOffset >= untilOffset || isRequested(index + at + 1))
        const chunks = last < 0 ? fitting : fitting.slice(0, last + 1)
        this.data.request({
          keys: chunks.map((_, at) => keyOf(index + at)),
          sizeBytes: chunks.reduce((sum, it) => sum + it.sizeBytes, 0),
          load: () => this.counted(loadChunks(store, segment, chunks), onFailure),
        })
      },
      chunk: (index, chunkWaiter) => this.data.get(keyOf(index), chunkWaiter),
      markConsumed: (index) => {
        this.data.markConsumed(keyOf(index))
        this.indexes.markConsumed(id)
      },
    }
  }

  private downloadBytes(fetchBytes: number): number {
    return Math.min(
      downloadBytesMax,
      Math.max(this.data.spareBytes() * spareShare, Math.min(fetchBytes, this.dataCacheBytes * fetchShare)),
      this.deps.settings().fetchMaxBytesPerSecond * quotaSecondsPerDownload,
    )
  }

  private async counted(download: Promise<Buffer[]>, onFailure: (error: StoreError) => void): Promise<Buffer[]> {
    this.stats.requests += 1
    try {
      const values = await download
      for (const { length } of values) this.stats.bytes += length
      return values
    } catch (error) {
      this.stats.errors += 1
      onFailure(error instanceof StoreError ? error : new StoreError('unavailable', String(error)))
      return []
    }
  }
}
