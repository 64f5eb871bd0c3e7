import { int32At } from '../../base/big-endian.ts'
import type { Offset } from '../../base/units.ts'
import { MalformedError } from '../reader.ts'
import {
  attributesAtByte,
  baseOffsetAt,
  batchCrcIsValid,
  batchHeaderBytes,
  codecMask,
  crcAtByte,
  lastOffsetAt,
  lengthAtByte,
  recordCountAtByte,
  recordsLogOverhead,
  stampCrc,
} from './batch-header.ts'
import type { DecompressedBatches, DecompressionBudget } from './decompressed-batches.ts'
import { RecordCursor } from './record-cursor.ts'

/** A larger part of a compressed batch is rarely much smaller than the whole batch, and is not worth a decompression. */
const compressedFractionMax = 1 / 8

/** Copies parts of batches. It remembers where the last part ended, so the consecutive parts of a batch take one pass over its records. */
export class BatchTrimmer {
  /** The records before `position` of the batch with this base offset and checksum have offsets up to `lastOffset`. */
  private previous = { baseOffset: -1, crc: 0, lastOffset: -1, position: 0 }
  private readonly decompressed: DecompressedBatches

  constructor(decompressed: DecompressedBatches) {
    this.decompressed = decompressed
  }

  close(): void {
    this.decompressed.release(this)
  }

  /**
   * A copy of the batch with only the records from `firstOffset` to `lastOffset`. It keeps the offsets and timestamps of the header, as a
   * compacted batch does. The copy is not compressed. Null if it would be larger or have no record, and if the batch is corrupt,
   * which a new checksum would hide.
   */
  trim(batch: Buffer, firstOffset: Offset, lastOffset: Offset, budget?: DecompressionBudget): Buffer | null {
    const { previous } = this
    const [baseOffset, crc] = [baseOffsetAt(batch, 0), int32At(batch, crcAtByte)]
    const attributes = batch.readInt16BE(attributesAtByte)
    const isCompressed = (attributes & codecMask) !== 0
    const fraction = (lastOffset - firstOffset + 1) / (lastOffsetAt(batch, 0) - baseOffset + 1)
    if ((isCompressed && fraction > compressedFractionMax) || !batchCrcIsValid(batch, 0, batch.length)) return null
    const records = isCompressed ? this.decompressed.recordsOf(this, batch, budget) : batch.subarray(batchHeaderBytes)
    if (records === null) return null
    const continues = baseOffset === previous.baseOffset && crc === previous.crc && firstOffset > previous.lastOffset
    const cursor = new RecordCursor(records, continues ? previous.position : 0)
    let [from, to, count] = [cursor.position, cursor.position, 0]
    try {
      while (!cursor.atEnd) {
        cursor.next()
        const offset = baseOffset + cursor.offsetDelta
        if (offset > lastOffset) break
        to = cursor.position
        if (offset < firstOffset && count === 0) from = to
        else count += 1
      }
    } catch (error) {
      if (error instanceof MalformedError) return null
      throw error
    }
    if (count === 0) return null
    this.previous = { baseOffset, crc, lastOffset, position: to }
    if (batchHeaderBytes + to - from > batch.length) return null
    const trimmed = Buffer.concat([batch.subarray(0, batchHeaderBytes), records.subarray(from, to)])
    trimmed.writeInt16BE(attributes & ~codecMask, attributesAtByte)
    trimmed.writeInt32BE(trimmed.length - recordsLogOverhead, lengthAtByte)
    trimmed.writeInt32BE(count, recordCountAtByte)
    stampCrc(trimmed, 0, trimmed.length)
    return trimmed
  }
}
