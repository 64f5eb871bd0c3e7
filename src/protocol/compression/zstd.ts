import zlib from 'node:zlib'
import { messageOf } from '../../base/log-text.ts'
import { MalformedError } from '../reader.ts'
import { zstdOutputBufferBytes, zstdWindowBytesMax } from './java-limits.ts'
import { CodecUnavailableError } from './outcomes.ts'
import type { Output } from './output.ts'
import { createStepDecoder, type StepDecoder } from './step-decoder.ts'
import { callCostBytes, type Sliced, type WorkBudget } from './work-budget.ts'
import { anyWindow, decoderKeyOf, releaseDecoder, takeDecoder } from './zstd-decoders.ts'
import { withZstdWindow, zstdFrameEnd, zstdWindowOf } from './zstd-frames.ts'

/** Kafka's default for `compression.zstd.level`. */
const defaultLevel = 3
/** The compressor cannot pause, so larger inputs are compressed at no more than the default level. High levels take seconds per megabyte. */
const highLevelBytesMax = 1_048_576
const inputStepBytes = 32_768
const outputStepBytes = 131_072
/** A compressed byte counts as this much work, because blocks can rebuild their entropy tables without producing output. */
const inputWeight = 4
const compressWeight = 4
/** A decoder keeps its window, of which it has touched no more than it has produced. After more output than this, it is not reused. */
const reusedOutputBytesMax = 8_388_608

/** Shared by all decompressions: its content is copied out before the next yield. */
let scratch: Buffer | undefined

/**
 * Decodes all frames with ZSTD_decompressStream, as Kafka does. Without `strict`, truncation and invalid bytes after a complete frame end the
 * output instead of failing.
 */
export function* zstdDecompress(bytes: Buffer, out: Output, budget: WorkBudget, strict: boolean): Sliced<void> {
  let end = yield* zstdFrameEnd(bytes, 0, budget)
  // The frames of a batch share a decoder, as in Java. Their windows can differ, so several frames get a new one.
  const key = end === bytes.length ? decoderKeyOf(bytes) : null
  const decoder = key === null ? createStepDecoder('zstd') : takeDecoder(key)
  let at = 0
  try {
    for (;;) {
      const frame = bytes.subarray(at, end)
      if (strict) checkFrame(frame, end)
      yield* decodeFrame(decoder, frame, out, budget)
      at = end
      if (at >= bytes.length) return
      end = yield* zstdFrameEnd(bytes, at, budget)
    }
  } catch (error) {
    if (strict || !(error instanceof MalformedError)) throw error
    if (at > 0) return
    if (key === null || key === anyWindow) throw error
    yield* decodeWithLargestWindow(bytes, out, budget)
  } finally {
    const isBetweenFrames = at === bytes.length
    if (key !== null && isBetweenFrames && out.length <= reusedOutputBytesMax) releaseDecoder(key, decoder)
    else decoder.close()
  }
}

/**
 * libzstd ignores the window of a frame that fits into its input and output buffers. Beyond our first input step, we cannot tell whether
 * a small frame does so in Java, so its window must not matter. `end` is the frame's end in the batch.
 */
function checkFrame(frame: Buffer, end: number): void {
  if (end === Infinity) throw new MalformedError('zstd: the data are truncated')
  const window = zstdWindowOf(frame)
  if (window === null) return
  const { windowBytes, contentBytes } = window
  if (windowBytes > zstdWindowBytesMax) throw new MalformedError(`zstd: a window of ${windowBytes} bytes exceeds ${zstdWindowBytesMax}`)
  if (end > inputStepBytes && contentBytes <= zstdOutputBufferBytes && contentBytes > windowBytes)
    throw new MalformedError(`zstd: a frame of ${contentBytes} bytes needs a window of that size, but has ${windowBytes} bytes`)
}

/** Releases up to 0.8.0 could accept a frame with matches beyond its window. */
function* decodeWithLargestWindow(frame: Buffer, out: Output, budget: WorkBudget): Sliced<void> {
  const decoder = createStepDecoder('zstd')
  try {
    out.truncate(0)
    yield* decodeFrame(decoder, withZstdWindow(frame, zstdWindowBytesMax), out, budget)
  } finally {
    decoder.close()
  }
}

function* decodeFrame(decoder: StepDecoder, frame: Buffer, out: Output, budget: WorkBudget): Sliced<void> {
  const wholeChunk = (scratch ??= Buffer.allocUnsafeSlow(outputStepBytes))
  let chunk = wholeChunk.subarray(0, zstdOutputBufferBytes)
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
