import { markReleased } from '../../base/borrowed.ts'
import { freeMemory } from '../../base/free-memory.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

/** The claims on a finished download last this long, so that the reader's next fetch finds it. */
const claimMs: Millis = 5_000
const idleMs: Millis = 60_000
const failureBackoffMs: Millis = 500
/** How often a queue that waits for memory or quota is checked. */
const blockedCheckMs: Millis = 50
/** Limits the number of downloads in the cache. */
const blockBytesMin = 16 * 1024
/** This part of the capacity is only for readers that hold nothing. */
const reservedShare = 1 / 4

/** The unit of fairness, normally a client's connection. */
export interface Reader {
  /** Calls `run` when the reader leaves, or immediately if it has left. */
  onClose(run: () => void): unknown
}

export interface RemoteWaiter {
  /** A read that returned nothing should be repeated. */
  onRemoteProgress(): void
}

export interface Requester {
  readonly reader: Reader
  /** Null for a read-ahead. */
  readonly waiter: RemoteWaiter | null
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
  /** Resolves with the values of the first keys, as slices of `into`, or with none after a failure. It never rejects. */
  load(target: { readonly into: Buffer; readonly signal: AbortSignal }): Promise<readonly Buffer[]>
}

/** queued → running → finished or failed. A download that loses its last claim before it is finished is cancelled. */
type State =
  | { readonly kind: 'queued' | 'failed' | 'cancelled' }
  | { readonly kind: 'running'; readonly abort: AbortController }
  | { readonly kind: 'finished'; readonly at: Millis; readonly block: Buffer; readonly values: readonly Buffer[] }

interface Download {
  readonly request: DownloadRequest
  readonly blockBytes: number
  readonly claims: Set<Account>
  readonly waiters: Set<RemoteWaiter>
  state: State
  usedAt: Millis
}

/** Downloads in insertion order, and the size of their blocks. */
class Downloads {
  readonly all = new Set<Download>()
  bytes = 0

  add(download: Download): void {
    if (!this.all.has(download)) this.bytes += download.blockBytes
    this.all.add(download)
  }

  delete(download: Download): void {
    if (this.all.delete(download)) this.bytes -= download.blockBytes
  }
}

/** The claims of one reader. */
class Account {
  readonly queued = new Downloads()
  /** Running, or finished and not yet read to the end. */
  readonly held = new Downloads()
  hasLeft = false
  lastHitAt: Millis = -Infinity
  lastMissAt: Millis = -Infinity
}

/**
 * Runs the downloads of all readers, and keeps the results in reused blocks of memory. Readers of the same key share one download.
 *
 *  1. All blocks fit into the capacity. A single larger download runs alone. A new download takes the block of an evicted one.
 *  2. Readers start downloads in rotation, and none can claim the memory that the others need.
 *  3. Claimed data is not evicted, or many readers would starve each other. A reader's claims end when it leaves.
 *  4. No public method evicts, so a value is valid until the caller returns or awaits. The caller must copy what it keeps.
 *  5. A cancelled download keeps its block until the store's call has ended, because the store may still write to it.
 */
export class DownloadCache {
  usedBytes = 0
  private readonly clock: Clock
  private readonly limits: () => DownloadLimits
  private readonly byKey = new Map<string, { readonly download: Download; readonly index: number }>()
  private readonly accounts = new WeakMap<Reader, Account>()
  /** The readers with queued downloads. The first one is served next. */
  private readonly rotation = new Set<Account>()
  private readonly queued = new Downloads()
  private readonly held = new Downloads()
  /** Finished and unclaimed, with the least recently used first. */
  private readonly evictable = new Set<Download>()
  private runningCount = 0
  private quotaDebtBytes = 0
  private quotaCheckedAt: Millis = 0
  private isScheduled = false
  private timer: Timer | null = null

  constructor(clock: Clock, limits: () => DownloadLimits) {
    this.clock = clock
    this.limits = limits
  }

  /** Whether the key is cached or requested. */
  has(key: string): boolean {
    return this.byKey.has(key)
  }

  /** If the key is still being downloaded, the reader claims it, and the waiter is notified at the end. */
  get(key: string, { reader, waiter }: Requester): Buffer | undefined {
    const slot = this.byKey.get(key)
    if (slot === undefined) return undefined
    const { download, index } = slot
    const account = this.accountOf(reader)
    download.usedAt = this.clock.mono()
    if (download.state.kind === 'finished') {
      account.lastHitAt = download.usedAt
      if (this.evictable.delete(download)) this.evictable.add(download)
      return download.state.values[index]
    }
    if (waiter === null || account.hasLeft) return undefined
    account.lastMissAt = download.usedAt
    download.waiters.add(waiter)
    if (download.state.kind !== 'failed') this.claim(download, account)
    return undefined
  }

