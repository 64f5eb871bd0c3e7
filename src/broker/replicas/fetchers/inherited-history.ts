import type { Ports } from '../../../base/ports.ts'
import type { Epoch, Offset } from '../../../base/units.ts'
import { hasMissingOffsets, unknownHistory } from '../../../log/compaction/history.ts'
import type { CompactionHistory } from '../../../protocol/compaction-history.ts'
import type { HostedPartition } from '../hosted-partition.ts'

interface Fetched {
  readonly leaderEpoch: Epoch
  readonly highWatermark: Offset
  readonly history?: CompactionHistory
}

/**
 * Gives a follower's log the compaction history of the records that it is about to append (decision 0160). Returns false if the
 * follower must discard its log instead. Throws DiskError, MalformedError.
 *
 * A leader that sends its history has made that decision itself. Kafka and earlier releases send none, so any compacted offset may have held
 * a tombstone or marker, as for a mirror. Only a copy that began empty in this leader epoch continues past one.
 */
export function inheritHistory(ports: Ports, partition: HostedPartition, fetched: Fetched, records: Buffer): boolean {
  const { log } = partition
  const { leaderEpoch, highWatermark, history } = fetched
  if (history !== undefined) {
    log.inheritHistory(history)
    return true
  }
  if (log.logEndOffset >= highWatermark) return true
  const hasGaps = hasMissingOffsets(records, log.logEndOffset)
  const isEmpty = log.localLogStartOffset === log.logEndOffset
  if (partition.copiesFromStartIn !== leaderEpoch) {
    if (hasGaps && !isEmpty) return false
    log.maybeLeaveHistory()
  }
  if (isEmpty) partition.copiesFromStartIn = leaderEpoch
  if (hasGaps && log.compactionHistory.removedBelow < highWatermark) log.setCompactionHistory(unknownHistory(ports, highWatermark))
  return true
}
