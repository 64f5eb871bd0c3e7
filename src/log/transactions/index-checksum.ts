import { int64At, putInt64 } from '../../base/big-endian.ts'
import type { Offset } from '../../base/units.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'

/** The content of a `.txnchecksum` file. The fields are explained in `TransactionIndex`. */
export interface IndexChecksum {
  /** The size of the `.log` file that the index covers. */
  readonly logBytes: number
  readonly firstHeaderCrc: number
  readonly entries: number
  readonly entriesChecksum: number
  readonly completeFrom: Offset
  readonly stableOffset: Offset
}

/** A CRC-32C of the rest, an int16 version, and the six fields as int64. */
export const indexChecksumBytes = 54
const version = 0
const versionAt = 4
const fieldsAt = 6

export function encodeIndexChecksum(checksum: IndexChecksum): Buffer {
  const { logBytes, firstHeaderCrc, entries, entriesChecksum, completeFrom, stableOffset } = checksum
  const bytes = Buffer.alloc(indexChecksumBytes)
  bytes.writeInt16BE(version, versionAt)
  const fields = [logBytes, firstHeaderCrc, entries, entriesChecksum, completeFrom === Infinity ? -1 : completeFrom, stableOffset]
  for (const [i, field] of fields.entries()) putInt64(bytes, fieldsAt + 8 * i, field)
  bytes.writeUInt32BE(crc32c(bytes.subarray(versionAt)), 0)
  return bytes
}

/** Null if the bytes are corrupt or of another version, or if the index was not complete from any offset. */
export function decodeIndexChecksum(bytes: Buffer): IndexChecksum | null {
  if (bytes.readUInt32BE(0) !== crc32c(bytes.subarray(versionAt)) || bytes.readInt16BE(versionAt) !== version) return null
  const field = (i: number): number => int64At(bytes, fieldsAt + 8 * i)
  if (field(4) < 0) return null
  return {
    logBytes: field(0),
    firstHeaderCrc: field(1),
    entries: field(2),
    entriesChecksum: field(3),
    completeFrom: field(4),
    stableOffset: field(5),
  }
}