  request(request: DownloadRequest, reader: Reader): void {
    const account = this.accountOf(reader)
    if (account.hasLeft) return
    const rounded = Math.max(blockBytesMin, 2 ** Math.ceil(Math.log2(request.sizeBytes)))
    const download: Download = {
      request,
      blockBytes: rounded > this.limits().capacityBytes ? request.sizeBytes : rounded,
      claims: new Set(),
      waiters: new Set(),
      state: { kind: 'queued' },
      usedAt: this.clock.mono(),
    }
    request.keys.forEach((key, index) => this.byKey.set(key, { download, index }))
    this.queued.add(download)
    this.claim(download, account)
  }

  /** A download may be evicted once its last value is consumed. All claims end, because a share group's members read for each other. */
  markConsumed(key: string): void {
    const slot = this.byKey.get(key)
    if (slot?.download.state.kind === 'finished' && slot.index + 1 === slot.download.state.values.length) this.releaseAll(slot.download)
  }

  /** The capacity that no reader has a claim on. */
  spareBytes(): number {
    return Math.max(0, this.limits().capacityBytes - this.held.bytes - this.queued.bytes)
  }

  /** A reader reads ahead until it has claimed as much as is spare: half of the cache if it is alone. */
  mayReadAhead(reader: Reader): boolean {
    const { held, queued } = this.accountOf(reader)
    return this.spareBytes() > Math.max(held.bytes + queued.bytes, this.limits().capacityBytes * reservedShare)
  }

  private accountOf(reader: Reader): Account {
    const known = this.accounts.get(reader)
    if (known !== undefined) return known
    const account = new Account()
    this.accounts.set(reader, account)
    reader.onClose(() => {
      account.hasLeft = true
      for (const download of [...account.queued.all, ...account.held.all]) this.release(download, account)
    })
    return account
  }

  private claim(download: Download, account: Account): void {
    if (download.claims.has(account)) return
    download.claims.add(account)
    if (download.state.kind !== 'queued') return account.held.add(download)
    account.queued.add(download)
    this.rotation.add(account)
    this.schedule()
  }

  private releaseAll(download: Download): void {
    for (const account of download.claims) this.release(download, account)
  }

  private release(download: Download, account: Account): void {
    download.claims.delete(account)
    account.queued.delete(download)
    account.held.delete(download)
    if (account.queued.all.size === 0) this.rotation.delete(account)
    this.schedule()
    if (download.claims.size > 0) return
    this.queued.delete(download)
    this.held.delete(download)
    const { state } = download
    if (state.kind === 'finished') this.evictable.add(download)
    if (state.kind === 'finished' || state.kind === 'failed') return
    download.state = { kind: 'cancelled' }
    if (state.kind === 'running') {
      this.quotaDebtBytes = Math.max(0, this.quotaDebtBytes - download.request.sizeBytes)
      state.abort.abort()
    }
    this.settle(download, 0)
  }

  private schedule(): void {
    if (this.isScheduled) return
    this.isScheduled = true
    this.clock.endOfIteration(() => {
      this.expire()
      this.startQueued()
      this.isScheduled = false
      this.timer?.cancel()
      const delayMs = this.rotation.size > 0 ? blockedCheckMs : claimMs
      if (this.rotation.size > 0 || this.usedBytes > 0) this.timer = this.clock.after(delayMs, () => this.schedule())
    })
  }

  private expire(): void {
    const now = this.clock.mono()
    const absent = new Set<Account>()
    for (const download of this.held.all) {
      if (download.state.kind !== 'finished' || now - download.state.at < claimMs) continue
      for (const account of download.claims) absent.add(account)
      this.releaseAll(download)
    }
    // A reader that does not collect its data gets no more until it asks again.
    for (const account of absent) {
      for (const download of account.queued.all) if (now - download.usedAt >= claimMs) this.release(download, account)
    }
    for (const download of this.queued.all) if (now - download.usedAt >= idleMs) this.releaseAll(download)
    for (const download of this.evictable) {
      if (now - download.usedAt < idleMs && this.usedBytes <= this.limits().capacityBytes) break
      const block = this.evict(download)
      if (block !== null) this.free(block)
    }
  }

