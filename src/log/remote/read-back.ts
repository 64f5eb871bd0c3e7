// Downloads stored data in order to check it. An ETag cannot replace this: it need not be a checksum, and it hides a corrupt disk.
import { type ObjectStore, StoreError } from '../../base/object-store.ts'
import type { Clock } from '../../base/ports.ts'
import { budgetOf } from '../../base/concurrency/background-budget.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { firstEndingAfter } from './chain.ts'
import type { OffsetRange } from './damage.ts'
import { dataKey, type Upload } from './object-names.ts'
import type { SegmentIndexes } from './segment-indexes.ts'

const requestBytesMax = 8 * 1024 * 1024
/** One failed request must not waste the download of a whole segment. */
const attemptsMax = 3

export interface StoredChunk extends OffsetRange {
  /** Null if they do not match their checksum. Valid until the next chunk is read. */
  readonly bytes: Buffer | null
}

/** Yields the chunks that overlap the range, and lets the event loop run between them. Rejects with StoreError. */
export async function* readBack(
  store: ObjectStore,
  clock: Clock,
  upload: Upload,
  indexes: SegmentIndexes,
  range: OffsetRange,
): AsyncGenerator<StoredChunk, void> {
  const endIndex = Math.min(indexes.length, firstEndingAfter(indexes, range.endOffset - 1) + 1)
  let into = Buffer.alloc(0)
  let { startOffset } = range
  for (let index = firstEndingAfter(indexes, startOffset); index < endIndex;) {
    const chunks = indexes.chunksFrom(index, requestBytesMax).slice(0, endIndex - index)
    const start = chunks[0]?.position ?? 0
    const length = chunks.reduce((sum, it) => sum + it.sizeBytes, 0)
    if (into.length < length) into = Buffer.allocUnsafe(length)
    const request = { start, length, into }
    const downloaded = await withRetries(() => store.get(dataKey(upload), request))
    const budget = budgetOf(clock)
    for (const { position, sizeBytes, crc, endOffset } of chunks) {
      if (budget.mustWait('tiering')) await budget.nextSlice('tiering')
      const bytes = downloaded.subarray(position - start, position - start + sizeBytes)
      yield { startOffset, endOffset, bytes: crc32c(bytes) === crc ? bytes : null }
      startOffset = endOffset
    }
    index += chunks.length
  }
}

/** The offsets from the first corrupt chunk to the last, or null. */
export async function corruptRangeOf(chunks: AsyncIterable<StoredChunk>): Promise<OffsetRange | null> {
  let startOffset = Infinity
  let endOffset = 0
  for await (const chunk of chunks) {
    if (chunk.bytes !== null) continue
    startOffset = Math.min(startOffset, chunk.startOffset)
    endOffset = chunk.endOffset
  }
  return startOffset < endOffset ? { startOffset, endOffset } : null
}

async function withRetries(download: () => Promise<Buffer>): Promise<Buffer> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await download()
    } catch (error) {
      if (attempt === attemptsMax || !(error instanceof StoreError && error.problem === 'unavailable')) throw error
    }
  }
}
