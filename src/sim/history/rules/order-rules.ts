import type { Offset } from '../../../base/units.ts'
import type { AnomalyKind } from '../anomaly.ts'
import type { Findings } from '../findings.ts'
import { type History, none } from '../history.ts'
import type { HistoryRecord, OperationId } from '../operation.ts'
import type { Analysis } from '../analysis.ts'

const skippedMax = 8

/** A process's position in a key: its last record and operation. After a seek, both are `none` and `offset` precedes the target. */
interface PollPosition {
  offset: Offset
  record: number
  op: OperationId
}

/** Checks the order of each process's polls and sends. */
export function checkOrder(analysis: Analysis, findings: Findings): void {
  for (let process = 0; process < analysis.history.processCount; process += 1) {
    new PollOrder(analysis, findings, process).check()
    new SendOrder(analysis, findings, process).check()
  }
}

/**
 * Polls of a key move forward and skip no committed record, within an operation (H-7) and from an `ok` operation to the next (H-9). H-9
 * applies to a subscribed process only if it reports rebalances, because a new owner starts at the last committed offset.
 */
class PollOrder {
  private readonly analysis: Analysis
  private readonly history: History
  private readonly findings: Findings
  private readonly process: number
  private readonly positionsByKey = new Map<number, PollPosition>()
  /** Positions within the current operation. */
  private readonly within = new Map<number, PollPosition>()
  private readonly reportsRebalances: boolean
  private isSubscribed = false

  constructor(analysis: Analysis, findings: Findings, process: number) {
    this.analysis = analysis
    this.history = analysis.history
    this.findings = findings
    this.process = process
    this.reportsRebalances = analysis.history.declarationOf(process).reportsRebalances
  }

  check(): void {
    for (const op of this.analysis.operationsOf(this.process)) this.take(op)
  }

  private take(op: OperationId): void {
    const kind = this.history.kindOf(op)
    if (kind === 'poll' || kind === 'txn') this.takePolls(op)
    else if (kind === 'crash' || kind === 'drain') this.positionsByKey.clear()
    else if (this.history.outcomeOf(op) !== 'fail') this.takeMove(op)
    if (kind === 'drain') this.isSubscribed = false
  }

  private takeMove(op: OperationId): void {
    const kind = this.history.kindOf(op)
    const { keys = [], positions = [] } = this.history.detailsOf(op)
    const numbers = keys.map((key) => this.history.keyNumber(key))
    if (kind === 'assign' || kind === 'subscribe') {
      this.isSubscribed = kind === 'subscribe'
      for (const key of [...this.positionsByKey.keys()]) if (!numbers.includes(key)) this.positionsByKey.delete(key)
    } else if (kind === 'rebalance') for (const key of numbers) this.positionsByKey.delete(key)
    else if (kind === 'seek') for (const { key, offset } of positions) this.seek(this.history.keyNumber(key), offset)
  }

  private seek(key: number, offset: Offset): void {
    if (offset < 0) this.positionsByKey.delete(key)
    else this.positionsByKey.set(key, { offset: offset - 1, record: none, op: none })
  }

  private takePolls(op: OperationId): void {
    this.within.clear()
    const rebalanced = this.history.detailsOf(op).rebalanced?.map((key) => this.history.keyNumber(key))
    for (let record = this.history.firstRecord(op); record !== none; record = this.history.nextRecord(record)) {
      if (!this.history.isPolled(record)) continue
      const key = this.history.keyOf(this.history.valueOf(record))
      const place = { offset: this.history.offsetOf(record), record, op }
      if (rebalanced?.includes(key) !== true) this.takePoll(key, place)
      this.within.set(key, place)
    }
    if (this.history.outcomeOf(op) === 'ok') for (const [key, place] of this.within) this.positionsByKey.set(key, place)
    for (const key of rebalanced ?? []) if (!this.within.has(key)) this.positionsByKey.delete(key)
  }

  private takePoll(key: number, to: PollPosition): void {
    const inside = this.within.get(key)
    const from = inside ?? this.positionsByKey.get(key)
    if (from === undefined) return
    if (to.offset <= from.offset) this.reportNonmonotonic(inside === undefined, from, to)
    else if (to.offset > from.offset + 1 && !this.analysis.isExpiring(key)) {
      const count = this.analysis.log(key).committedBetween(from.offset, to.offset)
      if (count > 0) this.reportSkip(inside === undefined, key, from, to, count)
    }
  }

