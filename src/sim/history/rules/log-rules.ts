import type { Findings } from '../findings.ts'
import { none } from '../history.ts'
import type { Operation, OperationId } from '../operation.ts'
import type { Analysis } from '../analysis.ts'

const operationsMax = 6

/** H-1: no offset of a key holds two values. */
export function checkOffsets(analysis: Analysis, findings: Findings): void {
  const { history, logs } = analysis
  logs.forEach((log, key) => {
    for (const position of [...log.conflicts.keys()].sort((a, b) => a - b)) {
      findings.error('inconsistent-offsets', () => {
        const values = log.valuesAt(position)
        return {
          kind: 'inconsistent-offsets',
          key: history.keyName(key),
          offset: log.offsetAt(position),
          values: values.map((value) => history.valueName(value)),
          operations: concerning(analysis, values),
        }
      })
    }
  })
}

function concerning(analysis: Analysis, values: readonly number[]): Operation[] {
  const ids = new Set(values.flatMap((value) => [analysis.writerOf(value), analysis.readerOf(value)]).filter((op) => op !== none))
  return [...ids].slice(0, operationsMax).map((op) => analysis.history.operation(op))
}

/** H-2: a value appears at most once for each operation that may have sent it. A non-idempotent producer is exempt. */
export function checkDuplicates(analysis: Analysis, findings: Findings): void {
  const { history } = analysis
  for (let value = 0; value < history.valueCount; value += 1) {
    const sentTimes = analysis.mayBeWrittenBy(value)
    if (sentTimes === 0 || analysis.appearancesOf(value) <= sentTimes) continue
    const writer = analysis.writerOf(value)
    const { isIdempotent } = history.declarationOf(history.processOf(writer))
    findings.found('duplicate', isIdempotent || history.kindOf(writer) === 'txn', () => ({
      kind: 'duplicate',
      key: history.keyName(history.keyOf(value)),
      value: history.valueName(value),
      offsets: offsetsOf(analysis, value),
      sentTimes,
      writer: history.operation(writer),
    }))
  }
}

export function offsetsOf(analysis: Analysis, value: number): number[] {
  const log = analysis.logOf(value)
  const found: number[] = []
  for (let position = analysis.firstPosition(value); position !== none && position <= analysis.lastPosition(value); position += 1) {
    if (log.valuesAt(position).includes(value)) found.push(log.offsetAt(position))
  }
  return found
}

/** The furthest position in a key that a consumer reached from the beginning, and the operation that reached it. */
interface Bound {
  position: number
  reader: OperationId
}

/**
 * H-3: every committed record before a record that was read is also read by some consumer. If a value has several offsets, its first one
 * sets the bound, and its last one decides whether it should have been read.
 */
export function checkLostWrites(analysis: Analysis, findings: Findings): ReadonlySet<number> {
  const lost = new Set<number>()
  const { history } = analysis
  findBounds(analysis).forEach((bound, key) => {
    if (analysis.isExpiring(key)) return
    const log = analysis.log(key)
    for (let position = 0; position <= bound.position; position += 1) {
      for (const value of log.valuesAt(position)) {
        if (
          analysis.readerOf(value) !== none ||
          !analysis.isCommitted(value) ||
          analysis.lastPosition(value) > bound.position ||
          lost.has(value)
        )
          continue
        lost.add(value)
        findings.error('lost-write', () => ({
          kind: 'lost-write',
          key: history.keyName(key),
          value: history.valueName(value),
          offset: log.offsetAt(position),
          writer: history.operation(analysis.writerOf(value)),
          boundOffset: log.offsetAt(bound.position),
          boundReader: history.operation(bound.reader),
        }))
      }
    }
  })
  return lost
}

function findBounds(analysis: Analysis): Bound[] {
  const { history } = analysis
  const jumped = findJumps(analysis)
  const bounds = analysis.logs.map((): Bound => ({ position: none, reader: none }))
  for (let op = 0; op < history.size; op += 1) {
    const process = history.processOf(op)
    const fromStart = history.declarationOf(process).startsAt === 'earliest'
    for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record)) {
      if (!history.isPolled(record)) continue
      const value = history.valueOf(record)
      const key = history.keyOf(value)
      const bound = bounds[key]
      const position = analysis.firstPosition(value)
      if (bound === undefined || position <= bound.position || !fromStart || jumped.has(process * history.keyCount + key)) continue
      bound.position = position
      bound.reader = op
    }
  }
  return bounds
}

/** The process-key pairs, each encoded as one number, in which a seek may have skipped records on purpose. */
function findJumps({ history }: Analysis): ReadonlySet<number> {
  const jumped = new Set<number>()
  for (let op = 0; op < history.size; op += 1) {
    if (history.kindOf(op) !== 'seek') continue
    for (const { key, offset } of history.detailsOf(op).positions ?? []) {
      const number = history.keyNumber(key)
      if (offset !== 0 && number !== none) jumped.add(history.processOf(op) * history.keyCount + number)
    }
  }
  return jumped
}
