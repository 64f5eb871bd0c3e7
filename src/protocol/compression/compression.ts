import type { Codec } from '../records/batch-header.ts'
import { gunzip, gzip } from './gzip.ts'
import { lz4Compress, lz4Decompress } from './lz4.ts'
import { Output } from './output.ts'
import { snappyCompress, snappyDecompress } from './snappy.ts'
import { runToEnd, type Sliced, unlimitedBudget, type WorkBudget } from './work-budget.ts'
import { zstdCompress, zstdDecompress } from './zstd.ts'

export { CodecUnavailableError, DecompressedTooLargeError } from './outcomes.ts'

/** Larger output is measured first and then decoded again into a buffer of its exact size. */
export const singlePassBytesMax = 8_388_608
/** The first buffer holds this multiple of the compressed size, which is enough for most batches. */
const usualRatio = 4
/** Just under 4 MiB, the largest buffer that the produce path pools. */
const firstBufferBytesMax = 4_000_000

export interface DecompressOptions {
  readonly maxBytes: number
  /**
   * True for bytes from a producer, which are refused wherever Java's consumer would refuse them. False for stored batches: earlier
   * releases accepted some framing defects, and those records must stay readable.
   */
  readonly strict: boolean
  /** Provides the output buffers. */
  readonly allocate?: (bytes: number) => Buffer
  /** Called with the start of an output that exceeds `singlePassBytesMax`. It may throw to save decoding the rest. */
  readonly checkPrefix?: (prefix: Buffer) => void
}

/**
 * Returns the decompressed bytes; for 'none', the same buffer.
 * @throws MalformedError, DecompressedTooLargeError, CodecUnavailableError
 */
export function* decompressInSlices(codec: Codec, bytes: Buffer, options: DecompressOptions, budget: WorkBudget): Sliced<Buffer> {
  if (codec === 'none') return bytes
  const { maxBytes, strict, checkPrefix, allocate = Buffer.allocUnsafe } = options
  const firstBufferBytes = Math.min(bytes.length * usualRatio, firstBufferBytesMax)
  const first = new Output({ codec, maxBytes, keptBytesMax: singlePassBytesMax, checkPrefix }, firstBufferBytes, allocate)
  yield* decode(codec, bytes, first, budget, strict)
  if (first.isComplete) return first.bytes
  yield 'large-buffer'
  const second = new Output({ codec, maxBytes, keptBytesMax: first.length }, first.length, allocate)
  yield* decode(codec, bytes, second, budget, strict)
  return second.bytes
}

function decode(codec: Exclude<Codec, 'none'>, bytes: Buffer, out: Output, budget: WorkBudget, strict: boolean): Sliced<void> {
  switch (codec) {
    case 'gzip':
      return gunzip(bytes, out, budget, strict)
    case 'snappy':
      return snappyDecompress(bytes, out, budget, strict)
    case 'lz4':
      return lz4Decompress(bytes, out, budget, strict)
    case 'zstd':
      return zstdDecompress(bytes, out, budget, strict)
  }
}

/** Strict `decompressInSlices` without pauses. */
export function decompress(codec: Codec, bytes: Buffer, maxBytes: number): Buffer {
  return runToEnd(decompressInSlices(codec, bytes, { maxBytes, strict: true }, unlimitedBudget))
}

/** `level` is Kafka's `compression.gzip.level` or `compression.zstd.level`; snappy and lz4 take none. @throws CodecUnavailableError */
export function* compressInSlices(codec: Codec, bytes: Buffer, budget: WorkBudget, level?: number): Sliced<Buffer> {
  switch (codec) {
    case 'none':
      return bytes
    case 'gzip':
      return yield* gzip(bytes, budget, level)
    case 'snappy':
      return yield* snappyCompress(bytes, budget)
    case 'lz4':
      return yield* lz4Compress(bytes, budget)
    case 'zstd':
      return yield* zstdCompress(bytes, budget, level)
  }
}

/** `compressInSlices` without pauses. */
export function compress(codec: Codec, bytes: Buffer, level?: number): Buffer {
  return codec === 'none' ? bytes : runToEnd(compressInSlices(codec, bytes, unlimitedBudget, level))
}
