/** The decompressed data exceed the caller's limit. */
export class DecompressedTooLargeError extends Error {
  override readonly name = 'DecompressedTooLargeError'
  constructor(codec: string, maxBytes: number) {
    super(`The ${codec} data decompress to more than the limit of ${maxBytes} bytes`)
  }
}

/** The codec's library cannot be loaded on this platform, or is out of memory. */
export class CodecUnavailableError extends Error {
  override readonly name = 'CodecUnavailableError'
}
