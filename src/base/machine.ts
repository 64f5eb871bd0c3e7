import type { Millis } from './units.ts'

/**
 * A deterministic protocol participant: the same inputs at the same times produce the same effects in the same order. It sets no timers,
 * reads no clock and does no I/O. Its driver executes the effects and calls `wake`.
 */
export interface Machine<Input, Effect> {
  step(now: Millis, input: Input): readonly Effect[]
  /** The next time at which the driver must call `wake`, or Infinity. The driver needs only one timer. */
  wakeAt(): Millis
  /** Does nothing before `wakeAt()`. */
  wake(now: Millis): readonly Effect[]
}

/** Identifies a request that waits for a response. Only the host that issued the ticket interprets it. */
export type Ticket = number

export interface Decision<LogRecord, Reply> {
  readonly records: readonly LogRecord[]
  readonly replies: readonly { readonly to: Ticket; readonly reply: Reply }[]
}

/**
 * State derived from a log. `decide` proposes records without changing the state; only `replay` changes it. Responses are sent after the
 * decision's records are committed or, if it has none, after all records that it may have read are.
 */
export interface StateMachine<Command, LogRecord, Reply> {
  decide(now: Millis, ticket: Ticket, command: Command): Decision<LogRecord, Reply>
  replay(record: LogRecord): void
  wakeAt(): Millis
  wake(now: Millis): Decision<LogRecord, Reply>
}
