import type { Millis, Offset } from '../../base/units.ts'
import type { Balance, HistoryRecord, Key, Operation, Process, Value } from './operation.ts'

/** An anomaly in one partition. */
interface AtKey {
  readonly key: Key
}

/** Two consecutive records of one process, from two operations or from the same one. */
interface Steps extends AtKey {
  readonly process: Process
  readonly operations: readonly Operation[]
  /** The previous record, or null after a seek. `to` is the record that should not follow it. */
  readonly from: HistoryRecord | null
  readonly to: HistoryRecord
}

interface Skip extends Steps {
  /** The first few records known to lie between the two. */
  readonly skipped: readonly HistoryRecord[]
  readonly skippedCount: number
}

/** A violation in a history. `kind` uses the name from jepsen.tests.kafka where one exists. */
export type Anomaly =
  /** H-1: one offset holds several values. */
  | (AtKey & {
      readonly kind: 'inconsistent-offsets'
      readonly offset: Offset
      readonly values: readonly Value[]
      readonly operations: readonly Operation[]
    })
  /** H-2: a value appears at more offsets than the number of operations that may have sent it. */
  | (AtKey & {
      readonly kind: 'duplicate'
      readonly value: Value
      readonly offsets: readonly Offset[]
      readonly sentTimes: number
      readonly writer: Operation
    })
  /** H-3: no consumer read this committed record, although one read a later record. */
  | (AtKey & {
      readonly kind: 'lost-write'
      readonly value: Value
      readonly offset: Offset
      readonly writer: Operation
      readonly boundOffset: Offset
      readonly boundReader: Operation
    })
  /** H-4: a record was acknowledged before the final drain, but the drain did not read it. */
  | (AtKey & {
      readonly kind: 'unseen'
      readonly value: Value
      readonly offset: Offset | null
      readonly writer: Operation
      readonly drain: Operation
      /** If so, the record is lost and not merely late. */
      readonly wasReadBefore: boolean
    })
  /** H-5: a record was read although its transaction aborted or its send definitely failed. */
  | (AtKey & {
      readonly kind: 'aborted-read'
      readonly value: Value
      readonly offset: Offset
      readonly writer: Operation
      readonly reader: Operation
    })
  /** A record was read but never sent: it belongs to another topic, or its bytes are corrupt. */
  | (AtKey & { readonly kind: 'unwritten-read'; readonly value: Value; readonly offset: Offset; readonly reader: Operation })
  /** H-6: a transaction polled one of its own writes. */
  | (AtKey & { readonly kind: 'precommitted-read'; readonly value: Value; readonly offset: Offset; readonly operation: Operation })
  /** H-7, H-9: a poll skips records, within one operation or between two. */
  | (Skip & { readonly kind: 'int-poll-skip' | 'poll-skip' })
  /** H-7, H-9: a poll goes back or repeats a record. H-8, H-10: a record does not follow the one sent before it. */
  | (Steps & { readonly kind: 'int-nonmonotonic-poll' | 'nonmonotonic-poll' | 'int-nonmonotonic-send' | 'nonmonotonic-send' })
  /** H-11: a cycle of transactions, each of which read a write of the previous one. */
  | { readonly kind: 'G1c'; readonly steps: readonly CycleStep[] }
  /** H-12: only part of a committed transaction is present at the end. */
  | {
      readonly kind: 'torn-transaction'
      readonly operation: Operation
      readonly seen: readonly HistoryRecord[]
      readonly missing: readonly HistoryRecord[]
    }
  /** H-13: a poll did not return a record that had been in the log for longer than the limit. */
  | (AtKey & {
      readonly kind: 'realtime-lag'
      readonly process: Process
      readonly operation: Operation
      readonly lagMs: Millis
      readonly lagMsMax: Millis
    })
  /** H-14: a value appears a different number of times in the input and the output of an exactly-once copy. */
  | {
      readonly kind: 'consume-once'
      readonly copy: string
      readonly value: Value
      readonly inputs: readonly HistoryRecord[]
      readonly outputs: readonly HistoryRecord[]
    }
  /** H-14: a copy from one partition to another changed the order. */
  | { readonly kind: 'copy-order'; readonly copy: string; readonly from: HistoryRecord; readonly to: HistoryRecord }
  /** H-15: the balances do not add up to the total. */
  | {
      readonly kind: 'money'
      readonly operation: Operation
      readonly total: number
      readonly sum: number
      readonly balances: readonly Balance[]
    }
  /** H-16: ListOffsets returned a latest offset at or below a record that the process already knew. */
  | (AtKey & {
      readonly kind: 'list-offsets'
      readonly operation: Operation
      readonly offset: Offset
      readonly known: Operation
      readonly knownOffset: Offset
    })
  /** G-1: two processes committed offsets for one partition in the same generation. */
  | (AtKey & {
      readonly kind: 'commit-owner'
      readonly group: string
      readonly generation: number
      readonly operations: readonly Operation[]
    })
  /** G-2, G-3: the offset commits and fetches are not linearizable. */
  | (AtKey & { readonly kind: 'commit-register'; readonly group: string; readonly operation: Operation })
  /** A group committed past a record that none of its members received. */
  | (AtKey & {
      readonly kind: 'group-skip'
      readonly group: string
      readonly value: Value
      readonly offset: Offset
      readonly commit: Operation
    })

export type AnomalyKind = Anomaly['kind']

export interface CycleStep extends AtKey {
  readonly value: Value
  readonly writer: Operation
  readonly reader: Operation
}

/** The invariant that each kind of anomaly violates. */
export const anomalyRules: Readonly<Record<AnomalyKind, string>> = {
  'inconsistent-offsets': 'H-1',
  duplicate: 'H-2',
  'lost-write': 'H-3',
  unseen: 'H-4',
  'aborted-read': 'H-5',
  'unwritten-read': 'H-5',
  'precommitted-read': 'H-6',
  'int-poll-skip': 'H-7',
  'int-nonmonotonic-poll': 'H-7',
  'int-nonmonotonic-send': 'H-8',
  'poll-skip': 'H-9',
  'nonmonotonic-poll': 'H-9',
  'nonmonotonic-send': 'H-10',
  G1c: 'H-11',
  'torn-transaction': 'H-12',
  'realtime-lag': 'H-13',
  'consume-once': 'H-14',
  'copy-order': 'H-14',
  money: 'H-15',
  'list-offsets': 'H-16',
  'commit-owner': 'G-1',
  'commit-register': 'G-2',
  'group-skip': 'G-2',
}
