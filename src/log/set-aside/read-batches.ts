// Reads the segments of a set-aside log without opening or changing the log, which may be corrupt or start inside a transaction.
import type { Disk, File } from '../../base/ports.ts'
import { type BatchHeader, batchCrcIsValid, batchHeaderBytes, MAGIC, magicAtByte } from '../../protocol/records/batch-header.ts'
import type { SetAsideCursor, SetAsideRead } from '../../protocol/set-aside.ts'
import { headerOrProblem } from '../segments/batch.ts'
import { segmentBases } from '../segments/leftovers.ts'
import { segmentPath } from './manifest.ts'

/** The bytes that one read covers. A larger batch is read alone. */
const windowBytes = 1024 * 1024

export interface SetAsidePage extends SetAsideCursor {
  /** Whole batches with valid checksums. */
  readonly batches: Buffer
  readonly corruptBytes: number
  readonly isEnd: boolean
}

/** After corruption, reading continues at the next position that has a valid batch. Rejects with DiskError. */
export async function readBatches(disk: Disk, { path, onlyMarkers, ...cursor }: SetAsideRead): Promise<SetAsidePage> {
  const segment = segmentBases(disk.list(path)).find((it) => it >= cursor.segment)
  if (segment === undefined) return { segment: cursor.segment, position: 0, batches: Buffer.alloc(0), corruptBytes: 0, isEnd: true }
  const file = disk.open(segmentPath(path, segment), { create: false })
  try {
    const size = file.size()
    const start = segment === cursor.segment ? Math.min(Math.max(0, cursor.position), size) : 0
    const window = await readWindow(file, start, size - start)
    const batches: Buffer[] = []
    let corruptBytes = 0
    let at = 0
    while (at < window.length) {
      const header = headerAt(window, at, size - start)
      const isCutOff = at + (header?.sizeBytes ?? batchHeaderBytes) > window.length
      if (isCutOff && at > 0 && start + window.length < size) break
      if (header !== null && !isCutOff && batchCrcIsValid(window, at, header.sizeBytes)) {
        if (header.isControl || !onlyMarkers) batches.push(window.subarray(at, at + header.sizeBytes))
        at += header.sizeBytes
      } else {
        corruptBytes += 1
        at += 1
      }
    }
    const next = window.length > 0 && start + at < size ? { segment, position: start + at } : { segment: segment + 1, position: 0 }
    return { ...next, batches: Buffer.concat(batches), corruptBytes, isEnd: false }
  } finally {
    file.close()
  }
}

/** The window includes the whole first batch. */
async function readWindow(file: File, start: number, bytesLeft: number): Promise<Buffer> {
  const read = async (bytes: number): Promise<Buffer> => {
    const buffer = Buffer.allocUnsafe(bytes)
    return buffer.subarray(0, await file.readAsync(start, buffer))
  }
  const window = await read(Math.min(windowBytes, bytesLeft))
  const firstBytes = headerAt(window, 0, bytesLeft)?.sizeBytes ?? 0
  return firstBytes > window.length ? await read(firstBytes) : window
}

/** Null unless a plausible batch starts at `at` and ends within the file, which ends at `fileEnd` in the window's coordinates. */
function headerAt(window: Buffer, at: number, fileEnd: number): BatchHeader | null {
  // The magic byte rules out most positions cheaply.
  if (at + batchHeaderBytes > window.length || window[at + magicAtByte] !== MAGIC) return null
  const header = headerOrProblem(window, at)
  return typeof header === 'string' || at + header.sizeBytes > fileEnd ? null : header
}
