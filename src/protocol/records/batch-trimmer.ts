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
  lengthAtByte,
  recordCountAtByte,
  recordsLogOverhead,
  stampCrc,
} from './batch-header.ts'
import { RecordCursor } from './record-cursor.ts'

/** Copies parts of batches. It remembers where the last part ended, so the consecutive parts of a batch take one pass over its records. */
export class BatchTrimmer {
  /** The records before `position` of the batch with this base offset and checksum have offsets up to `lastOffset`. */
  private previous = { baseOffset: -1, crc: 0, lastOffset: -1, position: 0 }

  /**
   * A copy of the batch with only the records from `firstOffset` to `lastOffset`. It keeps the offsets and timestamps of the header, as a
   * compacted batch does. Null if the batch is compressed or has no such record, and if it is corrupt, which a new checksum would hide.
   */
  trim(batch: Buffer, firstOffset: Offset, lastOffset: Offset): Buffer | null {
    if ((batch.readInt16BE(attributesAtByte) & codecMask) !== 0 || !batchCrcIsValid(batch, 0, batch.length)) return null
    const { previous } = this
    const [baseOffset, crc] = [baseOffsetAt(batch, 0), int32At(batch, crcAtByte)]
    const continues = baseOffset === previous.baseOffset && crc === previous.crc && firstOffset > previous.lastOffset
    const cursor = new RecordCursor(batch, continues ? previous.position : batchHeaderBytes)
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
    const trimmed = Buffer.concat([batch.subarray(0, batchHeaderBytes), batch.subarray(from, to)])
    trimmed.writeInt32BE(trimmed.length - recordsLogOverhead, lengthAtByte)
    trimmed.writeInt32BE(count, recordCountAtByte)
    stampCrc(trimmed, 0, trimmed.length)
    return trimmed
  }
}
