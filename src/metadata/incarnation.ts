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

/** Whether two incarnations continue from the same disk state. Random ids do not match. */
export function isSameLineage(one: Uuid, other: Uuid): boolean {
  const lineage = (id: Uuid): Buffer => Buffer.from(id, 'base64url').subarray(0, lineageBytes)
  return lineage(one).equals(lineage(other))
}
