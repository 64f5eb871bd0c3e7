import zlib from 'node:zlib'
import { messageOf } from '../../base/log-text.ts'
import { MalformedError } from '../reader.ts'
import { CodecUnavailableError } from './outcomes.ts'
import type { Output } from './output.ts'
import { createStepDecoder, type StepDecoder } from './step-decoder.ts'
import { callCostBytes, type Sliced, type WorkBudget } from './work-budget.ts'
import { zstdFrameEnd } from './zstd-frames.ts'

/** Kafka's default for `compression.zstd.level`. */
const defaultLevel = 3
/** The compressor cannot pause, so larger inputs are compressed at no more than the default level. High levels take seconds per megabyte. */
const highLevelBytesMax = 1_048_576
const inputStepBytes = 32_768
const outputStepBytes = 131_072
/** libzstd skips its window size check for a frame that fits the first output buffer. This is the size of Kafka's buffer. */
const firstOutputStepBytes = 16_384
/** A compressed byte counts as this much work, because blocks can rebuild their entropy tables without producing output. */
const inputWeight = 4
const compressWeight = 4
/** A decoder keeps its window, of which it has touched no more than it has produced. After more output than this, it is not reused. */
const reusedOutputBytesMax = 8_388_608

/** Shared by all decompressions: its content is copied out before the next yield. */
let scratch: Buffer | undefined
let idleDecoder: StepDecoder | undefined

/**
 * Decodes all frames with ZSTD_decompressStream, as Kafka does. Without `strict`, truncation and invalid bytes after a complete frame end the
 * output instead of failing.
 */
export function* zstdDecompress(bytes: Buffer, out: Output, budget: WorkBudget, strict: boolean): Sliced<void> {
  const decoder = idleDecoder ?? createStepDecoder('zstd')
  idleDecoder = undefined
  let at = 0
  try {
    do {
      const end = yield* zstdFrameEnd(bytes, at, budget)
      if (strict && end === Infinity) throw new MalformedError('zstd: the data are truncated')
      yield* decodeFrame(decoder, bytes.subarray(at, end), out, budget)
      at = end
    } while (at < bytes.length)
  } catch (error) {
    if (strict || at === 0 || !(error instanceof MalformedError)) throw error
  } finally {
    const isBetweenFrames = at === bytes.length
    if (isBetweenFrames && out.length <= reusedOutputBytesMax) idleDecoder = decoder
    else decoder.close()
  }
}

function* decodeFrame(decoder: StepDecoder, frame: Buffer, out: Output, budget: WorkBudget): Sliced<void> {
  const wholeChunk = (scratch ??= Buffer.allocUnsafeSlow(outputStepBytes))
  let chunk = wholeChunk.subarray(0, firstOutputStepBytes)
  // libzstd leaves a frame's last byte unread until it has returned all output, but a truncated frame has no such byte.
  for (let at = 0, isFull = false; at < frame.length || isFull; chunk = wholeChunk) {
    const produced = decoder.decode(frame, at, Math.min(frame.length, at + inputStepBytes), chunk)
    if (produced === 0 && decoder.consumedBytes === 0 && at < frame.length) throw new MalformedError('zstd: the frame ends too early')
    at += decoder.consumedBytes
    isFull = produced === chunk.length
    out.append(chunk, 0, produced)
    if (budget.spend(callCostBytes + inputWeight * decoder.consumedBytes + produced)) yield
  }
}

/** Writes a single frame that states its content size, because some clients read only the first frame of a batch. */
export function* zstdCompress(bytes: Buffer, budget: WorkBudget, level = defaultLevel): Sliced<Buffer> {
  // Yields first, so that a long call does not add to the work of the current slice.
  if (budget.spend(compressWeight * bytes.length)) yield
  const usedLevel = bytes.length > highLevelBytesMax ? Math.min(level, defaultLevel) : level
  try {
    return zlib.zstdCompressSync(bytes, { pledgedSrcSize: bytes.length, params: { [zlib.constants.ZSTD_c_compressionLevel]: usedLevel } })
  } catch (error) {
    throw new CodecUnavailableError(`zstd: compressing ${bytes.length} bytes failed: ${messageOf(error)}`)
  }
}
