import { type Disk, DiskError } from '../../base/ports.ts'
import type { Offset, Uuid } from '../../base/units.ts'
import { DirectoryProblem } from '../directory/directory-problem.ts'
import type { Journal, SegmentId } from './types.ts'

const markerName = /^(\d{20})\.([0-9a-f]+)-(\d+)(?:\.(\d+))?\.journaled$/

export interface ParsedMarker {
  readonly baseOffset: Offset
  readonly id: SegmentId
  /** Replay writes nothing at or above this position. Infinity unless the segment was truncated. */
  readonly limitBytes: number
}

export function parseMarkerName(name: string): ParsedMarker | null {
  const [, base, salt, number, limit] = markerName.exec(name) ?? []
  if (salt === undefined) return null
  return { baseOffset: Number(base), id: { salt, number: Number(number) }, limitBytes: Number(limit ?? Infinity) }
}

/**
 * An empty file beside a segment, `<base offset>.<salt>-<number>[.<limit>].journaled`, which lets replay write the journal's entries of
 * that id into the segment. Renaming or removing it fences those entries. That needs no fsync, because the operations of one directory
 * become durable in order. Every method throws DiskError.
 */
export class JournalMarker {
  readonly id: SegmentId
  /** The marker, its segment's directory entry and all earlier segments are durable, so the segment may have entries. */
  isDurable = false
  private readonly disk: Disk
  private readonly journal: Pick<Journal, 'release'>
  private readonly stem: string
  private path: string

  /** Creates the file. `segmentStem` is the segment's path without a suffix. */
  constructor(disk: Disk, segmentStem: string, journal: Pick<Journal, 'nextId' | 'release'>) {
    const id = journal.nextId()
    this.id = id
    this.journal = journal
    this.disk = disk
    this.stem = `${segmentStem}.${id.salt}-${id.number}`
    this.path = `${this.stem}.journaled`
    disk.open(this.path, { create: true }).close()
  }

  /** Call this before the segment is truncated. A truncated segment never grows again, so the limit only falls. */
  limitTo(bytes: number): void {
    const path = `${this.stem}.${bytes}.journaled`
    this.disk.rename(this.path, path)
    this.path = path
  }

  /** The segment's file must be fsynced or deleted. Otherwise a power failure could leave it with a hole. */
  remove(): void {
    this.disk.remove(this.path)
    this.journal.release(this.id)
  }
}

const originPrefix = 'odradek-journal-in.'

/** An empty file beside a log's markers, which names the log directory whose journal has their entries. */
export function originName(directoryId: Uuid): string {
  return originPrefix + directoryId
}

export function isOriginName(name: string): boolean {
  return name.startsWith(originPrefix)
}

/** Loading deletes the markers, so it must not follow a move that has left their journal behind. Throws DirectoryProblem. */
export function checkOrigin(directory: string, names: readonly string[], replayedIds: readonly Uuid[]): void {
  const foreign = names.find((name) => isOriginName(name) && !replayedIds.some((id) => name === originName(id)))
  if (foreign === undefined || markedLogNames(names).length === 0) return
  throw new DirectoryProblem(
    `${directory} was moved here after a crash, and its last records may be only in the journal of the log directory with directory.id=${foreign.slice(originPrefix.length)}. ` +
      `Run 'odradek storage replay-journal' with both log directories. To continue without those records, delete ${directory}/${foreign}.`,
  )
}

/** The segment files that have a marker among the file `names` of one directory. */
export function markedLogNames(names: readonly string[]): readonly string[] {
  return names.filter((name) => markerName.test(name)).map((name) => name.replace(markerName, '$1.log'))
}

/** Fsyncs files of a log that is not open, and skips deleted ones. Rejects with DiskError. */
export async function syncExisting(disk: Disk, directory: string, names: readonly string[]): Promise<void> {
  for (const name of names) await syncFile(disk, `${directory}/${name}`).catch(ignoreMissing)
}

async function syncFile(disk: Disk, path: string): Promise<void> {
  const file = disk.open(path, { create: false })
  try {
    await file.sync()
  } finally {
    file.close()
  }
}

export function ignoreMissing(error: unknown): void {
  if (!(error instanceof DiskError) || error.code !== 'ENOENT') throw error
}
