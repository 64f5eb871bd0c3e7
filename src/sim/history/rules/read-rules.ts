import type { Findings } from '../findings.ts'
import { none } from '../history.ts'
import type { OperationId } from '../operation.ts'
import type { Analysis } from '../analysis.ts'

/**
 * H-5: no consumer receives a value that was never sent or whose sends all failed, except that read_uncommitted consumers receive aborted
 * records. H-6: no transaction reads its own writes. Each value is reported once.
 */
export function checkReads(analysis: Analysis, findings: Findings): void {
  const { history } = analysis
  const reported = new Set<number>()
  for (let op = 0; op < history.size; op += 1) {
    for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
      if (!history.isPolled(record)) continue
      const value = history.valueOf(record)
      if (analysis.isAborted(value) || analysis.isUnwritten(value)) {
        if (!reported.has(value)) checkRead(analysis, findings, op, record)
        reported.add(value)
      }
    }
    if (history.kindOf(op) === 'txn' && analysis.readsCommitted(op)) checkOwnReads(analysis, findings, op)
  }
}

function checkRead(analysis: Analysis, findings: Findings, op: OperationId, record: number): void {
  const { history } = analysis
  const value = history.valueOf(record)
  const reported = { key: history.keyName(history.keyOf(value)), value: history.valueName(value), offset: history.offsetOf(record) }
  if (analysis.isUnwritten(value)) {
    findings.error('unwritten-read', () => ({ kind: 'unwritten-read', ...reported, reader: history.operation(op) }))
    return
  }
  const writer = analysis.writerOf(value)
  findings.found('aborted-read', analysis.readsCommitted(op) || history.kindOf(writer) !== 'txn', () => ({
    kind: 'aborted-read',
    ...reported,
    writer: history.operation(writer),
    reader: history.operation(op),
  }))
}

function checkOwnReads({ history }: Analysis, findings: Findings, op: OperationId): void {
  const sent = new Set<number>()
  for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
    if (!history.isPolled(record)) sent.add(history.valueOf(record))
  }
  if (sent.size === 0) return
  for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
    const value = history.valueOf(record)
    if (!history.isPolled(record) || !sent.delete(value)) continue
    findings.error('precommitted-read', () => ({
      kind: 'precommitted-read',
      key: history.keyName(history.keyOf(value)),
      value: history.valueName(value),
      offset: history.offsetOf(record),
      operation: history.operation(op),
    }))
  }
}
