import type { HostedStateMachine } from '../../base/state-machine/state-machine-host.ts'
import { type Epoch, type Millis, NO_EPOCH, type Offset, type Timestamp } from '../../base/units.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import type { ReadableLog } from './log-loading.ts'

/** The part of `PartitionLog` that a standby needs. */
export interface StandbyLog extends ReadableLog {
  readonly sizeBytes: number
  readonly config: { readonly deleteRetentionMs: Millis }
  epochForOffset(offset: Offset): Epoch
}

export interface SizedStateMachine<Command, Rec, Reply> extends HostedStateMachine<Command, Rec, Reply> {
  /** The estimated memory. Reading it may visit the whole state. */
  readonly usedBytes: number
}

/** The memory that one record can add beyond its own size, for example by creating a group. */
const recordOverheadBytes = 4096
const unmeasuredFractionMax = 1 / 4

/** A state machine that has replayed a follower's log up to `nextOffset`, and has never decided a command. */
export class StandbyState<Command, Rec, Reply> {
  readonly stateMachine: SizedStateMachine<Command, Rec, Reply>
  nextOffset: Offset
  /** The last time at which no committed record was left to replay, or else the start of the replay. */
  caughtUpAt: Timestamp
  private readonly startOffset: Offset
  private lastEpoch: Epoch = NO_EPOCH
  private measuredBytes = 0
  private unmeasuredBytes = 0

  constructor(stateMachine: SizedStateMachine<Command, Rec, Reply>, startOffset: Offset, now: Timestamp) {
    this.stateMachine = stateMachine
    this.startOffset = startOffset
    this.nextOffset = startOffset
    this.caughtUpAt = now
  }

  replay(header: BatchHeader, records: readonly Rec[]): void {
    for (const record of records) this.stateMachine.replay(record)
    this.nextOffset = header.lastOffset + 1
    this.lastEpoch = header.leaderEpoch
    this.unmeasuredBytes += header.sizeBytes + records.length * recordOverheadBytes
  }

  /** Measures again only if the state may have grown by `unmeasuredFractionMax`, so the cost per record is constant. */
  estimateBytes(): number {
    if (this.unmeasuredBytes > this.measuredBytes * unmeasuredFractionMax) {
      this.measuredBytes = this.stateMachine.usedBytes
      this.unmeasuredBytes = 0
    }
    return this.measuredBytes
  }

  /** Whether replaying the rest of `log` gives the same state as loading all of it. */
  canContinueWith(log: StandbyLog, now: Timestamp): boolean {
    if (log.logStartOffset !== this.startOffset || log.logEndOffset < this.nextOffset) return false
    // The cleaner removes tombstones and transaction markers after delete.retention.ms. Half of it allows for clock skew.
    if (now - this.caughtUpAt >= log.config.deleteRetentionMs / 2) return false
    // An unclean election can replace committed records. Logs with the same leader epoch at an offset agree up to it (KIP-101).
    return this.nextOffset === this.startOffset || log.epochForOffset(this.nextOffset - 1) === this.lastEpoch
  }
}
