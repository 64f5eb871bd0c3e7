import type { Ports } from '../../../base/ports.ts'
import type { Epoch, Offset } from '../../../base/units.ts'
import { hasMissingOffsets, unknownCompactionState } from '../../../log/compaction/compaction-state.ts'
import type { CompactionState } from '../../../protocol/compaction-state.ts'
import type { HostedPartition } from '../hosted-partition.ts'

interface Fetched {
  readonly leaderEpoch: Epoch
  readonly highWatermark: Offset
  readonly compaction?: CompactionState
}

/**
 * Gives a follower's log the compaction state of the records that it is about to append (decision 0160). Returns false if the
 * follower must discard its log instead. Throws DiskError, MalformedError.
 *
 * A leader that sends its compaction state has made that decision itself. Kafka sends none, so any compacted offset may have held
 * a tombstone or marker, as for a mirror. Only a copy that began empty in this leader epoch continues past one.
 */
export function inheritCompactionState(ports: Ports, partition: HostedPartition, fetched: Fetched, records: Buffer): boolean {
  const { log } = partition
  const { leaderEpoch, highWatermark, compaction } = fetched
  if (compaction !== undefined) {
    log.inheritCompactionState(compaction)
    return true
  }
  if (log.logEndOffset >= highWatermark) return true
  const hasGaps = hasMissingOffsets(records, log.logEndOffset)
  const isEmpty = log.localLogStartOffset === log.logEndOffset
  if (partition.copiesFromStartIn !== leaderEpoch) {
    if (hasGaps && !isEmpty) return false
    log.maybeLeaveCompactionState()
  }
  if (isEmpty) partition.copiesFromStartIn = leaderEpoch
  if (hasGaps && log.compactionState.removedBelow < highWatermark) log.setCompactionState(unknownCompactionState(ports, highWatermark))
  return true
}
