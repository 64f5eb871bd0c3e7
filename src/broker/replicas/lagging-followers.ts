import type { Clock } from '../../base/ports.ts'
import { type Epoch, type Millis, NO_EPOCH, type NodeId, type Offset } from '../../base/units.ts'
import { compactionEnd, mayMissRemovals } from '../../log/compaction/compaction-state.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import type { CompactionState } from '../../protocol/compaction-state.ts'

/** A follower that has not advanced for this long no longer delays removals, so a dead replica cannot make the log grow. */
export const removalDelayMsMax: Millis = 300_000

export interface FollowerFetch {
  readonly replicaId: NodeId
  readonly brokerEpoch: number
  readonly leaderEpoch: Epoch
  readonly fetchOffset: Offset
  readonly logStartOffset: Offset
  /** Null from Kafka, and from a follower whose log has passed the end of its compaction state. */
  readonly compaction: CompactionState | null
}

interface Progress {
  readonly fetch: FollowerFetch
  readonly advancedAt: Millis
  /** The id of the leader's compaction state when this follower began with an empty log. */
  readonly startedUnder: number | undefined
}

/**
 * The leader's view of the followers that are catching up with a compacted log (decision 0160). It decides which of them must start over,
 * and delays the removals that would make the others start over.
 */
export class LaggingFollowers {
  private readonly clock: Clock
  private readonly followers = new Map<NodeId, Progress>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** Returns false if the follower must discard its log. The fetch must not have diverged from `log`. */
  admit(log: PartitionLog, highWatermark: Offset, fetch: FollowerFetch): boolean {
    const { replicaId, fetchOffset, compaction } = fetch
    const own = log.compactionState
    const before = this.followers.get(replicaId)
    // A follower that continues after remote storage has no local records either.
    const isEmpty = fetchOffset <= fetch.logStartOffset || (log.prefix !== null && fetchOffset === log.localLogStartOffset)
    // The response to an earlier fetch from the empty log may still be on its way, so the first id counts.
    const known = before !== undefined && continues(before.fetch, fetch) ? before.startedUnder : undefined
    const startedUnder = known ?? (isEmpty ? own.id : undefined)
    const advancedAt = before?.fetch.fetchOffset === fetchOffset ? before.advancedAt : this.clock.mono()
    if (!isEmpty && (mayMissRemovals(own, compaction?.id ?? startedUnder, fetchOffset) || reliesOnLostRecords(log, compaction))) {
      // It still delays removals. One that the cleaner began while the follower empties its log would make the next copy start over too.
      this.followers.set(replicaId, { fetch, advancedAt, startedUnder: undefined })
      return false
    }
    if (fetchOffset >= Math.max(highWatermark, compactionEnd(own))) this.followers.delete(replicaId)
    else this.followers.set(replicaId, { fetch, advancedAt, startedUnder })
    return true
  }

  /** The lowest log end offset of the followers that are making progress; Infinity if there is none. */
  removalLimit(): Offset {
    const since = this.clock.mono() - removalDelayMsMax
    return Math.min(...[...this.followers.values()].map((it) => (it.advancedAt > since ? it.fetch.fetchOffset : Infinity)))
  }
}

/** Whether both fetches come from the same log, which has copied only from this leader in between. */
function continues(earlier: FollowerFetch, later: FollowerFetch): boolean {
  return earlier.brokerEpoch === later.brokerEpoch && earlier.leaderEpoch === later.leaderEpoch && earlier.fetchOffset <= later.fetchOffset
}

/** After an unclean election, the leader may lack the records that made compaction remove earlier ones from the follower's log. */
function reliesOnLostRecords(log: PartitionLog, compaction: CompactionState | null): boolean {
  if (compaction === null || compaction.cleanedBelow <= log.logStartOffset) return false
  const { cleanedBelow, cleanedEpoch } = compaction
  return cleanedBelow > log.logEndOffset || (cleanedEpoch !== NO_EPOCH && log.epochForOffset(cleanedBelow - 1) !== cleanedEpoch)
}
