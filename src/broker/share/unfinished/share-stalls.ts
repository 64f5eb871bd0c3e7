import type { Clock } from '../../../base/ports.ts'
import type { Millis, Offset } from '../../../base/units.ts'
import { isWritable } from '../../../metadata/mirrors.ts'
import type { StallReason } from '../../../protocol/share-status-fields.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import type { SharePartitionManager } from '../share-partition-manager.ts'
import { mirrorStateOf } from '../../replicas/features/replica-features.ts'

export interface Stall {
  readonly reason: StallReason
  /** Of the open transaction. */
  readonly producerId?: number
}

/** Finds the reasons why a share-partition delivers no new records. It reads only memory, so it works while the coordinator is down. */
export class ShareStalls {
  private readonly clock: Clock
  private readonly shares: Pick<SharePartitionManager, 'settingsOf' | 'loaded'>
  /** Clients set the timestamps of records, so a transaction's age comes from this broker's clock. */
  private readonly oldestTransactions = new WeakMap<HostedPartition, { readonly firstOffset: Offset; readonly since: Millis }>()

  constructor(clock: Clock, shares: ShareStalls['shares']) {
    this.clock = clock
    this.shares = shares
  }

  /** Notes when the oldest open transaction was first seen, because the log knows only the time of its latest batch. */
  observe(hosted: HostedPartition): void {
    const open = hosted.log.oldestTransaction()
    if (open === undefined) this.oldestTransactions.delete(hosted)
    else if (this.oldestTransactions.get(hosted)?.firstOffset !== open.currentTxnFirstOffset)
      this.oldestTransactions.set(hosted, { firstOffset: open.currentTxnFirstOffset, since: open.seenAt ?? this.clock.mono() })
  }

  /** Transactions and exhausted locks are normal for a moment, so they count only after `durationMinMs`. */
  of(groupId: string, hosted: HostedPartition, durationMinMs: Millis): Stall[] {
    const before = this.clock.mono() - durationMinMs
    const stalls: Stall[] = []
    const loaded = this.shares.loaded(groupId, hosted)
    if (loaded?.writeFailure) stalls.push({ reason: 'state-writes' })
    const { isPaused, readCommitted } = this.shares.settingsOf(groupId)
    if (isPaused) return stalls
    const limit = loaded?.reachedLimit
    if (limit && (limit !== 'record-locks' || loaded.lastDeliveryAt <= before)) stalls.push({ reason: limit })
    this.observe(hosted)
    const open = hosted.log.oldestTransaction()
    const isOld = (this.oldestTransactions.get(hosted)?.since ?? Infinity) <= before
    // A mirror's transactions stay open while it is paused.
    if (open !== undefined && isOld && isWritable(mirrorStateOf(hosted)) && readCommitted)
      stalls.push({ reason: 'open-transaction', producerId: open.producerId })
    return stalls
  }
}
