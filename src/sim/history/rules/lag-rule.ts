import { bisect } from '../../../base/lists.ts'
import type { Millis, Offset } from '../../../base/units.ts'
import { NumberColumn } from '../columns.ts'
import type { Findings } from '../findings.ts'
import { type History, none } from '../history.ts'
import type { RealtimeLag } from '../checker-options.ts'
import type { OperationId } from '../operation.ts'
import type { Analysis } from '../analysis.ts'

/** The highest known offset of one key over time: increasing offsets, each with the time at which it became known. */
class Frontier {
  private readonly times = new NumberColumn()
  private readonly offsets = new NumberColumn()

  add(time: Millis, offset: Offset): void {
    if (this.offsets.length > 0 && offset <= this.offsets.at(this.offsets.length - 1)) return
    this.times.push(time)
    this.offsets.push(offset)
  }

  /** The time at which a record after `offset` became known; Infinity if none is known. */
  knownAfter(offset: Offset): Millis {
    const index = bisect(this.offsets.length, (at) => this.offsets.at(at) <= offset)
    return index < this.times.length ? this.times.at(index) : Infinity
  }
}

interface Following {
  offset: Offset
  /** The time at which the process started to consume the key. */
  since: Millis
}

/**
 * H-13: measures a lower bound on how long a record had existed when a poll began that did not return it. The time starts no earlier than
 * the assignment, so a consumer that has just started on an old log does not lag. For a subscribed process that does not report rebalances,
 * only the keys that the poll returned count. Drains are not measured.
 */
export class LagRule {
  private readonly analysis: Analysis
  private readonly history: History
  private readonly from: Millis
  private readonly lagMsMax: Millis
  private readonly frontiers: readonly Frontier[]
  worst: RealtimeLag | null = null

  constructor(analysis: Analysis, from: Millis, lagMsMax: Millis) {
    this.analysis = analysis
    this.history = analysis.history
    this.from = from
    this.lagMsMax = lagMsMax
    this.frontiers = analysis.logs.map(() => new Frontier())
    this.findFrontiers()
  }

  check(findings: Findings): void {
    for (let process = 0; process < this.history.processCount; process += 1) this.checkProcess(process, findings)
  }

  private findFrontiers(): void {
    const { history } = this
    const completed = Array.from({ length: history.size }, (_, op) => op).filter((op) => history.outcomeOf(op) === 'ok')
    completed.sort((a, b) => history.completedAt(a) - history.completedAt(b))
    for (const op of completed) {
      for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
        const offset = history.offsetOf(record)
        if (offset >= 0) this.frontiers[history.keyOf(history.valueOf(record))]?.add(history.completedAt(op), offset)
      }
    }
  }

  private checkProcess(process: number, findings: Findings): void {
    const { history } = this
    const { reportsRebalances } = history.declarationOf(process)
    const follows = new Map<number, Following>()
    let measuresAll = true
    let drainEnd = -Infinity
    for (const op of this.analysis.operationsOf(process)) {
      const kind = history.kindOf(op)
      const { keys = [] } = history.detailsOf(op)
      if (kind === 'drain') drainEnd = Math.max(drainEnd, history.completedAt(op))
      else if (kind === 'crash' || kind === 'seek') follows.clear()
      else if (history.outcomeOf(op) === 'fail') continue
      else if (kind === 'rebalance') for (const key of keys) follows.delete(history.keyNumber(key))
      else if (kind === 'assign' || kind === 'subscribe') {
        measuresAll = kind === 'assign' || reportsRebalances
        this.follow(follows, kind === 'assign' ? keys : [], op)
      } else if ((kind === 'poll' || kind === 'txn') && history.outcomeOf(op) === 'ok' && history.invokedAt(op) > drainEnd)
        this.takePolls(op, follows, measuresAll, findings)
    }
  }

  private follow(follows: Map<number, Following>, keys: readonly string[], op: OperationId): void {
    const numbers = new Set(keys.map((key) => this.history.keyNumber(key)))
    for (const key of [...follows.keys()]) if (!numbers.has(key)) follows.delete(key)
    for (const key of numbers)
      if (key !== none && !follows.has(key)) follows.set(key, { offset: none, since: this.history.completedAt(op) })
  }

  private takePolls(op: OperationId, follows: Map<number, Following>, measuresAll: boolean, findings: Findings): void {
    const { history } = this
    const given = new Set<number>()
    for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
      if (!history.isPolled(record)) continue
      const key = history.keyOf(history.valueOf(record))
      given.add(key)
      const before = follows.get(key)
      const offset = Math.max(before?.offset ?? none, history.offsetOf(record))
      if (before === undefined) follows.set(key, { offset, since: history.completedAt(op) })
      else before.offset = offset
    }
    for (const [key, following] of follows) if (measuresAll || given.has(key)) this.measure(op, key, following, findings)
  }

  private measure(op: OperationId, key: number, { offset, since }: Following, findings: Findings): void {
    const at = this.history.invokedAt(op)
    if (at < this.from) return
    const known = this.frontiers[key]?.knownAfter(offset) ?? Infinity
    const lagMs = Math.max(0, at - Math.max(known, since, this.from))
    const process = this.history.processName(this.history.processOf(op))
    if (lagMs > (this.worst?.lagMs ?? 0)) this.worst = { lagMs, process, key: this.history.keyName(key), at }
    if (lagMs <= this.lagMsMax) return
    findings.error('realtime-lag', () => ({
      kind: 'realtime-lag',
      key: this.history.keyName(key),
      process,
      operation: this.history.operation(op),
      lagMs,
      lagMsMax: this.lagMsMax,
    }))
  }
}
