// A replica whose disk has stalled leaves the ISR if the partition can commit without it (decision 0200). The rule needs no controller's
// comparison, so it holds however many brokers are slow or demoted. Leadership moves only to disks that have proved to be faster, so it
// stays where it is if all disks are equally slow. A mistake costs a leader change, and no record with acks=all.
import type { Millis } from '../../base/units.ts'
import { needsExcludedReplica } from '../../config/stall-exclusion.ts'
import type { FlushTimes } from '../replication/flush-comparison.ts'

/** As for a demotion, a disk must be this many times slower than the one that it is compared with. */
const slowerFactor = 4

export interface StallLimits {
  /** `odradek.log.dir.slow.sync.ms` */
  readonly slowSyncMs: Millis
  /** `replica.lag.time.max.ms` */
  readonly lagMsMax: Millis
}

/** The fsync probes of a log directory. */
export interface ProbeTimes {
  /** 0 if no probe is running. */
  readonly runningMs: Millis
  readonly previousMs: Millis
}

/** An ISR member with records that wait for an fsync. */
export type WaitingReplica =
  | {
      readonly role: 'leader'
      readonly probes: ProbeTimes
      /** Null unless enough followers to commit without the leader have flushed those records. */
      readonly flush: FlushTimes | null
    }
  | {
      readonly role: 'follower'
      readonly probes: ProbeTimes
      /** The number of other ISR members whose brokers are active. */
      readonly otherMembers: number
      readonly minIsr: number
    }

/** `needed`: no other replicas are known that could commit without this one. */
export type StallSituation = 'stalled-leader' | 'stalled-follower' | 'needed' | 'keeping-up'

export function stallSituationOf(replica: WaitingReplica, limits: StallLimits): StallSituation {
  if (replica.role === 'leader') {
    if (replica.flush === null) return 'needed'
    return trailsFollowers(replica.flush, replica.probes, limits) ? 'stalled-leader' : 'keeping-up'
  }
  if (needsExcludedReplica(replica.otherMembers, replica.minIsr)) return 'needed'
  return hasStalled(replica.probes, limits) ? 'stalled-follower' : 'keeping-up'
}

/**
 * The leader gets no more time than a follower would. A probe that is older than the flush shows that the disk had stalled before, so a
 * partition that was idle need not find that out again.
 */
function trailsFollowers({ leaderMs, followersMs }: FlushTimes, probes: ProbeTimes, { slowSyncMs, lagMsMax }: StallLimits): boolean {
  const marginMs = Math.max(slowSyncMs, Math.min((slowerFactor - 1) * followersMs, lagMsMax))
  return Math.max(leaderMs, probes.runningMs) >= followersMs + marginMs
}

/** A follower cannot see the other disks, so it compares with its own past. A disk that stays slow then leaves once, not at every fsync. */
function hasStalled({ runningMs, previousMs }: ProbeTimes, { slowSyncMs }: StallLimits): boolean {
  return runningMs >= Math.max(slowSyncMs, slowerFactor * previousMs)
}
