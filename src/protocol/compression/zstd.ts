import { MalformedError } from '../reader.ts'
import { ZstdCompressor, ZstdDecoder } from './libzstd.ts'
import type { Output } from './output.ts'
import { callCostBytes, type Sliced, type WorkBudget } from './work-budget.ts'

/** Kafka's default for `compression.zstd.level`. */
const defaultLevel = 3
/** The compressor cannot pause, so larger inputs are compressed at no more than the default level. High levels take seconds per megabyte. */
const highLevelBytesMax = 1_048_576
/** A compressed byte counts as this much work, because blocks can rebuild their entropy tables without producing output. */
const inputWeight = 4
const compressWeight = 4
/** WebAssembly memory never shrinks, so an instance that has used more than this is not reused. */
const reusedMemoryBytesMax = 33_554_432

let idleDecoder: ZstdDecoder | undefined
let idleCompressor: ZstdCompressor | undefined

/**
 * Decodes all frames with ZSTD_decompressStream, as Kafka does. Without `strict`, truncation and invalid bytes after a complete frame end the
 * output instead of failing.
 */
export function* zstdDecompress(bytes: Buffer, out: Output, budget: WorkBudget, strict: boolean): Sliced<void> {
  const decoder = idleDecoder ?? new ZstdDecoder()
  idleDecoder = undefined
  decoder.reset()
  let hasCompleteFrame = false
  try {
    for (let at = 0; at < bytes.length || !decoder.isAtFrameEnd; at += decoder.consumedBytes) {
      const chunk = decoder.step(bytes, at)
      if (chunk.length === 0 && decoder.consumedBytes === 0 && !decoder.isAtFrameEnd) {
        if (strict) throw new MalformedError('zstd: the data are truncated')
        return
      }
      hasCompleteFrame ||= decoder.isAtFrameEnd
      out.append(chunk, 0, chunk.length)
      if (budget.spend(callCostBytes + inputWeight * decoder.consumedBytes + chunk.length)) yield
    }
  } catch (error) {
    if (strict || !hasCompleteFrame || !(error instanceof MalformedError)) throw error
  } finally {
    // The decoder touches no more of its window than it has produced.
    if (out.length <= reusedMemoryBytesMax) idleDecoder = decoder
  }
}

/** Writes a single frame, because some clients read only the first frame of a batch. */
export function* zstdCompress(bytes: Buffer, budget: WorkBudget, level = defaultLevel): Sliced<Buffer> {
  // Yields first, so that a long call does not add to the work of the current slice.
  if (budget.spend(compressWeight * bytes.length)) yield
  const compressor = idleCompressor ?? new ZstdCompressor()
  idleCompressor = undefined
  const frame = compressor.compress(bytes, bytes.length > highLevelBytesMax ? Math.min(level, defaultLevel) : level)
  if (compressor.memoryBytes <= reusedMemoryBytesMax) idleCompressor = compressor
  return frame
}
