import { InvalidRecordError } from '../../client/records/topic-record.ts'

const lineFeed = 0x0a
const carriageReturn = 0x0d

/** Splits a byte stream at LF or CRLF, without decoding it. In binary input, a CR is part of the line. */
export class LineSplitter {
  /** The number of the line that was returned or refused last, from 1. */
  lineNumber = 0
  private readonly lineBytesMax: number
  private readonly isBinary: boolean
  private parts: Buffer[] = []
  private partBytes = 0

  constructor(lineBytesMax: number, { isBinary = false } = {}) {
    this.isBinary = isBinary
    this.lineBytesMax = lineBytesMax
  }

  /** The lines that end in this chunk. @throws InvalidRecordError for a line above the limit */
  *push(chunk: Buffer): Generator<Buffer> {
    let at = 0
    for (let end = chunk.indexOf(lineFeed); end >= 0; end = chunk.indexOf(lineFeed, at)) {
      this.add(chunk.subarray(at, end))
      at = end + 1
      const line = this.takeLine()
      yield !this.isBinary && line.at(-1) === carriageReturn ? line.subarray(0, -1) : line
    }
    if (at < chunk.length) this.add(chunk.subarray(at))
  }

  /** The last line, if the stream does not end with a line break. */
  *end(): Generator<Buffer> {
    if (this.partBytes > 0) yield this.takeLine()
  }

  private add(part: Buffer): void {
    this.parts.push(part)
    this.partBytes += part.length
    if (this.partBytes <= this.lineBytesMax) return
    this.lineNumber += 1
    throw new InvalidRecordError(`the line exceeds the limit of ${this.lineBytesMax} bytes`)
  }

  private takeLine(): Buffer {
    const line = (this.parts.length === 1 ? this.parts[0] : undefined) ?? Buffer.concat(this.parts)
    this.parts = []
    this.partBytes = 0
    this.lineNumber += 1
    return line
  }
}
