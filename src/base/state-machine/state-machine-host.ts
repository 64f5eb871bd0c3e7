import { assert } from '../assert.ts'
import type { Decision, StateMachine, Ticket } from '../machine.ts'
import { TurnoverMap } from '../turnover-map.ts'
import { type Millis, NEVER, type Offset } from '../units.ts'
import { SlicedWork } from './sliced-work.ts'

/** A state machine that can use the log offsets of its records. Offsets are never reused, so they make good epochs. */
export interface HostedStateMachine<Command, Rec, Reply> extends StateMachine<Command, Rec, Reply> {
  /** Called before each `decide` and `wake` with the offset that the decision's first record will get. */
  expectOffset(next: Offset): void
  /**
   * Responds to a command while a large decision, with the records `pending`, is in progress. The command must write no records and be
   * unaffected by `pending`. Returns null if the command has to wait.
   */
  respondWhileBusy?(now: Millis, command: Command, pending: readonly Rec[]): Reply | null
  /** Whether the command must wait for work that `wake` completes over several decisions. Such commands keep their order. */
  mustDefer?(command: Command): boolean
  /** The exclusive end offset of the records that this response depends on. Null if it may depend on any replayed record. */
  dependsOn?(command: Command, reply: Reply): Offset | null
  /** Responds to the parked commands whose wait has ended. Unlike `wake`, it also runs while the log cannot be written. */
  expireParked?(now: Millis): Decision<Rec, Reply>['replies']
}

/** The log that the active node appends to. */
export interface StateMachineLog<Rec> {
  /** The offset of the next record. */
  nextOffset(): Offset
  /**
   * Appends the records atomically, as one batch. Returns the last offset, or null if this node has lost leadership. If a record cannot be
   * written, this must throw before appending anything.
   */
  append(records: readonly Rec[]): Offset | null
  /**
   * False if this node has lost leadership and the host has not been notified yet. Commands that write no records never reach `append`, and
   * a deposed leader must not respond to them either.
   */
  isLeader?(): boolean
  /**
   * Receives the records of a large decision in order, one slice at a time, before `append`. This spreads the preparation over several
   * slices.
   */
  prepare?(records: readonly Rec[]): void
}

export interface StateMachineHostOptions<Command, Rec, Reply> {
  /** Creates an empty state machine. */
  readonly create: () => HostedStateMachine<Command, Rec, Reply>
  /** Builds the response to a command that is rejected, or whose outcome is unknown, because this node is not the leader. */
  readonly refuse: (command: Command) => Reply
  /**
   * Builds the response to a command whose `decide`, `prepare` or `append` threw. No record was replayed, so the host continues. Without this callback
   * the error propagates to the caller.
   */
  readonly onCommandError?: (command: Command, error: unknown) => Reply
  /** Without a timeout, a response waits indefinitely for its records to commit. */
  readonly commitTimeout?: CommitTimeout<Command, Reply>
  /**
   * Larger decisions and committed batches are processed in slices of this many records: one slice immediately, then one per `wake`. The
   * thread can do other work in between, but new commands wait. By default there is no slicing.
   */
  readonly recordsPerSlice?: number
  /** Overrides the slicing on a standby. */
  readonly standby?: StandbySlicing
}

/**
 * No client waits for a standby, and it competes for CPU with the nodes that act on the same records. It therefore pauses once after its
 * first slice, unless the next batch has already arrived.
 */
export interface StandbySlicing {
  readonly recordsPerSlice: number
  readonly pauseMs: Millis
}

/** The response to a command whose records are not committed in time. The records may still commit later. */
export interface CommitTimeout<Command, Reply> {
  readonly afterMs: Millis
  readonly respond: (command: Command) => Reply
}

/** A batch that the log accepted in `append` and then failed to store. */
export interface RejectedBatch<Command, Reply> {
  /** Exclusive. */
  readonly endOffset: Offset
  readonly respond: (command: Command) => Reply
}

/** The maximum number of decisions per `wake`. The rest wait for the next call. */
const decisionsPerWakeMax = 64

interface Parked<Command, Reply> {
  readonly command: Command
  readonly respond: (reply: Reply) => void
  readonly respondUnwritten: (reply: Reply) => void
}

