import { compress } from '../../protocol/compression/compression.ts'
import { xxh32 } from '../../protocol/compression/xxhash.ts'
import {
  attributesAtByte,
  batchHeaderBytes,
  type Codec,
  codecBits,
  codecMask,
  lengthAtByte,
  recordsLogOverhead,
  stampCrc,
} from '../../protocol/records/batch-header.ts'

/** Builders for compressed streams that no ordinary compressor writes. */

export const compressedCodecs = ['gzip', 'snappy', 'lz4', 'zstd'] as const

/** Concatenates buffers and hex strings. */
export function join(...parts: readonly (Buffer | string)[]): Buffer {
  return Buffer.concat(parts.map((part) => (typeof part === 'string' ? Buffer.from(part, 'hex') : part)))
}

export function repeated(part: Buffer, times: number): Buffer {
  return Buffer.alloc(part.length * times, part)
}

export function uint32LE(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32LE(value)
  return bytes
}

/** The header of `batch` followed by `payload`, with a valid length and CRC. */
export function withPayload(batch: Buffer, codec: Codec, payload: Buffer): Buffer {
  const out = join(batch.subarray(0, batchHeaderBytes), payload)
  out.writeInt32BE(out.length - recordsLogOverhead, lengthAtByte)
  out.writeInt16BE((out.readInt16BE(attributesAtByte) & ~codecMask) | codecBits(codec), attributesAtByte)
  stampCrc(out, 0, out.length)
  return out
}

/** `descriptor` is hex: the flags, the block descriptor and the optional content size. */
export function lz4Header(descriptor = '6040'): Buffer {
  return join('04224d18', descriptor, Buffer.of((xxh32(join(descriptor)) >>> 8) & 0xff))
}

export function lz4RawBlock(plain: Buffer): Buffer {
  return join(uint32LE(2 ** 31 + plain.length), plain)
}

export function lz4Block(sequences: Buffer): Buffer {
  return join(uint32LE(sequences.length), sequences)
}

export const lz4EndMark = uint32LE(0)

/** A frame header without a content size. */
export function zstdHeader(windowLog = 17): Buffer {
  return join('28b52ffd00', Buffer.of((windowLog - 10) << 3))
}

export function zstdRawBlock(plain: Buffer, isLast = true): Buffer {
  return join(uint32LE(plain.length * 8 + Number(isLast)).subarray(0, 3), plain)
}

/** A block of `count` zero bytes. */
export function zstdRleBlock(count: number, isLast = true): Buffer {
  return join(uint32LE(count * 8 + 2 + Number(isLast)).subarray(0, 3), '00')
}

/** A block that copies 3 to 34 bytes from `distance` bytes back. It has no literals, and one sequence whose three codes are given as RLE. */
export function zstdMatchBlock(distance: number, length: number, isLast = true): Buffer {
  const offsetCode = 31 - Math.clz32(distance + 3)
  const body = join('00015400', Buffer.of(offsetCode, length - 3), uint32LE(distance + 3).subarray(0, 1 + (offsetCode >> 3)))
  return join(uint32LE(body.length * 8 + 4 + Number(isLast)).subarray(0, 3), body)
}

/** One stream that decompresses to the concatenation of `parts`, each compressed separately. A buffer that repeats is compressed once. */
export function streamOfParts(codec: (typeof compressedCodecs)[number], parts: readonly Buffer[]): Buffer {
  const headerBytes = { gzip: 0, snappy: 16, lz4: lz4Header().length, zstd: 0 }[codec]
  const endBytes = codec === 'lz4' ? lz4EndMark.length : 0
  const streams = new Map([...new Set(parts)].map((part) => [part, compress(codec, part)]))
  const bodies = parts.flatMap((part) => streams.get(part) ?? []).map((stream) => stream.subarray(headerBytes, stream.length - endBytes))
  return Buffer.concat([compress(codec, Buffer.alloc(0)).subarray(0, headerBytes), ...bodies, Buffer.alloc(endBytes)])
}
