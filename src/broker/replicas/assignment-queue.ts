import type { Clock, Timer } from '../../base/ports.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import type { Millis } from '../../base/units.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'
import { internalTopics } from '../../protocol/internal-topics.ts'
import type { PartitionReplica } from '../replication/partition-replica.ts'
import { type HostedPartition, isBusy } from './hosted-partition.ts'

/** Each new follower adds an entry to the next fetch, which costs both brokers more than the slice itself. */
const perSliceDefault = 500
/** Node's shortest timer. With 0, no simulated request could arrive between two slices. */
const pauseMs: Millis = 1

export interface QueuedReplica extends Pick<HostedPartition, 'topic' | 'isLeader' | 'lastAppendAt'> {
  readonly replica: Pick<PartitionReplica, 'leaderEpoch'>
}

/**
 * Applies changed partition metadata to open replicas in time slices, because a failover may change tens of thousands. A queued replica
 * acts as it would on a broker whose metadata lags, which replication tolerates.
 *
 * Invariants:
 * 1. The end of a leader's epoch is never queued. The broker's lease relies on it: after the metadata offset in a heartbeat, no replica
 *    leads in an earlier epoch.
 * 2. Nor is the change to no leader, because unclean recovery needs log ends that stay as reported; nor a change of a coordinator's topic.
 * 3. The queue holds no metadata. `assign` reads the current image, so a replica may skip states but never goes back.
 */
export class AssignmentQueue<Replica extends QueuedReplica> {
  private readonly clock: Clock
  private readonly assign: (replica: Replica) => void
  private readonly perSlice: number
  private readonly busy = new Set<Replica>()
  /** These come before ISR changes: a request updates the leader, but cannot make a follower fetch. */
  private readonly withNewEpoch = new Set<Replica>()
  private readonly others = new Set<Replica>()
  private timer: Timer | null = null

  constructor(clock: Clock, assign: (replica: Replica) => void, perSlice = perSliceDefault) {
    this.clock = clock
    this.assign = assign
    this.perSlice = perSlice
  }

  /** Call `start` after the last replica of a metadata batch. */
  add(hosted: Replica, state: Pick<PartitionImage, 'leader' | 'leaderEpoch'>): void {
    const isNewEpoch = state.leaderEpoch !== hosted.replica.leaderEpoch
    this.remove(hosted)
    if ((hosted.isLeader && isNewEpoch) || state.leader < 0 || internalTopics.has(hosted.topic)) this.assign(hosted)
    else if (isBusy(this.clock.mono(), hosted)) this.busy.add(hosted)
    else if (isNewEpoch) this.withNewEpoch.add(hosted)
    else this.others.add(hosted)
  }

  /** Queues a replica whose partition has not changed. One that is already queued keeps its place, so that none starves. */
  addUnchanged(hosted: Replica): void {
    if (this.byPriority.some((queue) => queue.has(hosted))) return
    if (isBusy(this.clock.mono(), hosted)) this.busy.add(hosted)
    else this.others.add(hosted)
  }

  /** Runs the first slice now, so that a small change has no delay. */
  start(): void {
    if (this.timer === null) this.runSlice()
  }

  /** Applies a replica's queued change now. Returns false if it has none. */
  finishOne(hosted: Replica): boolean {
    if (!this.remove(hosted)) return false
    this.assign(hosted)
    return true
  }

  clear(): void {
    this.timer?.cancel()
    this.timer = null
    for (const queue of this.byPriority) queue.clear()
  }

  private get byPriority(): readonly Set<Replica>[] {
    return [this.busy, this.withNewEpoch, this.others]
  }

  private get isEmpty(): boolean {
    return this.busy.size + this.withNewEpoch.size + this.others.size === 0
  }

  private remove(hosted: Replica): boolean {
    return !this.isEmpty && (this.busy.delete(hosted) || this.withNewEpoch.delete(hosted) || this.others.delete(hosted))
  }

  private runSlice(): void {
    this.timer = null
    const slices = new TimeSlices(this.clock)
    let left = this.perSlice
    for (const queue of this.byPriority) {
      for (const hosted of queue) {
        this.finishOne(hosted)
        left -= 1
        if (left > 0 && !slices.isOver) continue
        if (!this.isEmpty) this.timer = this.clock.after(pauseMs, () => this.runSlice())
        return
      }
    }
  }
}
