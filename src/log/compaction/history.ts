// The rules that decide whether a copy of a compacted log can continue from another log (decision 0160).
import { type Epoch, NO_EPOCH, type Offset } from '../../base/units.ts'
import { type CompactionHistory, compactionHistoryField } from '../../protocol/compaction-history.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { encodeChecked, readChecked } from '../directory/checked-file.ts'
import type { LogPorts, PartitionLogOptions } from '../options.ts'

/** Kafka and earlier releases ignore this file. */
export const historyFileName = 'odradek-compaction.metadata'

export const neverCompacted: CompactionHistory = { id: 0, removedBelow: 0, cleanedBelow: 0, cleanedEpoch: NO_EPOCH }

let localIds = 0

/** A safe integer that is never 0. */
export function newHistoryId({ entropy }: LogPorts): number {
  return entropy === undefined ? (localIds += 1) : (entropy.uint32() >>> 12) * 2 ** 32 + entropy.uint32() + 1
}

/** The history of a log that may have lost anything below `offset`. */
export function unknownHistory(ports: LogPorts, offset: Offset, cleanedEpoch: Epoch = NO_EPOCH): CompactionHistory {
  return { id: newHistoryId(ports), removedBelow: offset, cleanedBelow: offset, cleanedEpoch }
}

/** A log that ends below this offset has only a part of the records that its compaction relied on. */
export function historyEnd({ removedBelow, cleanedBelow }: CompactionHistory): Offset {
  return Math.max(removedBelow, cleanedBelow)
}

/**
 * Whether a copy that has records may need a tombstone or marker that its source no longer has. It does not if it began after the source's
 * last removal, because the records that they applied to were gone by then.
 */
export function mayMissRemovals(source: CompactionHistory, copyId: number | undefined, copyEndOffset: Offset): boolean {
  return copyEndOffset < source.removedBelow && copyId !== source.id
}

/** Whether the batches that were fetched at `fetchOffset` skip an offset, as they do after compaction. @throws MalformedError */
export function hasMissingOffsets(records: Buffer, fetchOffset: Offset): boolean {
  let next = fetchOffset
  for (const { header } of batchHeaders(records)) {
    if (header.baseOffset > next || header.recordCount <= header.lastOffsetDelta) return true
    next = header.lastOffset + 1
  }
  return false
}

export function encodeHistory(history: CompactionHistory): Buffer {
  return encodeChecked(compactionHistoryField.schema, history)
}

interface Loaded {
  readonly hasFile: boolean
  readonly logStartOffset: Offset
  readonly activeBaseOffset: Offset
}

/**
 * Reads the history file, which always covers the cleaner checkpoint. If it does not, Kafka or an earlier release has cleaned the log, and
 * any tombstone or marker below the checkpoint may be gone. Throws DiskError.
 */
export function loadHistory(ports: LogPorts, { directory, cleanedOffset }: PartitionLogOptions, log: Loaded): CompactionHistory {
  const path = `${directory}/${historyFileName}`
  const stored = log.hasFile ? readChecked(ports.disk, path, compactionHistoryField.schema) : neverCompacted
  if (stored === null) {
    ports.log.write('warn', 'checkpoint-unreadable', `Cannot parse ${path}. Replicas that are behind will copy the log again.`)
    return unknownHistory(ports, log.activeBaseOffset)
  }
  const cleanedBelow = Math.min(cleanedOffset ?? 0, log.activeBaseOffset)
  return cleanedBelow > Math.max(stored.cleanedBelow, log.logStartOffset) ? unknownHistory(ports, cleanedBelow) : stored
}
