import type { HostedStateMachine } from '../../base/state-machine/state-machine-host.ts'
import { type Epoch, NO_EPOCH, type Offset } from '../../base/units.ts'
import type { TombstoneRemovals } from '../../log/outcomes.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'
import { mayMissTombstone, type ReadableLog } from './log-loading.ts'

/** The part of `PartitionLog` that a standby needs. */
export interface StandbyLog extends ReadableLog {
  readonly sizeBytes: number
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
  private readonly log: StandbyLog
  private readonly removalsAtStart: TombstoneRemovals
  private readonly startOffset: Offset
  private lastEpoch: Epoch = NO_EPOCH
  private measuredBytes = 0
  private unmeasuredBytes = 0

  constructor(stateMachine: SizedStateMachine<Command, Rec, Reply>, log: StandbyLog) {
    this.stateMachine = stateMachine
    this.log = log
    this.removalsAtStart = log.tombstoneRemovals
    this.startOffset = log.logStartOffset
    this.nextOffset = log.logStartOffset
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
  canContinueWith(log: StandbyLog): boolean {
    // A move to another log directory replaces the log, and the new one counts its own removals.
    if (log !== this.log || mayMissTombstone(log, this.removalsAtStart, this.nextOffset)) return false
    if (log.logStartOffset !== this.startOffset || log.logEndOffset < this.nextOffset) return false
    // An unclean election can replace committed records. Logs with the same leader epoch at an offset agree up to it (KIP-101).
    return this.nextOffset === this.startOffset || log.epochForOffset(this.nextOffset - 1) === this.lastEpoch
  }
}
