import { DiskError } from '../../base/ports.ts'
import { type Epoch, type Millis, NO_EPOCH, type Offset, type Timestamp } from '../../base/units.ts'
import { batchCrcIsValid, type BatchHeader, readBatchHeader } from '../../protocol/records/batch-header.ts'
import { recordBytesInSlices } from '../../protocol/records/records.ts'
import { CorruptLogError } from '../outcomes.ts'
import { producerAppendOf } from '../producers/producer-append.ts'
import type { ProducerEntry } from '../producers/producer-state.ts'
import { Segment, UndoError } from '../segments/segment.ts'
import { OpenTransactions } from '../transactions/open-transactions.ts'
import { BatchFilter, type FilterResult, type BatchRetention } from './batch-filter.ts'
import type { CleaningRun } from './cleaning-run.ts'
import { readBatches, type BatchInSegment, recordsPerTimeCheck } from './build-offset-map.ts'
import type { OffsetMap } from './offset-map.ts'
import type { TransactionEnds } from './transactions.ts'
import { isResetMarker } from '../producers/reset-marker.ts'

/** The counters of one cleaning pass. */
export interface CleanerStats {
  bytesBefore: number
  bytesAfter: number
  recordsBefore: number
  batchesRewritten: number
  /** Batches recompressed with gzip because their own codec is unavailable. */
  batchesInFallbackCodec: number
}

/** Output is buffered up to this size before it is written. Each write blocks the event loop. */
const outputBytesMax = 256 * 1024

export interface RewriteRules {
  readonly map: OffsetMap
  readonly ends: TransactionEnds
  readonly now: Timestamp
  readonly deleteRetentionMs: Millis
  /** The end offset of the pass. As in Kafka, the last batch below it is always kept with its sequence. */
  readonly endOfPass: Offset
  readonly highWatermark: Offset
}

/**
 * Rewrites groups of segments into `.cleaned` files (Cleaner.cleanSegments, cleanInto). Groups must be passed in log order, because the
 * batches before a transaction marker decide whether it is retained.
 */
export class SegmentRewriter {
  readonly stats: CleanerStats = { bytesBefore: 0, bytesAfter: 0, recordsBefore: 0, batchesRewritten: 0, batchesInFallbackCodec: 0 }
  /** The end of the last batch that lost an expired tombstone or marker, in the latest group. Null if there is none. */
  expiredEndOffset: Offset | null = null
  private readonly run: CleaningRun
  private readonly rules: RewriteRules
  private readonly ends: TransactionEnds
  /** The transactions with batches in the input, even empty ones (CleanedTransactionMetadata). */
  private open = new OpenTransactions()
  /** Reused, because a new buffer for each batch causes more garbage collections, which block the event loop. */
  private buffer: Buffer = Buffer.alloc(0)
  /** The batches in the first `outputBytes` of `buffer`. */
  private output: BatchHeader[] = []
  private outputBytes = 0
  /** The leader epoch of the previous batch. The log's first epoch needs no batch: OffsetForLeaderEpoch ends it where the next begins. */
  private epoch: Epoch = NO_EPOCH

  constructor(run: CleaningRun, rules: RewriteRules) {
    this.run = run
    this.rules = rules
    this.ends = rules.ends
    this.restart()
  }

  /** Forgets the batches read so far. The next group must start with the log's first segment. */
  restart(): void {
    this.open = new OpenTransactions()
    this.epoch = this.run.log.epochs.list()[0]?.epoch ?? NO_EPOCH
  }

