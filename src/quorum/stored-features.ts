import type { Disk } from '../base/ports.ts'
import type { Offset } from '../base/units.ts'
import { KRAFT_VERSION } from '../metadata/supported-features.ts'
import { decodeRecord } from '../metadata/record-frame.ts'
import { recordTypes } from '../metadata/record-types.ts'
import { decode } from '../protocol/codec.ts'
import { kRaftVersionRecord } from '../protocol/messages/control-records.ts'
import { MalformedError } from '../protocol/reader.ts'
import { attributesAtByte, batchHeaderBytes, batchSizeAt, controlBit, lastOffsetAt } from '../protocol/records/batch-header.ts'
import { batchesIn, controlRecordsOf, controlType, eachValueOf, metadataBatchBytesMax } from './metadata-batch.ts'
import { snapshotOnDisk } from './snapshot-file.ts'

const readBytes = 1024 * 1024
/** The first bytes of a FeatureLevelRecord: frame version, record type and record version. */
const featureLevelPrefix = Buffer.of(1, recordTypes.featureLevel.apiKey, 0)

/**
 * Reads the feature levels, including `kraft.version`, from the latest snapshot and the later records of a metadata log. Opening the log
 * repairs and rewrites files; this function changes nothing. @throws DiskError, or MalformedError if the files are corrupt
 */
export function readStoredFeatures(disk: Disk, directory: string): ReadonlyMap<string, number> {
  const levels = new Map<string, number>()
  const names = disk.exists(directory) ? disk.list(directory).toSorted() : []
  const snapshot = names.findLast((name) => /^\d{20}-\d{10}\.checkpoint$/.test(name))
  const segments = names.filter((name) => /^\d{20}\.log$/.test(name))
  const from = snapshot === undefined ? 0 : offsetOf(snapshot)
  const first = segments.findLastIndex((name) => offsetOf(name) <= from)
  if (snapshot !== undefined) readFile(disk, `${directory}/${snapshot}`, 0, levels)
  for (const segment of segments.slice(Math.max(first, 0))) readFile(disk, `${directory}/${segment}`, from, levels)
  return levels
}

function offsetOf(fileName: string): Offset {
  return Number(fileName.slice(0, 20))
}

/** Stops at a torn write: an incomplete batch, or zeros in place of a header. */
function readFile(disk: Disk, path: string, from: Offset, levels: Map<string, number>): void {
  const file = snapshotOnDisk(disk, path)
  try {
    let chunk: Buffer = Buffer.alloc(0)
    const fill = (position: number, bytes: number): void => {
      if (chunk.length < bytes) chunk = file.slice(position, Math.min(file.size, position + Math.max(bytes, readBytes)))
    }
    for (let position = 0; file.size - position >= batchHeaderBytes;) {
      fill(position, batchHeaderBytes)
      if (chunk.subarray(0, batchHeaderBytes).every((byte) => byte === 0)) return
      const size = batchSizeAt(chunk, 0)
      if (size === null || size > 2 * metadataBatchBytesMax)
        throw new MalformedError(`${path} has an invalid batch at position ${position}`)
      if (size > file.size - position) return
      fill(position, size)
      if (lastOffsetAt(chunk, 0) >= from) readBatch(chunk.subarray(0, size), levels)
      chunk = chunk.subarray(size)
      position += size
    }
  } finally {
    file.close()
  }
}

/** Every start reads the log this way, so batches that cannot hold a level are not parsed. */
function readBatch(bytes: Buffer, levels: Map<string, number>): void {
  if ((bytes.readInt16BE(attributesAtByte) & controlBit) === 0 && !bytes.includes(featureLevelPrefix, batchHeaderBytes)) return
  for (const batch of batchesIn(bytes)) {
    for (const { type, value } of controlRecordsOf(batch)) {
      if (type === controlType.kraftVersion) levels.set(KRAFT_VERSION, decode(kRaftVersionRecord, 0, value).kRaftVersion)
    }
    for (const [name, level] of featureLevelsIn(eachValueOf(batch))) levels.set(name, level)
  }
}

/** The levels that these metadata records set. Other records are not decoded, because a newer release may have written them. */
export function featureLevelsIn(values: Iterable<Buffer>): ReadonlyMap<string, number> {
  const levels = new Map<string, number>()
  for (const value of values) {
    if (!value.subarray(0, featureLevelPrefix.length).equals(featureLevelPrefix)) continue
    const { type, message } = decodeRecord(value)
    if (type === 'featureLevel') levels.set(message.name, message.featureLevel)
  }
  return levels
}