  private startQueued(): void {
    const { downloadsMax, bytesPerSecond } = this.limits()
    const now = this.clock.mono()
    if (now > this.quotaCheckedAt)
      this.quotaDebtBytes = Math.max(0, this.quotaDebtBytes - ((now - this.quotaCheckedAt) * bytesPerSecond) / 1000)
    this.quotaCheckedAt = now
    // The loop visits a reader again after it has moved to the end.
    for (const account of this.rotation) {
      if (this.runningCount >= downloadsMax || this.quotaDebtBytes > (bytesPerSecond * blockedCheckMs) / 1000) return
      const download = firstOf(account.queued.all, (it) => it.waiters.size > 0)
      if (download === undefined) continue
      if (!this.isWithinShare(account, download)) this.releaseSkipped(account)
      if (!this.isWithinShare(account, download)) continue
      const block = this.takeBlock(download.blockBytes)
      if (block === null) return
      void this.run(download, block)
      if (this.rotation.delete(account)) this.rotation.add(account)
    }
  }

  /** A reader holds at most twice the memory that remains: two thirds of the cache if it is alone. */
  private isWithinShare({ held }: Account, { blockBytes }: Download): boolean {
    const { capacityBytes } = this.limits()
    const bytesLeft = capacityBytes - this.held.bytes - blockBytes
    return held.bytes === 0 || bytesLeft >= Math.max((held.bytes + blockBytes) / 2, capacityBytes * reservedShare)
  }

  /** After a seek or a rebalance, a reader fetches without using the data that it holds. */
  private releaseSkipped(account: Account): void {
    if (account.lastMissAt - account.lastHitAt < blockedCheckMs) return
    for (const download of account.held.all) {
      if (download.state.kind === 'finished' && download.state.at < account.lastMissAt) this.release(download, account)
    }
  }

  /** Null if claimed and running downloads leave too little memory. */
  private takeBlock(bytes: number): Buffer | null {
    const { capacityBytes } = this.limits()
    for (;;) {
      if (this.usedBytes === 0 || this.usedBytes + bytes <= capacityBytes) {
        this.usedBytes += bytes
        return Buffer.allocUnsafeSlow(bytes)
      }
      // A reader may still use a recent block, so only the older half is searched for one of the right size.
      let candidates = this.evictable.size / 2
      const victim = firstOf(this.evictable, (it) => candidates-- > 0 && it.blockBytes === bytes)
      const block = victim === undefined ? null : this.evict(victim)
      if (block === null || block.length === bytes) return block
      this.free(block)
    }
  }

  /** The caller reuses or frees the returned block. */
  private evict(download: Download): Buffer | null {
    const { state, request } = download
    if (state.kind !== 'finished') return null
    this.evictable.delete(download)
    for (const key of request.keys.slice(0, state.values.length)) this.byKey.delete(key)
    markReleased(state.block)
    return state.block
  }

  private free(block: Buffer): void {
    this.usedBytes -= block.length
    freeMemory(block)
  }

  private async run(download: Download, block: Buffer): Promise<void> {
    const { request } = download
    const abort = new AbortController()
    download.state = { kind: 'running', abort }
    this.queued.delete(download)
    this.held.add(download)
    for (const account of download.claims) {
      account.queued.delete(download)
      account.held.add(download)
      if (account.queued.all.size === 0) this.rotation.delete(account)
    }
    this.runningCount += 1
    this.quotaDebtBytes += request.sizeBytes
    const values = await request.load({ into: block.subarray(0, request.sizeBytes), signal: abort.signal })
    this.runningCount -= 1
    this.schedule()
    if (abort.signal.aborted) {
      this.free(block)
    } else if (values.length === 0) {
      this.free(block)
      download.state = { kind: 'failed' }
      this.releaseAll(download)
      // Readers may now try another copy. The keys stay, so that this one is retried only after a pause.
      this.settle(download, request.keys.length)
      this.clock.after(failureBackoffMs, () => this.settle(download, 0))
    } else {
      download.usedAt = this.clock.mono()
      download.state = { kind: 'finished', at: download.usedAt, block, values }
      this.settle(download, values.length)
    }
  }

  /** Forgets all but the first keys, so that they can be requested again, and notifies the waiters. */
  private settle({ request, waiters }: Download, keptKeys: number): void {
    for (const key of request.keys.slice(keptKeys)) this.byKey.delete(key)
    for (const waiter of waiters) waiter.onRemoteProgress()
    waiters.clear()
  }
}

/** The first download that is preferred, or else the first of all. */
function firstOf(downloads: ReadonlySet<Download>, isPreferred: (download: Download) => boolean): Download | undefined {
  for (const download of downloads) if (isPreferred(download)) return download
  const [first] = downloads
  return first
}
