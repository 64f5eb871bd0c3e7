import type { Offset } from '../../base/units.ts'
import type { ProducerEntry } from './producer-state.ts'

/** A partition keeps this many producers besides those with an open transaction, whatever the budget. */
const keptMin = 16

/**
 * Selects an eighth of a partition's producers for eviction (decision 0078). These stay:
 *
 *  1. Producers with an open transaction, which the fractions do not count.
 *  2. The half that wrote last, because they may still retry.
 *  3. The eighth that has been quiet for longest. They precede a flood, and `producer.id.expiration.ms` removes them.
 *  4. The quarter with the longest history among the others.
 *
 * The choice uses neither the client's identity, which followers lack, nor timestamps, which clients set.
 */
export function selectForEviction(entries: readonly ProducerEntry[]): readonly ProducerEntry[] {
  const candidates = entries.filter((entry) => entry.currentTxnFirstOffset < 0)
  const eighth = Math.min(Math.floor(candidates.length / 8), candidates.length - keptMin)
  if (eighth <= 0) return []
  return candidates
    .sort((a, b) => lastOffsetOf(a) - lastOffsetOf(b))
    .slice(eighth, 4 * eighth)
    .sort((a, b) => historyOf(a) - historyOf(b))
    .slice(0, eighth)
}

function lastOffsetOf({ markerOffset, batches }: ProducerEntry): Offset {
  return markerOffset ?? batches.at(-1)?.lastOffset ?? -1
}

/** 0 for a producer that wrote once. It grows with earlier epochs and records, and with the offsets that the retained batches span. */
function historyOf({ epoch, batches }: ProducerEntry): number {
  const first = batches[0]
  const last = batches.at(-1)
  if (first === undefined || last === undefined) return epoch
  return epoch + Math.abs(last.lastSequence - last.offsetDelta) + (last.lastOffset - first.lastOffset)
}
