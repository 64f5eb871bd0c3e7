import type { Decision, Ticket } from '../../base/machine.ts'
import type { Millis, Offset } from '../../base/units.ts'
import type { GroupCommand, GroupReply } from '../../coordinators/groups/commands.ts'
import type { GroupLogRecord } from '../../coordinators/groups/records/group-record.ts'
import type { HostedStateMachine } from '../../base/state-machine/state-machine-host.ts'

export type HostedGroups = HostedStateMachine<GroupCommand, GroupLogRecord, GroupReply>

/** Switches that inject bugs into the simulated coordinator. Production code has none of these. */
export interface BugSwitches {
  readonly servesWhileLoading: boolean
  readonly activates: boolean
  readonly respondsBeforeCommit: boolean
  /** A deposed leader treats its own writes as committed. */
  readonly deposedLeadersCommit: boolean
  /** `isTail` is true for records above the high watermark. */
  replaysAtLoad(record: GroupLogRecord, isTail: boolean): boolean
  loadedRecord(record: GroupLogRecord): GroupLogRecord
  wrap(stateMachine: HostedGroups): HostedGroups
}

/** Injects no bug. */
export const noBugs: BugSwitches = {
  servesWhileLoading: false,
  activates: true,
  respondsBeforeCommit: false,
  deposedLeadersCommit: false,
  replaysAtLoad: () => true,
  loadedRecord: (record) => record,
  wrap: (stateMachine) => stateMachine,
}

export type GroupDecision = Decision<GroupLogRecord, GroupReply>

/** Wraps a state machine and tampers with its commands, records or clock. */
export class TamperedStateMachine implements HostedGroups {
  private readonly stateMachine: HostedGroups
  private readonly command: (command: GroupCommand) => GroupCommand
  private readonly record: (record: GroupLogRecord) => GroupLogRecord | null
  private readonly seen: (record: GroupLogRecord) => void
  /** The factor by which its clock runs fast. */
  private readonly clockRate: number
  private readonly isNeverLate: boolean

  constructor(stateMachine: HostedGroups, tamper: Tampering, clockRate = 1) {
    this.stateMachine = stateMachine
    this.clockRate = clockRate
    this.isNeverLate = tamper.isNeverLate === true
    this.command = (command) => tamper.command?.(command) ?? command
    this.record = (record) => (tamper.record === undefined ? record : tamper.record(record))
    this.seen = (record) => tamper.seen?.(record)
  }

  expectOffset(next: Offset): void {
    this.stateMachine.expectOffset(next)
  }

  decide(now: Millis, ticket: Ticket, command: GroupCommand): GroupDecision {
    return this.tampered(this.stateMachine.decide(now * this.clockRate, ticket, this.command(command)))
  }

  replay(record: GroupLogRecord): void {
    this.seen(record)
    this.stateMachine.replay(record)
  }

  wakeAt(): Millis {
    return this.stateMachine.wakeAt() / this.clockRate
  }

  wake(now: Millis): GroupDecision {
    const time = now * this.clockRate
    return this.tampered(this.stateMachine.wake(this.isNeverLate ? Math.min(time, this.stateMachine.wakeAt()) : time))
  }

  private tampered({ records, replies }: GroupDecision): GroupDecision {
    return { records: records.map((record) => this.record(record)).filter((record) => record !== null), replies }
  }
}

export interface Tampering {
  /** Makes late wake-ups appear punctual. */
  readonly isNeverLate?: boolean
  command?(command: GroupCommand): GroupCommand
  /** Called for every replayed record. */
  seen?(record: GroupLogRecord): void
  /** Returning null drops the record. */
  record?(record: GroupLogRecord): GroupLogRecord | null
}

export function tampering(tamper: () => Tampering): BugSwitches {
  return { ...noBugs, wrap: (stateMachine) => new TamperedStateMachine(stateMachine, tamper()) }
}
