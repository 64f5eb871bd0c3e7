// A named import of a zstd function would stop an older Node before it reaches the check of its version.
import zlib from 'node:zlib'
import { messageOf } from '../../base/log-text.ts'
import { MalformedError } from '../reader.ts'
import { CodecUnavailableError } from './outcomes.ts'

/** The members of a zlib stream that Node's own `inflateRawSync` and `zstdDecompressSync` are built on. */
interface ZlibInternals {
  readonly _handle: {
    onerror: (message: string, errno: number, code?: string) => void
    writeSync(
      flush: number,
      input: Buffer,
      inputAt: number,
      inputBytes: number,
      output: Buffer,
      outputAt: number,
      outputBytes: number,
    ): void
  }
  /** After a write: the unused output bytes, then the unread input bytes. */
  readonly _writeState: readonly [number, number]
  reset(): void
  close(): void
}

export type SteppedCodec = 'gzip' | 'zstd'

const options = { chunkSize: 64 }
const formats = {
  /** The raw deflate data inside a member. */
  gzip: {
    createStream: () => zlib.createInflateRaw(options),
    flush: () => zlib.constants.Z_SYNC_FLUSH,
    compress: (bytes: Buffer) => zlib.deflateRawSync(bytes),
  },
  zstd: {
    createStream: () => zlib.createZstdDecompress(options),
    flush: () => zlib.constants.ZSTD_e_continue,
    compress: (bytes: Buffer) => zlib.zstdCompressSync(bytes),
  },
}
const outOfMemoryCodes: readonly unknown[] = ['Z_MEM_ERROR', 'ZSTD_error_memory_allocation']

/**
 * Decodes synchronously and step by step. The public API of `node:zlib` is either asynchronous or decodes everything in one call, so this
 * class drives the stream's native handle, as the minizlib package in npm's tar does.
 */
class StepDecoder {
  /** Input bytes that the last `decode` consumed. */
  consumedBytes = 0
  private readonly codec: SteppedCodec
  private readonly stream: ZlibInternals
  private readonly flush: number
  private error: Error | null = null

  constructor(codec: SteppedCodec) {
    this.codec = codec
    this.flush = formats[codec].flush()
    this.stream = formats[codec].createStream() as unknown as ZlibInternals
    this.stream._handle.onerror = (message, _errno, code) => {
      this.error = new (outOfMemoryCodes.includes(code) ? CodecUnavailableError : MalformedError)(`${this.codec}: ${message}`)
    }
  }

  /**
   * Decodes from `input[from, to)` until the input is consumed, the output is full or the stream ends. Returns the bytes written.
   * @throws MalformedError, CodecUnavailableError
   */
  decode(input: Buffer, from: number, to: number, output: Buffer): number {
    const { _handle: handle, _writeState: state } = this.stream
    try {
      handle.writeSync(this.flush, input, from, to - from, output, 0, output.length)
    } catch (error) {
      // Deno throws the errors of zstd instead of reporting them.
      throw new MalformedError(`${this.codec}: ${messageOf(error)}`)
    }
    if (this.error !== null) throw this.error
    this.consumedBytes = to - from - state[1]
    return output.length - state[0]
  }

  /** Prepares for new deflate data, also after an error. Node documents no reset for zstd, whose next frame needs none. */
  reset(): void {
    this.error = null
    this.stream.reset()
  }

  /** Frees the decoder's memory. */
  close(): void {
    this.stream.close()
  }
}

export type { StepDecoder }

const triedCodecs = new Set<SteppedCodec>()

/** The first decoder of a codec must pass a trial, or a changed Node would make intact batches look corrupt. @throws CodecUnavailableError */
export function createStepDecoder(codec: SteppedCodec): StepDecoder {
  if (!triedCodecs.has(codec) && !passesTrial(codec))
    throw new CodecUnavailableError(`${codec} cannot be read on Node ${process.versions.node}, whose node:zlib has changed`)
  triedCodecs.add(codec)
  return new StepDecoder(codec)
}

function passesTrial(codec: SteppedCodec): boolean {
  try {
    return reportsErrors(new StepDecoder(codec)) && decodesInSteps(new StepDecoder(codec), formats[codec].compress)
  } catch {
    return false
  }
}

function reportsErrors(decoder: StepDecoder): boolean {
  const invalid = Buffer.alloc(16, 0xff)
  try {
    decoder.decode(invalid, 0, invalid.length, Buffer.alloc(16))
    return false
  } catch (error) {
    return error instanceof MalformedError
  }
}

/** The first step lacks input, the second lacks space, and the third ends the stream. */
function decodesInSteps(decoder: StepDecoder, compress: (bytes: Buffer) => Buffer): boolean {
  const plain = Buffer.alloc(100, 'odradek')
  const packed = compress(plain)
  const output = Buffer.alloc(64)
  const parts: Buffer[] = []
  let at = 0
  for (const to of [1, packed.length, packed.length]) {
    parts.push(Buffer.from(output.subarray(0, decoder.decode(packed, at, to, output))))
    at += decoder.consumedBytes
  }
  return at === packed.length && Buffer.concat(parts).equals(plain)
}
