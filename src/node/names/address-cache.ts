import { type Clock, type Log, NetworkError } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis } from '../../base/units.ts'
import type { LookupLocks } from './lookup-locks.ts'

/** A dial repeats a lookup whose result is older than this. */
const freshMs: Millis = 500
/** A dial gives that lookup this long, so a healthy resolver's new address is used at once. */
const graceMs: Millis = 20
/** After a lookup this slow, the name is looked up in the background. */
const slowMs: Millis = 250
/** The intervals of `prefetch`. The shorter one is for a name that has stopped resolving. */
const prefetchMs: Millis = 30_000
const prefetchFailingMs: Millis = 2_000
/** An address that no lookup has returned for this long may belong to another machine. */
const trustedMs: Millis = 2 * prefetchMs
const lockRetryMs: Millis = 20
/** Above this, the least recently used name is forgotten. */
export const namesMax = 4096

/** The state of a name after a lookup. */
export interface Resolution {
  /** From the last successful lookup; empty if there was none. */
  readonly addresses: readonly string[]
  readonly confirmedAt: Millis
  readonly finishedAt: Millis
  /** The error code of the last lookup, or null if it succeeded. */
  readonly failure: string | null
  readonly isSlow: boolean
}

export interface Resolved {
  readonly addresses: readonly string[]
  /** 'fresh' was just confirmed. A refused connection to an 'expired' address does not show that the peer has stopped. */
  readonly age: 'fresh' | 'stale' | 'expired'
}

export interface AddressCacheDeps {
  /** Caches that exchange resolutions need the same `mono`. */
  readonly clock: Pick<Clock, 'mono' | 'after'>
  readonly log: Log
  readonly lookup: (host: string) => Promise<readonly string[]>
  /** Connects the caches of a node's threads. */
  readonly threads?: { readonly locks: LookupLocks; publish(host: string, resolution: Resolution): void }
}

interface Entry {
  resolution: Resolution
  /** The lookup that is running or waiting for its locks. */
  pending: { readonly since: Millis; isBackground: boolean } | null
  readonly watchers: Set<() => void>
}

const unresolved: Resolution = { addresses: [], confirmedAt: -Infinity, finishedAt: -Infinity, failure: null, isSlow: false }

/**
 * Resolves host names so that failover does not wait for DNS.
 *
 * - A name that has resolved once delays a dial by at most `graceMs`.
 * - Only a successful lookup replaces addresses.
 * - A name has at most one lookup. It outlives the dials that wait for it, so even a very slow resolver leads to a connection.
 */
export class AddressCache {
  private readonly deps: AddressCacheDeps
  private readonly entries = new Map<string, Entry>()

  constructor(deps: AddressCacheDeps) {
    this.deps = deps
  }

  /** Waits up to `timeoutMs` for a name without a known address. Rejects with NetworkError. */
  async resolve(host: string, timeoutMs: Millis): Promise<Resolved> {
    const { clock } = this.deps
    const entry = this.entryOf(host)
    const known = entry.resolution
    if (clock.mono() - known.finishedAt >= freshMs) {
      const since = this.refresh(host, entry, known.isSlow)
      if (known.addresses.length === 0) await this.nextResolution(entry, timeoutMs)
      else if (!known.isSlow && clock.mono() < since + graceMs) await this.nextResolution(entry, since + graceMs - clock.mono())
    }
    const { addresses, confirmedAt, failure } = entry.resolution
    if (addresses.length === 0) {
      const code = failure ?? 'EAI_AGAIN'
      throw new NetworkError(code, `getaddrinfo ${code} ${host}${failure === null ? `: no response within ${timeoutMs} ms` : ''}`)
    }
    const ageMs = clock.mono() - confirmedAt
    return { addresses, age: ageMs < freshMs ? 'fresh' : ageMs < trustedMs ? 'stale' : 'expired' }
  }

  /** Call it regularly for a name that a failover may need. */
  prefetch(host: string): void {
    const entry = this.entryOf(host)
    const { addresses, failure, finishedAt } = entry.resolution
    const intervalMs = failure !== null && addresses.length > 0 ? prefetchFailingMs : prefetchMs
    if (this.deps.clock.mono() - finishedAt >= intervalMs) this.refresh(host, entry, true)
  }

