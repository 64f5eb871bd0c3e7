// Stores a segment's last arrival as the modification time of its log file, as Kafka does for records without a timestamp. The fraction of
// a second is a mark that says whether a retention check has confirmed the time. A write replaces the time and the mark together, and so
// does a power loss that undoes them, so a confirmation never covers other records than those that it was made for.
import type { Disk } from '../../base/ports.ts'
import type { Millis, Timestamp } from '../../base/units.ts'

export interface StoredArrival {
  readonly time: Timestamp
  readonly isConfirmed: boolean
}

const secondMs: Millis = 1_000
/** Multiples of 1/64 s, which are exact in binary and in microseconds. A write leaves one by chance about once in a million. */
const marksMs = { confirmed: 15.625, unconfirmed: 46.875 } as const
const markToleranceMs: Millis = 0.0005
/** The file's time stays before the last write, because a later one would look like a write of another program (`takeForeignWrite`). */
const earlyMs: Millis = 2 * secondMs

/** Rounds the time up to a second. Returns false if the file cannot hold a mark: its times are too coarse, or it has another owner. */
export function storeArrival(disk: Disk, path: string, { time, isConfirmed }: StoredArrival): boolean {
  const marked = Math.ceil(time / secondMs) * secondMs - earlyMs + (isConfirmed ? marksMs.confirmed : marksMs.unconfirmed)
  disk.setModifiedTime(path, marked)
  if (decode(disk.timesOf(path).modifiedAt) !== null) return true
  disk.setModifiedTime(path, time)
  return false
}

/**
 * A clean shutdown marks every file, so one without a mark is then from Kafka, an earlier release or a copy. After a crash, any clock may
 * have dated it. The verdict is stored, because the next start may be of the other kind. A file that cannot hold a mark counts as
 * confirmed, or frequent crashes would keep it for ever.
 */
export function loadArrival(disk: Disk, path: string, modifiedAt: Timestamp, isCleanStart: boolean): StoredArrival {
  const marked = decode(modifiedAt)
  if (marked !== null) return marked
  const time = Math.ceil(modifiedAt)
  const holdsMarks = storeArrival(disk, path, { time, isConfirmed: isCleanStart })
  return { time, isConfirmed: isCleanStart || !holdsMarks }
}

function decode(modifiedAt: Timestamp): StoredArrival | null {
  const second = Math.floor(modifiedAt / secondMs) * secondMs
  const has = (markMs: Millis): boolean => Math.abs(modifiedAt - second - markMs) <= markToleranceMs
  return has(marksMs.confirmed) || has(marksMs.unconfirmed) ? { time: second + earlyMs, isConfirmed: has(marksMs.confirmed) } : null
}
