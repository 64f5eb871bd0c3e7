import type { Millis, Offset } from '../../base/units.ts'
import type { TieredReplica } from './context.ts'
import { tiersOf } from '../replicas/features/replica-features.ts'

/** A follower that never finishes must not fill the leader's disk. */
const delayMsMax: Millis = 30_000

/**
 * Delays a leader's local retention while a follower rebuilds from the bucket. The follower continues at the leader's local log start, and
 * must start over if that offset has moved meanwhile.
 */
export class RetentionDelay {
  private readonly tiered: TieredReplica
  private endsAt: Millis | null = null
  /** The segments below it have been kept once, so later delays do not apply to them. */
  private releasedUntil: Offset = 0

  constructor(tiered: TieredReplica) {
    this.tiered = tiered
  }

  /** The offset below which expired segments may be deleted now. */
  limit(expiredUntil: Offset): Offset {
    const { hosted, context } = this.tiered
    const now = context.ports.clock.mono()
    const isRebuilding = hosted.replica.followers.some((it) => !it.inIsr && tiersOf(hosted).rebuildingFollowers?.has(it.brokerId) === true)
    if (isRebuilding && !hosted.directory.isFull) {
      this.endsAt ??= now + delayMsMax
      if (now < this.endsAt) return Math.min(expiredUntil, Math.max(this.releasedUntil, hosted.log.logStartOffset))
      this.releasedUntil = expiredUntil
    }
    tiersOf(hosted).rebuildingFollowers = null
    this.endsAt = null
    return expiredUntil
  }
}
