import type { Disk } from '../../base/ports.ts'
import { decode, encode } from '../../protocol/codec.ts'
import { deletedReplicaFields, topicConfigsField } from '../../protocol/deleted-topics.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { array, int64, message, type Message } from '../../protocol/schema.ts'
import { CheckpointError, parsePartitionMetadata } from '../checkpoints.ts'
import { parsePartitionName, parseQuarantinedName } from '../directory-names.ts'
import { partitionMetadataName } from '../options.ts'
import { segmentBases } from '../segments/leftovers.ts'

export const manifestName = 'odradek-deleted.metadata'
const checksumBytes = 4

const schema = message(
  'DeletionManifest',
  -1,
  { versions: '0', flexible: '0+' },
  {
    ...deletedReplicaFields,
    configs: topicConfigsField,
    logStartOffset: int64('0+'),
    logEndOffset: int64('0+'),
    highWatermark: int64('0+'),
    recoveryPoint: int64('0+'),
    /** -1 if the log was never compacted. */
    cleanedOffset: int64('0+'),
    /** The ids of the new topics that may adopt this log, one for each attempt to restore it. */
    reservedFor: array('0+', 'uuid'),
    reservedUntil: int64('0+'),
  },
)

/** The state of a deleted log that its topic's metadata and the log directory's checkpoints held. */
export type DeletionManifest = Message<typeof schema>

export type DeletedMetadata = Pick<DeletionManifest, 'partitionCount' | 'replicas' | 'leaderEpoch' | 'isComplete' | 'configs'>
export const unknownMetadata: DeletedMetadata = { partitionCount: 0, replicas: [], leaderEpoch: -1, isComplete: false, configs: [] }

export function encodeManifest(manifest: DeletionManifest): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(checksumBytes), encode(schema, 0, manifest)])
  bytes.writeUInt32BE(checksumOf(bytes))
  return bytes
}

function checksumOf(file: Buffer): number {
  return crc32c(file.subarray(checksumBytes))
}

/** Null if the manifest is missing or corrupt. Throws DiskError. */
export function readManifest(disk: Disk, directory: string): DeletionManifest | null {
  if (!disk.exists(`${directory}/${manifestName}`)) return null
  const bytes = disk.readSmall(`${directory}/${manifestName}`)
  if (bytes.length < checksumBytes || bytes.readUInt32BE() !== checksumOf(bytes)) return null
  try {
    return decode(schema, 0, bytes.subarray(checksumBytes))
  } catch (error) {
    if (error instanceof MalformedError) return null
    throw error
  }
}

/** Describes a `-stray` directory of Odradek or Kafka from its files. Null if it is not the log of a topic. Throws DiskError. */
export function manifestOfStray(disk: Disk, root: string, name: string): DeletionManifest | null {
  const directory = `${root}/${name}`
  const at = parsePartitionName(name.replace(/(\.[0-9a-zA-Z]+)?-stray$/, ''))
  if (at === null || at.topic === '__cluster_metadata' || !disk.exists(`${directory}/${partitionMetadataName}`)) return null
  const files = disk.list(directory)
  try {
    return {
      ...at,
      ...unknownMetadata,
      topicId: parsePartitionMetadata(disk.readSmall(`${directory}/${partitionMetadataName}`).toString()),
      deletedAt: parseQuarantinedName(name)?.at ?? 0,
      sizeBytes: files.filter((it) => it.endsWith('.log')).reduce((sum, it) => sum + disk.sizeOf(`${directory}/${it}`), 0),
      logStartOffset: 0,
      logEndOffset: 0,
      highWatermark: 0,
      // The log may be compacted. These two values keep recovery from truncating it at an offset gap.
      recoveryPoint: segmentBases(files).at(-1) ?? 0,
      cleanedOffset: 0,
      reservedFor: [],
      reservedUntil: 0,
    }
  } catch (error) {
    if (error instanceof CheckpointError) return null
    throw error
  }
}
