import { NO_EPOCH, type Offset } from '../../../base/units.ts'
import { stamped } from '../../../log/remote/claims.ts'
import type { Stamp } from '../../../log/remote/lineage.ts'
import type { TieredReplica } from '../context.ts'

/**
 * Stamps one replica's uploads with a claim that began after their records were written. A snapshot that has the claim therefore has
 * the records too. A backlog of segments shares one claim.
 */
export class UploadIds {
  private readonly tiered: TieredReplica
  private stamp: Stamp | null = null
  private claimed = { leaderEpoch: NO_EPOCH, endOffset: 0 }

  constructor(tiered: TieredReplica) {
    this.tiered = tiered
  }

  covers(endOffset: Offset): boolean {
    return this.claimed.leaderEpoch === this.tiered.hosted.replica.leaderEpoch && endOffset <= this.claimed.endOffset
  }

  /** Rejects with StoreError. */
  async prepare(endOffset: Offset): Promise<void> {
    if (this.covers(endOffset)) return
    const { hosted, context } = this.tiered
    const claimed = { leaderEpoch: hosted.replica.leaderEpoch, endOffset: hosted.log.logEndOffset }
    this.stamp = await context.owner.claim()
    this.claimed = claimed
  }

  next(): string {
    return stamped(this.tiered.context.ports.entropy.uuid(), this.stamp)
  }
}
