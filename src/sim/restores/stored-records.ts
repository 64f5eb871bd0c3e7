// Reads the records in a disk image without the product's recovery code, which is under test.
import type { Offset, Uuid } from '../../base/units.ts'
import { CheckpointError, parsePartitionMetadata } from '../../log/checkpoints.ts'
import { metadataTopic } from '../../metadata/quorum/metadata-log.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { batchCrcIsValid, batchHeaders } from '../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import type { DirectoryImage } from '../disk-image.ts'

export interface StoredLog {
  /** Names the medium and the directory. */
  readonly location: string
  /** Null if the log has no readable `partition.metadata`. */
  readonly topicId: Uuid | null
  readonly values: readonly string[]
}

/** All logs below a directory, in use or not, except those that are being deleted. */
export function logsIn(image: DirectoryImage, location: string): StoredLog[] {
  const below = [...image].flatMap(([name, entry]) =>
    Buffer.isBuffer(entry) || name.startsWith(metadataTopic) || name.endsWith('-delete') ? [] : logsIn(entry, `${location}/${name}`),
  )
  const values = Array.from(batchesIn(image), (it) => decodeRecords(it, 0).map(({ value }) => String(value))).flat()
  return values.length === 0 ? below : [{ location, topicId: topicIdOf(image), values }, ...below]
}

/** A log ends at its first missing offset: a power loss can leave whole batches behind a torn one, and no log can contain those. */
export function* batchesIn(log: DirectoryImage): Generator<Buffer> {
  let next: Offset | null = null
  for (const [name, bytes] of log) {
    if (!name.endsWith('.log') || !Buffer.isBuffer(bytes)) continue
    next ??= Number.parseInt(name, 10)
    for (const { at, header } of intactBatches(bytes)) {
      // No checksum covers the base offset, so a batch can be valid although its first bytes were in a lost sector.
      if (header.baseOffset !== next) return
      next = header.lastOffset + 1
      yield bytes.subarray(at, at + header.sizeBytes)
    }
  }
}

export function* intactBatches(segment: Buffer) {
  try {
    for (const batch of batchHeaders(segment)) {
      if (!batchCrcIsValid(segment, batch.at, batch.header.sizeBytes)) return
      yield batch
    }
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error
  }
}

function topicIdOf(log: DirectoryImage): Uuid | null {
  const file = log.get('partition.metadata')
  try {
    return Buffer.isBuffer(file) ? parsePartitionMetadata(file.toString()) : null
  } catch (error) {
    if (!(error instanceof CheckpointError)) throw error
    return null
  }
}
