import { asBuffers, isBuffer, type Piece } from '../base/file-range.ts'
import type { Int64 } from '../base/int64.ts'
import type { Uuid } from '../base/units.ts'
import { assert } from '../base/assert.ts'
import { putInt32, putInt64 } from '../base/big-endian.ts'
import { withLast } from '../base/lists.ts'
import { isShortAscii, putAscii } from './short-text.ts'
import { putUuid } from './uuid-text.ts'

/**
 * The value cannot be encoded, either in this version or in Kafka's types at all. Senders must check beforehand. If a client can cause it,
 * for example through an overlong string, it fails that request and not the process.
 */
export class EncodingError extends Error {
  override readonly name = 'UnsayableError'
}

export const stringBytesMax = 0x7fff
const INT64_LIMIT = 2 ** 63
/** Byte strings of this size or more are passed by reference instead of being copied. */
const referenceBytesMin = 1024
const firstChunkBytes = 256

/**
 * Writes Kafka's primitive types into a growing list of buffers, for one vectored write. Large byte strings, such as record batches, are
 * added to the list without a copy.
 */
export class Writer {
  private chunk: Buffer
  private at = 0
  private chunkStart = 0
  private parts: Piece[] = []
  private doneBytes = 0

  constructor(sizeHint = firstChunkBytes) {
    this.chunk = Buffer.allocUnsafe(sizeHint)
  }

  /** Bytes written so far. */
  get size(): number {
    return this.doneBytes + (this.at - this.chunkStart)
  }

  /** Reserves `length` bytes and returns their position. It may replace `this.chunk`, so call it before reading that field. */
  private reserve(length: number): number {
    const from = this.at
    if (from + length > this.chunk.length) return this.grow(length)
    this.at = from + length
    return from
  }

  private grow(length: number): number {
    this.closeChunk()
    this.chunk = Buffer.allocUnsafe(Math.max(this.chunk.length * 2, length, firstChunkBytes))
    this.chunkStart = 0
    this.at = length
    return 0
  }

  private closeChunk(): void {
    if (this.at > this.chunkStart) {
      this.parts = withLast(this.parts, this.chunk.subarray(this.chunkStart, this.at))
      this.doneBytes += this.at - this.chunkStart
      this.chunkStart = this.at
    }
  }

  int8(value: number): void {
    if ((value << 24) >> 24 !== value) throw new RangeError(`${value} is not an int8`)
    const from = this.reserve(1)
    this.chunk[from] = value
  }

  uint8(value: number): void {
    if ((value & 0xff) !== value) throw new RangeError(`${value} is not a uint8`)
    const from = this.reserve(1)
    this.chunk[from] = value
  }

  bool(value: boolean): void {
    this.uint8(value ? 1 : 0)
  }

  int16(value: number): void {
    if ((value << 16) >> 16 !== value) throw new RangeError(`${value} is not an int16`)
    this.put16(value)
  }

  uint16(value: number): void {
    if ((value & 0xffff) !== value) throw new RangeError(`${value} is not a uint16`)
    this.put16(value)
  }

  private put16(bits: number): void {
    const from = this.reserve(2)
    this.chunk[from] = bits >> 8
    this.chunk[from + 1] = bits
  }

  int32(value: number): void {
    if ((value | 0) !== value) throw new RangeError(`${value} is not an int32`)
    const from = this.reserve(4)
    putInt32(this.chunk, from, value)
  }

  uint32(value: number): void {
    if (value >>> 0 !== value) throw new RangeError(`${value} is not a uint32`)
    const from = this.reserve(4)
    putInt32(this.chunk, from, value | 0)
  }

  int64(value: number): void {
    const from = this.reserve(8)
    if (Number.isSafeInteger(value)) {
      putInt64(this.chunk, from, value)
    } else {
      assert(Math.floor(value) === value || value === Infinity, `int64 from ${value}`)
      this.chunk.writeBigInt64BE(value >= INT64_LIMIT ? (1n << 63n) - 1n : BigInt(Math.max(value, -INT64_LIMIT)), from)
    }
  }

