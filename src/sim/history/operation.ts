import type { Millis, Offset } from '../../base/units.ts'

/** A partition's name, as returned by `partitionName`. Jepsen calls a partition a key. */
export type Key = string
/** A record's value. It is unique within a key, unless a separate operation sends it again (a retry or a copy). */
export type Value = number | string
/** A logical client that runs sequentially. Its operations are ordered by invocation. */
export type Process = number | string
/** The operation's index in its history, from 0. */
export type OperationId = number

/**
 * The outcome of an operation:
 * - `ok`: it took effect. A transaction committed.
 * - `fail`: it did not take effect and never will. A transaction aborted. Ambiguous results (a timeout, a lost connection,
 *   NOT_ENOUGH_REPLICAS_AFTER_APPEND, UNKNOWN_SERVER_ERROR) are not failures.
 * - `info`: the outcome is unknown. This includes every operation that never completed.
 */
export const outcomes = ['ok', 'fail', 'info'] as const
export type Outcome = (typeof outcomes)[number]

export const operationKinds = [
  'send',
  'poll',
  'txn',
  'assign',
  'subscribe',
  'seek',
  'rebalance',
  'crash',
  'commit',
  'committed',
  'list',
  'drain',
  'audit',
] as const
export type OperationKind = (typeof operationKinds)[number]

export interface SentRecord {
  readonly key: Key
  readonly value: Value
}

export interface HistoryRecord extends SentRecord {
  /** Null if unknown. A polled record always has an offset. */
  readonly offset: Offset | null
}

/** A commit or seek position: the next offset to read in a partition. */
export interface Position {
  readonly key: Key
  /** -1 means no committed offset, or an unknown seek target. */
  readonly offset: Offset
}

export interface Balance {
  readonly key: Key
  readonly amount: number
}

/** The arguments of an operation, as known at its invocation. */
export type OperationRequest =
  /** Sends records outside a transaction. */
  | { readonly f: 'send'; readonly sends: readonly SentRecord[] }
  | { readonly f: 'poll' }
  /**
   * A whole transaction, including its polls. Sends that are chosen later must be recorded before they are sent. With `group`, the
   * transaction also commits the positions in its result. After a transaction that was not `ok`, the consumer rewinds to the end of the
   * last `ok` one.
   */
  | { readonly f: 'txn'; readonly sends?: readonly SentRecord[]; readonly group?: string }
  /** Replaces the assignment. Positions are kept in partitions that stay assigned, and reset in the others. */
  | { readonly f: 'assign'; readonly keys: readonly Key[] }
  /** Subscribes to these partitions. The process reads those that the group assigns to it. */
  | { readonly f: 'subscribe'; readonly keys: readonly Key[] }
  | { readonly f: 'seek'; readonly positions: readonly Position[] }
  /** Partitions that were assigned to the member or revoked from it. */
  | { readonly f: 'rebalance'; readonly keys: readonly Key[] }
  /** The client loses all its state. A new client continues under the same name. */
  | { readonly f: 'crash' }
  /** OffsetCommit. `generation` is the generation or member epoch in the request. */
  | { readonly f: 'commit'; readonly group: string; readonly generation?: number; readonly positions: readonly Position[] }
  /** OffsetFetch with stable offsets. The result has a position for every key. */
  | { readonly f: 'committed'; readonly group: string; readonly keys: readonly Key[] }
  /** ListOffsets for the latest offset. The result has a position for every key. */
  | { readonly f: 'list'; readonly keys: readonly Key[] }
  /**
   * Encloses the final polls, after all other activity has stopped. A new process reads these partitions from the beginning to the end, and
   * the result has each end offset. An `ok` drain must have polled every record that was acknowledged before it.
   */
  | { readonly f: 'drain'; readonly keys: readonly Key[] }
  /** Reads all account balances at one point between transactions. They must always add up to `total`. */
  | { readonly f: 'audit'; readonly total: number }

/** The result of an operation. An omitted field is unknown. */
export interface OperationResult {
  /** The offsets of the sent records, in recording order; null or negative if unknown. */
  readonly offsets?: readonly (Offset | null)[]
  /** The polled records in delivery order, whatever the outcome of the operation. */
  readonly polls?: readonly (SentRecord & { readonly offset: Offset })[]
  readonly positions?: readonly Position[]
  readonly balances?: readonly Balance[]
  /** Partitions that were assigned or revoked during the operation. */
  readonly rebalanced?: readonly Key[]
}

/** The client settings of a process. They determine which guarantees the checker enforces for it. */
export interface ClientDeclaration {
  /** `isolation.level`. Default: read_committed. */
  readonly isolation: 'read_committed' | 'read_uncommitted'
  /** `enable.idempotence`. Default: true. Without it, duplicates are legal, and so is reordering unless `inFlightMax` is 1. */
  readonly isIdempotent: boolean
  /** `max.in.flight.requests.per.connection`. Default: 5. */
  readonly inFlightMax: number
  /** `acks`. Default: all. With 0, the records of a successful send may be lost. */
  readonly acks: 'all' | '1' | '0'
  /** `auto.offset.reset`. Default: earliest. With `latest`, the reads of the process prove nothing about earlier records. */
  readonly startsAt: 'earliest' | 'latest'
  /** The consumer group of the process, for `group-skip`. Default: null. */
  readonly group: string | null
  /**
   * The process records every assignment and revocation (`rebalance`, `rebalanced`), so poll order is also checked while it is subscribed.
   * Default: false.
   */
  readonly reportsRebalances: boolean
}

export const defaultDeclaration: ClientDeclaration = {
  isolation: 'read_committed',
  isIdempotent: true,
  inFlightMax: 5,
  acks: 'all',
  startsAt: 'earliest',
  group: null,
  reportsRebalances: false,
}

/** An operation in object form, for reports. */
export interface Operation {
  readonly id: OperationId
  readonly process: Process
  readonly f: OperationKind
  readonly outcome: Outcome
  readonly invokedAt: Millis
  /** Null if the operation never completed. */
  readonly completedAt: Millis | null
  readonly sends: readonly HistoryRecord[]
  readonly polls: readonly HistoryRecord[]
  /** Fields that only some kinds of operation have. */
  readonly details: OperationDetails
}

export interface OperationDetails {
  readonly keys?: readonly Key[]
  readonly group?: string
  readonly generation?: number
  /** From the request, or from the result for `committed`, `list`, `drain` and `txn`. */
  readonly positions?: readonly Position[]
  readonly rebalanced?: readonly Key[]
  readonly total?: number
  readonly balances?: readonly Balance[]
  /** The client's error message, for reports. */
  readonly error?: string
}
