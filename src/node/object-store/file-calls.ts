import { messageOf } from '../../base/log-text.ts'
import { StoreError, type StoreProblem } from '../../base/object-store.ts'
import type { Millis } from '../../base/units.ts'
import { systemCodeOf, systemErrorText } from '../system/file-errors.ts'

const problems: Readonly<Record<string, StoreProblem>> = {
  ENOENT: 'no-object',
  ENOTDIR: 'no-object',
  EACCES: 'access-denied',
  EPERM: 'access-denied',
  EROFS: 'access-denied',
}

interface Queue {
  tail: Promise<unknown>
  isStalled: boolean
  /** Rejects each unfinished call, and names its owner. */
  readonly waiting: Map<(error: StoreError) => void, FileCalls>
}

/** Shared, so that opening a hung store again, as `doctor` does, blocks no further thread. */
const queues = new Map<string, Queue>()

/**
 * Runs file system calls one at a time. A call on a dead network mount cannot be cancelled, so this keeps such calls from filling the
 * thread pool, which the local logs need. While one call is overdue, all others fail.
 */
export class FileCalls {
  private readonly url: string
  private readonly stallTimeoutMs: Millis
  private readonly queue: Queue
  private isClosed = false

  constructor(url: string, kind: 'reads' | 'writes', stallTimeoutMs: Millis) {
    this.url = url
    this.stallTimeoutMs = stallTimeoutMs
    const key = `${kind} ${url}`
    this.queue = queues.get(key) ?? { tail: Promise.resolve(), isStalled: false, waiting: new Map() }
    queues.set(key, this.queue)
  }

  /** Rejects with StoreError. */
  run<T>(call: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.queue.waiting.set(reject, this)
      if (this.isClosed || this.queue.isStalled) return this.failWaiting()
      this.enqueue(async () => {
        try {
          if (this.queue.waiting.has(reject)) resolve(await call())
        } catch (error) {
          const [code, message] = [systemCodeOf(error) ?? '', systemErrorText(error) ?? messageOf(error)]
          reject(
            error instanceof StoreError ? error : new StoreError(problems[code] ?? 'unavailable', `Cannot use ${this.url}: ${message}.`),
          )
        }
        this.queue.waiting.delete(reject)
      })
    })
  }

  /** Runs `call` even after a stall or `close`, and ignores its result. */
  enqueue(call: () => Promise<unknown>): void {
    this.queue.tail = this.queue.tail.then(async () => {
      const timer = setTimeout(() => {
        this.queue.isStalled = true
        this.failWaiting()
      }, this.stallTimeoutMs)
      await call().catch(() => {})
      clearTimeout(timer)
      this.queue.isStalled = false
    })
  }

  close(): void {
    this.isClosed = true
    this.failWaiting()
  }

  private failWaiting(): void {
    for (const [reject, { isClosed }] of this.queue.waiting) {
      if (!isClosed && !this.queue.isStalled) continue
      const reason = isClosed ? 'the store is closed' : `the file system has not responded for ${this.stallTimeoutMs} ms`
      reject(new StoreError('unavailable', `Cannot use ${this.url}: ${reason}.`, isClosed ? undefined : 'stalled'))
      this.queue.waiting.delete(reject)
    }
  }
}
