// Converts between stored state batches and the finished ranges that mirrors and backups copy.
import type { FinishedRange } from '../../../protocol/finished-ranges.ts'
import { RecordState } from '../partition/types.ts'
import type { StateBatch } from './share-state.ts'

const accepted = { deliveryState: RecordState.ACKNOWLEDGED, deliveryCount: 1 }
/** A leader stores complete records far past the start offset like this, so its batches merge with the copied ones. */
const archived = { deliveryState: RecordState.ARCHIVED, deliveryCount: 2 ** 15 - 1 }

/** The batches must be sorted and disjoint. A record that waits for its dead letter is not finished. */
export function finishedRangesIn(batches: readonly StateBatch[]): FinishedRange[] {
  const ranges: FinishedRange[] = []
  for (const { firstOffset, lastOffset, deliveryState } of batches) {
    const isAccepted = deliveryState === RecordState.ACKNOWLEDGED
    if (!isAccepted && deliveryState !== RecordState.ARCHIVED) continue
    const previous = ranges.at(-1)
    if (previous?.lastOffset === firstOffset - 1 && previous.isAccepted === isAccepted)
      ranges[ranges.length - 1] = { ...previous, lastOffset }
    else ranges.push({ firstOffset, lastOffset, isAccepted })
  }
  return ranges
}

export function finishedBatchOf({ firstOffset, lastOffset, isAccepted }: FinishedRange): StateBatch {
  return { firstOffset, lastOffset, ...(isAccepted ? accepted : archived) }
}
