import type { File } from '../../base/ports.ts'
import type { Uuid } from '../../base/units.ts'

/** Names one segment file, and is never reused. `salt` is 16 hexadecimal digits, and identifies one log directory in one process. */
export interface SegmentId {
  readonly salt: string
  readonly number: number
}

export interface JournaledLog {
  /** Makes the log's journaled bytes durable in their segments, even if the log is closed. */
  syncSegments(): Promise<void>
}

export interface JournalLimits {
  /** Rounded down to whole blocks. Without a whole block, the journal stays off. */
  readonly capacityBytes: number
  /** A ring that fills quickly grows to 1 % of its disk, but not beyond this. */
  readonly capacityBytesMax: number
  /** A larger commit flushes its segment, which costs less than writing it twice. */
  readonly entryBytesMax: number
  readonly groupBytesMax: number
  /** The journal is allocated once this many commits have overlapped another log's, or are pending. With 0, the first allocates it. */
  readonly activationCommits: number
}

const mebibyte = 1024 * 1024

/** `configuredBytes` is `odradek.log.journal.bytes`, where -1 lets the ring grow. */
export function journalLimitsOf(configuredBytes: number): JournalLimits {
  return {
    capacityBytes: configuredBytes < 0 ? 64 * mebibyte : configuredBytes,
    capacityBytesMax: configuredBytes < 0 ? 1024 * mebibyte : configuredBytes,
    entryBytesMax: 256 * 1024,
    groupBytesMax: 4 * mebibyte,
    activationCommits: 64,
  }
}

/** The view that the committer and the logs have of their directory's journal (decision 0189). */
export interface Journal {
  /** The journal accepts entries, or soon will, so a segment's marker is worth its fsync. */
  readonly isExpected: boolean
  /** The space that is left until the next checkpoint. Zero unless the journal is active. */
  readonly freeBytes: number
  /** Whether the journal is active, and has space for an entry of this length. */
  accepts(length: number): boolean
  /** Whether the open group has space for it too. */
  fitsGroup(length: number): boolean
  /** Reports a commit that flushes its segment. */
  onFallback(isOverlapping: boolean): void
  /** Reports the number of logs that are about to need a flush of their own. */
  onBacklog(logs: number): void
  /** The id of the journal's log directory. */
  readonly directoryId: Uuid
  nextId(): SegmentId
  /** Records that a segment's marker is gone on purpose, so that a replay does not keep the journal for its entries. Nothing waits for it. */
  release(id: SegmentId): void
  /**
   * Copies a range of `file` into the open group, which is written in a microtask. Resolves with true once the copy is durable. After false,
   * the caller must flush the segment instead. Throws or rejects with DiskError.
   */
  append(log: JournaledLog, id: SegmentId, file: File, position: number, length: number): Promise<boolean> | false
}

/** Totals since the directory was opened. */
export interface JournalCounts {
  commits: number
  /** Commits that flushed their segment. */
  fallbacks: number
  /** Each group takes one fsync. */
  groups: number
}
