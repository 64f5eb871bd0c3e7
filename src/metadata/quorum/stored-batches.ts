import type { Disk } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { attributesAtByte, batchHeaderBytes, batchSizeAt, controlBit, lastOffsetAt } from '../../protocol/records/batch-header.ts'
import type { OffsetAndEpoch } from '../raft/log-shape.ts'
import { metadataBatchBytesMax } from './metadata-batch.ts'
import { snapshotFileName, snapshotOnDisk } from './snapshot-file.ts'

const readBytes = 1024 * 1024

/**
 * Reads the batches of a metadata log's latest snapshot, and then its later batches, committed or not. Opening the log repairs and rewrites
 * files; this function changes nothing. @throws DiskError, or MalformedError if the files are corrupt
 */
export function readStoredBatches(disk: Disk, directory: string, onBatch: (bytes: Buffer) => void): void {
  const snapshot = latestSnapshotId(disk, directory)
  const segments = namesIn(disk, directory).filter((name) => /^\d{20}\.log$/.test(name))
  const from = snapshot?.offset ?? 0
  const first = segments.findLastIndex((name) => offsetOf(name) <= from)
  if (snapshot !== null) {
    readFile(disk, `${directory}/${snapshotFileName(snapshot)}`, 0, (bytes) => {
      // The data records of the bootstrap checkpoint count only after the first leader has copied them into the log.
      if (snapshot.offset > 0 || (bytes.readInt16BE(attributesAtByte) & controlBit) !== 0) onBatch(bytes)
    })
  }
  for (const segment of segments.slice(Math.max(first, 0))) readFile(disk, `${directory}/${segment}`, from, onBatch)
}

/** The snapshot that `readStoredBatches` starts with. It may be the bootstrap checkpoint. Throws DiskError. */
export function latestSnapshotId(disk: Disk, directory: string): OffsetAndEpoch | null {
  const name = namesIn(disk, directory).findLast((it) => /^\d{20}-\d{10}\.checkpoint$/.test(it))
  return name === undefined ? null : { offset: offsetOf(name), epoch: Number(name.slice(21, 31)) }
}

function namesIn(disk: Disk, directory: string): readonly string[] {
  return disk.exists(directory) ? disk.list(directory).toSorted() : []
}

function offsetOf(fileName: string): Offset {
  return Number(fileName.slice(0, 20))
}

/** Stops at a torn write: an incomplete batch, or zeros in place of a header. */
function readFile(disk: Disk, path: string, from: Offset, onBatch: (bytes: Buffer) => void): void {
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
      if (lastOffsetAt(chunk, 0) >= from) onBatch(chunk.subarray(0, size))
      chunk = chunk.subarray(size)
      position += size
    }
  } finally {
    file.close()
  }
}
