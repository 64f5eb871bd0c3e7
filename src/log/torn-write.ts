import type { File } from '../base/ports.ts'
import { batchCrcIsValid, batchHeaderBytes } from '../protocol/records/batch-header.ts'
import { headerOrProblem } from './segments/batch.ts'
import { isIncomplete } from './segments/scan.ts'

/** Bytes per read when the end of a segment is searched for batches. */
const windowBytes = 1024 * 1024

/** The point at which recovery found the first invalid batch. */
export interface InvalidBatch {
  /** The position of the invalid or incomplete batch. */
  readonly position: number
  /** The size of the segment file. */
  readonly size: number
  readonly problem: string
  readonly isLastSegment: boolean
}

/**
 * Whether a process crash explains the invalid bytes. While the page cache survives, a crash can leave only an incomplete batch at the end
 * of the last segment. If a valid batch follows, or only the length field is wrong, the write was complete and the bytes are corrupt.
 * Rejects with DiskError.
 */
export async function isTornWrite(file: File, { position, size, problem, isLastSegment }: InvalidBatch): Promise<boolean> {
  if (!isLastSegment || !isIncomplete(problem)) return false
  for (let from = position; from < size;) {
    const window = Buffer.allocUnsafe(Math.min(windowBytes, size - from))
    const length = await file.readAsync(from, window)
    const bytes = window.subarray(0, length)
    if (from === position && from + length === size && hasOnlyWrongLength(bytes)) return false
    if (hasBatch(bytes, from === position ? 1 : 0)) return false
    if (from + length >= size || length <= overlapBytes) return true
    from += length - overlapBytes
  }
  return true
}

/** Consecutive windows overlap by this much. A larger batch that crosses a window boundary may be missed. */
const overlapBytes = windowBytes / 2

/** The CRC covers the bytes after it, but not the length field. */
function hasOnlyWrongLength(bytes: Buffer): boolean {
  return bytes.length >= batchHeaderBytes && batchCrcIsValid(bytes, 0, bytes.length)
}

const magicAtByte = 16
const magic = 2

function hasBatch(bytes: Buffer, first: number): boolean {
  for (let at = first; at + batchHeaderBytes <= bytes.length; at += 1) {
    if (bytes[at + magicAtByte] !== magic) continue
    const header = headerOrProblem(bytes, at)
    if (typeof header === 'string' || at + header.sizeBytes > bytes.length) continue
    if (batchCrcIsValid(bytes, at, header.sizeBytes)) return true
  }
  return false
}
