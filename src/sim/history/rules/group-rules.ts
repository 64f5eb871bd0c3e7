import type { Offset } from '../../../base/units.ts'
import { type RegisterOp, whyNotLinearizable } from '../../groups/register.ts'
import type { Findings } from '../findings.ts'
import { type History, none } from '../history.ts'
import type { Key, OperationId } from '../operation.ts'
import type { Analysis } from '../analysis.ts'

/** A register with more operations is not checked, because the search takes quadratic time. */
const registerOpsMax = 10_000

/** The commits and fetches of one group's offset for one partition. */
interface Committed {
  readonly group: string
  readonly key: Key
  readonly register: RegisterOp[]
  readonly operations: OperationId[]
  /** The highest acknowledged offset. */
  highest: Offset
  highestBy: OperationId
}

export function checkGroups(analysis: Analysis, findings: Findings): void {
  const committed = findCommitted(analysis.history)
  checkOwners(analysis.history, findings)
  for (const one of committed) checkRegister(analysis.history, one, findings)
  checkGroupSkips(analysis, committed, findings)
}

function isCommit(history: History, op: OperationId): boolean {
  const kind = history.kindOf(op)
  return kind === 'commit' || (kind === 'txn' && history.detailsOf(op).group !== undefined)
}

function findCommitted(history: History): readonly Committed[] {
  const found = new Map<string, Committed>()
  for (let op = 0; op < history.size; op += 1) {
    const kind = history.kindOf(op)
    if (kind !== 'commit' && kind !== 'committed' && kind !== 'txn') continue
    const { group, positions = [] } = history.detailsOf(op)
    const outcome = history.outcomeOf(op)
    if (group === undefined || outcome === 'fail' || (kind === 'committed' && outcome !== 'ok')) continue
    for (const { key, offset } of positions) {
      const name = JSON.stringify([group, key])
      let one = found.get(name)
      if (one === undefined) found.set(name, (one = { group, key, register: [], operations: [], highest: none, highestBy: none }))
      one.operations.push(op)
      one.register.push({
        kind: kind === 'committed' ? 'read' : 'write',
        value: offset < 0 ? null : offset,
        start: history.invokedAt(op),
        end: outcome === 'ok' ? history.completedAt(op) : Infinity,
      })
      if (kind === 'committed' || outcome !== 'ok' || offset <= one.highest) continue
      one.highest = offset
      one.highestBy = op
    }
  }
  return [...found.values()]
}

/** G-2, G-3: a group's committed offset is a linearizable register, even across coordinator changes. */
function checkRegister(history: History, { group, key, register, operations }: Committed, findings: Findings): void {
  const name = `commits of group ${group} for ${key}`
  if (!register.some(({ kind }) => kind === 'read')) return
  if (register.length > registerOpsMax) {
    findings.unchecked.push(`${name}: ${register.length} operations exceed the limit of ${registerOpsMax}`)
    return
  }
  try {
    const stuck = whyNotLinearizable(register, null)
    if (stuck === null) return
    const op = operations[register.indexOf(stuck)] ?? none
    findings.error('commit-register', () => ({ kind: 'commit-register', group, key, operation: history.operation(op) }))
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    findings.unchecked.push(`${name}: ${error.message}`)
  }
}

/** G-1: within one generation or member epoch, only one process commits offsets for a partition. */
function checkOwners(history: History, findings: Findings): void {
  const owners = new Map<string, OperationId>()
  for (let op = 0; op < history.size; op += 1) {
    if (!isCommit(history, op) || history.outcomeOf(op) !== 'ok') continue
    const { group = '', generation, positions = [] } = history.detailsOf(op)
    if (generation === undefined || generation < 0) continue
    for (const { key } of positions) {
      const name = JSON.stringify([group, key, generation])
      const owner = owners.get(name)
      if (owner === undefined) owners.set(name, op)
      else if (history.processOf(owner) !== history.processOf(op))
        findings.error('commit-owner', () => ({
          kind: 'commit-owner',
          group,
          key,
          generation,
          operations: [history.operation(owner), history.operation(op)],
        }))
    }
  }
}

/** Some member received every record below the group's committed offset. Skipped if a member starts at the latest offset. */
function checkGroupSkips(analysis: Analysis, committed: readonly Committed[], findings: Findings): void {
  const { history } = analysis
  for (const group of new Set(committed.map((one) => one.group))) {
    const members = membersOf(history, group)
    if (members.length === 0 || members.some((process) => history.declarationOf(process).startsAt === 'latest')) continue
    const given = givenTo(analysis, members)
    for (const one of committed) if (one.group === group && one.highestBy !== none) checkGroupSkip(analysis, one, given, findings)
  }
}

function membersOf(history: History, group: string): number[] {
  return Array.from({ length: history.processCount }, (_, process) => process).filter(
    (process) => history.declarationOf(process).group === group,
  )
}

function givenTo(analysis: Analysis, members: readonly number[]): Uint8Array {
  const { history } = analysis
  const given = new Uint8Array(history.valueCount)
  for (const process of members) {
    for (const op of analysis.operationsOf(process)) {
      for (let record = history.firstRecord(op); record !== none; record = history.nextRecord(record))
        if (history.isPolled(record)) given[history.valueOf(record)] = 1
    }
  }
  return given
}

function checkGroupSkip(analysis: Analysis, { group, key, highest, highestBy }: Committed, given: Uint8Array, findings: Findings): void {
  const { history } = analysis
  const number = history.keyNumber(key)
  if (number === none || analysis.isExpiring(number)) return
  const log = analysis.log(number)
  for (let position = 0; position < log.length && log.offsetAt(position) < highest; position += 1) {
    const values = log.valuesAt(position)
    const missing = values.find((value) => analysis.isCommitted(value))
    if (missing === undefined || values.some((value) => given[value] === 1)) continue
    findings.error('group-skip', () => ({
      kind: 'group-skip',
      group,
      key,
      value: history.valueName(missing),
      offset: log.offsetAt(position),
      commit: history.operation(highestBy),
    }))
  }
}
