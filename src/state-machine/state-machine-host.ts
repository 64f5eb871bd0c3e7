import { assert } from '../base/assert.ts'
import type { Decision, StateMachine, Ticket } from '../base/machine.ts'
import { TurnoverMap } from '../base/turnover-map.ts'
import { type Millis, NEVER, type Offset } from '../base/units.ts'
import { LongWork } from './long-work.ts'

/** A ledger that may use the place of its records in the log (an offset makes a good epoch: it is never given twice). */
export interface HostedLedger<Command, Fact, Reply> extends StateMachine<Command, Fact, Reply> {
  /** Told before each `decide` and `wake`: where the first record of the decision will stand, if it has any. */
  expectOffset(next: Offset): void
  /**
   * The answer to a command that comes while `pending`, a long decision of this ledger, is being carried out: for what needs no records and cannot be touched by any of
   * these. Null: the command has to wait.
   */
  meanwhile?(now: Millis, command: Command, pending: readonly Fact[]): Reply | null
  /** Exclusive: this answer is true whatever becomes of the records from here on. Null: it may rest on any that were replayed. */
  restsOn?(command: Command, reply: Reply): Offset | null
}

/** The end of the log that the leader appends to. */
export interface LedgerLog<Fact> {
  /** Where the next record will stand. */
  nextOffset(): Offset
  /**
   * Appends all of the facts, or none: as one batch. Returns the offset of the last one; null when this node does not lead any more.
   * What cannot be written has to throw, before anything is appended.
   */
  append(facts: readonly Fact[]): Offset | null
  /**
   * False when this node leads no more, and has not been told yet: not every answer needs records that would be refused, and who may have been replaced says nothing as a
   * leader.
   */
  leads?(): boolean
  /** Told of the facts of a long decision before they are appended, in order and part by part: what can be done ahead is done in several turns. */
  prepare?(facts: readonly Fact[]): void
}

export interface LedgerHostOptions<Command, Fact, Reply> {
  /** A ledger that has seen no record. */
  readonly make: () => HostedLedger<Command, Fact, Reply>
  /** The answer to a command that this node cannot take, or cannot say the outcome of, because it does not lead (any more). */
  readonly refuse: (command: Command) => Reply
  /**
   * Builds the response to a command whose `decide`, `prepare` or `append` threw. No record was replayed, so the host continues. Without this callback
   * the error propagates to the caller.
   */
  readonly onCommandError?: (command: Command, error: unknown) => Reply
  /** Without it an answer waits for as long as its records do. */
  readonly commitTimeout?: CommitTimeout<Command, Reply>
  /**
   * Decisions and committed batches of more records are worked through in parts of so many: one at once, the others at each `wake`, so that the thread can do something
   * else in between. What comes meanwhile waits. Without it all is done at once.
   */
  readonly recordsPerTurn?: number
  /** The same for a standby, where that is to differ. */
  readonly standby?: StandbyPace
}

/** Nobody waits for a standby, while those that act on the same records want the processors: it rests once, after its first part, unless the next batch is there already. */
export interface StandbyPace {
  readonly recordsPerTurn: number
  readonly restMs: Millis
}

/** An answer whose records are not committed in time: whoever asked is told so, and does not know whether they will be. */
export interface CommitTimeout<Command, Reply> {
  readonly afterMs: Millis
  readonly answer: (command: Command) => Reply
}

/** A batch that the log accepted in `append` and then failed to store. */
export interface RejectedBatch<Command, Reply> {
  /** Exclusive. */
  readonly endOffset: Offset
  readonly answer: (command: Command) => Reply
}

/** Decisions of one wake; what is still due comes with the next. */
const wakesPerTurnMax = 64

interface Parked<Command, Reply> {
  readonly command: Command
  readonly answer: (reply: Reply) => void
}

interface Answered<Command, Reply> extends Parked<Command, Reply> {
  /** Leaves when everything below is committed. */
  readonly after: Offset
  /** Or is given up then. */
  readonly deadline: Millis
  readonly reply: Reply
  /** The command appended the records that end at `after`. */
  readonly hasRecords: boolean
}

