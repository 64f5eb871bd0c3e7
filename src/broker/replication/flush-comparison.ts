import { type Millis, NEVER, type Offset } from '../../base/units.ts'

/** How long the leader's running flush has taken, and how long enough followers needed for the same records. */
export interface FlushTimes {
  readonly leaderMs: Millis
  readonly followersMs: Millis
}

/**
 * Compares a leader's running flush with its followers'. Followers fetch records before the leader has flushed them, and their next fetch
 * shows that they have flushed them too.
 *
 * The followers' time counts from the append, and the leader's from the end of its previous flush. Both are then the duration of one
 * flush, or more for the followers. With equal disks the leader's time therefore never exceeds theirs, however slow the disks are.
 */
export class FlushComparison {
  /** The log end offset at the start of the running flush. */
  goalOffset: Offset = -1
  private goalAppendedAt: Millis = NEVER
  private startedAt: Millis = NEVER
  private followersDoneAt: Millis = NEVER
  private lastAppendAt: Millis = NEVER
  private logEndOffset: Offset = -1
  private durableOffset: Offset = -1

  /** A flush is running, and too few followers have reached `goalOffset` so far. */
  get awaitsFollowers(): boolean {
    return this.startedAt !== NEVER && this.followersDoneAt === NEVER
  }

  onLeaderOffsets(now: Millis, logEndOffset: Offset, durableOffset: Offset): void {
    const isSameFlush = this.startedAt !== NEVER && durableOffset === this.durableOffset
    if (logEndOffset !== this.logEndOffset) this.lastAppendAt = now
    this.logEndOffset = logEndOffset
    this.durableOffset = durableOffset
    if (isSameFlush) return
    this.startedAt = durableOffset < logEndOffset ? now : NEVER
    this.goalOffset = logEndOffset
    this.goalAppendedAt = this.lastAppendAt
    this.followersDoneAt = NEVER
  }

  onFollowersDone(now: Millis): void {
    this.followersDoneAt = now
  }

  /** Null unless the followers have finished before the leader. */
  timesAt(now: Millis): FlushTimes | null {
    if (this.followersDoneAt === NEVER) return null
    return { leaderMs: now - this.startedAt, followersMs: this.followersDoneAt - this.goalAppendedAt }
  }
}
