import { assert } from '../../base/assert.ts'
import type { Disk } from '../../base/ports.ts'
import type { Timestamp } from '../../base/units.ts'
import { forEachConcurrently } from '../../base/concurrency/for-each-concurrently.ts'
import { OpenFiles } from '../open-files.ts'
import { newestHeader, scanJournal } from './format.ts'
import type { FoundMarker, MarkedLogs } from './marked-logs.ts'
import type { SegmentId } from './types.ts'

const openSegmentsMax = 256
const concurrentSyncsMax = 8

/**
 * - `current`: no program has changed the segments since the journal's last entry.
 * - `late`: a set-aside journal. It only fills in missing bytes, and leaves a segment alone from the first byte that differs.
 * - `verify`: writes nothing, and counts the bytes that the segments lack.
 */
export type ReplayMode = 'current' | 'late' | 'verify'

interface MarkedSegment {
  readonly marker: FoundMarker
  /** Nothing is written from this position on. */
  limitBytes: number
  sizeBytes: number
  /** The end of the last entry that was written. */
  writtenBytes: number
  /** The file's modification time before the replay. Null once an entry has extended the file, because its records arrived later. */
  modifiedAt: Timestamp | null
}

/** Writes the entries of one journal file back to their segments, and fsyncs those. It creates and removes no file, so it can be repeated. */
export class SegmentReplay {
  /** Includes the bytes that the segments still had. */
  bytes = 0
  missingBytes = 0
  /** Why acknowledged records may be missing, or null. */
  damage: string | null = null
  /** All markers of this journal, with or without entries. */
  markers: readonly FoundMarker[] = []
  /** The numbers of the segments that have entries, but neither a marker nor a release. Another program has moved or removed them. */
  readonly unapplied = new Set<number>()
  readonly written = new Set<MarkedSegment>()
  private readonly disk: Disk
  private readonly mode: ReplayMode
  private readonly isAbandoned: () => boolean
  private readonly files: OpenFiles
  /** A number has several segments if an operator has copied a partition's directory. */
  private readonly marked = new Map<number, MarkedSegment[]>()
  private hasRemovedSegments = false

  constructor(disk: Disk, mode: ReplayMode, isAbandoned: () => boolean) {
    this.disk = disk
    this.mode = mode
    this.isAbandoned = isAbandoned
    this.files = new OpenFiles(disk, openSegmentsMax)
  }

  /** Rejects with DiskError. */
  async run(root: string, path: string, logs: MarkedLogs): Promise<this> {
    const { files } = this
    try {
      const header = newestHeader(files.use(path))
      this.markers = header === undefined ? [] : logs.markersOf(header.salt, root)
      if (this.mode === 'late' && this.markers.length === 0) return this
      for (const marker of this.markers) this.add(marker)
      this.damage = (await files.pinned(path, (file) => scanJournal(file, this.onEntry))).damage
      if (this.mode !== 'verify') await this.sync(root, logs)
      return this
    } finally {
      files.closeAll()
    }
  }

  private add(marker: FoundMarker): void {
    const exists = this.disk.exists(marker.segmentPath)
    const sizeBytes = exists ? this.disk.sizeOf(marker.segmentPath) : 0
    this.hasRemovedSegments ||= !exists
    const modifiedAt = exists ? this.disk.timesOf(marker.segmentPath).modifiedAt : null
    const limitBytes = exists ? marker.limitBytes : 0
    this.marked.getOrInsert(marker.id.number, []).push({ marker, limitBytes, sizeBytes, writtenBytes: 0, modifiedAt })
  }

  private readonly onEntry = ({ number }: SegmentId, position: number, bytes: Buffer): void => {
    if (this.isAbandoned()) return
    const segments = this.marked.get(number)
    if (bytes.length === 0) this.unapplied.delete(number)
    else if (segments !== undefined) for (const segment of segments) this.write(segment, position, bytes)
    else {
      this.unapplied.add(number)
      this.hasRemovedSegments = true
    }
  }

  /** Bytes that seem to be present are written too: after a failed fsync, the page cache can hold what the disk lacks. */
  private write(segment: MarkedSegment, position: number, entry: Buffer): void {
    const end = Math.min(position + entry.length, segment.limitBytes)
    // A gap follows a damaged group, or a truncation that reached the disk before its marker did.
    if (end <= position || position > segment.sizeBytes) return
    const bytes = entry.subarray(0, end - position)
    if (this.mode !== 'current' && !this.mayWrite(segment, position, bytes)) return
    assert(this.mode !== 'verify', 'a verification writes nothing')
    this.files.use(segment.marker.segmentPath).write(position, [bytes])
    this.bytes += bytes.length
    this.missingBytes += Math.max(0, end - segment.sizeBytes)
    if (end > segment.sizeBytes) segment.modifiedAt = null
    segment.sizeBytes = Math.max(segment.sizeBytes, end)
    segment.writtenBytes = end
    this.written.add(segment)
  }

  /** A power loss leaves zeros or a shorter file. Other bytes were written later. */
  private mayWrite(segment: MarkedSegment, position: number, bytes: Buffer): boolean {
    const found = Buffer.alloc(bytes.length)
    const isSame = this.files.use(segment.marker.segmentPath).read(position, found) === bytes.length && found.equals(bytes)
    if (!isSame && found.some((byte, at) => byte !== 0 && byte !== bytes[at])) segment.limitBytes = position
    else if (!isSame && this.mode === 'verify') this.missingBytes += bytes.length
    return this.mode === 'late' && position < segment.limitBytes
  }

  private async sync(root: string, logs: MarkedLogs): Promise<void> {
    const { disk, files } = this
    const segments = [...this.written]
    // Retention counts from this time, so the replay must not restart it.
    for (const { marker, modifiedAt } of segments)
      if (modifiedAt !== null && !this.isAbandoned()) disk.setModifiedTime(marker.segmentPath, modifiedAt)
    await this.forEach(segments, ({ marker }) => files.pinned(marker.segmentPath, (file) => file.sync()))
    // A killed process may have removed bytes in the page cache only. A power loss would undo that, without the journaled ones among them.
    const truncated = this.markers.filter((it) => it.limitBytes < Infinity).map((it) => it.directory)
    const directories = new Set([...(this.hasRemovedSegments ? logs.logsIn(root) : []), ...truncated, root])
    await this.forEach([...directories], (path) => disk.syncDirectory(path))
    for (const { marker, writtenBytes } of segments) logs.durableBytes.set(marker.segmentPath, writtenBytes)
  }

  private forEach<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
    return forEachConcurrently(items, concurrentSyncsMax, async (item) => {
      if (!this.isAbandoned()) await work(item)
    })
  }
}