  /**
   * Rewrites a group into one new segment, which is fsynced but not yet part of the log. Returns null if the result would equal the input.
   * The group's last batch is always kept, empty if necessary, so that segments stay contiguous and the log end offset does not move.
   * Rejects with DiskError, CorruptLogError, CleaningAborted, MalformedError, DecompressedTooLargeError or CodecUnavailableError, after
   * deleting the new files.
   */
  async rewrite(group: readonly Segment[]): Promise<Segment | null> {
    const { log } = this.run
    const [first] = group
    const last = group.findLast((segment) => segment.size > 0)
    if (first === undefined || last === undefined) return null
    this.run.checkAborted()
    const cleaned = Segment.createCleaned(log.options.shared.files, log.directory, first.baseOffset, group)
    this.expiredEndOffset = null
    const rewrittenBefore = this.stats.batchesRewritten
    try {
      for (const segment of group) await this.rewriteSegment(segment, cleaned, segment === last)
      const changed = group.length > 1 || this.stats.batchesRewritten > rewrittenBefore
      this.stats.bytesAfter += cleaned.size
      if (changed) await this.finish(cleaned, log.segmentEnd(log.segments.indexOf(group.at(-1) ?? first)))
      else this.discard(cleaned)
      return changed ? cleaned : null
    } catch (error) {
      this.discard(cleaned)
      // The state of a discarded file does not matter.
      throw error instanceof UndoError ? error.disk : error
    }
  }

  /** Deletes the `.cleaned` files, unless the log is closed: another log may own the directory by then. */
  discard(cleaned: Segment): void {
    this.output = []
    this.outputBytes = 0
    const { log } = this.run
    cleaned.close()
    if (log.closed) return
    try {
      cleaned.remove(log.ports.disk)
    } catch (error) {
      // The next startup deletes the files, or the next pass overwrites them.
      if (!(error instanceof DiskError)) throw error
    }
  }

  private async finish(cleaned: Segment, endOffset: Offset): Promise<void> {
    const { log } = this.run
    this.run.checkAborted()
    cleaned.seal(Math.min(endOffset, this.open.firstOffset))
    cleaned.saveArrival(log.ports.disk)
    for (const path of [cleaned.logPath, ...cleaned.indexPaths()]) {
      // After a failed fsync the kernel may have dropped dirty pages, so the whole directory goes offline (S-6).
      this.run.checkAborted()
      await log.options.shared.files.pinned(path, (file) => file.sync().catch((error: unknown) => log.failWith(error)))
    }
    cleaned.unsynced = false
    cleaned.indexesUnsynced = false
  }

  private async rewriteSegment(segment: Segment, cleaned: Segment, isLast: boolean): Promise<void> {
    for await (const found of readBatches(this.run, segment, 0)) {
      const { header, batch } = found
      if (!batchCrcIsValid(batch, 0, batch.length)) {
        const position = found.endPosition - batch.length
        throw new CorruptLogError(
          segment.logPath,
          position,
          header.baseOffset,
          'CRC-32C does not match; the batch is not rewritten, because a new CRC would hide the corruption',
        )
      }
      const result = await this.filterBatch(found, this.shouldDiscard(found, cleaned), isLast && found.endPosition === segment.size)
      this.epoch = header.leaderEpoch
      this.updateStats(header, result)
      if (result.kind === 'kept') this.put(header, batch)
      else if (result.kind === 'rewritten') this.put(readBatchHeader(result.batch, 0), result.batch)
      if (this.outputBytes >= outputBytesMax) await this.write(cleaned)
      if (this.run.shouldYield()) await this.run.yieldNow()
    }
    await this.write(cleaned)
  }

  /** Any removal changes the id of the compaction state, which affects every copy that ends below `removedBelow`, and this log if it is one. */
  private isExpired(header: BatchHeader): boolean {
    if (!header.hasDeleteHorizon || header.baseTimestamp > this.rules.now) return false
    const { log, options } = this.run
    const limit = Math.min(this.rules.highWatermark, options.removalLimit?.() ?? Infinity)
    return Math.max(header.lastOffset + 1, log.compaction.removedBelow) <= limit
  }

