import type { Clock, Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

/** A download that has not been read to its end stays this long, so that the reader's next fetch finds it. */
const protectedMs: Millis = 5_000
const idleMs: Millis = 60_000
const failureBackoffMs: Millis = 500
/** How often a queue that waits for memory or quota is checked. */
const blockedCheckMs: Millis = 50
/** Limits the number of downloads in the cache. */
const chargedBytesMin = 16 * 1024

export interface RemoteWaiter {
  /** A read that returned nothing should be repeated. */
  onRemoteProgress(): void
}

export interface DownloadLimits {
  readonly capacityBytes: number
  readonly downloadsMax: number
  readonly bytesPerSecond: number
}

export interface DownloadRequest {
  readonly keys: readonly string[]
  /** An upper bound. */
  readonly sizeBytes: number
  /** Resolves with the values of the first keys, or with none after a failure. It never rejects. */
  load(): Promise<readonly Buffer[]>
}

interface Download {
  readonly request: DownloadRequest
  readonly waiters: Set<RemoteWaiter>
  /** Null until the download has succeeded. */
  values: readonly Buffer[] | null
  chargedBytes: number
  protectedUntil: Millis
  usedAt: Millis
}

/**
 * Runs downloads in the order of their requests, and keeps the results. Readers of the same key share one download.
 *
 *  1. Running and finished downloads fit into the capacity. A single larger one runs alone.
 *  2. If memory is short, the queue waits. Evicting unread data instead would let many readers starve each other.
 */
export class DownloadCache {
  usedBytes = 0
  private readonly clock: Clock
  private readonly limits: () => DownloadLimits
  private readonly byKey = new Map<string, { readonly download: Download; readonly index: number }>()
  private readonly queued = new Set<Download>()
  private readonly running = new Set<Download>()
  /** Least recently used first. */
  private readonly finished = new Set<Download>()
  private quotaDebtBytes = 0
  private quotaCheckedAt: Millis = 0
  private timer: Timer | null = null

  constructor(clock: Clock, limits: () => DownloadLimits) {
    this.clock = clock
    this.limits = limits
  }

  /** Whether the key is cached or requested. */
  has(key: string): boolean {
    return this.byKey.has(key)
  }

  /** If the key is still being downloaded, the waiter is notified at the end. */
  get(key: string, waiter: RemoteWaiter | null): Buffer | undefined {
    const slot = this.byKey.get(key)
    if (slot === undefined) return undefined
    const { download, index } = slot
    download.usedAt = this.clock.mono()
    if (this.finished.delete(download)) this.finished.add(download)
    else if (waiter !== null) download.waiters.add(waiter)
    return download.values?.[index]
  }

  request(request: DownloadRequest): void {
    const chargedBytes = Math.max(request.sizeBytes, chargedBytesMin)
    const download: Download = {
      request,
      waiters: new Set(),
      values: null,
      chargedBytes,
      protectedUntil: Infinity,
      usedAt: this.clock.mono(),
    }
    request.keys.forEach((key, index) => this.byKey.set(key, { download, index }))
    this.queued.add(download)
    if (this.queued.size === 1) this.startQueued()
  }

  /** A download may be evicted once its last value is consumed. */
  markConsumed(key: string): void {
    const slot = this.byKey.get(key)
    if (slot === undefined || slot.index + 1 !== slot.download.values?.length || slot.download.protectedUntil === 0) return
    slot.download.protectedUntil = 0
    if (this.queued.size > 0) this.startQueued()
  }

  get isBusy(): boolean {
    return this.queued.size > 0
  }

  /** The capacity that no reader has a claim on. */
  spareBytes(): number {
    const now = this.clock.mono()
    let spare = this.limits().capacityBytes
    for (const downloads of [this.queued, this.running, this.finished]) {
      for (const it of downloads) {
        if (it.protectedUntil > now) spare -= it.chargedBytes
        if (spare <= 0) return 0
      }
    }
    return spare
  }

  private startQueued(): void {
    const { capacityBytes, downloadsMax, bytesPerSecond } = this.limits()
    const now = this.clock.mono()
    if (now > this.quotaCheckedAt)
      this.quotaDebtBytes = Math.max(0, this.quotaDebtBytes - ((now - this.quotaCheckedAt) * bytesPerSecond) / 1000)
    this.quotaCheckedAt = now
    for (const download of this.finished) {
      if (now - download.usedAt < idleMs) break
      this.evict(download)
    }
    for (const download of this.queued) {
      if (now - download.usedAt >= idleMs) {
        this.queued.delete(download)
        this.settle(download, 0)
        continue
      }
      const isAboveQuota = this.quotaDebtBytes > (bytesPerSecond * blockedCheckMs) / 1000
      if (this.running.size >= downloadsMax || isAboveQuota || !this.shrinkTo(Math.max(0, capacityBytes - download.chargedBytes))) break
      this.queued.delete(download)
      void this.run(download)
    }
    this.timer?.cancel()
    if (this.isBusy || this.finished.size > 0)
      this.timer = this.clock.after(this.isBusy ? blockedCheckMs : idleMs, () => this.startQueued())
  }

  private shrinkTo(bytes: number): boolean {
    const now = this.clock.mono()
    for (const download of this.finished) {
      if (this.usedBytes <= bytes) break
      if (download.protectedUntil <= now) this.evict(download)
    }
    return this.usedBytes <= bytes
  }

  private evict(download: Download): void {
    this.finished.delete(download)
    this.usedBytes -= download.chargedBytes
    for (const key of download.request.keys.slice(0, download.values?.length)) this.byKey.delete(key)
  }

  private async run(download: Download): Promise<void> {
    this.running.add(download)
    this.usedBytes += download.chargedBytes
    this.quotaDebtBytes += download.request.sizeBytes
    const values = await download.request.load()
    this.running.delete(download)
    this.usedBytes -= download.chargedBytes
    if (values.length === 0) {
      this.clock.after(failureBackoffMs, () => this.settle(download, 0))
    } else {
      download.values = values
      download.chargedBytes = Math.max(
        chargedBytesMin,
        values.reduce((sum, it) => sum + it.length, 0),
      )
      download.usedAt = this.clock.mono()
      download.protectedUntil = download.usedAt + protectedMs
      this.usedBytes += download.chargedBytes
      this.finished.add(download)
      this.settle(download, values.length)
    }
    this.startQueued()
  }

  /** Forgets the keys without a value, so that they can be requested again, and notifies the waiters. */
  private settle({ request, waiters }: Download, valueCount: number): void {
    for (const key of request.keys.slice(valueCount)) this.byKey.delete(key)
    for (const waiter of waiters) waiter.onRemoteProgress()
    waiters.clear()
  }
}