  exactInt64(value: Int64): void {
    if (typeof value === 'number') {
      this.int64(value)
      return
    }
    const from = this.reserve(8)
    this.chunk.writeBigInt64BE(value, from)
  }

  float64(value: number): void {
    const from = this.reserve(8)
    this.chunk.writeDoubleBE(value, from)
  }

  uuid(value: Uuid): void {
    const from = this.reserve(16)
    putUuid(this.chunk, from, value)
  }

  unsignedVarint(value: number): void {
    let rest = value
    while (rest > 0x7f) {
      this.uint8((rest % 0x80) + 0x80)
      rest = Math.floor(rest / 0x80)
    }
    this.uint8(rest)
  }

  varint(value: number): void {
    this.unsignedVarint(value >= 0 ? value * 2 : -value * 2 - 1)
  }

  varlong(value: number): void {
    if (Number.isSafeInteger(value * 2)) {
      this.varint(value)
      return
    }
    let rest = BigInt.asUintN(64, value >= 0 ? BigInt(value) << 1n : (-BigInt(value) << 1n) - 1n)
    while (rest > 0x7fn) {
      this.uint8(Number(rest & 0x7fn) + 0x80)
      rest >>= 7n
    }
    this.uint8(Number(rest))
  }

  /** Large buffers are kept by reference, and must not change until the result has been sent. */
  raw(bytes: Piece): void {
    if (!isBuffer(bytes) || bytes.length >= referenceBytesMin) {
      this.closeChunk()
      this.parts.push(bytes)
      this.doneBytes += bytes.length
    } else if (bytes.length > 0) {
      const from = this.reserve(bytes.length)
      bytes.copy(this.chunk, from)
    }
  }

  string(value: string | null, flexible: boolean): void {
    if (value === null) return flexible ? this.unsignedVarint(0) : this.int16(-1)
    const isAscii = isShortAscii(value)
    const length = isAscii ? value.length : Buffer.byteLength(value)
    if (length > stringBytesMax) throw new EncodingError(`a string of ${length} bytes; at most ${stringBytesMax} can be sent`)
    if (flexible) this.unsignedVarint(length + 1)
    else this.int16(length)
    const from = this.reserve(length)
    if (isAscii) putAscii(this.chunk, from, value)
    else this.chunk.write(value, from, length, 'utf8')
  }

  byteString(value: Buffer | readonly Piece[] | null, flexible: boolean): void {
    if (value === null) return this.count(-1, flexible)
    const parts = Buffer.isBuffer(value) ? [value] : value
    let length = 0
    for (const part of parts) length += part.length
    this.count(length, flexible)
    for (const part of parts) this.raw(part)
  }

  count(count: number, flexible: boolean): void {
    if (flexible) this.unsignedVarint(count + 1)
    else this.int32(count)
  }

  /** Writes a tagged value after its length, which is known only after encoding it. `write` may be called twice. */
  measured<T>(write: (writer: Writer, value: T) => void, value: T): void {
    const lengthAt = this.reserve(1)
    const { chunk, chunkStart, doneBytes, size } = this
    const partCount = this.parts.length
    write(this, value)
    const length = this.size - size
    if (length <= 0x7f) {
      chunk[lengthAt] = length
      return
    }
    // The length needs more than the reserved byte, which is rare. Discard the value and write it again.
    this.chunk = chunk
    this.chunkStart = chunkStart
    this.at = lengthAt
    this.doneBytes = doneBytes
    this.parts.length = partCount
    this.unsignedVarint(length)
    write(this, value)
  }

  finish(): Buffer[] {
    return asBuffers(this.finishPieces())
  }

  finishPieces(): Piece[] {
    this.closeChunk()
    return this.parts
  }

  /** Returns everything in one buffer, for small messages and tests. */
  toBuffer(): Buffer {
    const parts = this.finish()
    return parts.length === 1 && parts[0] !== undefined ? parts[0] : Buffer.concat(parts)
  }
}