interface PendingResponse<Command, Reply> extends Parked<Command, Reply> {
  /** The response is sent when all offsets below this one are committed. */
  readonly after: Offset
  /** The time at which the command times out. */
  readonly deadline: Millis
  readonly reply: Reply
  /** The command appended the records that end at `after`. Their commit proves that this node was the leader at the decision. */
  readonly hasRecords: boolean
}

/**
 * Runs one state machine over a replicated log: decide, append, replay, and respond after the commit.
 *
 *   standby --lead--> active --resign--> standby
 *
 * The driver feeds the log in one of two ways. It reports each committed batch (`onCommitted`), so that a standby follows the log. Or it
 * loads the whole log on becoming leader (`onTail`) and then reports only the commit offset (`commitTo`).
 *
 *  1. A standby replays only committed records and decides nothing.
 *  2. The active node appends a decision's records and replays them before it handles the next command. If the append fails, nothing is
 *     replayed.
 *  3. A response is sent once its records and all records replayed before it are committed, so no client sees state that can be lost.
 *     A response that depends only on committed records (`dependsOn`) is sent immediately.
 *  4. While a large decision or batch is processed in slices, the state is partially updated. Nothing else is replayed, and commands wait
 *     unless `respondWhileBusy` handles them. `lead` and `resign` finish the remaining slices first.
 *  5. A node that resigns after replaying uncommitted records discards the state machine, and the driver reloads the snapshot and log.
 *     On every resignation, all pending commands are refused; their outcome is unknown.
 */
export class StateMachineHost<Command, Rec, Reply> {
  private readonly options: StateMachineHostOptions<Command, Rec, Reply>
  private current: HostedStateMachine<Command, Rec, Reply>
  /** null on a standby. */
  private log: StateMachineLog<Rec> | null = null
  /** Exclusive: all records below it have been replayed. */
  private appliedEnd: Offset = 0
  /** Exclusive: all records below it are known to be committed. */
  private committedEnd: Offset = 0
  private nextTicket: Ticket = 1
  /** Commands for which the state machine has not produced a response. */
  private readonly parked = new TurnoverMap<Ticket, Parked<Command, Reply>>()
  /** Commands that `mustDefer` has held back, oldest first. */
  private readonly deferred: Parked<Command, Reply>[] = []
  /** Responses that wait for the commit, ordered by `after`. */
  private pendingResponses: PendingResponse<Command, Reply>[] = []
  private readonly recordsPerSlice: number
  private readonly standby: StandbySlicing
  /** The end of a standby's pause in a large batch; null until the first `wake` for that batch. */
  private pausedUntil: Millis | null = null
  /** The time of the latest `wake`. A command that has waited for slices is decided at this time, not at that of its arrival. */
  private wokeAt: Millis = -Infinity
  private readonly sliced = new SlicedWork()
  /** The records of the large decision in progress. */
  private pending: readonly Rec[] = []

  constructor(options: StateMachineHostOptions<Command, Rec, Reply>) {
    this.options = options
    this.current = options.create()
    this.recordsPerSlice = options.recordsPerSlice ?? Infinity
    this.standby = options.standby ?? { recordsPerSlice: this.recordsPerSlice, pauseMs: 0 }
  }

  /** The current state machine. A snapshot or a resignation can replace it. */
  get stateMachine(): HostedStateMachine<Command, Rec, Reply> {
    return this.current
  }

  get isActive(): boolean {
    return this.log !== null
  }

  /** False during a large decision or batch, when the state also includes some records beyond `appliedOffset`. */
  get isFullyApplied(): boolean {
    return !this.sliced.isRunning
  }

  /** The exclusive end offset of the replayed records. */
  get appliedOffset(): Offset {
    return this.appliedEnd
  }

  /** The exclusive end offset of the records known to be committed. */
  get committedOffset(): Offset {
    return this.committedEnd
  }

  /** The number of parked and deferred commands and unsent responses. */
  get waiting(): number {
    return this.parked.size + this.deferred.length + this.pendingResponses.length
  }

  private *replayInSlices(records: Iterable<Rec>, perSlice: number): Generator<void, void> {
    let left = perSlice
    for (const record of records) {
      this.current.replay(record)
      left -= 1
      if (left > 0) continue
      yield
      left = perSlice
    }
  }