  /** Calls `listener` once, after the next successful lookup. Returns the function that cancels this. */
  onceConfirmed(host: string, listener: (addresses: readonly string[]) => void): () => void {
    const entry = this.entryOf(host)
    const cancel = (): void => void entry.watchers.delete(watcher)
    const watcher = (): void => {
      if (entry.resolution.failure !== null) return
      cancel()
      listener(entry.resolution.addresses)
    }
    entry.watchers.add(watcher)
    return cancel
  }

  /** Takes the result of a lookup by this or another thread. */
  onResolution(host: string, resolution: Resolution): void {
    const entry = this.entryOf(host)
    const old = entry.resolution
    const { addresses, confirmedAt } = resolution.confirmedAt >= old.confirmedAt ? resolution : old
    entry.resolution = { ...(resolution.finishedAt >= old.finishedAt ? resolution : old), addresses, confirmedAt }
    if (resolution.finishedAt > old.finishedAt || confirmedAt > old.confirmedAt) for (const watcher of entry.watchers) watcher()
  }

  /** For a thread that has just started. */
  publishAll(): void {
    for (const [host, { resolution }] of this.entries) if (resolution.addresses.length > 0) this.deps.threads?.publish(host, resolution)
  }

  private entryOf(host: string): Entry {
    const entry = this.entries.get(host) ?? { resolution: unresolved, pending: null, watchers: new Set() }
    this.entries.delete(host)
    this.entries.set(host, entry)
    const [oldest = host] = this.entries.keys()
    if (this.entries.size > namesMax) this.entries.delete(oldest)
    return entry
  }

  private nextResolution({ watchers }: Entry, timeoutMs: Millis): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel()
        watchers.delete(finish)
        resolve()
      }
      const timer = this.deps.clock.after(timeoutMs, finish)
      watchers.add(finish)
    })
  }

  /** Starts a lookup, or joins the pending one. Returns the time at which it was requested. */
  private refresh(host: string, entry: Entry, isBackground: boolean): Millis {
    const pending = entry.pending ?? { since: this.deps.clock.mono(), isBackground }
    pending.isBackground &&= isBackground
    if (entry.pending === null) {
      entry.pending = pending
      void this.lookUpWithLocks(host, entry, pending).finally(() => (entry.pending = null))
    }
    return pending.since
  }

  private async lookUpWithLocks(host: string, entry: Entry, pending: { readonly isBackground: boolean }): Promise<void> {
    const { clock, threads } = this.deps
    if (threads === undefined) return this.lookUp(host, entry)
    const { finishedAt } = entry.resolution
    // Another thread's result makes this lookup unnecessary.
    while (entry.resolution.finishedAt === finishedAt) {
      const release = threads.locks.tryAcquire(host, pending.isBackground)
      if (release !== null) return this.lookUp(host, entry).finally(release)
      await sleep(clock, lockRetryMs)
    }
  }

  private async lookUp(host: string, entry: Entry): Promise<void> {
    const { clock, lookup, threads } = this.deps
    const startedAt = clock.mono()
    const outcome = await lookup(host).then(
      (addresses) => ({ addresses, confirmedAt: clock.mono(), failure: null }),
      (error: NodeJS.ErrnoException) => ({ failure: error.code ?? 'EAI_FAIL' }),
    )
    const finishedAt = clock.mono()
    const resolution = { ...entry.resolution, ...outcome, finishedAt, isSlow: finishedAt - startedAt >= slowMs }
    this.logChange(host, entry.resolution, resolution)
    this.onResolution(host, resolution)
    threads?.publish(host, resolution)
  }

  private logChange(host: string, old: Resolution, { addresses, failure }: Resolution): void {
    if (old.addresses.length === 0) return
    const { log } = this.deps
    const list = addresses.join(', ')
    if (failure !== null && old.failure === null) {
      log.write('warn', 'dns-lookup-failed', `DNS resolution failed for ${host} (${failure}). Using its last address, ${list}.`, { host })
    } else if (failure === null && (old.failure !== null || !addresses.some((it) => old.addresses.includes(it)))) {
      log.write('info', 'dns-resolved', `${host} now resolves to ${list}.`, { host })
    }
  }
}
