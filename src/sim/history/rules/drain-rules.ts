import type { Findings } from '../findings.ts'
import { type History, none } from '../history.ts'
import type { HistoryRecord, OperationId } from '../operation.ts'
import type { Analysis } from '../analysis.ts'

/** The final state: the last completed drain of each key, and the values that it polled. */
export class LastDrain {
  private readonly history: History
  private readonly drains = new Map<number, OperationId>()
  private readonly ends = new Map<number, number>()
  private readonly seenValues: Uint8Array

  constructor(analysis: Analysis) {
    this.history = analysis.history
    this.seenValues = new Uint8Array(analysis.history.valueCount)
    this.findDrains()
    for (const drain of new Set(this.drains.values())) this.findSeen(analysis, drain)
  }

  get isEmpty(): boolean {
    return this.drains.size === 0
  }

  /** Returns -1 if the key was not drained. */
  drainOf(key: number): OperationId {
    return this.drains.get(key) ?? none
  }

  /** The end offset that the drain reached; Infinity if it was not recorded. */
  endOf(key: number): number {
    return this.ends.get(key) ?? Infinity
  }

  hasSeen(value: number): boolean {
    return this.seenValues[value] === 1
  }

  private findDrains(): void {
    const { history } = this
    for (let op = 0; op < history.size; op += 1) {
      if (history.kindOf(op) !== 'drain' || history.outcomeOf(op) !== 'ok') continue
      const { keys = [], positions = [] } = history.detailsOf(op)
      const ends = new Map(positions.map(({ key, offset }) => [key, offset]))
      for (const key of keys) {
        const number = history.keyNumber(key)
        const before = this.drainOf(number)
        if (number === none || (before !== none && history.completedAt(before) > history.completedAt(op))) continue
        this.drains.set(number, op)
        this.ends.set(number, ends.get(key) ?? Infinity)
      }
    }
  }

  private findSeen(analysis: Analysis, drain: OperationId): void {
    const { history } = this
    for (const op of analysis.operationsOf(history.processOf(drain))) {
      if (op < drain || history.invokedAt(op) > history.completedAt(drain)) continue
      for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
        const value = history.valueOf(record)
        if (history.isPolled(record) && this.drainOf(history.keyOf(value)) === drain) this.seenValues[value] = 1
      }
    }
  }
}

/** H-12: the final drain reads all records of a transaction or none. Only values with a single writer count. Returns the missing values. */
export function checkTornTransactions(analysis: Analysis, drain: LastDrain, findings: Findings): ReadonlySet<number> {
  const { history } = analysis
  const torn = new Set<number>()
  for (let op = 0; op < history.size; op += 1) {
    if (history.kindOf(op) !== 'txn' || history.outcomeOf(op) === 'fail' || history.firstRecord(op) === none) continue
    const { seen, missing } = partsOf(analysis, drain, op)
    if (seen.length === 0 || missing.length === 0) continue
    for (const record of missing) torn.add(history.valueOf(record))
    findings.error('torn-transaction', () => ({
      kind: 'torn-transaction',
      operation: history.operation(op),
      seen: seen.map((record) => placedRecord(analysis, record)),
      missing: missing.map((record) => placedRecord(analysis, record)),
    }))
  }
  return torn
}

function placedRecord(analysis: Analysis, record: number): HistoryRecord {
  return analysis.history.placed(analysis.history.valueOf(record), analysis.sentOffset(record))
}

function partsOf(analysis: Analysis, last: LastDrain, op: OperationId): { seen: number[]; missing: number[] } {
  const { history } = analysis
  const seen: number[] = []
  const missing: number[] = []
  for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
    const value = history.valueOf(record)
    const key = history.keyOf(value)
    const drain = last.drainOf(key)
    if (history.isPolled(record) || drain === none || analysis.onlyWriterOf(value) !== op || analysis.isExpiring(key)) continue
    if (!analysis.readsCommitted(drain) || !isBefore(analysis, last, op, drain, record)) continue
    ;(last.hasSeen(value) ? seen : missing).push(record)
  }
  return { seen, missing }
}

/**
 * Whether the drain must include the record: its operation completed before the drain began, or began before it and never completed, or the
 * record lies below the drain's end offset.
 */
function isBefore(analysis: Analysis, last: LastDrain, op: OperationId, drain: OperationId, record: number): boolean {
  const { history } = analysis
  const completedAt = history.completedAt(op)
  if (completedAt < history.invokedAt(drain) || (completedAt === Infinity && history.invokedAt(op) <= history.invokedAt(drain))) return true
  const offset = history.offsetOf(record)
  return (
    offset >= 0 &&
    last.endOf(history.keyOf(history.valueOf(record))) !== Infinity &&
    offset < last.endOf(history.keyOf(history.valueOf(record)))
  )
}

/** H-4: the final drain reads every acknowledged record. Skips values that were already reported as lost or torn. */
export function checkUnseen(
  analysis: Analysis,
  last: LastDrain,
  alreadyReported: readonly ReadonlySet<number>[],
  findings: Findings,
): void {
  const { history } = analysis
  for (let op = 0; op < history.size; op += 1) {
    if (analysis.outcomeOf(op) !== 'ok') continue
    for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
      const value = history.valueOf(record)
      if (history.isPolled(record) || last.hasSeen(value)) continue
      const key = history.keyOf(value)
      const drain = last.drainOf(key)
      if (drain === none || analysis.isExpiring(key) || !isBefore(analysis, last, op, drain, record)) continue
      if (alreadyReported.some((reported) => reported.has(value))) continue
      findings.error('unseen', () => ({
        kind: 'unseen',
        ...placedRecord(analysis, record),
        writer: history.operation(op),
        drain: history.operation(drain),
        wasReadBefore: analysis.readerOf(value) !== none,
      }))
    }
  }
}
