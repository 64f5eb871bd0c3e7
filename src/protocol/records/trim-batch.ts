import { int32At } from '../../base/big-endian.ts'
import type { Offset } from '../../base/units.ts'
import { MalformedError } from '../reader.ts'
import {
  attributesAtByte,
  baseOffsetAt,
  batchCrcIsValid,
  batchHeaderBytes,
  codecMask,
  lengthAtByte,
  recordCountAtByte,
  recordsLogOverhead,
  stampCrc,
} from './batch-header.ts'
import { RecordCursor } from './record-cursor.ts'

/**
 * A copy of the batch with only the records from `firstOffset` to `lastOffset`. It keeps the offsets and timestamps of the header, as a
 * compacted batch does. Null if the batch is compressed or has no such record, and if it is corrupt, which a new checksum would hide.
 */
export function trimBatch(batch: Buffer, firstOffset: Offset, lastOffset: Offset): Buffer | null {
  if ((batch.readInt16BE(attributesAtByte) & codecMask) !== 0 || !batchCrcIsValid(batch, 0, batch.length)) return null
  const baseOffset = baseOffsetAt(batch, 0)
  const cursor = new RecordCursor(batch, batchHeaderBytes)
  let [from, to, count] = [batchHeaderBytes, batchHeaderBytes, 0]
  try {
    for (let left = int32At(batch, recordCountAtByte); left > 0; left--) {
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
  const trimmed = Buffer.concat([batch.subarray(0, batchHeaderBytes), batch.subarray(from, to)])
  trimmed.writeInt32BE(trimmed.length - recordsLogOverhead, lengthAtByte)
  trimmed.writeInt32BE(count, recordCountAtByte)
  stampCrc(trimmed, 0, trimmed.length)
  return trimmed
}
