// Sealing prepares a log that was copied from another cluster for local writes (decision 0086).
import type { Epoch, Offset } from '../base/units.ts'
import type { EndTransactionMarker } from '../protocol/records/control-batches.ts'
import type { PartitionLog } from './partition-log.ts'
import { resetProducerId } from './producers/reset-marker.ts'

export interface SealMarker extends EndTransactionMarker {
  /** The first offset of the transaction that the marker aborts; -1 for the reset marker. */
  readonly firstOffset: Offset
}

/**
 * The markers that a leader must append, in order, before it accepts writes: an abort for each open transaction, and then the reset marker.
 * Empty if the log is sealed. All batches below `promotionEpoch` are copies. A log without copies needs a seal only if it `hasGap`
 * to fill: the marker then shows that the gap is filled completely.
 */
export function missingSealMarkers(log: PartitionLog, promotionEpoch: Epoch, hasGap = false): readonly SealMarker[] {
  if (isSealed(log, promotionEpoch, hasGap)) return []
  const reset = { producerId: resetProducerId, producerEpoch: 0, coordinatorEpoch: promotionEpoch, committed: false, firstOffset: -1 }
  return [...abortMarkers(log), reset]
}

/** One for each open transaction. */
export function abortMarkers(log: PartitionLog): SealMarker[] {
  return log
    .describeProducers()
    .filter((it) => it.currentTxnStartOffset >= 0)
    .map(({ producerId, producerEpoch, coordinatorEpoch, currentTxnStartOffset }) => ({
      producerId,
      producerEpoch,
      coordinatorEpoch: Math.max(0, coordinatorEpoch),
      committed: false,
      firstOffset: currentTxnStartOffset,
    }))
}

function isSealed(log: PartitionLog, promotionEpoch: Epoch, hasGap: boolean): boolean {
  if (log.producerEntry(resetProducerId)?.coordinatorEpoch === promotionEpoch) return true
  const copiedUntil = log.epochs.find((it) => it.epoch >= promotionEpoch)?.startOffset ?? log.logEndOffset
  if (copiedUntil === 0 && !hasGap) return true
  // A replica that was created after retention had deleted the marker never applied it. A local producer's batch proves the seal too.
  return log.describeProducers().some((it) => (log.producerEntry(it.producerId)?.batches.at(-1)?.lastOffset ?? -1) >= copiedUntil)
}
