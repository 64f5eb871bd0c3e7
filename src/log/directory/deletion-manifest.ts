import type { Disk } from '../../base/ports.ts'
import { deletedReplicaFields, topicConfigsField } from '../../protocol/deleted-topics.ts'
import { array, int64, message, type Message } from '../../protocol/schema.ts'
import { CheckpointError, parsePartitionMetadata } from '../checkpoints.ts'
import { parseDeletedName, parseStrayName } from '../directory-names.ts'
import { partitionMetadataName } from '../options.ts'
import { segmentBases } from '../segments/leftovers.ts'
import { encodeChecked, readChecked } from './checked-file.ts'

export const manifestName = 'odradek-deleted.metadata'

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
  return encodeChecked(schema, manifest)
}

/** Null if the manifest is missing or corrupt. Throws DiskError. */
export function readManifest(disk: Disk, directory: string): DeletionManifest | null {
  return readChecked(disk, `${directory}/${manifestName}`, schema)
}

/** Whether the directory has a manifest that a restore has reserved. Throws DiskError. */
export function isReserved(disk: Disk, directory: string): boolean {
  return (disk.descriptors.waitingIfShort(() => readManifest(disk, directory))?.reservedFor.length ?? 0) > 0
}

/** Describes a `-stray` or `-delete` directory from its files. Null if it is not the log of a topic. Throws DiskError. */
export function manifestFromFiles(disk: Disk, root: string, name: string): DeletionManifest | null {
  const directory = `${root}/${name}`
  const named = parseStrayName(name) ?? parseDeletedName(name)
  if (named === null || !disk.exists(`${directory}/${partitionMetadataName}`)) return null
  const files = disk.list(directory)
  try {
    return {
      ...named.at,
      ...unknownMetadata,
      topicId: parsePartitionMetadata(disk.readSmall(`${directory}/${partitionMetadataName}`).toString()),
      deletedAt: named.time,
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
