import { type Int64, toInt64 } from '../../base/int64.ts'
import { MalformedError } from '../reader.ts'

/** Attributes, timestamp, offset, key, value and headers take at least one byte each. */
const recordBodyBytesMin = 6
const INT32_BITS_LAST_BYTE = 0x0f
/** The bytes that the fast path may read before the key. */
const plainBytesMin = 16
/** `next` skips the headers of a record that has more than this, so that one call takes bounded time. */
export const checkedHeadersMax = 65_536

/**
 * Iterates over the uncompressed records of a batch without creating an object for each:
 *
 *     length varint | attributes int8 | time delta varlong | offset delta varint | key: length varint, bytes | value: likewise |
 *     header count varint | headers: key length varint, key, value length varint, value | …
 *
 * Varints are zig-zag encoded. A length of -1 means null, which a header key cannot be.
 */
export class RecordCursor {
  /** Fields of the record that `next` has read. */
  timestampDelta = 0
  offsetDelta = 0
  /** -1 means null. */
  keyLength = -1
  keyAt = 0
  /** -1 means null. */
  valueLength = -1
  valueAt = 0
  headerCount = 0
  headersAt = 0

  /** The exact `timestampDelta`; set only if that is not a safe integer. */
  private wideTimestampDelta = 0n
  private readonly bytes: Buffer
  private at: number
  /** The end of the record being read; between records, the end of all bytes. */
  private end: number

  /** `at` must be the start of a record. */
  constructor(bytes: Buffer, at = 0) {
    this.bytes = bytes
    this.at = at
    this.end = bytes.length
  }

  get atEnd(): boolean {
    return this.at === this.bytes.length
  }

  get position(): number {
    return this.at
  }

  /** The exact timestamp of the current record, given the batch's base timestamp. The sum wraps around, as it does in Kafka. */
  timestamp(base: Int64): Int64 {
    const delta = this.timestampDelta
    if (!Number.isSafeInteger(delta)) return toInt64(BigInt(base) + this.wideTimestampDelta)
    if (typeof base === 'number' && Number.isSafeInteger(base + delta)) return base + delta
    return toInt64(BigInt(base) + BigInt(delta))
  }

  /** @throws MalformedError if no complete, valid record follows */
  next(): void {
    if (!this.nextFast()) this.nextGeneral()
  }

  /**
   * The fast path of `next`, for the common record with small varints and no headers. It is inlined by hand, because a leader spends most
   * of its time here. Returns false, changing nothing, for any other input. A read past the record fails the final check of its end.
   */
  private nextFast(): boolean {
    const { bytes } = this
    let at = this.at
    if (bytes.length - at < plainBytesMin) return false
    let length = byteAt(bytes, at++)
    if (length >= 0x80) length = (length & 0x7f) | (byteAt(bytes, at++) << 7)
    if (length >= 0x4000) length = (length & 0x3fff) | (byteAt(bytes, at++) << 14)
    const end = at + (length >>> 1)
    at += 1
    let time = byteAt(bytes, at++)
    if (time >= 0x80) time = (time & 0x7f) | (byteAt(bytes, at++) << 7)
    if (time >= 0x4000) time = (time & 0x3fff) | (byteAt(bytes, at++) << 14)
    let offset = byteAt(bytes, at++)
    if (offset >= 0x80) offset = (offset & 0x7f) | (byteAt(bytes, at++) << 7)
    if (offset >= 0x4000) offset = (offset & 0x3fff) | (byteAt(bytes, at++) << 14)
    let key = byteAt(bytes, at++)
    if (key >= 0x80) key = (key & 0x7f) | (byteAt(bytes, at++) << 7)
    const keyAt = at
    if (key !== 1) at += key >>> 1
    if (at >= end || end > bytes.length) return false
    let value = byteAt(bytes, at++)
    if (value >= 0x80) value = (value & 0x7f) | (byteAt(bytes, at++) << 7)
    if (value >= 0x4000) value = (value & 0x3fff) | (byteAt(bytes, at++) << 14)
    const valueAt = at
    if (value !== 1) at += value >>> 1
    // Fall back for a longer varint, an invalid negative value, or a record that ends elsewhere.
    if ((length | time | offset | value) >= 0x20_0000 || key >= 0x4000 || ((length | offset) & 1) === 1) return false
    if (((key & 1) === 1 && key !== 1) || ((value & 1) === 1 && value !== 1)) return false
    if (at !== end - 1 || byteAt(bytes, at) !== 0) return false
    this.at = this.end = end
    this.timestampDelta = (time >>> 1) ^ -(time & 1)
    this.offsetDelta = offset >>> 1
    this.keyLength = key === 1 ? -1 : key >>> 1
    this.keyAt = keyAt
    this.valueLength = value === 1 ? -1 : value >>> 1
    this.valueAt = valueAt
    this.headerCount = 0
    this.headersAt = end
    return true
  }

