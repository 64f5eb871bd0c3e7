// The local record of the part of a log that exists only in remote storage. Logs load before their topic's configuration is known, so this
// file alone keeps the log start offset below the first segment (KAFKA-15351).
import type { Disk } from '../base/ports.ts'
import type { Offset } from '../base/units.ts'
import { crc32c } from '../protocol/records/crc32c.ts'
import { formatEpochs, parseEpochs } from './checkpoints.ts'
import type { EpochStart } from './leader-epoch-cache.ts'

export const prefixFileName = 'remote-prefix-checkpoint'
/**
 * An empty file that reveals the loss of the prefix file. The log would otherwise start at its first segment, and its leader would delete
 * the remote records. The marker is created after the prefix file and removed before it, so a crash never leaves it alone.
 */
export const prefixMarkerName = 'remote-records.marker'

/** The state that a replica needs of the records before its first segment. */
export interface LogPrefix {
  readonly logStartOffset: Offset
  /** The base offset of the first local segment. */
  readonly endOffset: Offset
  /** The leader epochs that start below `endOffset`. */
  readonly epochs: readonly EpochStart[]
  /** The producer state just before `endOffset`, as in a `.snapshot` file. */
  readonly producerSnapshot: Buffer
}

const version = 0
const versionAt = 4
const logStartAt = 6
const endAt = 14
const epochsLengthAt = 22
const epochsAt = 26

/** The file starts with the CRC-32C of its other bytes. */
export function encodePrefix(prefix: LogPrefix): Buffer {
  const epochs = Buffer.from(formatEpochs(prefix.epochs))
  const bytes = Buffer.concat([Buffer.alloc(epochsAt), epochs, prefix.producerSnapshot])
  bytes.writeInt16BE(version, versionAt)
  bytes.writeBigInt64BE(BigInt(prefix.logStartOffset), logStartAt)
  bytes.writeBigInt64BE(BigInt(prefix.endOffset), endAt)
  bytes.writeInt32BE(epochs.length, epochsLengthAt)
  bytes.writeUInt32BE(crc32c(bytes.subarray(versionAt)), 0)
  return bytes
}

/** Null if the file is corrupt or has an unknown version. */
export function decodePrefix(bytes: Buffer): LogPrefix | null {
  if (bytes.length < epochsAt || bytes.readUInt32BE(0) !== crc32c(bytes.subarray(versionAt))) return null
  if (bytes.readInt16BE(versionAt) !== version) return null
  const producersAt = epochsAt + bytes.readInt32BE(epochsLengthAt)
  return {
    logStartOffset: Number(bytes.readBigInt64BE(logStartAt)),
    endOffset: Number(bytes.readBigInt64BE(endAt)),
    epochs: parseEpochs(bytes.toString('utf8', epochsAt, producersAt)),
    producerSnapshot: bytes.subarray(producersAt),
  }
}

/** Throws DiskError. */
export function createPrefixMarker(disk: Disk, directory: string): void {
  const path = `${directory}/${prefixMarkerName}`
  if (!disk.exists(path)) disk.open(path, { create: true }).close()
}

/** Throws DiskError. */
export function removePrefixFiles(disk: Disk, directory: string): void {
  for (const name of [prefixMarkerName, prefixFileName]) disk.remove(`${directory}/${name}`)
}
