// The format of the manifests in kept and set-aside logs: a CRC-32C, and version 0 of a message.
import type { Disk } from '../../base/ports.ts'
import { decode, encode } from '../../protocol/codec.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'

const checksumBytes = 4

export function encodeChecked<S extends Schema>(schema: S, value: Draft<S>): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(checksumBytes), encode(schema, 0, value)])
  bytes.writeUInt32BE(checksumOf(bytes))
  return bytes
}

/** Null if the file is missing or corrupt. Throws DiskError. */
export function readChecked<S extends Schema>(disk: Disk, path: string, schema: S): Message<S> | null {
  if (!disk.exists(path)) return null
  const bytes = disk.readSmall(path)
  if (bytes.length < checksumBytes || bytes.readUInt32BE() !== checksumOf(bytes)) return null
  try {
    return decode(schema, 0, bytes.subarray(checksumBytes))
  } catch (error) {
    if (error instanceof MalformedError) return null
    throw error
  }
}

function checksumOf(file: Buffer): number {
  return crc32c(file.subarray(checksumBytes))
}