  private nextGeneral(): void {
    this.end = this.bytes.length
    const length = this.varint()
    if (length < recordBodyBytesMin || length > this.end - this.at) {
      throw new MalformedError(`invalid record length ${length} at position ${this.at}: ${this.end - this.at} bytes remain`)
    }
    this.end = this.at + length
    this.at += 1
    const timestampDeltaAt = this.at
    this.timestampDelta = this.varlong()
    if (!Number.isSafeInteger(this.timestampDelta)) this.wideTimestampDelta = wideVarlong(this.bytes, timestampDeltaAt, this.at)
    this.offsetDelta = this.varint()
    this.keyLength = this.skipBytes(true)
    this.keyAt = this.at - Math.max(0, this.keyLength)
    this.valueLength = this.skipBytes(true)
    this.valueAt = this.at - Math.max(0, this.valueLength)
    this.headerCount = this.varint()
    this.headersAt = this.at
    if (this.headerCount < 0 || this.headerCount > this.end - this.at) throw new MalformedError(`invalid header count ${this.headerCount}`)
    if (this.headerCount > checkedHeadersMax) this.at = this.end
    else for (let i = 0; i < this.headerCount; i += 1) this.skipHeader()
    if (this.at !== this.end) throw new MalformedError(`${this.end - this.at} bytes after the last field of a record`)
  }

  /** Public for checking the headers that `next` skipped, with a cursor that starts at `headersAt`. @throws MalformedError */
  skipHeader(): void {
    this.skipBytes(false)
    this.skipBytes(true)
  }

  /** Skips a length-prefixed field, and returns its length. */
  private skipBytes(nullable: boolean): number {
    const length = this.varint()
    if (length < (nullable ? -1 : 0) || length > this.end - this.at)
      throw new MalformedError(`invalid field length ${length} at position ${this.at}`)
    if (length > 0) this.at += length
    return length
  }

  /** Zig-zag of at most 32 bits. */
  private varint(): number {
    let byte = this.byte()
    let raw = byte & 0x7f
    for (let shift = 7; byte >= 0x80; shift += 7) {
      byte = this.byte()
      if (shift === 28 && byte > INT32_BITS_LAST_BYTE) throw new MalformedError(`the varint before position ${this.at} exceeds 32 bits`)
      raw |= (byte & 0x7f) << shift
    }
    return (raw >>> 1) ^ -(raw & 1)
  }

  /** Zig-zag, at most 64 bits. Returns the nearest double beyond the safe integers. */
  private varlong(): number {
    let low = 0
    let high = 0
    for (let shift = 0; shift < 70; shift += 7) {
      const byte = this.byte()
      if (shift < 28) low |= (byte & 0x7f) << shift
      else high += (byte & 0x7f) * 2 ** (shift - 28)
      if (byte < 0x80) {
        const half = high * 2 ** 27 + (low >>> 1)
        return (low & 1) === 0 ? half : -half - 1
      }
    }
    throw new MalformedError(`the varlong before position ${this.at} exceeds 64 bits`)
  }

  private byte(): number {
    if (this.at >= this.end) throw new MalformedError(`a record is truncated at position ${this.at}`)
    const byte = this.bytes[this.at] as number
    this.at += 1
    return byte
  }
}

/** The zig-zag varlong in the bytes [from, to). Bits above the 64th are dropped (ByteUtils.readVarlong). */
function wideVarlong(bytes: Buffer, from: number, to: number): bigint {
  let raw = 0n
  for (let at = to - 1; at >= from; at -= 1) raw = (raw << 7n) | BigInt(byteAt(bytes, at) & 0x7f)
  return (BigInt.asUintN(64, raw) >> 1n) ^ -(raw & 1n)
}

/** Past the end this returns undefined, which bitwise operators treat as 0. */
function byteAt(bytes: Buffer, at: number): number {
  return bytes[at] as number
}
