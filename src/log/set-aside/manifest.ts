// Describes a set-aside directory. The manifest saves a scan, and holds what the segments cannot: the whole topic name and the start offset.
import type { Disk } from '../../base/ports.ts'
import { NO_EPOCH, NO_UUID, type TopicPartition, type Uuid } from '../../base/units.ts'
import { withFile } from '../../base/with-file.ts'
import { int64, message, type Message } from '../../protocol/schema.ts'
import { type SetAsideRange, setAsideRangeFields } from '../../protocol/set-aside.ts'
import { CheckpointError, parsePartitionMetadata } from '../checkpoints.ts'
import { encodeChecked, readChecked } from '../directory/checked-file.ts'
import { partitionMetadataName } from '../options.ts'
import { segmentBases } from '../segments/leftovers.ts'
import { replayWindowBytes, runNow, scanBatches } from '../segments/scan.ts'
import { segmentName, segmentSuffix } from '../segments/segment.ts'

export const setAsideManifestName = 'odradek-set-aside.metadata'

const schema = message(
  'SetAsideManifest',
  -1,
  { versions: '0', flexible: '0+' },
  {
    ...setAsideRangeFields,
    /** When a complete replica had replaced this copy; 0 until then. */
    replacedAt: int64('0+'),
  },
)
export type SetAsideManifest = Message<typeof schema>

export function encodeSetAsideManifest(manifest: SetAsideManifest): Buffer {
  return encodeChecked(schema, manifest)
}

/** Null if the manifest is missing or corrupt. Throws DiskError. */
export function readSetAsideManifest(disk: Disk, directory: string): SetAsideManifest | null {
  return readChecked(disk, `${directory}/${setAsideManifestName}`, schema)
}

export function segmentPath(directory: string, baseOffset: number, kind: 'log' | 'index' = 'log'): string {
  return `${directory}/${segmentName(baseOffset)}${segmentSuffix[kind]}`
}

/** Describes a log that cannot be opened, without changing it. Corruption in the last segment lowers the end offset. Throws DiskError. */
export function rangeOfFiles(disk: Disk, directory: string, { topic, partition }: TopicPartition): SetAsideRange {
  const segments = segmentBases(disk.list(directory))
    .map((base) => ({ base, size: disk.sizeOf(segmentPath(directory, base)) }))
    .filter((it) => it.size > 0)
  const startOffset = segments[0]?.base ?? 0
  const last = segments.at(-1)
  const end =
    last && (scanToEnd(disk, directory, last, lastIndexedPosition(disk, directory, last.base)) ?? scanToEnd(disk, directory, last, 0))
  return {
    topic,
    topicId: topicIdIn(disk, directory),
    partition,
    startOffset,
    endOffset: end?.endOffset ?? last?.base ?? 0,
    lastEpoch: end?.lastEpoch ?? NO_EPOCH,
    sizeBytes: segments.reduce((sum, it) => sum + it.size, 0),
  }
}

type End = Pick<SetAsideRange, 'endOffset' | 'lastEpoch'>

/** Null if no batch starts at `from`. */
function scanToEnd(disk: Disk, directory: string, { base, size }: { base: number; size: number }, from: number): End | null {
  let end: End | null = null
  const scan = scanBatches({ from, until: size, checkCrc: false, windowBytes: replayWindowBytes }, (header) => {
    end = { endOffset: header.lastOffset + 1, lastEpoch: header.leaderEpoch }
    return 'continue'
  })
  withFile(disk, segmentPath(directory, base), { create: false }, (file) => runNow(scan, file))
  return end
}

function lastIndexedPosition(disk: Disk, directory: string, base: number): number {
  const path = segmentPath(directory, base, 'index')
  const position = Buffer.alloc(4)
  if (!disk.exists(path) || disk.sizeOf(path) < position.length) return 0
  withFile(disk, path, { create: false }, (file) => file.read(file.size() - position.length, position))
  return position.readUInt32BE()
}

function topicIdIn(disk: Disk, directory: string): Uuid {
  const path = `${directory}/${partitionMetadataName}`
  try {
    return disk.exists(path) ? parsePartitionMetadata(disk.readSmall(path).toString()) : NO_UUID
  } catch (error) {
    if (error instanceof CheckpointError) return NO_UUID
    throw error
  }
}
