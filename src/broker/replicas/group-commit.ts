import { type Clock, DiskError, isOutOfSpace } from '../../base/ports.ts'
import type { Millis, Offset } from '../../base/units.ts'
import { hasFlushLimit } from '../../log/log-config.ts'

/** Backoff after a flush ran out of space for a checkpoint file. */
const outOfSpaceBackoffMs: Millis = 500

/** The properties of a log that group commit needs. */
export interface FlushableLog {
  readonly logEndOffset: Offset
  readonly flushedOffset: Offset
  readonly config: { readonly flushMessages: number; readonly flushMs: Millis }
  flush(): Promise<void>
  commit(): Promise<void>
  commitWithin(delayMs: Millis): boolean
}

/** Called with true when the awaited offset is durable, and with false if the wait was aborted. */
export type DurableCallback = (durable: boolean) => void

interface Waiter {
  readonly offset: Offset
  readonly done: DurableCallback
}

/**
 * Implements `flush.messages` by group commit, and tracks the durable offset: the offset up to which the log satisfies that setting. With
 * `flush.messages` = N, fewer than N messages below it are unflushed (Kafka flushes within the append of the Nth: UnifiedLog.append); with
 * N = 1, all are on stable storage. Only records below it count for acks=1 and the high watermark on a leader, and for the fetch offset on
 * a follower.
 *
 * No append blocks on the disk. The directory's `Committer` starts a commit at the end of the event-loop iteration, and covers everything
 * appended until then. Later appends go into the next commit, so a slower disk gets larger batches. `flush.ms` is a deadline of that
 * committer. Records whose deadline it cannot keep count only once they are flushed.
 *
 *   idle     --an append leaves N or more messages unflushed--> flushing (repeats while a flush is due)
 *   flushing --fewer than N messages are unflushed-->           idle
 *   any      --a flush fails, and the directory with it-->      failed: the offset stops and nothing is retried
 *
 * Invariants:
 * 1. `offset` ≤ the log end offset, and only a truncation or `requireFlush` lowers it.
 * 2. While no flush is due or running, `offset` is the log end offset.
 * 3. If N has always been 1, `offset` ≤ flushedOffset.
 */
export class GroupCommit {
  offset: Offset
  private log: FlushableLog
  private readonly clock: Clock
  private readonly onAdvance: () => void
  private state: 'idle' | 'flushing' | 'failed' = 'idle'
  private waiters: Waiter[] = []
  private isPaused = false
  /** The records below it must be flushed, whatever `flush.messages` says. */
  private requiredOffset: Offset = 0

  /** `onAdvance` is called when a flush advances `offset`. After an append, the caller reads `offset` itself. */
  constructor(log: FlushableLog, clock: Clock, onAdvance: () => void) {
    this.log = log
    this.clock = clock
    this.onAdvance = onAdvance
    this.offset = log.flushedOffset
    this.update()
  }

  /** The whole log is durable. */
  get isDurable(): boolean {
    return this.offset === this.log.logEndOffset
  }

  /** Must be called after every change of the log end offset or the configuration. */
  update(): void {
    if (this.state === 'failed') return
    const { logEndOffset, flushedOffset, config } = this.log
    const isLate = config.flushMs < Number.MAX_SAFE_INTEGER && flushedOffset < logEndOffset && !this.log.commitWithin(config.flushMs)
    this.requiredOffset = isLate ? logEndOffset : Math.min(this.requiredOffset, logEndOffset)
    this.advance()
    if (this.state === 'flushing' || this.isPaused || !this.isDue) return
    this.state = 'flushing'
    void this.flush()
  }

  /** Starts a flush, and counts the unflushed records as durable only after it. For a follower outside the ISR, whose offset commits nothing. */
  requireFlush(): void {
    this.requiredOffset = this.log.logEndOffset
    this.offset = Math.min(this.offset, this.log.flushedOffset)
    this.update()
  }

  /** Flushes regardless of `flush.messages`. Rejects with DiskError. */
  async flushNow(): Promise<void> {
    await this.log.flush()
    this.flushed()
  }

  /** Calls `done` once `offset` is durable; synchronously if it already is. */
  await(offset: Offset, done: DurableCallback): void {
    if (this.offset >= offset) done(true)
    else if (this.state === 'failed') done(false)
    else this.waiters.push({ offset, done })
  }

  /** While held, no flush starts and waiters keep waiting. */
  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused
    if (!isPaused) this.refresh()
  }

  /** Switches to a replacement log that has the same records and has flushed at least as far. */
  switchLog(log: FlushableLog): void {
    this.log = log
    this.refresh()
  }

  /** Like `update`, but also completes the waiters: a flush may have finished elsewhere, or may not be due any longer. */
  refresh(): void {
    this.flushed()
    this.update()
  }

  /** Fails all waiters. */
  failWaiters(): void {
    const { waiters } = this
    this.waiters = []
    for (const { done } of waiters) done(false)
  }

  /** The replica leaves this broker. */
  stop(): void {
    this.state = 'failed'
    this.failWaiters()
  }

  private get isDue(): boolean {
    const { logEndOffset, flushedOffset, config } = this.log
    return logEndOffset - flushedOffset >= config.flushMessages || flushedOffset < this.requiredOffset
  }

  private advance(): void {
    const { logEndOffset, flushedOffset } = this.log
    this.offset = this.isDue ? Math.max(Math.min(this.offset, logEndOffset), flushedOffset) : logEndOffset
  }

  private async flush(): Promise<void> {
    while (this.state === 'flushing' && this.isDue && !this.isPaused) {
      const { log } = this
      try {
        // `requireFlush` applies to every topic, and must not start a journal on a broker without durable topics.
        await (hasFlushLimit(log.config) ? log.commit() : log.flush())
        this.flushed()
      } catch (error) {
        // A disk error needs no report here: the directory reports its own failure, or the log was closed or replaced.
        if (!(error instanceof DiskError)) throw error
        if (log !== this.log) continue
        if (isOutOfSpace(error)) return this.tryLater()
        this.stop()
      }
    }
    if (this.state !== 'flushing') return
    this.state = 'idle'
    // Another caller may have flushed everything that was due.
    this.flushed()
  }

  /** The flush ran out of space for a checkpoint file. No records were lost, so it is retried. */
  private tryLater(): void {
    if (this.state !== 'flushing') return
    this.state = 'idle'
    this.clock.after(outOfSpaceBackoffMs, () => this.refresh())
  }

  private flushed(): void {
    if (this.state === 'failed') return
    const before = this.offset
    this.advance()
    if (this.offset > before) this.onAdvance()
    const reached = this.waiters.filter((it) => it.offset <= this.offset)
    if (reached.length === 0) return
    this.waiters = this.waiters.filter((it) => it.offset > this.offset)
    for (const { done } of reached) done(true)
  }
}