  /**
   * Reports that the records from `baseOffset` to `lastOffset` are committed. `records` is called only if they have not been replayed, and
   * yields nothing for a control batch.
   */
  onCommitted(baseOffset: Offset, lastOffset: Offset, records: () => Iterable<Rec>): void {
    if (this.sliced.isRunning && this.log === null) return this.sliced.enqueue(() => this.onCommitted(baseOffset, lastOffset, records))
    // If the active node is busy, it wrote these records itself and is already replaying them.
    if (!this.sliced.isRunning && lastOffset >= this.appliedEnd) {
      assert(baseOffset >= this.appliedEnd, `committed from ${baseOffset} to ${lastOffset}, replayed up to ${this.appliedEnd}`)
      if (lastOffset - baseOffset >= this.standby.recordsPerSlice) return this.sliced.start(this.follow(lastOffset, records()))
      this.replayCommitted(records())
      this.appliedEnd = lastOffset + 1
    }
    this.commitTo(lastOffset + 1)
  }

  private replayCommitted(records: Iterable<Rec>): void {
    for (const record of records) {
      assert(this.log === null, 'a committed record that the active node did not write')
      this.current.replay(record)
    }
  }

  private *follow(lastOffset: Offset, records: Iterable<Rec>): Generator<void, void> {
    this.pausedUntil = null
    yield* this.replayInSlices(records, this.standby.recordsPerSlice)
    this.appliedEnd = lastOffset + 1
    this.commitTo(this.appliedEnd)
  }

  /**
   * Replays possibly uncommitted records from the log of a node that is about to lead. They will commit unless it loses leadership, and
   * responses that depend on them wait for the commit. Call only on a standby, before `lead`.
   */
  onTail(baseOffset: Offset, lastOffset: Offset, records: readonly Rec[]): void {
    assert(this.log === null, 'the active node has written the tail itself')
    this.sliced.finish()
    assert(baseOffset >= this.appliedEnd, `a tail from ${baseOffset}, replayed up to ${this.appliedEnd}`)
    for (const record of records) this.current.replay(record)
    this.appliedEnd = lastOffset + 1
  }

  /** Starts from a state machine that has replayed all records below `endOffset`. As with `onTail`, they may be uncommitted. */
  adopt(stateMachine: HostedStateMachine<Command, Rec, Reply>, endOffset: Offset): void {
    assert(this.log === null && this.appliedEnd === 0, 'only an unused host can adopt a state machine')
    this.current = stateMachine
    this.appliedEnd = endOffset
  }

  /** Reports that all offsets below `endOffset` are committed. */
  commitTo(endOffset: Offset): void {
    if (endOffset <= this.committedEnd) return
    this.committedEnd = endOffset
    this.release()
  }

  /** Replaces the state with a snapshot of all records below `endOffset`. Call only on a standby. */
  onSnapshot(endOffset: Offset, records: Iterable<Rec>): void {
    assert(this.log === null, 'the active node cannot load a snapshot')
    this.sliced.drop()
    this.current = this.options.create()
    for (const record of records) this.current.replay(record)
    this.appliedEnd = endOffset
    this.committedEnd = endOffset
  }

  /** Makes the commands that follow wait for the next `wake`, in order. */
  pauseUntilWake(): void {
    if (!this.sliced.isRunning) this.sliced.start([undefined].values())
  }

  /** Synchronously finishes the large decision or batch in progress and everything queued behind it. */
  finishSlices(): void {
    this.sliced.finish()
  }

  /** Makes this node active. All previously committed records must have been replayed. */
  lead(log: StateMachineLog<Rec>): void {
    assert(this.log === null, 'the host is already active')
    this.sliced.finish()
    assert(this.appliedEnd <= log.nextOffset(), `replayed up to ${this.appliedEnd}, the log ends at ${log.nextOffset()}`)
    this.log = log
  }

