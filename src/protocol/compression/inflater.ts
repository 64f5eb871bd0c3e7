import { constants, createInflateRaw } from 'node:zlib'
import { MalformedError } from '../reader.ts'
import { CodecUnavailableError } from './outcomes.ts'

/** The members of a zlib stream that Node's own `inflateRawSync` is built on. */
interface ZlibInternals {
  readonly _handle?: {
    onerror: (message: string) => void
    writeSync?: (
      flush: number,
      input: Buffer,
      inputAt: number,
      inputBytes: number,
      output: Buffer,
      outputAt: number,
      outputBytes: number,
    ) => void
  }
  /** After a write: the unused output bytes, then the unread input bytes. */
  readonly _writeState?: Uint32Array
}

/**
 * Decodes raw deflate data synchronously and step by step. The public API of `node:zlib` is either asynchronous or decodes everything in one
 * call, so this class drives the stream's native handle, as the minizlib package in npm's tar does.
 */
export class Inflater {
  /** Input bytes that the last `inflate` consumed. */
  consumedBytes = 0
  private readonly stream = createInflateRaw({ chunkSize: constants.Z_MIN_CHUNK })
  private readonly write: (input: Buffer, from: number, to: number, output: Buffer) => void
  private readonly state: Uint32Array
  private error: string | null = null

  constructor() {
    const { _handle: handle, _writeState: state } = this.stream as ZlibInternals
    const writeSync = handle?.writeSync?.bind(handle)
    if (handle === undefined || writeSync === undefined || state === undefined)
      throw new CodecUnavailableError(`gzip is not supported on Node ${process.versions.node}. Use Node 20, 22, 24 or 26.`)
    handle.onerror = (message) => (this.error = message)
    this.write = (input, from, to, output) => writeSync(constants.Z_SYNC_FLUSH, input, from, to - from, output, 0, output.length)
    this.state = state
  }

  /**
   * Decodes from `input[from, to)` until the input is consumed, the output is full or the deflate stream ends. Returns the bytes written.
   * @throws MalformedError
   */
  inflate(input: Buffer, from: number, to: number, output: Buffer): number {
    this.write(input, from, to, output)
    if (this.error !== null) throw new MalformedError(`gzip: ${this.error}`)
    this.consumedBytes = to - from - (this.state[1] as number)
    return output.length - (this.state[0] as number)
  }

  /** Prepares for a new deflate stream, also after an error. */
  reset(): void {
    this.error = null
    this.stream.reset()
  }
}
