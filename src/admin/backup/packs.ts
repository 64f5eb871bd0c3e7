// Small pieces of several partitions share one stored object, because a request costs more than their bytes.
import { BoundedCache } from '../../base/bounded-cache.ts'
import type { Offset } from '../../base/units.ts'
import type { BackupObject } from './manifest.ts'

/** A larger piece gets an object of its own, so it is never rewritten because of its neighbours. */
const packedPieceBytesMax = 256_000
const packBytesMax = 2_000_000
const cachedBytesMax = 64_000_000

/** Consecutive batches of one partition that have yet to be stored. */
export interface PieceContent {
  readonly bytes: Buffer
  readonly baseOffset: Offset
  readonly nextOffset: Offset
}

/** Yields the pieces of each stored object. Packs keep the order of `pieces`, which is also the order of a restore. */
export function* packed<T>(pieces: Iterable<T>, sizeOf: (piece: T) => number): Generator<T[]> {
  const small: T[] = []
  for (const piece of pieces) {
    if (sizeOf(piece) > packedPieceBytesMax) yield [piece]
    else small.push(piece)
  }
  yield* chunkedBySize(small, sizeOf, packBytesMax)
}

export function* chunkedBySize<T>(items: Iterable<T>, sizeOf: (item: T) => number, bytesMax: number): Generator<T[]> {
  let chunk: T[] = []
  let bytes = 0
  for (const item of items) {
    if (chunk.length > 0 && bytes + sizeOf(item) > bytesMax) {
      yield chunk
      ;[chunk, bytes] = [[], 0]
    }
    chunk.push(item)
    bytes += sizeOf(item)
  }
  if (chunk.length > 0) yield chunk
}

/** Downloads each pack at most once, so a reader that outgrows the cache falls back to ranges instead of repeating whole packs. */
export class PackCache {
  private readonly download: (key: string) => Promise<Buffer>
  private readonly requested = new Set<string>()
  private readonly packs = new BoundedCache<string, Promise<Buffer | null>>(cachedBytesMax)

  constructor(download: (key: string) => Promise<Buffer>) {
    this.download = download
  }

  /** An unchecked copy of a piece. After null, the caller reads the range, which also gives it the store's error. */
  async read({ key, sizeBytes, pack }: BackupObject): Promise<Buffer | null> {
    if (pack === undefined) return null
    if (!this.requested.has(key))
      this.packs.set(
        key,
        this.download(key).catch(() => null),
        pack.sizeBytes,
      )
    this.requested.add(key)
    const bytes = await this.packs.get(key)
    return bytes?.length === pack.sizeBytes ? Buffer.from(bytes.subarray(pack.start, pack.start + sizeBytes)) : null
  }
}
