import { assert } from '../../base/assert.ts'
import { DiskError } from '../../base/ports.ts'
import { yieldToEventLoop } from '../../base/time-slices.ts'
import type { Offset } from '../../base/units.ts'
import type { LocalLog } from '../local-log.ts'
import { CorruptLogError } from '../outcomes.ts'
import { producerAppendOf } from '../producers/producer-append.ts'
import type { Pause } from '../scrubbing/index-rebuilder.ts'
import { runNow, type Scan, scanBatches, type ScanEnd } from '../segments/scan.ts'
import type { Segment } from '../segments/segment.ts'
import { OpenTransactions } from './open-transactions.ts'
import type { TransactionIndex } from './transaction-index.ts'

/** A scan reads at most this many newly appended bytes synchronously, in order to catch up with the active segment. */
const catchUpBytesMax = 1024 * 1024
/** Bytes scanned between two yields to the event loop: about a millisecond of work. */
const scanWindowBytes = 256 * 1024

/** Segments were removed or the log was closed during a repair. */
class RepairAborted extends Error {
  override readonly name = 'RepairAborted'
}

/** The transactions that are open just before a segment. */
interface ScanStart {
  readonly segment: Segment
  readonly open: OpenTransactions
}

/** Verifies and rebuilds the transaction indexes of one log, one at a time, while the log stays in use. */
export class TransactionIndexRepair {
  private readonly log: LocalLog
  private last: Promise<void> = Promise.resolve()
  /** The end of the last rebuild. It saves a sequential reader of a compacted log, which has few snapshots, from starting over. */
  private resume: ScanStart | null = null
  /** The generation of the log at the start of the current or last repair. */
  private generation = 0

  constructor(log: LocalLog) {
    this.log = log
  }

  /**
   * Makes the index complete from `offset`. It resolves without effect if the log's generation changes. Rejects with DiskError,
   * CorruptLogError.
   */
  complete(segment: Segment, offset: Offset): Promise<void> {
    const pause = (): Promise<void> => yieldToEventLoop(this.log.ports.clock)
    return this.enqueue(async () => {
      if (segment.txnIndex.completeFrom === Infinity && segment !== this.log.active) await this.verify(segment, pause)
      if (segment.txnIndex.completeFrom > offset) await this.rebuild(segment, pause)
    })
  }

  /** Verifies the files of a rolled segment that has any, and rebuilds them if necessary. Rejects like `complete`. */
  scrub(segment: Segment, pause: Pause): Promise<void> {
    if (segment.txnIndex.existingPaths().length === 0) return Promise.resolve()
    // A fetch may wait for this repair, so the scrubber's throttle applies afterwards.
    let bytes = 0
    const count = (read: number): Promise<void> => {
      bytes += read
      return yieldToEventLoop(this.log.ports.clock)
    }
    return this.enqueue(async () => {
      if (!(await this.verify(segment, count))) await this.rebuild(segment, count)
    }).then(() => pause(bytes))
  }

  private enqueue(repair: () => Promise<void>): Promise<void> {
    const { log } = this
    const { generation } = log
    const done = this.last.then(async () => {
      if (this.generation !== generation) this.resume = null
      this.generation = generation
      try {
        this.checkAborted()
        await log.options.shared.files.readSlots.run(repair)
      } catch (error) {
        if (log.generation === generation) throw error
      }
    })
    this.last = done.catch(() => undefined)
    return done
  }

  private checkAborted(): void {
    if (this.log.generation !== this.generation) throw new RepairAborted()
    this.log.checkUsable()
  }

  private async verify(segment: Segment, pause: Pause): Promise<boolean> {
    this.checkAborted()
    const { txnIndex } = segment
    const checksum = await txnIndex.verify(segment.size, pause)
    this.checkAborted()
    if (checksum !== null) txnIndex.accept(checksum)
    else txnIndex.invalidate()
    if (checksum === null && txnIndex.hasChecksumFile) {
      const message = `Found a corrupt or outdated transaction index (${txnIndex.path}). Rebuilding it from the segment.`
      this.log.ports.log.write('warn', 'index-rotten', message)
    }
    return checksum !== null
  }

