import { type BackgroundBudget, budgetOf } from '../../base/concurrency/background-budget.ts'
import type { BytePacer } from '../../base/concurrency/byte-pacer.ts'
import { type Clock, DiskError } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis, Offset } from '../../base/units.ts'
import { type Sliced, WorkBudget } from '../../protocol/compression/work-budget.ts'
import type { LocalLog } from '../local-log.ts'
import type { CompactionLimits } from '../log-config.ts'
import { CorruptLogError } from '../outcomes.ts'
import type { Scan, ScanEnd } from '../segments/scan.ts'
import type { Segment } from '../segments/segment.ts'
import { runInSlices } from '../run-in-slices.ts'

/** The cleaner was stopped, or the log was truncated or closed during the pass. No data is lost, and the pass can be retried. */
export class CleaningAborted extends Error {
  override readonly name = 'CleaningAborted'
}

/** Bytes of codec work between two checks of the time budget. */
const codecStepBytes = 128 * 1024
/** While throttled, the cleaner checks at this interval whether it must abort. */
const pauseMaxMs: Millis = 200
/** The throttle accumulates this much delay before it makes the cleaner wait. */
const throttleGrainMs: Millis = 20

/** The resources and limits of one cleaning pass. */
export interface CleanerOptions {
  /** This pass's share of `log.cleaner.dedupe.buffer.size`. */
  readonly dedupeBytesMax: number
  /** `log.cleaner.io.buffer.load.factor` */
  readonly loadFactor: number
  /** This pass's share of `log.cleaner.io.buffer.size`. */
  readonly ioBufferBytes: number
  /** Enforces `log.cleaner.io.max.bytes.per.second` on the bytes read and written by all cleaners of a broker. */
  readonly throttle: BytePacer
  /** The 16-byte key of `KeyHash`. */
  readonly hashSecret: Buffer
  /** The lowest log end offset of the copies that must be able to continue. No removal may affect them. Without it, there are none. */
  readonly removalLimit?: () => Offset
  /** Replaces the log's own settings. */
  readonly limits?: CompactionLimits
  /** Returns true to abort the pass. */
  readonly isStopped: () => boolean
}

/** The state that all steps of one cleaning pass share: time slicing, throttling, the read buffer and the abort check. */
export class CleaningRun {
  readonly log: LocalLog
  readonly options: CleanerOptions
  bytesRead = 0
  private readonly clock: Clock
  private generation: number
  private readonly budget: BackgroundBudget
  /** The oldest segment that the current step of `unlessDeleted` needs. */
  private needed: Segment | null = null
  private window: Buffer = Buffer.alloc(0)

  constructor(log: LocalLog, options: CleanerOptions) {
    this.log = log
    this.options = options
    this.clock = log.ports.clock
    this.generation = log.retainedGeneration
    this.budget = budgetOf(this.clock)
  }

  /** The pass was stopped, or the log has been closed, has failed or has been truncated since the pass began. */
  get isAborted(): boolean {
    const { log } = this
    return log.closed || log.failure !== null || log.retainedGeneration !== this.generation || this.options.isStopped()
  }

  /** Call this before changing the log, and in the same event-loop iteration as opening a file by name. @throws CleaningAborted */
  checkAborted(): void {
    if (this.isAborted) throw new CleaningAborted('the cleaner was stopped, or the log was truncated or closed')
    if (this.needed !== null && this.isDeleted(this.needed)) throw new CleaningAborted('the segment was deleted')
  }

  private isDeleted(segment: Segment): boolean {
    return segment.baseOffset < (this.log.segments[0]?.baseOffset ?? 0)
  }

  /**
   * Runs a step that needs `segment` and possibly later ones. Resolves with false if retention or DeleteRecords has deleted the segment
   * before the step could end. All earlier segments are then gone too, so the pass can continue as if it had begun at the new log start.
   */
  async unlessDeleted(segment: Segment, step: () => Promise<void>): Promise<boolean> {
    this.needed = segment
    try {
      this.checkAborted()
      await step()
      return true
    } catch (error) {
      const isInterrupted = error instanceof CleaningAborted || error instanceof DiskError
      if (!isInterrupted || this.isAborted || !this.isDeleted(segment)) throw error
      return false
    } finally {
      this.needed = null
    }
  }

  /** Call this after the pass itself has replaced segments, so that the change does not abort it. */
  acceptOwnChanges(): void {
    this.generation = this.log.retainedGeneration
  }

  shouldYield(): boolean {
    return this.budget.mustWait('compaction')
  }

  /** Waits for the next time slice. @throws CleaningAborted */
  async yieldNow(): Promise<void> {
    await this.budget.nextSlice('compaction')
    this.checkAborted()
  }

  /** Runs codec work, and pauses between its slices. @throws CleaningAborted */
  inSlices<T>(work: (budget: WorkBudget) => Sliced<T>): Promise<T> {
    return runInSlices(this.clock, work(new WorkBudget(codecStepBytes)), async () => {
      if (this.shouldYield()) await this.yieldNow()
    })
  }

  /** Accounts for bytes read or written, and waits if the throttle requires it. @throws CleaningAborted */
  async spend(bytes: number): Promise<void> {
    const now = this.clock.mono()
    const delayMs = this.options.throttle.charge(now, bytes) - now
    if (delayMs >= throttleGrainMs) await this.pause(delayMs)
    if (this.shouldYield()) await this.yieldNow()
  }

  /**
   * Reads one I/O buffer of a segment from `position`, or `atLeast` bytes if that is more. The result is valid until the next call. Rejects
   * with DiskError, CorruptLogError, CleaningAborted.
   */
  async read(segment: Segment, position: number, atLeast: number): Promise<Buffer> {
    this.checkAborted()
    const wanted = Math.min(Math.max(this.options.ioBufferBytes, atLeast), segment.size - position)
    if (this.window.length < wanted) this.window = Buffer.allocUnsafe(wanted)
    const window = this.window.subarray(0, wanted)
    const read = await this.log.options.shared.files.pinned(segment.logPath, (file) => file.readAsync(position, window))
    this.checkAborted()
    if (read < wanted) throw new CorruptLogError(segment.logPath, position + read, segment.baseOffset, 'the file is shorter than the log')
    this.bytesRead += read
    await this.spend(read)
    return window
  }

  /** Runs a scan of a segment under the throttle. Rejects with DiskError, CleaningAborted. */
  async scan(segment: Segment, scan: Scan): Promise<ScanEnd> {
    this.checkAborted()
    return this.log.options.shared.files.pinned(segment.logPath, async (file) => {
      let step = scan.next()
      while (step.done !== true) {
        const read = await file.readAsync(step.value.position, step.value.into)
        this.checkAborted()
        await this.spend(read)
        step = scan.next(read)
      }
      return step.value
    })
  }

  private async pause(wait: Millis): Promise<void> {
    const until = this.clock.mono() + wait
    do {
      const next = Math.min(pauseMaxMs, Math.max(0, until - this.clock.mono()))
      await sleep(this.clock, next)
      this.checkAborted()
    } while (this.clock.mono() < until)
  }
}
