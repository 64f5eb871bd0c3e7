import { putExactInt64 } from '../../base/int64.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { CodecUnavailableError, compressInSlices } from '../../protocol/compression/compression.ts'
import type { Sliced, WorkBudget } from '../../protocol/compression/work-budget.ts'
import {
  attributesAtByte,
  baseTimestampAtByte,
  batchHeaderBytes,
  type BatchHeader,
  type Codec,
  codecBits,
  codecMask,
  deleteHorizonBit,
  lengthAtByte,
  maxTimestampAtByte,
  recordCountAtByte,
  recordsLogOverhead,
  stampCrc,
  producerEpochAtByte,
  producerIdAtByte,
  baseSequenceAtByte,
  timestampTypeBit,
  writeInt64At,
} from '../../protocol/records/batch-header.ts'
import { RecordCursor } from '../../protocol/records/record-cursor.ts'
import type { OffsetMap } from './offset-map.ts'
import { canRebase, maxTimestampOf, rebased, type RecordSpan } from './record-timestamps.ts'

/** The inputs that apply to every record of one cleaning pass. */
export interface RecordFilterRules {
  readonly map: OffsetMap
  readonly now: Timestamp
  readonly deleteRetentionMs: Millis
}

/** The decisions made for a batch before its records are read (BatchRetentionResult). */
export interface BatchRetention {
  /** No record is retained: the batch was aborted, or it is an expired transaction marker. */
  readonly discardRecords: boolean
  /** The batch is past its delete horizon, and no follower delays its removal. */
  readonly isExpired: boolean
  /** The batch is a marker whose transaction has no batches left. Like a tombstone, it is kept for delete.retention.ms from now. */
  readonly markerOfEmptyTransaction: boolean
  /**
   * The remainder of a batch that retains no record: `nothing`; an empty batch that covers its `offsets`, so that recovery sees no gap; or
   * an empty batch that also keeps the producer's `sequence`.
   */
  readonly remainder: 'nothing' | 'offsets' | 'sequence'
}

/** The result of filtering one batch. */
export type FilterResult =
  | { readonly kind: 'kept' }
  | { readonly kind: 'dropped' }
  | { readonly kind: 'rewritten'; readonly batch: Buffer; readonly header: 'records' | 'empty'; readonly codec: Codec }

type Allocate = (bytes: number) => Buffer

/** The codec used when a batch's own codec is unavailable. gzip is always available and compresses nearly as well as zstd. */
const fallbackCodec: Codec = 'gzip'
const attributesWithoutRecords = ~(codecMask | deleteHorizonBit)

/**
 * Filters the records of one batch (MemoryRecords.filterTo, Cleaner.shouldRetainRecord). A record is removed if a later record has the same
 * key, if it has no key, or if it is a tombstone past the batch's delete horizon. Records beyond the range of the offset map are retained.
 * Retained records keep their offsets, and the batch keeps its base offset, last offset, epoch and sequence.
 *
 * The first pass that retains a tombstone, or the marker of an empty transaction, sets the batch's delete horizon. The horizon replaces the
 * base timestamp, and the records' timestamp deltas are recomputed from it (KIP-534).
 * @throws MalformedError, CodecUnavailableError
 */
export class BatchFilter {
  /** A tombstone was removed that no later record replaces. */
  hasRemovedTombstone = false
  private readonly header: BatchHeader
  private readonly batch: Buffer
  private readonly retention: BatchRetention
  private readonly rules: RecordFilterRules
  private readonly plain: Buffer
  private readonly cursor: RecordCursor
  private readonly kept: RecordSpan[] = []
  private processed = 0
  private tombstones = false

  /** `plain` holds the decompressed records. It is not read if `findings.discardRecords` is set. */
  constructor(header: BatchHeader, batch: Buffer, plain: Buffer, retention: BatchRetention, rules: RecordFilterRules) {
    this.header = header
    this.batch = batch
    this.retention = retention
    this.rules = rules
    this.plain = plain
    this.cursor = new RecordCursor(this.plain)
    if (retention.discardRecords) this.processed = header.recordCount
  }

  /** Filters up to `countMax` more records. Returns true when all records are done. */
  walk(countMax: number): boolean {
    const { cursor, header } = this
    const until = Math.min(header.recordCount, this.processed + countMax)
    for (; this.processed < until; this.processed++) {
      const from = cursor.position
      cursor.next()
      if (!this.shouldRetain()) continue
      if (cursor.valueLength < 0) this.tombstones = true
      this.kept.push({ from, to: cursor.position, timestamp: cursor.timestamp(header.exactBaseTimestamp) })
    }
    return this.processed >= header.recordCount
  }

  /** Call this after `walk` has returned true. `allocate` is called once at most, and the result may lie in its memory. */
  *result(budget: WorkBudget, allocate: Allocate = (bytes) => Buffer.allocUnsafe(bytes)): Sliced<FilterResult> {
    const { header, kept, retention } = this
    if (kept.length === 0) {
      if (retention.remainder === 'nothing') return { kind: 'dropped' }
      if (header.recordCount === 0 && (retention.remainder === 'sequence' || header.producerId < 0)) return { kind: 'kept' }
      return { kind: 'rewritten', batch: this.emptyBatch(), header: 'empty', codec: 'none' }
    }
    const horizon = this.newDeleteHorizon()
    if (horizon === null && kept.length === header.recordCount) return { kind: 'kept' }
    if (horizon === null || canRebase(kept, horizon)) return yield* this.rewritten(horizon, budget, allocate)
    return kept.length === header.recordCount ? { kind: 'kept' } : yield* this.rewritten(null, budget, allocate)
  }

