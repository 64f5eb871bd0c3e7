// The batches that a truncation would remove, and how they are stored in another directory.
import { type Disk, DiskError, type File } from '../../base/ports.ts'
import { tryLink } from '../try-link.ts'
import type { Offset } from '../../base/units.ts'
import { baseOffsetAt, batchHeaderBytes } from '../../protocol/records/batch-header.ts'
import type { LocalLog } from '../local-log.ts'
import { positionOf } from '../segments/lookup.ts'
import { segmentPath } from './manifest.ts'

const copyChunkBytes = 1024 * 1024

interface SegmentPart {
  readonly path: string
  /** The offset of the part's first batch, or a lower one. */
  readonly baseOffset: Offset
  readonly position: number
  readonly bytes: number
  /** The truncation deletes this file without changing it, so a hard link preserves it. */
  readonly isWhole: boolean
}

export interface LogSuffix {
  readonly parts: readonly SegmentPart[]
  /** False once the log has changed, so that the parts may be outdated. */
  isCurrent(): boolean
}

/** The batches that hold or follow `offset`. Throws DiskError, CorruptLogError. */
export function suffixOf(log: LocalLog, offset: Offset): LogSuffix {
  const { generation, logEndOffset } = log
  const parts = log.segments.flatMap((segment, index): SegmentPart[] => {
    const { logPath: path, baseOffset, size } = segment
    if (size === 0 || log.segmentEnd(index) <= offset) return []
    if (baseOffset >= offset) return [{ path, baseOffset, position: 0, bytes: size, isWhole: log.ports.disk.sizeOf(path) === size }]
    const position = positionOf(segment, offset)
    if (position === size) return []
    const isCorrupt = log.corruptRanges.atOrAfter(offset)?.error.validUntil === offset
    if (isCorrupt) return [{ path, baseOffset: offset, position, bytes: size - position, isWhole: false }]
    const header = Buffer.alloc(batchHeaderBytes)
    segment.file().read(position, header)
    return [{ path, baseOffset: baseOffsetAt(header, 0), position, bytes: size - position, isWhole: false }]
  })
  return { parts, isCurrent: () => log.generation === generation && log.logEndOffset === logEndOffset }
}

/**
 * Stores the parts as flushed segments in `directory`. It links whole segments, and copies the rest in the thread pool. It stops early once
 * `isWanted` is false. Rejects with DiskError.
 */
export async function storeSuffix(disk: Disk, { parts }: LogSuffix, directory: string, isWanted: () => boolean): Promise<void> {
  for (const part of parts) {
    if (!isWanted()) return
    const path = segmentPath(directory, part.baseOffset)
    const isLinked = part.isWhole && tryLink(disk, part.path, path)
    // A copy must not fill the disk.
    if (!isLinked && disk.space(directory).free < 2 * part.bytes) throw new DiskError('ENOSPC', path, 'copy to')
    const target = disk.open(path, { create: !isLinked })
    try {
      if (!isLinked) await copy(disk, part, target, isWanted)
      await target.sync()
    } finally {
      target.close()
    }
  }
}

async function copy(disk: Disk, { path, position, bytes }: SegmentPart, target: File, isWanted: () => boolean): Promise<void> {
  const source = disk.open(path, { create: false })
  try {
    const buffer = Buffer.allocUnsafe(Math.min(bytes, copyChunkBytes))
    for (let copied = 0; copied < bytes; copied += buffer.length) {
      const chunk = buffer.subarray(0, Math.min(buffer.length, bytes - copied))
      const read = await source.readAsync(position + copied, chunk)
      if (!isWanted()) return
      if (read < chunk.length) throw new DiskError('EIO', path, 'read to the end of')
      await target.writeAsync(copied, [chunk])
    }
  } finally {
    source.close()
  }
}
