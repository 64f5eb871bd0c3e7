import { type Epoch, NO_EPOCH, type Offset } from '../../base/units.ts'
import type { PartitionLog } from '../../log/partition-log.ts'

/** Keeps the last flush short, because the leader's high watermark may wait for a replica that is about to join the ISR. */
export const copyFlushIntervalBytes = 32 * 1024 * 1024

interface Copy {
  readonly log: Pick<PartitionLog, 'logEndOffset' | 'latestEpoch' | 'sizeBytes'>
  readonly replica: { readonly leaderEpoch: Epoch }
  readonly leaderHighWatermark: Offset | null
  /** `leaderHighWatermark` is from this epoch. */
  readonly matchedEpoch: Epoch
  readonly extension: { readonly hasOwnEpochs: boolean }
}

/**
 * Decides when a replica that a reassignment adds must flush before its next fetch. The old replicas are deleted once it is in the ISR, so
 * a power loss could otherwise destroy records that had been on disk for months.
 *
 * A replica joins the ISR when it has reached both the leader's high watermark and the start of the leader's epoch. The flushes end once
 * one has covered both, so that they do not keep the replica behind a busy leader.
 */
export class CopyFlushes {
  private completedEpoch: Epoch = NO_EPOCH
  private sizeAtFlush = 0

  /** The caller must flush if this returns true. */
  takeDue({ log, replica, leaderHighWatermark, matchedEpoch, extension }: Copy): boolean {
    if (this.completedEpoch === replica.leaderEpoch) return false
    const hasResponse = leaderHighWatermark !== null && matchedEpoch === replica.leaderEpoch
    const isCaughtUp = hasResponse && log.logEndOffset >= leaderHighWatermark
    // A mirror's log has only the epochs of its source.
    if (isCaughtUp && (log.latestEpoch === replica.leaderEpoch || !extension.hasOwnEpochs)) this.completedEpoch = replica.leaderEpoch
    // Before the leader's first response, the log may be complete already, as after a crash.
    const isDue = isCaughtUp || !hasResponse || Math.abs(log.sizeBytes - this.sizeAtFlush) >= copyFlushIntervalBytes
    if (isDue) this.sizeAtFlush = log.sizeBytes
    return isDue
  }
}
