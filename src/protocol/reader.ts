import { exactInt64At, type Int64 } from '../base/int64.ts'
import { int16At, int32At, int64At } from '../base/big-endian.ts'
import type { Uuid } from '../base/units.ts'
import { textAt } from './short-text.ts'
import { uuidAt } from './uuid-text.ts'
import { stringBytesMax } from './writer.ts'

/**
 * Invalid bytes. This is the only error that decoding throws. The server closes the connection for it or, for a record batch, returns an
 * error code.
 */
export class MalformedError extends Error {
  override readonly name = 'MalformedError'
}

/** The number that Long.MAX_VALUE decodes to. */
export const INT64_MAX = 2 ** 63
const TWO_32 = 0x1_0000_0000

/**
 * The decoding budget of one message, in array elements; a struct counts as `structCost`. Without it, a 100 MB frame could declare 50
 * million two-byte structs and take gigabytes of heap.
 */
export const elementsMax = 8_000_000
export const structCost = 8
/** An unknown tagged field allocates an object and a Buffer view. */
export const unknownTagCost = 16

/**
 * Reads Kafka's primitive types from a frame. Every declared length is checked against the remaining bytes before anything is allocated.
 */
export class Reader {
  private readonly bytes: Buffer
  private at: number
  private readonly end: number
  private elementsLeft = elementsMax

  constructor(bytes: Buffer, start = 0, end = bytes.length) {
    this.bytes = bytes
    this.at = start
    this.end = end
  }

  get position(): number {
    return this.at
  }

  get remaining(): number {
    return this.end - this.at
  }

  skip(length: number): void {
    this.take(length)
  }

  private take(length: number): number {
    const from = this.at
    if (length < 0 || length > this.end - from) {
      throw new MalformedError(`cannot read ${length} bytes at position ${from}: ${this.end - from} remain`)
    }
    this.at = from + length
    return from
  }

  int8(): number {
    return (this.uint8() << 24) >> 24
  }

  uint8(): number {
    return this.bytes[this.take(1)] as number
  }

  bool(): boolean {
    return this.uint8() !== 0
  }

  int16(): number {
    return int16At(this.bytes, this.take(2))
  }

  uint16(): number {
    return this.int16() & 0xffff
  }

  int32(): number {
    return int32At(this.bytes, this.take(4))
  }

  uint32(): number {
    return int32At(this.bytes, this.take(4)) >>> 0
  }

  /** Returns the nearest double beyond the safe integers, which no offset, id or epoch of Kafka reaches. */
  int64(): number {
    return int64At(this.bytes, this.take(8))
  }

  exactInt64(): Int64 {
    return exactInt64At(this.bytes, this.take(8))
  }

  float64(): number {
    return this.bytes.readDoubleBE(this.take(8))
  }

  uuid(): Uuid {
    return uuidAt(this.bytes, this.take(16))
  }

  /** Unsigned LEB128 of at most 32 bits, as Kafka's ByteUtils.readUnsignedVarint. */
  unsignedVarint(): number {
    const first = this.uint8()
    if (first < 0x80) return first
    let value = first & 0x7f
    for (let shift = 7; shift < 35; shift += 7) {
      const byte = this.uint8()
      value += (byte & 0x7f) * 2 ** shift
      if (byte < 0x80) {
        if (value >= TWO_32) break
        return value
      }
    }
    throw new MalformedError(`the varint before position ${this.at} exceeds 32 bits`)
  }

  varint(): number {
    const raw = this.unsignedVarint()
    return raw % 2 === 0 ? raw / 2 : -(raw + 1) / 2
  }

  /** Zig-zag, at most 64 bits. Like `int64`, it returns the nearest double beyond the safe integers. */
  varlong(): number {
    let low = 0
    let high = 0
    for (let shift = 0; shift < 70; shift += 7) {
      const byte = this.uint8()
      const bits = byte & 0x7f
      if (shift < 28) low += bits * 2 ** shift
      else high += bits * 2 ** (shift - 28)
      if (byte < 0x80) {
        const odd = low % 2 === 1
        const half = high * 2 ** 27 + (odd ? (low - 1) / 2 : low / 2)
        return odd ? -half - 1 : half
      }
    }
    throw new MalformedError(`the varlong before position ${this.at} exceeds 64 bits`)
  }

  /** Returns a view, so keeping it keeps the whole frame alive. */
  slice(length: number): Buffer {
    const from = this.take(length)
    return this.bytes.subarray(from, from + length)
  }

  text(length: number): string {
    return textAt(this.bytes, this.take(length), length)
  }

  /** Reads an array length; null for -1. Each element needs at least one byte. */
  count(flexible: boolean): number | null {
    const count = flexible ? this.unsignedVarint() - 1 : this.int32()
    if (count === -1) return null
    if (count < 0 || count > this.remaining) {
      throw new MalformedError(`invalid array length ${count} at position ${this.at}: ${this.remaining} bytes remain`)
    }
    return count
  }

  /** Charges `count` items to the decoding budget. @throws MalformedError if it is exhausted */
  spend(count: number, cost: number): void {
    this.elementsLeft -= count * cost
    if (this.elementsLeft < 0) throw new MalformedError(`the message has more than ${elementsMax} elements`)
  }

  string(flexible: boolean): string | null {
    const length = flexible ? this.unsignedVarint() - 1 : this.int16()
    if (length === -1) return null
    if (length > stringBytesMax) throw new MalformedError(`a string of ${length} bytes at position ${this.at} is too long`)
    const text = this.text(length)
    // As in Kafka, invalid UTF-8 becomes U+FFFD, which takes three bytes. The decoded string must still be encodable.
    if (length > stringBytesMax / 3 && Buffer.byteLength(text) > stringBytesMax)
      throw new MalformedError(`a string of ${length} bytes has too much invalid UTF-8`)
    return text
  }

  byteString(flexible: boolean): Buffer | null {
    const length = flexible ? this.unsignedVarint() - 1 : this.int32()
    return length === -1 ? null : this.slice(length)
  }

  /** Trailing bytes make a message malformed, as missing ones do. */
  expectEnd(what: string): void {
    if (this.at !== this.end) throw new MalformedError(`${this.end - this.at} bytes after the end of ${what}`)
  }
}
