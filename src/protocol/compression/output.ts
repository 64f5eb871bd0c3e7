import { DecompressedTooLargeError } from './outcomes.ts'

export interface OutputLimits {
  readonly codec: string
  /** More output throws DecompressedTooLargeError. */
  readonly maxBytes: number
  /** More output is counted but not kept. */
  readonly keptBytesMax: number
  /** Called once with the kept bytes when counting begins. */
  readonly checkPrefix?: ((prefix: Buffer) => void) | undefined
}

/** Collects decompressed bytes in one growing buffer. Beyond `keptBytesMax` it only counts them, so a decompression bomb takes no memory. */
export class Output {
  /** Bytes produced so far, kept or not. */
  length = 0
  private readonly limits: OutputLimits
  private readonly allocate: (bytes: number) => Buffer
  private readonly firstBufferBytes: number
  private buffer: Buffer | null = null
  private keptBytes = 0

  constructor(limits: OutputLimits, firstBufferBytes: number, allocate: (bytes: number) => Buffer) {
    this.limits = limits
    this.firstBufferBytes = firstBufferBytes
    this.allocate = allocate
  }

  /** False once output has been counted without being kept. */
  get isComplete(): boolean {
    return this.keptBytes === this.length
  }

  /** The kept bytes: all output if `isComplete`, else a prefix of it. */
  get bytes(): Buffer {
    return this.buffer?.subarray(0, this.keptBytes) ?? Buffer.alloc(0)
  }

  /**
   * Adds `bytes` to the length and returns the buffer in which the caller writes them, at the previous length.
   * Returns null if the bytes are only counted.
   * @throws DecompressedTooLargeError
   */
  extend(bytes: number): Buffer | null {
    const { codec, maxBytes, keptBytesMax } = this.limits
    const wasComplete = this.isComplete
    this.length += bytes
    if (this.length > maxBytes) throw new DecompressedTooLargeError(codec, maxBytes)
    if (this.length > keptBytesMax) {
      if (wasComplete) this.limits.checkPrefix?.(this.bytes)
      return null
    }
    if (this.buffer === null || this.buffer.length < this.length) {
      const wanted = Math.max(this.length, this.buffer === null ? this.firstBufferBytes : this.buffer.length * 2)
      const grown = this.allocate(Math.min(wanted, keptBytesMax))
      this.buffer?.copy(grown, 0, 0, this.keptBytes)
      this.buffer = grown
    }
    this.keptBytes = this.length
    return this.buffer
  }

  /** Drops the output after `length`, which is an earlier value of the length. */
  truncate(length: number): void {
    this.length = length
    this.keptBytes = Math.min(this.keptBytes, length)
  }

  /** Appends `source[from, to)`. @throws DecompressedTooLargeError */
  append(source: Buffer, from: number, to: number): void {
    const at = this.length
    const target = this.extend(to - from)
    if (target !== null) source.copy(target, at, from, to)
  }
}
