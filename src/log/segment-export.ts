import type { Int64 } from '../base/int64.ts'
import type { Offset, Timestamp } from '../base/units.ts'
import type { EpochStart } from './leader-epoch-cache.ts'
import type { LocalLog } from './local-log.ts'
import type { LogReader } from './log-reader.ts'
import { type AbortedTransaction, CorruptLogError } from './outcomes.ts'
import { encodeProducers } from './producers/producer-snapshots.ts'
import { ProducerState } from './producers/producer-state.ts'
import { replayError, replayProducers } from './producers/replay.ts'
import { run } from './segments/scan.ts'
import type { Segment } from './segments/segment.ts'
import { findAbortedInRange } from './transactions/aborted-lookup.ts'
import type { TransactionIndexRepair } from './transactions/index-repair.ts'

export interface ClosedSegment {
  readonly baseOffset: Offset
  /** The base offset of the next segment. */
  readonly endOffset: Offset
  readonly sizeBytes: number
  /** -1 if no record has a timestamp. */
  readonly maxTimestamp: Int64
  /** The time from which retention is measured. */
  readonly retentionTimestamp: Timestamp
  /** The time from which local retention and the copy lag are measured. */
  readonly recordTimestamp: Timestamp
}

/** The segment was deleted or truncated, or its log was closed. */
export class SegmentGoneError extends Error {
  override readonly name = 'SegmentGoneError'
}

/** Reads one closed segment and its state for an upload. Every method may fail with SegmentGoneError, CorruptLogError or DiskError. */
export class SegmentExport {
  readonly sizeBytes: number
  private readonly log: LocalLog
  private readonly reader: LogReader
  private readonly repair: TransactionIndexRepair
  private readonly segment: Segment
  private readonly endOffset: Offset

  constructor(log: LocalLog, reader: LogReader, repair: TransactionIndexRepair, baseOffset: Offset) {
    const index = log.segmentIndexFor(baseOffset)
    const segment = log.segments[index]
    if (segment?.baseOffset !== baseOffset || segment === log.active)
      throw new SegmentGoneError(`${log.directory} has no closed segment at offset ${baseOffset}`)
    this.log = log
    this.reader = reader
    this.repair = repair
    this.segment = segment
    this.sizeBytes = segment.size
    this.endOffset = log.segmentEnd(index)
  }

  /** Yields the whole file as verified batches. A chunk exceeds `chunkBytes` only if it is a single batch. */
  async *chunks(chunkBytes: number): AsyncGenerator<Buffer> {
    const { segment } = this
    let offset = segment.baseOffset
    for (let position = 0; position < this.sizeBytes;) {
      const read = await this.whilePresent(() => this.reader.readSegment(segment, position, offset, chunkBytes))
      if (read.sizeBytes === 0) throw new CorruptLogError(segment.logPath, position, offset, 'a batch lies outside the segment')
      yield* read.records
      position += read.sizeBytes
      offset = read.endOffset
    }
  }

  /** Reads without checking the batches, so corruption does not take the log offline. Returns the byte count. */
  readUnverified(position: number, into: Buffer): Promise<number> {
    return this.whilePresent(() => this.log.options.shared.files.pinned(this.segment.logPath, (file) => file.readAsync(position, into)))
  }

  /** Includes the transactions whose markers are in later segments. The segment must lie below the last stable offset. */
  abortedTransactions(): Promise<readonly AbortedTransaction[]> {
    return this.whilePresent(() => findAbortedInRange(this.log, this.repair, this.segment.baseOffset, this.endOffset))
  }

  /** The producer state at the end of the segment. A missing or corrupt snapshot is rebuilt from an earlier one and the batches. */
  producerSnapshot(): Promise<Buffer> {
    const { log, endOffset } = this
    return this.whilePresent(async () => {
      const { generation } = log
      const snapshot = log.snapshots.readNewest(endOffset, log.prefix)
      if (snapshot?.offset === endOffset) return snapshot.bytes
      const producers = new ProducerState(Infinity)
      producers.load(snapshot?.entries ?? [], snapshot?.offset ?? 0, 0)
      for (const step of replayProducers(log.segments, snapshot?.offset ?? 0, endOffset, producers)) {
        const end = await log.options.shared.files.pinned(step.segment.logPath, (file) => run(step.scan, file))
        if (log.generation !== generation) return null
        const error = replayError(step, end)
        if (error !== null) throw log.reportIfCorrupt(error)
        producers.onHighWatermark(endOffset)
      }
      // The next segment's rebuild starts here.
      log.tryWriteSnapshot(endOffset, producers)
      return encodeProducers(producers.list())
    })
  }

  /** The last arrival of a record, or null if it is not confirmed yet. */
  arrivedAt(): Timestamp | null {
    return this.segment.arrival.confirmed
  }

  /** The leader epochs from the log start to the end of the segment. */
  epochs(): readonly EpochStart[] {
    this.checkPresent()
    return this.log.epochs.list().filter((it) => it.startOffset < this.endOffset)
  }

  /** Repeats `work` if other segments are removed while it runs. */
  private async whilePresent<T>(work: () => Promise<T | null>): Promise<T> {
    const { log } = this
    for (;;) {
      this.checkPresent()
      const { generation } = log
      try {
        const result = await work()
        if (result !== null && log.generation === generation) return result
      } catch (error) {
        if (log.generation === generation) throw error
      }
    }
  }

  private checkPresent(): void {
    const { log, segment } = this
    if (log.closed || log.segments[log.segmentIndexFor(segment.baseOffset)] !== segment || segment.size !== this.sizeBytes)
      throw new SegmentGoneError(`${segment.logPath} was deleted, truncated or closed`)
    log.checkUsable()
  }
}