/**
 * Runs one ledger.
 *
 *  standby --lead--> active --resign--> standby
 *
 *  The log's driver either tells of each committed batch (`onCommitted`: a standby follows the log), or reads the log when this node comes to lead it
 *  (`onTail` for all that is there, committed or not) and from then on says only how far it is committed (`commitTo`).
 *
 *  1. On a standby only committed records are replayed; nothing is decided.
 *  2. On the active node the records of a decision are appended and at once replayed, before the next command is looked at. If the append fails
 *     nothing is replayed.
 *  3. An answer leaves once its decision's records are committed; one without records once all records replayed before it are, so nobody hears of
 *     state that may yet be lost. One that the ledger knows to rest on committed records alone (`restsOn`) leaves at once.
 *  4. While a long decision or batch is worked through, the ledger is that of its middle: commands wait, but for those that it can answer all the same (`meanwhile`), and
 *     nothing else is replayed. Who comes to lead, or resigns, works through the rest first.
 *  5. Who resigns with uncommitted records replayed throws the ledger away, and is given snapshot and log again from the beginning. Every answer
 *     that has not left is refused: its outcome is unknown.
 */
export class StateMachineHost<Command, Fact, Reply> {
  private readonly options: LedgerHostOptions<Command, Fact, Reply>
  private current: HostedLedger<Command, Fact, Reply>
  /** null on a standby. */
  private log: LedgerLog<Fact> | null = null
  /** Exclusive: all records below it have been replayed. */
  private appliedEnd: Offset = 0
  /** Exclusive: all records below it are known to be committed. */
  private committedEnd: Offset = 0
  private nextTicket: Ticket = 1
  /** Commands that the ledger has not answered. */
  private readonly parked = new TurnoverMap<Ticket, Parked<Command, Reply>>()
  /** Answers that wait for the log, in the order of `after`. */
  private answered: Answered<Command, Reply>[] = []
  private readonly recordsPerTurn: number
  private readonly standby: StandbyPace
  /** Of a standby with a long batch; null until it is first woken for it. */
  private restsUntil: Millis | null = null
  private readonly long = new LongWork()
  /** Records of the long decision that is being carried out. */
  private pending: readonly Fact[] = []

  constructor(options: LedgerHostOptions<Command, Fact, Reply>) {
    this.options = options
    this.current = options.make()
    this.recordsPerTurn = options.recordsPerTurn ?? Infinity
    this.standby = options.standby ?? { recordsPerTurn: this.recordsPerTurn, restMs: 0 }
  }

  /** The ledger as it is now; another object after a snapshot or a resignation. */
  get ledger(): HostedLedger<Command, Fact, Reply> {
    return this.current
  }

  get isActive(): boolean {
    return this.log !== null
  }

  /** False while a long decision or batch is worked through: the ledger is then the fold of `appliedOffset` and of some of what follows. */
  get isWhole(): boolean {
    return !this.long.isUnderWay
  }

  /** Exclusive: what the ledger is the fold of. */
  get appliedOffset(): Offset {
    return this.appliedEnd
  }

  /** Exclusive: all below it is known to be committed. */
  get committedOffset(): Offset {
    return this.committedEnd
  }

  /** Commands and answers that wait. */
  get waiting(): number {
    return this.parked.size + this.answered.length
  }

  private *replayInParts(facts: Iterable<Fact>, perTurn: number): Generator<void, void> {
    let left = perTurn
    for (const fact of facts) {
      this.current.replay(fact)
      left -= 1
      if (left > 0) continue
      yield
      left = perTurn
    }
  }

  /**
   * Records from `baseOffset` to `lastOffset` are committed. `facts` is asked for only if they have not been replayed; it gives none for a batch
   * that is the log's own business.
   */
  onCommitted(baseOffset: Offset, lastOffset: Offset, facts: () => Iterable<Fact>): void {
    if (this.long.isUnderWay && this.log === null) return this.long.later(() => this.onCommitted(baseOffset, lastOffset, facts))
    // What the active node is working through it has written itself
    if (!this.long.isUnderWay && lastOffset >= this.appliedEnd) {
      assert(baseOffset >= this.appliedEnd, `committed from ${baseOffset} to ${lastOffset}, replayed up to ${this.appliedEnd}`)
      if (lastOffset - baseOffset >= this.standby.recordsPerTurn) return this.long.start(this.follow(lastOffset, facts()))
      this.replayCommitted(facts())
      this.appliedEnd = lastOffset + 1
    }
    this.commitTo(lastOffset + 1)
  }

  private replayCommitted(facts: Iterable<Fact>): void {
    for (const fact of facts) {
      assert(this.log === null, 'a committed record that the active node did not write')
      this.current.replay(fact)
    }
  }

  private *follow(lastOffset: Offset, facts: Iterable<Fact>): Generator<void, void> {
    this.restsUntil = null
    yield* this.replayInParts(facts, this.standby.recordsPerTurn)
    this.appliedEnd = lastOffset + 1
    this.commitTo(this.appliedEnd)
  }

