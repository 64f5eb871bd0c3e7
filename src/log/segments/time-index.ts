import { exactInt64At, type Int64, putExactInt64 } from '../../base/int64.ts'
import type { Offset } from '../../base/units.ts'
import { IndexFile } from './index-file.ts'
import type { OpenFiles } from '../open-files.ts'
import { nullIfCorrupt } from '../outcomes.ts'

export const timeIndexEntryBytes = 12

const relativeOffsetAt = 8

export interface TimeIndexEntry {
  readonly timestamp: Int64
  readonly offset: Offset
}

/**
 * The `.timeindex` file. It maps the max timestamp so far to the last offset of the batch that has it. Timestamps increase strictly, and
 * offsets never decrease (org.apache.kafka.storage.internals.log.TimeIndex).
 */
export class TimeIndex {
  readonly file: IndexFile
  private readonly baseOffset: Offset

  constructor(files: OpenFiles, path: string, baseOffset: Offset, entriesWritten: number) {
    this.file = new IndexFile(files, path, timeIndexEntryBytes, entriesWritten)
    this.baseOffset = baseOffset
  }

  /** Does nothing if the timestamp does not exceed the last entry's, or if that entry is unreadable. */
  maybeAppend(timestamp: Int64, offset: Offset): void {
    const last = nullIfCorrupt(() => this.last())
    if (last === null || timestamp <= last.timestamp || offset < last.offset) return
    this.file.append((bytes, at) => {
      putExactInt64(bytes, at, timestamp)
      bytes.writeUInt32BE(offset - this.baseOffset, at + relativeOffsetAt)
    })
  }

  /** Returns the last entry at or below `timestamp`, or (-1, base offset). No record before the entry's offset is newer than the entry. */
  lookup(timestamp: Int64): TimeIndexEntry {
    return this.at(this.file.floor(timestamp, exactInt64At))
  }

  last(): TimeIndexEntry {
    return this.at(this.file.entries - 1)
  }

  /** Drops entries at or above `offset`. */
  truncateTo(offset: Offset): void {
    this.file.truncate(this.file.floor(offset - this.baseOffset - 1, entryRelativeOffset) + 1)
  }

  private at(entry: number): TimeIndexEntry {
    if (entry < 0) return { timestamp: -1, offset: this.baseOffset }
    const { bytes, at } = this.file.entry(entry)
    return { timestamp: exactInt64At(bytes, at), offset: this.baseOffset + entryRelativeOffset(bytes, at) }
  }
}

function entryRelativeOffset(bytes: Buffer, at: number): number {
  return bytes.readUInt32BE(at + relativeOffsetAt)
}
