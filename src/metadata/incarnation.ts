import type { Offset, Uuid } from '../base/units.ts'
import { crc32c } from '../protocol/records/crc32c.ts'

/** The first 8 of an incarnation id's 16 bytes are its lineage: a boot id checksum and a broker epoch. The rest is random. */
const lineageBytes = 8
const bootBytes = 4

/**
 * The incarnation id of a broker that restarts within one boot of the machine, with all the data it had at `brokerEpoch`. If the previous
 * process registered but never received or stored its new epoch, the next process cannot send that epoch. Both have the same lineage, which
 * shows the controller that no data was lost between them.
 */
export function incarnationAfter(bootId: string, brokerEpoch: Offset, random: Uuid): Uuid {
  const bytes = Buffer.from(random, 'base64url')
  bytes.writeUInt32BE(crc32c(Buffer.from(bootId)), 0)
  bytes.writeUInt32BE(brokerEpoch % 2 ** 32, bootBytes)
  return bytes.toString('base64url')
}

/** Sent as the previous broker epoch by a broker whose disk is known to lack records, even flushed ones. It matches no registration. */
export const INCOMPLETE_DISK_EPOCH: Offset = -2

/** 32 bits that differ for each process. */
export function randomPartOf(incarnationId: Uuid): number {
  return Buffer.from(incarnationId, 'base64url').readUInt32BE(lineageBytes + bootBytes)
}

/** Separates the lineages of two starts from copies of the same disk state. */
export function saltedLineage(incarnationId: Uuid, salt: number): Uuid {
  const bytes = Buffer.from(incarnationId, 'base64url')
  bytes.writeInt32BE(bytes.readInt32BE(0) ^ salt, 0)
  return bytes.toString('base64url')
}

/** Whether two incarnations continue from the same disk state. Random ids do not match. */
export function isSameLineage(one: Uuid, other: Uuid): boolean {
  const lineage = (id: Uuid): Buffer => Buffer.from(id, 'base64url').subarray(0, lineageBytes)
  return lineage(one).equals(lineage(other))
}
