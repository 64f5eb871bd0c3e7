import { StoreError, type StoreProblem } from '../../base/object-store.ts'
import type { Millis } from '../../base/units.ts'

const problems: Readonly<Record<string, StoreProblem>> = {
  ENOENT: 'no-object',
  ENOTDIR: 'no-object',
  EACCES: 'access-denied',
  EPERM: 'access-denied',
  EROFS: 'access-denied',
}

/** Shared, so that opening a hung store again does not block more threads. */
const stalled = new Set<FileCalls>()

/**
 * Runs file system calls one at a time. A call on a dead network mount cannot be cancelled, so this keeps such calls from filling the
 * thread pool, which the local logs need. While one call is overdue, all others fail.
 */
export class FileCalls {
  private readonly url: string
  private readonly stallTimeoutMs: Millis
  private readonly waiting = new Set<(error: StoreError) => void>()
  private tail: Promise<unknown> = Promise.resolve()
  private isClosed = false

  constructor(url: string, stallTimeoutMs: Millis) {
    this.url = url
    this.stallTimeoutMs = stallTimeoutMs
  }

  /** Rejects with StoreError. */
  run<T>(call: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.waiting.add(reject)
      if (this.isClosed || [...stalled].some((it) => it.url === this.url)) return this.failWaiting()
      this.enqueue(async () => {
        try {
          if (this.waiting.has(reject)) resolve(await call())
        } catch (error) {
          const { code = '', message } = error as NodeJS.ErrnoException
          reject(
            error instanceof StoreError ? error : new StoreError(problems[code] ?? 'unavailable', `Cannot use ${this.url}: ${message}.`),
          )
        }
        this.waiting.delete(reject)
      })
    })
  }

  /** Runs `call` even after a stall or `close`, and ignores its result. */
  enqueue(call: () => Promise<unknown>): void {
    this.tail = this.tail.then(async () => {
      const timer = setTimeout(() => {
        stalled.add(this)
        this.failWaiting()
      }, this.stallTimeoutMs)
      await call().catch(() => {})
      clearTimeout(timer)
      stalled.delete(this)
    })
  }

  close(): void {
    this.isClosed = true
    this.failWaiting()
  }

  private failWaiting(): void {
    const reason = this.isClosed ? 'the store is closed' : `the file system has not responded for ${this.stallTimeoutMs} ms`
    for (const reject of this.waiting) reject(new StoreError('unavailable', `Cannot use ${this.url}: ${reason}.`))
    this.waiting.clear()
  }
}
