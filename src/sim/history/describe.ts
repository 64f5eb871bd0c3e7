import { type Anomaly, type CycleStep, anomalyRules } from './anomaly.ts'
import type { Verdict } from './checker.ts'
import type { HistoryRecord, Operation } from './operation.ts'

const shownMax = 8

/** Describes an anomaly, with its rule and the operations involved. */
export function describeAnomaly(anomaly: Anomaly): string {
  return `${anomalyRules[anomaly.kind]} ${anomaly.kind}: ${sentence(anomaly)}`
}

function sentence(anomaly: Anomaly): string {
  switch (anomaly.kind) {
    case 'inconsistent-offsets':
      return `${anomaly.key} offset ${anomaly.offset} holds ${list(anomaly.values)}; ${anomaly.operations.map(operation).join('; ')}`
    case 'duplicate':
      return `${anomaly.key} has ${anomaly.value} at offsets ${list(anomaly.offsets)}, which was sent ${times(anomaly.sentTimes)}; ${operation(anomaly.writer)}`
    case 'lost-write':
      return `${anomaly.key} offset ${anomaly.offset} held ${anomaly.value} and was never read, although offset ${anomaly.boundOffset} was; sent by ${operation(anomaly.writer)}; skipped by ${operation(anomaly.boundReader)}`
    case 'unseen':
      return `${place(anomaly)} ${anomaly.wasReadBefore ? 'was read earlier but' : 'was never read and'} is missing at the end; sent by ${operation(anomaly.writer)}; drained by ${operation(anomaly.drain)}`
    case 'aborted-read':
      return `${place(anomaly)} was read although its send failed; sent by ${operation(anomaly.writer)}; read by ${operation(anomaly.reader)}`
    case 'unwritten-read':
      return `${place(anomaly)} was read but never sent; ${operation(anomaly.reader)}`
    case 'precommitted-read':
      return `${place(anomaly)} was read by the transaction that sent it; ${operation(anomaly.operation)}`
    case 'int-poll-skip':
    case 'poll-skip':
      return `${place(anomaly.to)} was polled after ${before(anomaly.from)}, skipping ${records(anomaly.skipped, anomaly.skippedCount)}; ${anomaly.operations.map(operation).join('; ')}`
    case 'int-nonmonotonic-poll':
    case 'nonmonotonic-poll':
      return `${place(anomaly.to)} was polled after ${before(anomaly.from)}; ${anomaly.operations.map(operation).join('; ')}`
    case 'int-nonmonotonic-send':
    case 'nonmonotonic-send':
      return `${place(anomaly.to)} was sent after ${before(anomaly.from)}; ${anomaly.operations.map(operation).join('; ')}`
    case 'G1c':
      return anomaly.steps.map(cycleStep).join('; ')
    case 'torn-transaction':
      return `the final drain read ${records(anomaly.seen, anomaly.seen.length)}, but not ${records(anomaly.missing, anomaly.missing.length)}; ${operation(anomaly.operation)}`
    case 'realtime-lag':
      return `${anomaly.key} lagged by ${anomaly.lagMs} ms (limit: ${anomaly.lagMsMax} ms); ${operation(anomaly.operation)}`
    case 'consume-once':
      return `copy ${anomaly.copy}: ${anomaly.value} is ${spots('in its inputs', anomaly.inputs)} and ${spots('in its outputs', anomaly.outputs)}`
    case 'copy-order':
      return `copy ${anomaly.copy}: ${place(anomaly.to)} follows ${place(anomaly.from)} in the output, but precedes it in the input`
    case 'money':
      return `balances add up to ${anomaly.sum}, not ${anomaly.total}: ${anomaly.balances.map(({ key, amount }) => `${key} ${amount}`).join(', ')}; ${operation(anomaly.operation)}`
    case 'list-offsets':
      return `${anomaly.key} ended at ${anomaly.offset}, though it was known to reach ${anomaly.knownOffset}; listed by ${operation(anomaly.operation)}; known from ${operation(anomaly.known)}`
    case 'commit-owner':
      return `group ${anomaly.group}, ${anomaly.key}: two members committed in generation ${anomaly.generation}; ${anomaly.operations.map(operation).join('; ')}`
    case 'commit-register':
      return `group ${anomaly.group}, ${anomaly.key}: the commits and fetches are not linearizable, starting at ${operation(anomaly.operation)}`
    case 'group-skip':
      return `group ${anomaly.group} committed past ${place(anomaly)}, which none of its members received; ${operation(anomaly.commit)}`
  }
}

/** `operation 12 (send by c1, ok, 3 to 5 ms)` */
function operation({ id, f, process, outcome, invokedAt, completedAt, details }: Operation): string {
  const end = completedAt === null ? 'and never completed' : `to ${completedAt} ms`
  return `operation ${id} (${f} by ${process}, ${outcome}${details.error === undefined ? '' : ` "${details.error}"`}, ${invokedAt} ${end})`
}

function place({ key, offset, value }: HistoryRecord): string {
  return `${value} of ${key}${offset === null ? '' : ` at ${offset}`}`
}

function before(from: HistoryRecord | null): string {
  return from === null ? 'a seek' : place(from)
}

function cycleStep({ key, value, writer, reader }: CycleStep): string {
  return `${operation(reader)} read ${value} of ${key}, which ${operation(writer)} sent`
}

function list(things: readonly (number | string)[]): string {
  return `${things.slice(0, shownMax).join(', ')}${things.length > shownMax ? ` and ${things.length - shownMax} more` : ''}`
}

function records(shown: readonly HistoryRecord[], count: number): string {
  const listed = shown.slice(0, shownMax)
  return `${listed.map(place).join(', ')}${count > listed.length ? ` and ${count - listed.length} more` : ''}`
}

function spots(where: string, found: readonly HistoryRecord[]): string {
  return found.length === 0 ? `nowhere ${where}` : `${where} ${times(found.length)} (${list(found.map(place))})`
}

function times(count: number): string {
  return count === 1 ? 'once' : `${count} times`
}

/** Formats the result as lines: the errors, the anomalies that client settings allow, and the skipped checks. */
export function describeVerdict(verdict: Verdict): string[] {
  const { errors, errorCounts, allowedCounts, unchecked, worstRealtimeLag: worst } = verdict
  return [
    `${verdict.operations} operations, ${verdict.records} records: ${errors.length === 0 ? 'no anomalies' : counts(errorCounts)}`,
    ...errors.map(describeAnomaly),
    ...(allowedCounts.size === 0 ? [] : [`allowed by client settings: ${counts(allowedCounts)}`]),
    ...unchecked.map((what) => `not checked: ${what}`),
    worst === null ? 'no poll lagged' : `longest lag: ${worst.lagMs} ms on ${worst.key}, observed by ${worst.process} at ${worst.at} ms`,
  ]
}

function counts(byKind: ReadonlyMap<string, number>): string {
  return [...byKind].map(([kind, count]) => `${kind} ${times(count)}`).join(', ')
}
