import { crc32 } from 'node:zlib'
import { magicAtByte } from './batch-header.ts'

/** Returns up to `length` bytes; fewer at the end of the input. */
export type ReadBytes = (position: number, length: number) => Buffer

const sizeAtByte = 8
const crcAtByte = 12
const keyAtByteByMagic = [18, 26] as const
const lengthBytes = 4
const checksumPieceBytes = 64 * 1024

/**
 * The magic of the intact message of format 0 or 1 at `position`, or null (org.apache.kafka.common.record.LegacyRecord). Layout: offset (8),
 * size (4), CRC-32 (4), magic (1), attributes (1), timestamp (8, format 1 only), key, value.
 *
 * The lengths and the checksum must match, because a zeroed or flipped magic byte in a format 2 batch is corruption.
 */
export function oldFormatAt(read: ReadBytes, position: number): 0 | 1 | null {
  const head = read(position, magicAtByte + 1)
  const magic = head[magicAtByte]
  if (magic !== 0 && magic !== 1) return null
  const end = position + crcAtByte + head.readInt32BE(sizeAtByte)
  const valueAt = afterField(read, position + keyAtByteByMagic[magic])
  if (valueAt === null || afterField(read, valueAt) !== end) return null
  let crc = 0
  for (let at = position + magicAtByte; at < end; at += checksumPieceBytes) {
    const length = Math.min(checksumPieceBytes, end - at)
    const piece = read(at, length)
    if (piece.length < length) return null
    crc = crc32(piece, crc)
  }
  return crc === head.readUInt32BE(crcAtByte) ? magic : null
}

/** A key or a value is its length (-1 for null), followed by that many bytes. */
function afterField(read: ReadBytes, position: number): number | null {
  const bytes = read(position, lengthBytes)
  return bytes.length < lengthBytes ? null : position + lengthBytes + Math.max(0, bytes.readInt32BE(0))
}

export function describeOldFormat(magic: 0 | 1): string {
  return `message format v${magic} (magic ${magic}, written before Kafka 0.11) is not supported; Odradek reads only format v2`
}
