// The id of a restored topic shows its origin, so the metadata needs no record that Kafka would not know. It has four
// 32-bit words: a random one, the checksums of the deleted topic's name and id, and the checksum of those three.
import type { Uuid } from '../base/units.ts'
import { crc32c } from './records/crc32c.ts'

const idBytes = 16
const namePosition = 4
const deletedIdPosition = 8
const checksumPosition = 12

/** `random` is a new random id. */
export function restoredTopicId(random: Uuid, deleted: { readonly name: string; readonly id: Uuid }): Uuid {
  const bytes = Buffer.from(random, 'base64url')
  bytes.writeUInt32BE(checksumOf(deleted.name), namePosition)
  bytes.writeUInt32BE(checksumOf(deleted.id), deletedIdPosition)
  bytes.writeUInt32BE(checksumOf(bytes.subarray(0, checksumPosition)), checksumPosition)
  return bytes.toString('base64url')
}

export function isRestoredTopicId(id: Uuid): boolean {
  const bytes = Buffer.from(id, 'base64url')
  return bytes.length === idBytes && bytes.readUInt32BE(checksumPosition) === checksumOf(bytes.subarray(0, checksumPosition))
}

/** Without `deletedId`, any deleted topic of the name matches. Checksums can be forged, so this must not decide about access. */
export function isRestoredFrom(id: Uuid, deletedName: string, deletedId?: Uuid): boolean {
  if (!isRestoredTopicId(id)) return false
  const bytes = Buffer.from(id, 'base64url')
  const hasId = deletedId === undefined || bytes.readUInt32BE(deletedIdPosition) === checksumOf(deletedId)
  return hasId && bytes.readUInt32BE(namePosition) === checksumOf(deletedName)
}

function checksumOf(data: string | Buffer): number {
  return crc32c(Buffer.from(data))
}