  /**
   * Makes this node a standby. If `mustReload` is true, the state machine was discarded, and the driver must first reload the snapshot and
   * log. With `rejected`, the command that wrote that batch gets its own response instead of the usual refusal.
   */
  resign(rejected?: RejectedBatch<Command, Reply>): { readonly mustReload: boolean } {
    if (this.log === null) return { mustReload: false }
    this.log = null
    this.sliced.finish()
    const mustReload = this.appliedEnd > this.committedEnd
    if (mustReload) {
      this.current = this.options.create()
      this.appliedEnd = 0
      this.committedEnd = 0
    }
    this.refuseAll(rejected)
    return { mustReload }
  }

  private refuseAll(rejected: RejectedBatch<Command, Reply> | undefined): void {
    const author = this.pendingResponses.find((it) => it.hasRecords && it.after === rejected?.endOffset)
    const waiting: Parked<Command, Reply>[] = [...this.pendingResponses, ...this.parked.values(), ...this.deferred.splice(0)]
    this.pendingResponses = []
    this.parked.clear()
    for (const it of waiting)
      it.respond(rejected !== undefined && it === author ? rejected.respond(it.command) : this.options.refuse(it.command))
  }

  /**
   * Responds exactly once, synchronously if there is nothing to wait for. `respondUnwritten` gets a response of the state machine that no
   * write backs, and that a deposed leader could therefore also give.
   */
  submit(now: Millis, command: Command, respond: (reply: Reply) => void, respondUnwritten = respond): void {
    const log = this.log
    if (log === null || log.isLeader?.() === false) {
      respond(this.options.refuse(command))
      return
    }
    if (this.sliced.isRunning) {
      const reply = this.current.respondWhileBusy?.(now, command, this.pending) ?? null
      if (reply === null) return this.sliced.enqueue(() => this.submit(Math.max(now, this.wokeAt), command, respond, respondUnwritten))
      this.holdResponse(now, { command, respond, respondUnwritten }, reply, false)
      this.release()
      return
    }
    if (this.current.mustDefer?.(command) === true) return void this.deferred.push({ command, respond, respondUnwritten })
    const ticket = this.nextTicket
    this.nextTicket += 1
    this.parked.set(ticket, { command, respond, respondUnwritten })
    this.current.expectOffset(log.nextOffset())
    let decision: Decision<Rec, Reply>
    try {
      decision = this.current.decide(now, ticket, command)
    } catch (error) {
      return this.failCommands([{ to: ticket }], error)
    }
    this.execute(log, now, decision)
  }

  private failCommands(commands: readonly { readonly to: Ticket }[], error: unknown): void {
    const { onCommandError } = this.options
    if (onCommandError === undefined || commands.length === 0) throw error
    for (const { to } of commands) {
      const parked = this.parked.get(to)
      this.parked.delete(to)
      parked?.respond(onCommandError(parked.command, error))
    }
  }

  /** Returns the last offset, or null if nothing was appended; the commands of the decision have their responses in that case. */
  private append(log: StateMachineLog<Rec>, decision: Decision<Rec, Reply>): Offset | null {
    let last: Offset | null
    try {
      last = this.log === log ? log.append(decision.records) : null
    } catch (error) {
      this.failCommands(decision.replies, error)
      return null
    }
    if (last === null) this.refuseCommands(decision)
    return last
  }

  /** The next deadline: a slice, the state machine's own deadline, or a commit timeout. */
  wakeAt(): Millis {
    if (this.sliced.isRunning) return this.log === null && !this.sliced.hasQueued ? (this.pausedUntil ?? 0) : 0
    return this.log === null ? NEVER : Math.min(this.current.wakeAt(), this.pendingResponses[0]?.deadline ?? NEVER)
  }

  /** Runs the work that is due. Each decision sees the state left by the previous one. */
  wake(now: Millis): void {
    this.wokeAt = now
    this.expireCommands(now)
    if (this.sliced.isRunning) {
      this.pausedUntil ??= now + this.standby.pauseMs
      if (now >= this.wakeAt()) this.sliced.runNextSlice()
      return
    }
    for (let count = 0; count < decisionsPerWakeMax; count += 1) {
      const log = this.log
      if (log === null || now < this.current.wakeAt()) return
      this.current.expectOffset(log.nextOffset())
      if (!this.execute(log, now, this.current.wake(now))) return
      for (const it of this.deferred.splice(0)) this.submit(now, it.command, it.respond, it.respondUnwritten)
      if (this.sliced.isRunning) return
    }
  }