  /**
   * Records that the next leader, this node, has in its log, and that may not be committed yet: it leads, so they will be or its leadership ends.
   * Only on a standby, before `lead`. Whoever asks for what they say is answered when they are committed.
   */
  onTail(baseOffset: Offset, lastOffset: Offset, facts: readonly Fact[]): void {
    assert(this.log === null, 'the active node has written the tail itself')
    this.long.finish()
    assert(baseOffset >= this.appliedEnd, `a tail from ${baseOffset}, replayed up to ${this.appliedEnd}`)
    for (const fact of facts) this.current.replay(fact)
    this.appliedEnd = lastOffset + 1
  }

  /** All below `endOffset` is committed, whoever wrote it. */
  commitTo(endOffset: Offset): void {
    if (endOffset <= this.committedEnd) return
    this.committedEnd = endOffset
    this.release()
  }

  /** The state after all records below `endOffset`, in place of all that was replayed. Only on a standby. */
  onSnapshot(endOffset: Offset, facts: Iterable<Fact>): void {
    assert(this.log === null, 'a snapshot for the active node')
    this.long.drop()
    this.current = this.options.make()
    for (const fact of facts) this.current.replay(fact)
    this.appliedEnd = endOffset
    this.committedEnd = endOffset
  }

  /** What is left of a long decision or batch, and all that waits behind it, in this turn. */
  workThrough(): void {
    this.long.finish()
  }

  /** This node leads, and all that was committed before has been replayed. */
  lead(log: LedgerLog<Fact>): void {
    assert(this.log === null, 'led already')
    this.long.finish()
    assert(this.appliedEnd <= log.nextOffset(), `replayed up to ${this.appliedEnd}, the log ends at ${log.nextOffset()}`)
    this.log = log
  }

  /**
   * This node leads no more. Returns whether the ledger had to be thrown away: then the driver has to give snapshot and log from the beginning,
   * before anything else. With `rejected`, the command that wrote that batch gets a response of its own instead of the usual refusal.
   */
  resign(rejected?: RejectedBatch<Command, Reply>): { readonly mustRefold: boolean } {
    if (this.log === null) return { mustRefold: false }
    this.log = null
    this.long.finish()
    const mustRefold = this.appliedEnd > this.committedEnd
    if (mustRefold) {
      this.current = this.options.make()
      this.appliedEnd = 0
      this.committedEnd = 0
    }
    this.refuseAll(rejected)
    return { mustRefold }
  }

  private refuseAll(rejected: RejectedBatch<Command, Reply> | undefined): void {
    const author = this.answered.find((it) => it.hasRecords && it.after === rejected?.endOffset)
    const waiting: Parked<Command, Reply>[] = [...this.answered, ...this.parked.values()]
    this.answered = []
    this.parked.clear()
    for (const it of waiting)
      it.answer(rejected !== undefined && it === author ? rejected.answer(it.command) : this.options.refuse(it.command))
  }

  /** `answer` is called exactly once; within this call if nothing has to be waited for. */
  submit(now: Millis, command: Command, answer: (reply: Reply) => void): void {
    const log = this.log
    if (log === null || log.leads?.() === false) {
      answer(this.options.refuse(command))
      return
    }
    if (this.long.isUnderWay) {
      const reply = this.current.meanwhile?.(now, command, this.pending) ?? null
      if (reply === null) return this.long.later(() => this.submit(now, command, answer))
      this.keep(now, { command, answer }, reply, false)
      this.release()
      return
    }
    const ticket = this.nextTicket
    this.nextTicket += 1
    this.parked.set(ticket, { command, answer })
    this.current.expectOffset(log.nextOffset())
    let decision: Decision<Fact, Reply>
    try {
      decision = this.current.decide(now, ticket, command)
    } catch (error) {
      return this.failCommands([{ to: ticket }], error)
    }
    this.carryOut(log, now, decision)
  }

  private failCommands(commands: readonly { readonly to: Ticket }[], error: unknown): void {
    const { onCommandError } = this.options
    if (onCommandError === undefined || commands.length === 0) throw error
    for (const { to } of commands) {
      const parked = this.parked.get(to)
      this.parked.delete(to)
      parked?.answer(onCommandError(parked.command, error))
    }
  }

  /** Returns the last offset, or null if nothing was appended; the commands of the decision have their responses in that case. */
  private append(log: LedgerLog<Fact>, decision: Decision<Fact, Reply>): Offset | null {
    let last: Offset | null
    try {
      last = this.log === log ? log.append(decision.records) : null
    } catch (error) {
      this.failCommands(decision.answers, error)
      return null
    }
    if (last === null) this.refuseAnswers(decision)
    return last
  }

