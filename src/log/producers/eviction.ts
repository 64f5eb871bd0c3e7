// Selects the producers that a partition forgets before they expire (decision 0078). Open transactions are never passed in.
import type { Millis, Offset, Timestamp } from '../../base/units.ts'
import type { ProducerEntry } from './producer-state.ts'

/** One eviction removes at most an eighth of a partition's producers. */
export function evictionSize(producers: number): number {
  return Math.ceil(producers / 8)
}

/** The producers that this replica has not seen since `idleBefore`. Those that wrote least go first. */
export function selectIdle(entries: readonly ProducerEntry[], idleBefore: Millis): readonly ProducerEntry[] {
  return entries
    .filter((it) => it.seenAt !== undefined && it.seenAt <= idleBefore)
    .sort((a, b) => activityOf(a) - activityOf(b) || lastOffsetOf(a) - lastOffsetOf(b))
    .slice(0, evictionSize(entries.length))
}

/**
 * The producers that wrote first, up to the first one with a timestamp after `idleBefore`. A replica that replays or copies a log sees
 * all producers at once, so only their timestamps, which clients set, can suggest which ones are idle.
 */
export function selectOldest(entries: readonly ProducerEntry[], idleBefore: Timestamp): readonly ProducerEntry[] {
  let firstRecent: Offset = Infinity
  for (const entry of entries) if (entry.lastTimestamp > idleBefore) firstRecent = Math.min(firstRecent, lastOffsetOf(entry))
  return entries
    .filter((it) => lastOffsetOf(it) < firstRecent)
    .sort((a, b) => lastOffsetOf(a) - lastOffsetOf(b))
    .slice(0, evictionSize(entries.length))
}

function lastOffsetOf({ markerOffset, batches }: ProducerEntry): Offset {
  return markerOffset ?? batches.at(-1)?.lastOffset ?? -1
}

/** 0 for a producer that wrote once. It grows with earlier epochs and records, and with the offsets that the retained batches span. */
function activityOf({ epoch, batches }: ProducerEntry): number {
  const first = batches[0]
  const last = batches.at(-1)
  if (first === undefined || last === undefined) return epoch
  return epoch + Math.abs(last.lastSequence - last.offsetDelta) + (last.lastOffset - first.lastOffset)
}
