import { type Millis, NEVER, type NodeId, type Offset } from '../../base/units.ts'
import type { OffsetAndEpoch } from './log-shape.ts'

export interface SurveyOptions {
  /** A voter that is not newly formatted has rebooted, and its disk may be a restored copy. */
  readonly isFormatted: boolean
  /** After this time, a voter that has not reported counts as empty (but see invariant 5). */
  readonly waitMs: Millis
}

/** The voters that keep a formatted voter from supporting a log. */
export interface AwaitedVoters {
  readonly silent: readonly NodeId[]
  /** These voters have reported a more recent log. */
  readonly ahead: readonly NodeId[]
}

/**
 * The log ends of the other voters, as a formatted or rebooted voter learns them (decision 0077). Its previous disk may have acknowledged
 * records, so its own log cannot show whether a candidate is complete. Every voter without a leader reports its log end in Vote requests.
 *
 * Invariants, while the survey lasts:
 * 1. This voter does not become a candidate. It still requests pre-votes, which report its own log end.
 * 2. It votes only after all other voters have reported, and only for a log that is as recent as all of theirs.
 * 3. The survey ends when its own durable log meets that condition, or reaches a leader's high watermark.
 * 4. After a reboot it also ends after `waitMs`, whatever was reported, so a majority still suffices.
 * 5. After a format, `waitMs` applies only while every reported log is empty. Otherwise the cluster is not new, and the previous disk may
 *    have voted for the silent voter, or acknowledged its records.
 */
export class VoterSurvey {
  readonly isFormatted: boolean
  private readonly logEnds = new Map<NodeId, OffsetAndEpoch>()
  private silentUntil: Millis
  private committed: Offset = Infinity

  constructor(now: Millis, { isFormatted, waitMs }: SurveyOptions) {
    this.isFormatted = isFormatted
    this.silentUntil = now + waitMs
  }

  /** Returns true for the voter's first report. */
  onReport(voter: NodeId, logEnd: OffsetAndEpoch): boolean {
    const isFirst = !this.logEnds.has(voter)
    this.logEnds.set(voter, logEnd)
    if (this.isFormatted && logEnd.offset > 0) this.silentUntil = NEVER
    return isFirst
  }

  /** Call when the local log has reached the leader's high watermark. The records need not be durable yet. */
  onCaughtUp(highWatermark: Offset): void {
    this.committed = Math.min(this.committed, highWatermark)
  }

  awaited(now: Millis, others: readonly NodeId[], { epoch, offset }: OffsetAndEpoch): AwaitedVoters {
    const isAhead = (end?: OffsetAndEpoch): boolean => end !== undefined && (end.epoch === epoch ? end.offset > offset : end.epoch > epoch)
    return {
      silent: now < this.silentUntil ? others.filter((id) => !this.logEnds.has(id)) : [],
      ahead: others.filter((id) => isAhead(this.logEnds.get(id))),
    }
  }

  supports(now: Millis, others: readonly NodeId[], logEnd: OffsetAndEpoch): boolean {
    const { silent, ahead } = this.awaited(now, others, logEnd)
    return silent.length === 0 && ahead.length === 0
  }

  isComplete(now: Millis, others: readonly NodeId[], durableEnd: OffsetAndEpoch): boolean {
    if (!this.isFormatted && now >= this.silentUntil) return true
    return durableEnd.offset >= this.committed || this.supports(now, others, durableEnd)
  }
}
