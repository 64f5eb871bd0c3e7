// The rules that decide whether a copy of a compacted log can continue from another log (decision 0160).
import { type Epoch, NO_EPOCH, type Offset } from '../../base/units.ts'
import { type CompactionState, compactionStateField } from '../../protocol/compaction-state.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { encodeChecked, readChecked } from '../directory/checked-file.ts'
import type { LogPorts, PartitionLogOptions } from '../options.ts'

/** Kafka ignores this file. */
export const compactionFileName = 'odradek-compaction.metadata'

export const neverCompacted: CompactionState = { id: 0, removedBelow: 0, cleanedBelow: 0, cleanedEpoch: NO_EPOCH }

let localIds = 0

/** A safe integer that is never 0. */
export function newCompactionId({ entropy }: LogPorts): number {
  return entropy === undefined ? (localIds += 1) : (entropy.uint32() >>> 12) * 2 ** 32 + entropy.uint32() + 1
}

/** The compaction state of a log that may have lost anything below `offset`. */
export function unknownCompactionState(ports: LogPorts, offset: Offset, cleanedEpoch: Epoch = NO_EPOCH): CompactionState {
  return { id: newCompactionId(ports), removedBelow: offset, cleanedBelow: offset, cleanedEpoch }
}

/** A log that ends below this offset has only a part of the records that its compaction relied on. */
export function compactionEnd({ removedBelow, cleanedBelow }: CompactionState): Offset {
  return Math.max(removedBelow, cleanedBelow)
}

/**
 * Whether a copy that has records may need a tombstone or marker that its source no longer has. It does not if it began after the source's
 * last removal, because the records that they applied to were gone by then.
 */
export function mayMissRemovals(source: CompactionState, copyId: number | undefined, copyEndOffset: Offset): boolean {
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

export function encodeCompactionState(compaction: CompactionState): Buffer {
  return encodeChecked(compactionStateField.schema, compaction)
}

/** `names` are the files of the directory. Null if the file is malformed. Throws DiskError. */
export function readCompactionState({ disk }: LogPorts, directory: string, names: ReadonlySet<string>): CompactionState | null {
  return names.has(compactionFileName)
    ? readChecked(disk, `${directory}/${compactionFileName}`, compactionStateField.schema)
    : neverCompacted
}

interface Loaded {
  /** The result of `readCompactionState`. */
  readonly stored: CompactionState | null
  readonly logStartOffset: Offset
  readonly activeBaseOffset: Offset
}

/**
 * The compaction state file always covers the cleaner checkpoint. If it does not, Kafka or an earlier release has cleaned the log, and
 * any tombstone or marker below the checkpoint may be gone.
 */
export function loadCompactionState(ports: LogPorts, { directory, cleanedOffset }: PartitionLogOptions, log: Loaded): CompactionState {
  const path = `${directory}/${compactionFileName}`
  const { stored } = log
  if (stored === null) {
    ports.log.write('warn', 'checkpoint-unreadable', `Cannot parse ${path}. Replicas that are behind will copy the log again.`)
    return unknownCompactionState(ports, log.activeBaseOffset)
  }
  const cleanedBelow = Math.min(cleanedOffset ?? 0, log.activeBaseOffset)
  return cleanedBelow > Math.max(stored.cleanedBelow, log.logStartOffset) ? unknownCompactionState(ports, cleanedBelow) : stored
}
