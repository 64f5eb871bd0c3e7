import type { File } from '../../base/ports.ts'
import { type BatchHeader, batchHeaderBytes } from '../../protocol/records/batch-header.ts'
import { headerOrProblem } from './batch.ts'
import { recoveryWindowBytes, replayWindowBytes, run, scanBatches } from './scan.ts'

const magicAtByte = 16
const magic = 2

export interface FoundBatch {
  readonly position: number
  readonly header: BatchHeader
}

/** Null if the bytes at `position` are no batch header. The CRC is not verified. Rejects with DiskError. */
export async function headerAt(file: File, position: number): Promise<BatchHeader | null> {
  const bytes = Buffer.allocUnsafe(batchHeaderBytes)
  const header = (await file.readAsync(position, bytes)) < bytes.length ? null : headerOrProblem(bytes, 0)
  return typeof header === 'string' ? null : header
}

/**
 * Finds the first batch after the invalid one at `invalidAt` that has a valid CRC and that `fits` the log. It tries the invalid batch's own
 * length first, because a record's value can contain a batch. Rejects with DiskError.
 */
export async function nextValidBatch(
  file: File,
  invalidAt: number,
  size: number,
  fits: (header: BatchHeader) => boolean,
): Promise<FoundBatch | null> {
  const verified = async (position: number, header: BatchHeader | string | null): Promise<FoundBatch | null> => {
    if (header === null || typeof header === 'string' || header.sizeBytes > size - position || !fits(header)) return null
    const bounds = { from: position, until: position + header.sizeBytes, checkCrc: true, windowBytes: replayWindowBytes }
    const scan = scanBatches(bounds, () => 'continue')
    return (await run(scan, file)).problem === null ? { position, header } : null
  }
  const declaredEnd = invalidAt + ((await headerAt(file, invalidAt))?.sizeBytes ?? size)
  const next = declaredEnd < size ? await verified(declaredEnd, await headerAt(file, declaredEnd)) : null
  if (next !== null) return next
  const window = Buffer.allocUnsafe(Math.min(recoveryWindowBytes, size))
  for (let from = invalidAt + 1; from + batchHeaderBytes <= size;) {
    const length = await file.readAsync(from, window)
    if (length < batchHeaderBytes) break
    for (let at = 0; at + batchHeaderBytes <= length; at += 1) {
      const found = window[at + magicAtByte] === magic ? await verified(from + at, headerOrProblem(window, at)) : null
      if (found !== null) return found
    }
    from += length - batchHeaderBytes + 1
  }
  return null
}