  /** When the ledger has something due, or an answer is given up. */
  wakeAt(): Millis {
    if (this.long.isUnderWay) return this.log === null && !this.long.isAwaited ? (this.restsUntil ?? 0) : 0
    return this.log === null ? NEVER : Math.min(this.current.wakeAt(), this.answered[0]?.deadline ?? NEVER)
  }

  /** Lets the ledger do what is due: one decision after the other, each from the state that the one before left. */
  wake(now: Millis): void {
    this.giveUp(now)
    if (this.long.isUnderWay) {
      this.restsUntil ??= now + this.standby.restMs
      if (now >= this.wakeAt()) this.long.goOn()
      return
    }
    for (let count = 0; count < wakesPerTurnMax; count += 1) {
      const log = this.log
      if (log === null || now < this.current.wakeAt()) return
      this.current.expectOffset(log.nextOffset())
      if (!this.carryOut(log, now, this.current.wake(now)) || this.long.isUnderWay) return
    }
  }

  /** Answers whose records took too long. Part of `wake`; on its own for a driver that lets the ledger write nothing at the moment. */
  giveUp(now: Millis): void {
    const timeout = this.options.commitTimeout
    if (timeout === undefined) return
    let late = 0
    while (late < this.answered.length && (this.answered[late]?.deadline ?? NEVER) <= now) late += 1
    for (const { command, answer } of this.answered.splice(0, late)) answer(timeout.answer(command))
  }

  /** False when nothing came of it because this node does not lead any more. */
  private carryOut(log: LedgerLog<Fact>, now: Millis, decision: Decision<Fact, Reply>): boolean {
    if (decision.records.length > this.recordsPerTurn) {
      this.long.start(this.carryOutInParts(log, now, decision))
      return true
    }
    if (decision.records.length > 0) {
      const last = this.append(log, decision)
      if (last === null) return false
      for (const fact of decision.records) this.current.replay(fact)
      this.replayedTo(last, decision.records.length)
    }
    this.answerOnceCommitted(now, decision)
    return true
  }

  private *carryOutInParts(log: LedgerLog<Fact>, now: Millis, decision: Decision<Fact, Reply>): Generator<void, void> {
    const { records } = decision
    this.pending = records
    for (let at = 0; at < records.length && this.log === log; at += this.recordsPerTurn) {
      try {
        log.prepare?.(records.slice(at, at + this.recordsPerTurn))
      } catch (error) {
        this.pending = []
        return this.failCommands(decision.answers, error)
      }
      yield
    }
    const last = this.append(log, decision)
    if (last !== null) {
      yield
      yield* this.replayInParts(records, this.recordsPerTurn)
      this.replayedTo(last, records.length)
    }
    this.pending = []
    if (last !== null) this.answerOnceCommitted(now, decision)
  }

  /** So many records of this node's own, up to that offset. */
  private replayedTo(last: Offset, count: number): void {
    assert(last + 1 >= this.appliedEnd + count, `appended up to ${last} after ${this.appliedEnd}`)
    this.appliedEnd = last + 1
  }

  private answerOnceCommitted(now: Millis, decision: Decision<Fact, Reply>): void {
    for (const { to, reply } of decision.answers) {
      const parked = this.parked.get(to)
      assert(parked !== undefined, `an answer to ticket ${to}, for which nobody waits`)
      this.parked.delete(to)
      this.keep(now, parked, reply, decision.records.length > 0)
    }
    this.release()
  }

  /** Until all that it may rest on is committed. */
  private keep(now: Millis, parked: Parked<Command, Reply>, reply: Reply, hasRecords: boolean): void {
    const deadline = now + (this.options.commitTimeout?.afterMs ?? NEVER)
    const restsOn = this.current.restsOn?.(parked.command, reply) ?? Infinity
    if (restsOn <= this.committedEnd) this.answered.unshift({ ...parked, after: restsOn, deadline, reply, hasRecords: false })
    else this.answered.push({ ...parked, after: this.appliedEnd, deadline, reply, hasRecords })
  }

  /** Leadership is gone, the driver will say so: nothing of this decision came to be. */
  private refuseAnswers(decision: Decision<Fact, Reply>): void {
    for (const { to } of decision.answers) {
      const parked = this.parked.get(to)
      this.parked.delete(to)
      parked?.answer(this.options.refuse(parked.command))
    }
  }

  private release(): void {
    let ready = 0
    while (ready < this.answered.length && (this.answered[ready]?.after ?? Infinity) <= this.committedEnd) ready += 1
    if (ready === 0) return
    // Taken out first: whoever is answered may submit the next command from within
    for (const { answer, reply } of this.answered.splice(0, ready)) answer(reply)
  }
}
