import type { Clock } from '../../base/ports.ts'
import { budgetOf } from '../../base/concurrency/background-budget.ts'
import type { Offset } from '../../base/units.ts'
import { type Sliced, WorkBudget } from '../../protocol/compression/work-budget.ts'
import { MalformedError } from '../../protocol/reader.ts'
import {
  attributesAtByte,
  baseOffsetAt,
  type BatchHeader,
  batchHeaderBytes,
  batchHeaders,
  crcAtByte,
  readBatchHeader,
} from '../../protocol/records/batch-header.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { RecordCursor } from '../../protocol/records/record-cursor.ts'
import { recordBytesInSlices } from '../../protocol/records/records.ts'
import { readSliceBytes, runInSlices } from '../run-in-slices.ts'
import type { SegmentExport } from '../segment-export.ts'
import type { OffsetRange } from './damage.ts'

const readBytes = 1024 * 1024

type LocalFile = Pick<SegmentExport, 'sizeBytes' | 'readUnverified'>

/**
 * Compares a local segment with verified batches from the store, which arrive in offset order and may come from several objects.
 * Two differences are harmless: records that compaction removed from only one copy, and a corrupt local batch.
 */
export class SegmentComparison {
  /** The store has an intact copy of a corrupt local batch. */
  hasLocalCorruption = false
  private readonly local: LocalFile
  private readonly clock: Clock
  /** The start of the first local batch that has not been compared. */
  private position = 0
  private buffer = Buffer.alloc(0)
  private buffered = { start: 0, end: 0 }

  constructor(local: LocalFile, clock: Clock) {
    this.local = local
    this.clock = clock
  }

  /** After a corrupt batch, the next ones are found by the stored sizes. That fails if the two copies were compacted differently. */
  get isConclusive(): boolean {
    return !this.hasLocalCorruption || this.position === this.local.sizeBytes
  }

  /** False if the local segment has other records in the range. `endOffset` follows the last of the `batches`. */
  async matches(batches: Buffer, endOffset: Offset, range: OffsetRange): Promise<boolean> {
    const isInside = baseOffsetAt(batches, 0) >= range.startOffset && endOffset <= range.endOffset
    if (isInside && batches.equals(await this.read(this.position, batches.length))) {
      this.position += batches.length
      return true
    }
    for (const { at, header } of batchHeaders(batches)) {
      if (header.lastOffset < range.startOffset || header.baseOffset >= range.endOffset) continue
      if (!(await this.matchesBatch(header, batches.subarray(at, at + header.sizeBytes)))) return false
    }
    return true
  }

  private async matchesBatch(stored: BatchHeader, bytes: Buffer): Promise<boolean> {
    const budget = budgetOf(this.clock)
    while (this.position < this.local.sizeBytes) {
      if (budget.mustWait('tiering')) await budget.nextSlice('tiering')
      const localBytes = await this.read(this.position, bytes.length)
      // The fields before the CRC have no checksum on the local disk. The caller compares the leader epochs.
      const isSame = bytes.subarray(crcAtByte).equals(localBytes.subarray(crcAtByte))
      const local = isSame ? null : await this.intactHeader()
      if (local === null) {
        this.hasLocalCorruption ||= !isSame
        this.position += bytes.length
        return true
      }
      if (local.baseOffset > stored.lastOffset) return true
      const { position } = this
      this.position += local.sizeBytes
      if (local.lastOffset < stored.baseOffset) continue
      if (!areCompactedVersions(local, stored)) return false
      return runInSlices(this.clock, haveSameSharedRecords(await this.read(position, local.sizeBytes), bytes), () =>
        budget.nextSlice('tiering'),
      )
    }
    return true
  }

  /** Null if the next local batch is corrupt. Its length may be wrong, so it is read in pieces. */
  private async intactHeader(): Promise<BatchHeader | null> {
    try {
      const header = readBatchHeader(await this.read(this.position, batchHeaderBytes), 0)
      const end = this.position + header.sizeBytes
      if (end > this.local.sizeBytes) return null
      let crc = 0
      for (let at = this.position + attributesAtByte; at < end; at += readBytes)
        crc = crc32c(await this.read(at, Math.min(readBytes, end - at)), crc)
      return crc === header.crc ? header : null
    } catch (error) {
      if (error instanceof MalformedError) return null
      throw error
    }
  }

  /** Short at the end of the file. Valid until the next call. */
  private async read(start: number, length: number): Promise<Buffer> {
    const { sizeBytes } = this.local
    const end = Math.min(start + length, sizeBytes)
    if (start < this.buffered.start || end > this.buffered.end) {
      const capacity = Math.min(Math.max(length, readBytes), sizeBytes)
      if (this.buffer.length < capacity) this.buffer = Buffer.allocUnsafe(capacity)
      this.buffered = { start, end: start + (await this.local.readUnverified(start, this.buffer)) }
    }
    return this.buffer.subarray(start - this.buffered.start, Math.max(start, Math.min(end, this.buffered.end)) - this.buffered.start)
  }
}

/** The cleaner rewrites a batch to remove records or to set its delete horizon, and keeps these fields. */
function areCompactedVersions(a: BatchHeader, b: BatchHeader): boolean {
  const kept = ['baseOffset', 'lastOffset', 'producerId', 'producerEpoch', 'baseSequence', 'isControl'] as const
  return kept.every((it) => a[it] === b[it]) && [a, b].some((it) => it.hasDeleteHorizon || it.recordCount <= it.lastOffsetDelta)
}

/** Compares the keys, values and headers at the offsets that both batches have. */
function* haveSameSharedRecords(a: Buffer, b: Buffer): Sliced<boolean> {
  const budget = new WorkBudget(readSliceBytes)
  const ourBytes = yield* recordBytesInSlices(a, 0, readBatchHeader(a, 0), budget)
  const theirBytes = yield* recordBytesInSlices(b, 0, readBatchHeader(b, 0), budget)
  const [ours, theirs] = [new RecordCursor(ourBytes), new RecordCursor(theirBytes)]
  for (;;) {
    const behind = ours.offsetDelta === theirs.offsetDelta ? [ours, theirs] : [ours.offsetDelta < theirs.offsetDelta ? ours : theirs]
    for (const cursor of behind) {
      if (cursor.atEnd) return true
      const { position } = cursor
      cursor.next()
      if (budget.spend(cursor.position - position)) yield
    }
    if (ours.offsetDelta !== theirs.offsetDelta) continue
    if (!ourBytes.subarray(ours.keyAt, ours.position).equals(theirBytes.subarray(theirs.keyAt, theirs.position))) return false
  }
}