  private async filterBatch({ header, batch }: BatchInSegment, shouldDiscard: boolean, isLastBatch: boolean): Promise<FilterResult> {
    const isExpired = this.isExpired(header)
    const retention = {
      discardRecords: header.isControl ? shouldDiscard && isExpired : shouldDiscard,
      isExpired,
      markerOfEmptyTransaction: header.isControl && shouldDiscard,
      remainder: this.remainderOf(header, isLastBatch),
    }
    const plain = retention.discardRecords
      ? Buffer.alloc(0)
      : await this.run.inSlices((budget) => recordBytesInSlices(batch, 0, header, budget))
    const filter = new BatchFilter(header, batch, plain, retention, this.rules)
    while (!filter.walk(recordsPerTimeCheck)) if (this.run.shouldYield()) await this.run.yieldNow()
    if (filter.hasRemovedTombstone || (header.isControl && retention.discardRecords)) this.expiredEndOffset = header.lastOffset + 1
    return this.run.inSlices((budget) => filter.result(budget, (bytes) => this.reserve(bytes)))
  }

  /**
   * True for aborted data, and for a marker whose transaction has no batches left (Cleaner.shouldDiscardBatch). Any other abort marker is
   * added to the index of `cleaned`, so an entry outlives its data by one pass and never outlives its marker.
   */
  private shouldDiscard({ header, batch }: BatchInSegment, cleaned: Segment): boolean {
    const append = producerAppendOf(header, batch)
    const completed = append === null ? null : this.open.apply(append)
    if (header.isTransactional) cleaned.txnIndex.add(completed)
    if (!header.isControl) return this.ends.isAborted(header)
    if (append !== null && isResetMarker(append)) return false
    const isMarker = append !== null && append.control?.type !== 'other'
    return header.recordCount === 0 || (isMarker && completed === null)
  }

  private remainderOf(header: BatchHeader, isLastBatch: boolean): BatchRetention['remainder'] {
    if (header.lastOffset + 1 === this.rules.endOfPass) return 'sequence'
    if (isLastOfProducer(header, this.run.log.producers.entry(header.producerId))) return 'sequence'
    // Recovery and new replicas rebuild the epochs from the batches. A reader whose last epoch is missing would seem to have diverged.
    if (header.leaderEpoch > this.epoch) return 'offsets'
    return isLastBatch ? 'offsets' : 'nothing'
  }

  private updateStats(header: BatchHeader, result: FilterResult): void {
    const { stats } = this
    stats.bytesBefore += header.sizeBytes
    stats.recordsBefore += header.recordCount
    if (result.kind !== 'kept') stats.batchesRewritten += 1
    if (result.kind === 'rewritten' && result.header === 'records' && result.codec !== header.codec) stats.batchesInFallbackCodec += 1
  }

  /** Returns the memory for the next batch of the output. */
  private reserve(bytes: number): Buffer {
    const end = this.outputBytes + bytes
    if (end > this.buffer.length)
      this.buffer = Buffer.concat([this.buffer.subarray(0, this.outputBytes)], end + Math.min(end, outputBytesMax))
    return this.buffer.subarray(this.outputBytes, end)
  }

  /** The batch may be in its place already. */
  private put(header: BatchHeader, batch: Buffer): void {
    batch.copy(this.reserve(batch.length))
    this.output.push(header)
    this.outputBytes += batch.length
  }

  private async write(cleaned: Segment): Promise<void> {
    if (this.output.length === 0) return
    this.run.checkAborted()
    const { output, outputBytes } = this
    this.output = []
    this.outputBytes = 0
    cleaned.append(this.buffer.subarray(0, outputBytes), output, this.run.log.config)
    await this.run.spend(outputBytes)
  }
}

/**
 * Whether the batch carries the producer's current state: its last data batch or, if the epoch has none, the marker that began the epoch.
 */
function isLastOfProducer(header: BatchHeader, entry: ProducerEntry | undefined): boolean {
  if (header.producerId < 0 || entry === undefined) return false
  const last = entry.batches.at(-1)
  if (last !== undefined) return header.lastOffset === last.lastOffset
  return header.isControl && header.producerEpoch === entry.epoch
}
