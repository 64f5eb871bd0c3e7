import type { Millis, NodeId, Offset } from '../../base/units.ts'

/**
 * A follower outside the ISR must reach its goal within this time to count as caught up. The replicated offset then waits for it, so acks=all
 * would otherwise stall for as long as a throttled follower needs for the rest.
 */
const joiningLagMsMax: Millis = 100

/**
 * The leader's view of one follower in the current leader epoch (kafka.cluster.Replica). It is reset in every epoch, because only fetches
 * of the current epoch prove what the follower has.
 */
export class FollowerProgress {
  readonly brokerId: NodeId
  /** The offset of the last fetch; the follower has all earlier records. -1 until it fetches in this epoch. */
  logEndOffset: Offset = -1
  logStartOffset: Offset = -1
  /** The last time at which the follower had all of the leader's records. */
  lastCaughtUpTime: Millis
  /** The broker epoch in the last fetch; -1 if the fetch had none. */
  brokerEpoch = -1
  inIsr: boolean
  inMaximalIsr: boolean
  private lastFetchTime: Millis = -Infinity
  // Stryker disable next-line UnaryOperator: any value will do while `lastFetchTime` is -Infinity
  private leaderLogEndOffsetAtLastFetch: Offset = -1
  /**
   * The leader's log end offset at an earlier fetch, kept until the follower reaches it. Kafka looks back only one fetch. There, if
   * producers keep more data in flight than one fetch carries, a follower that is only slightly behind never counts as caught up and leaves
   * the ISR.
   */
  private goalOffset: Offset = -1
  private goalTime: Millis = -Infinity

  /** An ISR member gets a full `replica.lag.time.max.ms` from the start of the epoch. */
  constructor(brokerId: NodeId, inIsr: boolean, now: Millis) {
    this.brokerId = brokerId
    this.inIsr = inIsr
    this.inMaximalIsr = inIsr
    this.lastCaughtUpTime = inIsr ? now : -Infinity
  }

  /**
   * Records a fetch. If it reaches the leader's log end offset as of the previous fetch or of `goalTime`, the follower was caught up at
   * that time.
   */
  fetched(now: Millis, fetchOffset: Offset, brokerEpoch: number, leaderLogEndOffset: Offset): void {
    if (brokerEpoch !== this.brokerEpoch) this.forgetFetches()
    if (fetchOffset >= leaderLogEndOffset) this.caughtUpAt(now)
    else if (fetchOffset >= this.leaderLogEndOffsetAtLastFetch) this.caughtUpAt(this.lastFetchTime)
    if (fetchOffset >= this.goalOffset) {
      if (this.inMaximalIsr || now - this.goalTime <= joiningLagMsMax) this.caughtUpAt(this.goalTime)
      this.goalOffset = leaderLogEndOffset
      this.goalTime = now
    }
    this.logEndOffset = fetchOffset
    this.brokerEpoch = brokerEpoch
    this.lastFetchTime = now
    this.leaderLogEndOffsetAtLastFetch = leaderLogEndOffset
  }

  /** Called before the leader appends at `logEndOffset`. A follower at that offset was caught up until now, even without fetching. */
  leaderAppends(now: Millis, logEndOffset: Offset): void {
    if (this.logEndOffset === logEndOffset) this.caughtUpAt(now)
  }

  isCaughtUp(now: Millis, leaderLogEndOffset: Offset, lagMs: Millis): boolean {
    return this.logEndOffset === leaderLogEndOffset || now < this.lastCaughtUpTime + lagMs
  }

  /** A follower at the log end counts as fetching, because its session need not mention the partition. */
  isFetching(now: Millis, leaderLogEndOffset: Offset, lagMs: Millis): boolean {
    return this.logEndOffset === leaderLogEndOffset || now < this.lastFetchTime + lagMs
  }

  /**
   * A follower that joins the ISR gets a full lag period, as at the start of an epoch. Joining needs only the replicated offset, so
   * without that period it would be removed again immediately, over and over.
   */
  isrCommitted(now: Millis, inIsr: boolean): void {
    if (inIsr && !this.inIsr) this.caughtUpAt(now)
    this.inIsr = inIsr
    this.inMaximalIsr = inIsr
  }

  /** Discards the follower's progress until its next fetch. */
  left(): void {
    this.logEndOffset = -1
    this.lastCaughtUpTime = -Infinity
    this.forgetFetches()
  }

  caughtUpAt(time: Millis): void {
    // Stryker disable next-line EqualityOperator: an equal time changes nothing
    if (time > this.lastCaughtUpTime) this.lastCaughtUpTime = time
  }

  private forgetFetches(): void {
    this.lastFetchTime = -Infinity
    this.goalOffset = -1
    this.goalTime = -Infinity
  }
}