  private isError(isBetween: boolean): boolean {
    return !isBetween || !this.isSubscribed || this.reportsRebalances
  }

  private reportNonmonotonic(isBetween: boolean, from: PollPosition, to: PollPosition): void {
    const kind: AnomalyKind = isBetween ? 'nonmonotonic-poll' : 'int-nonmonotonic-poll'
    this.findings.found(kind, this.isError(isBetween), () => ({ kind, ...stepsOf(this.history, from, to) }))
  }

  private reportSkip(isBetween: boolean, key: number, from: PollPosition, to: PollPosition, skippedCount: number): void {
    const kind: AnomalyKind = isBetween ? 'poll-skip' : 'int-poll-skip'
    this.findings.found(kind, this.isError(isBetween), () => ({
      kind,
      ...stepsOf(this.history, from, to),
      skipped: this.skipped(key, from, to),
      skippedCount,
    }))
  }

  private skipped(key: number, from: PollPosition, to: PollPosition): HistoryRecord[] {
    const log = this.analysis.log(key)
    const found: HistoryRecord[] = []
    for (let at = log.lowerBound(from.offset + 1); log.offsetAt(at) < to.offset && at < log.length && found.length < skippedMax; at += 1) {
      if (log.isCommitted(at)) found.push(this.history.placed(log.valueAt(at), log.offsetAt(at)))
    }
    return found
  }
}

/**
 * If the producer guarantees order, later sends to a key get higher offsets, within an operation (H-8) and between operations (H-10). An
 * operation of unknown outcome may take effect after later ones, if a new producer took over the process. It must still follow the earlier
 * ones.
 */
class SendOrder {
  private readonly analysis: Analysis
  private readonly history: History
  private readonly findings: Findings
  private readonly process: number
  private readonly keepsOrder: boolean
  private readonly positionsByKey = new Map<number, PollPosition>()
  private readonly within = new Map<number, PollPosition>()

  constructor(analysis: Analysis, findings: Findings, process: number) {
    this.analysis = analysis
    this.history = analysis.history
    this.findings = findings
    this.process = process
    const { isIdempotent, inFlightMax } = analysis.history.declarationOf(process)
    this.keepsOrder = isIdempotent || inFlightMax === 1
  }

  check(): void {
    for (const op of this.analysis.operationsOf(this.process)) if (this.analysis.tookEffect(op)) this.take(op)
  }

  private take(op: OperationId): void {
    this.within.clear()
    const isOk = this.analysis.outcomeOf(op) === 'ok'
    const isTransaction = this.history.kindOf(op) === 'txn'
    for (let record = this.history.firstRecord(op); record !== none; record = this.history.nextRecord(record)) {
      if (this.history.isPolled(record)) continue
      const value = this.history.valueOf(record)
      const offset = this.analysis.sentOffset(record)
      if (offset < 0 || !this.analysis.isCommitted(value)) continue
      this.takeSend(this.history.keyOf(value), { offset, record, op }, isOk || isTransaction, isTransaction)
    }
    if (isOk) for (const [key, place] of this.within) this.positionsByKey.set(key, place)
  }

  private takeSend(key: number, to: PollPosition, hasOrder: boolean, isTransaction: boolean): void {
    const inside = this.within.get(key)
    const from = inside ?? this.positionsByKey.get(key)
    this.within.set(key, to)
    if (from === undefined || to.offset > from.offset || (inside !== undefined && !hasOrder)) return
    const kind: AnomalyKind = inside === undefined ? 'nonmonotonic-send' : 'int-nonmonotonic-send'
    this.findings.found(kind, this.keepsOrder || isTransaction, () => ({ kind, ...stepsOf(this.history, from, to) }))
  }
}

function stepsOf(history: History, from: PollPosition, to: PollPosition) {
  const operations = [...new Set([from.op, to.op])].filter((op) => op !== none)
  return {
    key: history.keyName(history.keyOf(history.valueOf(to.record))),
    process: history.processName(history.processOf(to.op)),
    operations: operations.map((op) => history.operation(op)),
    from: from.record === none ? null : { ...history.record(from.record), offset: from.offset },
    to: { ...history.record(to.record), offset: to.offset },
  }
}