  /**
   * Null if the batch needs no delete horizon, or if delete.retention.ms is so large that it means "forever". Tombstones stay while their batch has
   * no horizon, so a smaller setting still takes effect in a later cleaning.
   */
  private newDeleteHorizon(): Timestamp | null {
    if (this.header.hasDeleteHorizon || !(this.tombstones || this.retention.markerOfEmptyTransaction)) return null
    const horizon = this.rules.now + this.rules.deleteRetentionMs
    return Number.isSafeInteger(horizon) ? horizon : null
  }

  private shouldRetain(): boolean {
    const { header, cursor, rules } = this
    if (header.isControl) return true
    const offset = header.baseOffset + cursor.offsetDelta
    if (offset > rules.map.latestOffset) return true
    if (cursor.keyLength < 0) return false
    if (offset < rules.map.lastOffsetOf(this.plain, cursor.keyAt, cursor.keyLength)) return false
    if (cursor.valueLength >= 0 || !this.retention.isExpired) return true
    this.hasRemovedTombstone = true
    return false
  }

  private *rewritten(newHorizon: Timestamp | null, budget: WorkBudget, allocate: Allocate): Sliced<FilterResult> {
    const { header, kept } = this
    const { codec, batch } = yield* this.encoded(newHorizon, budget, allocate)
    const horizonBit = newHorizon === null ? 0 : deleteHorizonBit
    this.writeHeader(batch, (header.attributes & ~codecMask) | codecBits(codec) | horizonBit)
    batch.writeInt32BE(kept.length, recordCountAtByte)
    if (newHorizon !== null) writeInt64At(batch, baseTimestampAtByte, newHorizon)
    if (header.timestampType === 'CreateTime') putExactInt64(batch, maxTimestampAtByte, maxTimestampOf(kept))
    stampCrc(batch, 0, batch.length)
    return { kind: 'rewritten', batch, header: 'records', codec }
  }

  /**
   * Builds a batch without records (DefaultRecordBatch.writeEmptyHeader). It keeps the offset range, leader epoch and max timestamp. If
   * only the offsets are needed, it drops the producer id and leaves its transaction, so that the transaction's marker can be removed
   * later.
   */
  private emptyBatch(): Buffer {
    const { retention, header } = this
    const anonymous = retention.remainder === 'offsets'
    const batch = Buffer.allocUnsafe(batchHeaderBytes)
    this.writeHeader(batch, header.attributes & (anonymous ? timestampTypeBit : attributesWithoutRecords))
    batch.writeInt32BE(0, recordCountAtByte)
    writeInt64At(batch, baseTimestampAtByte, -1)
    if (anonymous) {
      writeInt64At(batch, producerIdAtByte, -1)
      batch.writeInt16BE(-1, producerEpochAtByte)
      batch.writeInt32BE(-1, baseSequenceAtByte)
    }
    stampCrc(batch, 0, batch.length)
    return batch
  }

  private writeHeader(batch: Buffer, attributes: number): void {
    this.batch.copy(batch, 0, 0, batchHeaderBytes)
    batch.writeInt32BE(batch.length - recordsLogOverhead, lengthAtByte)
    batch.writeInt16BE(attributes, attributesAtByte)
  }

  /** The retained records, after space for the batch header. */
  private *encoded(newHorizon: Timestamp | null, budget: WorkBudget, allocate: Allocate): Sliced<{ codec: Codec; batch: Buffer }> {
    const { header, kept } = this
    const keptBytes = kept.reduce((sum, { from, to }) => sum + to - from, 0)
    if (newHorizon === null && header.codec === 'none')
      return { codec: 'none', batch: yield* this.copyKept(allocate(batchHeaderBytes + keptBytes), batchHeaderBytes, budget) }
    const plain =
      newHorizon === null ? yield* this.copyKept(Buffer.allocUnsafe(keptBytes), 0, budget) : rebased(this.plain, kept, newHorizon)
    const { codec, bytes } = yield* compressed(header.codec, plain, budget)
    const batch = allocate(batchHeaderBytes + bytes.length)
    bytes.copy(batch, batchHeaderBytes)
    return { codec, batch }
  }

  private *copyKept(out: Buffer, start: number, budget: WorkBudget): Sliced<Buffer> {
    let at = start
    for (const { from, to } of this.kept) {
      at += this.plain.copy(out, at, from, to)
      if (budget.spend(to - from)) yield
    }
    return out
  }
}

function* compressed(own: Codec, plain: Buffer, budget: WorkBudget): Sliced<{ readonly codec: Codec; readonly bytes: Buffer }> {
  try {
    return { codec: own, bytes: yield* compressInSlices(own, plain, budget) }
  } catch (error) {
    if (!(error instanceof CodecUnavailableError)) throw error
    return { codec: fallbackCodec, bytes: yield* compressInSlices(fallbackCodec, plain, budget) }
  }
}
