import type { Millis, Offset } from '../../../base/units.ts'
import type { Findings } from '../findings.ts'
import { none } from '../history.ts'
import type { OperationId } from '../operation.ts'
import type { Analysis } from '../analysis.ts'

/** H-15: at every point between transactions, the balances add up to the same total. */
export function checkBalances({ history }: Analysis, findings: Findings): void {
  for (let op = 0; op < history.size; op += 1) {
    if (history.kindOf(op) !== 'audit' || history.outcomeOf(op) !== 'ok') continue
    const { total = 0, balances = [] } = history.detailsOf(op)
    const sum = balances.reduce((so, { amount }) => so + amount, 0)
    if (sum === total) continue
    findings.error('money', () => ({ kind: 'money', operation: history.operation(op), total, sum, balances }))
  }
}

/**
 * H-16: the latest offset is beyond every record that the process knew before the request, from its polls and earlier ListOffsets results.
 * Its acknowledged sends count only under read_uncommitted, because another producer's open transaction holds back the last stable offset.
 */
export function checkListedOffsets(analysis: Analysis, findings: Findings): void {
  const { history } = analysis
  for (let process = 0; process < history.processCount; process += 1) {
    const ops = [...analysis.operationsOf(process)]
    const lists = ops.filter((op) => history.kindOf(op) === 'list' && history.outcomeOf(op) === 'ok')
    if (lists.length > 0) checkLists(analysis, ops, lists, findings)
  }
}

interface Known {
  /** A lower bound on the log end offset. */
  readonly end: Offset
  readonly op: OperationId
}

function checkLists(analysis: Analysis, ops: OperationId[], lists: readonly OperationId[], findings: Findings): void {
  const { history } = analysis
  const known = new Map<string, Known>()
  const ended = ops.sort((a, b) => history.completedAt(a) - history.completedAt(b))
  let at = 0
  const learnBefore = (time: Millis): void => {
    for (; at < ended.length; at += 1) {
      const op = ended[at] ?? none
      if (history.completedAt(op) >= time) return
      learn(analysis, op, known)
    }
  }
  for (const list of lists) {
    learnBefore(history.invokedAt(list))
    for (const { key, offset } of history.detailsOf(list).positions ?? []) {
      const before = known.get(key)
      if (before === undefined || before.op === list || offset >= before.end) continue
      findings.error('list-offsets', () => ({
        kind: 'list-offsets',
        key,
        operation: history.operation(list),
        offset,
        known: history.operation(before.op),
        knownOffset: before.end,
      }))
    }
  }
}

function learn(analysis: Analysis, op: OperationId, known: Map<string, Known>): void {
  const { history } = analysis
  const raise = (key: string, end: Offset): void => {
    if (end > (known.get(key)?.end ?? none)) known.set(key, { end, op })
  }
  if (history.kindOf(op) === 'list' && history.outcomeOf(op) === 'ok')
    for (const { key, offset } of history.detailsOf(op).positions ?? []) raise(key, offset)
  const countsSends = !analysis.readsCommitted(op) && analysis.outcomeOf(op) === 'ok'
  for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
    if (!history.isPolled(record) && !countsSends) continue
    const offset = history.offsetOf(record)
    if (offset >= 0) raise(history.keyName(history.keyOf(history.valueOf(record))), offset + 1)
  }
}