  /**
   * Times out parked commands and those whose records have not committed. `wake` includes this; a driver that must not write at the moment calls it
   * directly.
   */
  expireCommands(now: Millis): void {
    const replies = this.current.expireParked?.(now)
    if (replies !== undefined) this.respondOnceCommitted(now, { records: [], replies })
    const timeout = this.options.commitTimeout
    if (timeout === undefined) return
    let late = 0
    while (late < this.pendingResponses.length && (this.pendingResponses[late]?.deadline ?? NEVER) <= now) late += 1
    for (const { command, respond } of this.pendingResponses.splice(0, late)) respond(timeout.respond(command))
  }

  /** Returns false if the records could not be appended. */
  private execute(log: StateMachineLog<Rec>, now: Millis, decision: Decision<Rec, Reply>): boolean {
    if (decision.records.length > this.recordsPerSlice) {
      this.sliced.start(this.executeInSlices(log, now, decision))
      return true
    }
    if (decision.records.length > 0) {
      const last = this.append(log, decision)
      if (last === null) return false
      for (const record of decision.records) this.current.replay(record)
      this.replayedTo(last, decision.records.length)
    }
    this.respondOnceCommitted(now, decision)
    return true
  }

  private *executeInSlices(log: StateMachineLog<Rec>, now: Millis, decision: Decision<Rec, Reply>): Generator<void, void> {
    const { records } = decision
    this.pending = records
    // The decision itself was the first slice.
    yield
    for (let at = 0; at < records.length && this.log === log; at += this.recordsPerSlice) {
      try {
        log.prepare?.(records.slice(at, at + this.recordsPerSlice))
      } catch (error) {
        this.pending = []
        return this.failCommands(decision.replies, error)
      }
      yield
    }
    const last = this.append(log, decision)
    if (last !== null) {
      yield
      yield* this.replayInSlices(records, this.recordsPerSlice)
      this.replayedTo(last, records.length)
    }
    this.pending = []
    if (last !== null) this.respondOnceCommitted(now, decision)
  }

  /** Advances the applied offset past `count` records that this node appended, ending at `last`. */
  private replayedTo(last: Offset, count: number): void {
    assert(last + 1 >= this.appliedEnd + count, `appended up to ${last} after ${this.appliedEnd}`)
    this.appliedEnd = last + 1
  }

  private respondOnceCommitted(now: Millis, decision: Decision<Rec, Reply>): void {
    for (const { to, reply } of decision.replies) {
      const parked = this.parked.get(to)
      assert(parked !== undefined, `a response to unknown ticket ${to}`)
      this.parked.delete(to)
      this.holdResponse(now, parked, reply, decision.records.length > 0)
    }
    this.release()
  }

  /** Holds a response until all records that it may depend on are committed. */
  private holdResponse(now: Millis, parked: Parked<Command, Reply>, reply: Reply, hasRecords: boolean): void {
    const deadline = now + (this.options.commitTimeout?.afterMs ?? NEVER)
    const dependsOn = this.current.dependsOn?.(parked.command, reply) ?? Infinity
    if (dependsOn <= this.committedEnd) this.pendingResponses.unshift({ ...parked, after: dependsOn, deadline, reply, hasRecords: false })
    else this.pendingResponses.push({ ...parked, after: this.appliedEnd, deadline, reply, hasRecords })
  }

  /** Refuses the commands of a decision that was not appended because leadership was lost. The driver will call `resign`. */
  private refuseCommands(decision: Decision<Rec, Reply>): void {
    for (const { to } of decision.replies) {
      const parked = this.parked.get(to)
      this.parked.delete(to)
      parked?.respond(this.options.refuse(parked.command))
    }
  }

  private release(): void {
    let ready = 0
    while (ready < this.pendingResponses.length && (this.pendingResponses[ready]?.after ?? Infinity) <= this.committedEnd) ready += 1
    if (ready === 0) return
    // Remove the entries first, because a callback may submit the next command.
    for (const { respond, respondUnwritten, hasRecords, reply } of this.pendingResponses.splice(0, ready)) {
      if (hasRecords) respond(reply)
      else respondUnwritten(reply)
    }
  }
}