  private async rebuild(segment: Segment, pause: Pause): Promise<void> {
    const { log } = this
    this.checkAborted()
    const open = await this.openBefore(segment, pause)
    const rebuilt = segment.forTransactionIndexRebuild()
    try {
      let position = await this.scan(segment, 0, open, rebuilt, pause)
      if (rebuilt.hasIndexFile) await this.sync(rebuilt)
      while (segment.size - position > catchUpBytesMax) position = await this.scan(segment, position, open, rebuilt, pause)
      if (position < segment.size) this.checkEnd(segment, runNow(scanTransactions(segment, position, open, rebuilt), segment.file()))
      log.replaceTransactionIndex(segment, rebuilt, open.firstOffset)
    } finally {
      this.discard(rebuilt)
    }
    const next = log.segments[log.segments.indexOf(segment) + 1]
    this.resume = next === undefined ? null : { segment: next, open }
    log.ports.log.write('info', 'index-mended', `Rebuilt transaction index ${segment.txnIndex.path} from its segment`)
  }

  /** Scans from the nearest earlier segment whose open transactions are known. */
  private async openBefore(segment: Segment, pause: Pause): Promise<OpenTransactions> {
    const { log, resume } = this
    this.resume = null
    const last = log.segments.indexOf(segment)
    let first = last
    let open = this.knownOpenBefore(first, resume)
    while (open === null) open = this.knownOpenBefore(--first, resume)
    for (const earlier of log.segments.slice(first, last)) await this.scan(earlier, 0, open, null, pause)
    return open
  }

  /** Null if they are unknown. Without a snapshot, no transaction is open before the first segment. */
  private knownOpenBefore(i: number, resume: ScanStart | null): OpenTransactions | null {
    const { segments, snapshots, prefix } = this.log
    const [previous, segment] = [segments[i - 1], segments[i]]
    assert(segment !== undefined, 'the segment is in the log')
    if (resume?.segment === segment) return resume.open
    if (previous !== undefined && previous.txnIndex.stableOffset >= segment.baseOffset) return new OpenTransactions()
    const snapshot = i === 0 || snapshots.list().includes(segment.baseOffset) ? snapshots.readNewest(segment.baseOffset, prefix) : null
    if (snapshot?.offset === segment.baseOffset) return new OpenTransactions(snapshot.entries)
    return i === 0 ? new OpenTransactions() : null
  }

  /** Scans from `from` to the segment's current size, and returns that size. */
  private async scan(segment: Segment, from: number, open: OpenTransactions, into: TransactionIndex | null, pause: Pause): Promise<number> {
    this.checkAborted()
    const until = segment.size
    if (from === until) return until
    const scan = scanTransactions(segment, from, open, into)
    const end = await this.log.options.shared.files.pinned(segment.logPath, async (file) => {
      let step = scan.next()
      while (step.done !== true) {
        const read = await file.readAsync(step.value.position, step.value.into)
        await pause(read)
        this.checkAborted()
        step = scan.next(read)
      }
      return step.value
    })
    this.checkAborted()
    this.checkEnd(segment, end)
    return until
  }

  private checkEnd(segment: Segment, { position, problem }: ScanEnd): void {
    if (problem !== null) throw new CorruptLogError(segment.logPath, position, segment.baseOffset, problem)
  }

  /** Kafka does not know the checksum file, so it would use an index that a power failure has torn. */
  private async sync(rebuilt: TransactionIndex): Promise<void> {
    const { log } = this
    rebuilt.flush()
    await log.options.shared.files.pinned(rebuilt.path, (file) => file.sync().catch((error: unknown) => log.failWith(error)))
    this.checkAborted()
  }

  /** If this fails, the next startup deletes the file. */
  private discard(rebuilt: TransactionIndex): void {
    rebuilt.close()
    try {
      if (rebuilt.hasIndexFile && !this.log.closed) this.log.ports.disk.remove(rebuilt.path)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
    }
  }
}

/** CRCs are checked, because a corrupt marker or header would turn an aborted transaction into a committed one. */
function scanTransactions(segment: Segment, from: number, open: OpenTransactions, into: TransactionIndex | null): Scan {
  return scanBatches({ from, until: segment.size, checkCrc: true, windowBytes: scanWindowBytes }, (header, _position, batch) => {
    const append = header.isTransactional ? producerAppendOf(header, batch) : null
    if (append === null) return 'continue'
    const completed = open.apply(append)
    into?.add(completed)
    return 'continue'
  })
}
