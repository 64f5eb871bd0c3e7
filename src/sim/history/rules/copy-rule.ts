import type { LastDrain } from './drain-rules.ts'
import type { Findings } from '../findings.ts'
import { none } from '../history.ts'
import type { Copy } from '../checker-options.ts'
import type { HistoryRecord, Value } from '../operation.ts'
import type { Analysis } from '../analysis.ts'

/**
 * H-14: the outputs of an exactly-once copy hold each value as often as the inputs do, and nothing else. A copy from one partition to
 * another keeps the order. Missing values are reported only if the inputs and outputs were drained.
 */
export function checkCopy(analysis: Analysis, last: LastDrain, copy: Copy, findings: Findings): void {
  const inputs = findPlaces(analysis, copy.inputs)
  const outputs = findPlaces(analysis, copy.outputs)
  for (const [value, placed] of outputs) {
    const places = inputs.get(value) ?? []
    if (placed.length > places.length) reportMismatch(copy, value, places, placed, findings)
  }
  const isDrained = [...copy.inputs, ...copy.outputs].every(
    (key) => last.drainOf(analysis.history.keyNumber(key)) !== none || !hasLog(analysis, key),
  )
  if ((copy.isComplete ?? true) && isDrained && !last.isEmpty) {
    for (const [value, places] of inputs) {
      const placed = outputs.get(value) ?? []
      if (placed.length < places.length) reportMismatch(copy, value, places, placed, findings)
    }
  }
  if (copy.inputs.length === 1 && copy.outputs.length === 1) checkSameOrder(copy, inputs, outputs, findings)
}

interface Place {
  readonly position: number
  readonly record: HistoryRecord
}

function hasLog(analysis: Analysis, key: string): boolean {
  return analysis.history.keyNumber(key) !== none
}

/** The committed occurrences of each value in these keys, in log order. */
function findPlaces(analysis: Analysis, keys: readonly string[]): Map<Value, Place[]> {
  const { history } = analysis
  const found = new Map<Value, Place[]>()
  for (const key of keys) {
    const number = history.keyNumber(key)
    if (number === none) continue
    const log = analysis.log(number)
    for (let position = 0; position < log.length; position += 1) {
      for (const value of log.valuesAt(position)) {
        if (!analysis.isCommitted(value)) continue
        const name = history.valueName(value)
        const place = { position, record: history.placed(value, log.offsetAt(position)) }
        found.getOrInsert(name, []).push(place)
      }
    }
  }
  return found
}

function reportMismatch(copy: Copy, value: Value, inputs: readonly Place[], outputs: readonly Place[], findings: Findings): void {
  findings.error('consume-once', () => ({
    kind: 'consume-once',
    copy: copy.name,
    value,
    inputs: inputs.map(({ record }) => record),
    outputs: outputs.map(({ record }) => record),
  }))
}

function checkSameOrder(
  copy: Copy,
  inputs: ReadonlyMap<Value, readonly Place[]>,
  outputs: ReadonlyMap<Value, readonly Place[]>,
  findings: Findings,
): void {
  const sorted = [...outputs.values()].flatMap((places) => places.slice(0, 1)).sort((a, b) => a.position - b.position)
  let before: { readonly input: number; readonly record: HistoryRecord } | null = null
  for (const { record } of sorted) {
    const input = inputs.get(record.value)?.[0]?.position
    if (input === undefined) continue
    const from = before
    if (from !== null && input < from.input)
      findings.error('copy-order', () => ({ kind: 'copy-order', copy: copy.name, from: from.record, to: record }))
    before = { input, record }
  }
}
