/**
 * Writes a journal's entries back to their segments, before any log is loaded (decision 0189). It creates no file, and changes neither the
 * journal nor the markers until every segment is durable, so a power loss only repeats it.
 */
import { type Disk, DiskError } from '../../base/ports.ts'
import { isDeletedName, isStrayName, parseFutureName, parsePartitionName } from '../directory-names.ts'
import { forEachConcurrently } from '../for-each-concurrently.ts'
import { OpenFiles } from '../open-files.ts'
import type { LogPorts } from '../options.ts'
import { segmentName } from '../segments/segment.ts'
import { scanJournal } from './format.ts'
import { parseMarkerName } from './markers.ts'
import { journalFileName, type SegmentId } from './types.ts'
import { needsReplay, removeJournal } from './version-guard.ts'

const openSegmentsMax = 256
const concurrentSyncsMax = 8

export interface Replayed {
  /** Includes the bytes that the segments still had. */
  readonly bytes: number
  readonly segments: number
  /** Why acknowledged records may be missing, or null. */
  readonly damage: string | null
}

interface MarkedSegment {
  readonly directory: string
  readonly path: string
  /** A truncation has removed the bytes from this position on. */
  readonly limitBytes: number
  sizeBytes: number
}

/**
 * Replays and removes the journal of a log directory, whose lock the caller holds. A damaged journal is replayed as far as possible, and
 * stays. Once `isAbandoned` is true, nothing more is written. Rejects with DiskError.
 */
export async function replayJournal(ports: LogPorts, directory: string, isAbandoned: () => boolean): Promise<Replayed> {
  const { clock, disk, log } = ports
  const hasFile = disk.exists(`${directory}/${journalFileName}`)
  if (!needsReplay(disk, directory)) {
    if (hasFile) {
      await removeJournal(disk, directory)
      log.write(
        'warn',
        'journal-discarded',
        `Deleted the journal of ${directory} without a replay, because meta.properties says version=1. A crash can leave such an unused journal. If you edited the version or added the journal, acknowledged records may be missing.`,
      )
    }
    return { bytes: 0, segments: 0, damage: null }
  }
  if (!hasFile) return { bytes: 0, segments: 0, damage: 'the file is missing' }
  const started = clock.mono()
  const replay = new Replay(disk, directory, isAbandoned)
  const damage = await replay.run()
  const counts = { bytes: replay.bytes, segments: replay.written.size }
  if (isAbandoned()) return { ...counts, damage }
  if (damage === null) await removeJournal(disk, directory)
  const { missingBytes } = replay
  const ms = Math.round(clock.mono() - started)
  log.write(
    'info',
    'journal-replayed',
    `Replayed the journal of ${directory} in ${ms} ms: wrote ${counts.bytes} bytes to ${counts.segments} segments, which grew by ${missingBytes} bytes`,
    { ...counts, missingBytes, ms },
  )
  return { ...counts, damage }
}

class Replay {
  bytes = 0
  missingBytes = 0
  readonly written = new Set<MarkedSegment>()
  private readonly disk: Disk
  private readonly root: string
  private readonly isAbandoned: () => boolean
  private readonly files: OpenFiles
  private readonly directories: string[] = []
  /** By `keyOf`. An id has several segments if an operator has copied a partition's directory. */
  private readonly marked = new Map<string, MarkedSegment[]>()
  private hasUnmarkedEntries = false

  constructor(disk: Disk, root: string, isAbandoned: () => boolean) {
    this.disk = disk
    this.root = root
    this.isAbandoned = isAbandoned
    this.files = new OpenFiles(disk, openSegmentsMax)
  }

  /** Resolves with the damage, if any. */
  async run(): Promise<string | null> {
    const { disk, files, root } = this
    for (const name of disk.list(root)) if (isLogName(name) && disk.isDirectory(`${root}/${name}`)) this.findMarkers(`${root}/${name}`)
    try {
      const { damage } = await files.pinned(`${root}/${journalFileName}`, (file) => scanJournal(file, this.onEntry))
      await this.sync()
      return damage
    } finally {
      files.closeAll()
    }
  }

  private findMarkers(directory: string): void {
    const names = listUnlessForeign(this.disk, directory)
    if (names === null) return
    this.directories.push(directory)
    for (const name of names) {
      const marker = parseMarkerName(name)
      if (marker === null) continue
      const path = `${directory}/${segmentName(marker.baseOffset)}.log`
      if (!this.disk.exists(path)) continue
      const segment = { directory, path, limitBytes: marker.limitBytes, sizeBytes: this.disk.sizeOf(path) }
      const key = keyOf(marker.id)
      this.marked.set(key, [...(this.marked.get(key) ?? []), segment])
    }
  }

  private readonly onEntry = (id: SegmentId, position: number, bytes: Buffer): void => {
    if (this.isAbandoned()) return
    const segments = this.marked.get(keyOf(id))
    if (segments === undefined) this.hasUnmarkedEntries = true
    else for (const segment of segments) this.write(segment, position, bytes)
  }

  /** Bytes that seem to be present are written too: after a failed fsync, the page cache can hold what the disk lacks. */
  private write(segment: MarkedSegment, position: number, bytes: Buffer): void {
    const end = Math.min(position + bytes.length, segment.limitBytes)
    // A gap follows a damaged group, or a truncation that reached the disk before its marker did.
    if (end <= position || position > segment.sizeBytes) return
    this.files.use(segment.path).write(position, [bytes.subarray(0, end - position)])
    this.bytes += end - position
    this.missingBytes += Math.max(0, end - segment.sizeBytes)
    segment.sizeBytes = Math.max(segment.sizeBytes, end)
    this.written.add(segment)
  }

  private async sync(): Promise<void> {
    const segments = [...this.marked.values()].flat()
    await this.forEach(segments, ({ path }) => this.files.pinned(path, (file) => file.sync()))
    // A killed process may have removed a segment in the page cache only. A power loss would bring it back without its journaled bytes.
    const directories = this.hasUnmarkedEntries ? this.directories : new Set(segments.map((it) => it.directory))
    await this.forEach([...directories, this.root], (path) => this.disk.syncDirectory(path))
  }

  private forEach<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
    return forEachConcurrently(items, concurrentSyncsMax, async (item) => {
      if (!this.isAbandoned()) await work(item)
    })
  }
}

function keyOf({ salt, number }: SegmentId): string {
  return `${salt}-${number}`
}

/** Deleted and set-aside logs are completed too, because a topic can be restored from them. */
function isLogName(name: string): boolean {
  return parsePartitionName(name) !== null || parseFutureName(name) !== null || isDeletedName(name) || isStrayName(name)
}

/** Returns null for a stray log that another user has copied here. The broker cannot have written to it. */
function listUnlessForeign(disk: Disk, directory: string): readonly string[] | null {
  try {
    return disk.list(directory)
  } catch (error) {
    if (error instanceof DiskError && error.code === 'EACCES' && isStrayName(directory)) return null
    throw error
  }
}
