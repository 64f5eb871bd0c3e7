import type { Anomaly, AnomalyKind } from './anomaly.ts'
import { checkCopy } from './rules/copy-rule.ts'
import { checkCycles } from './rules/cycle-rules.ts'
import { LastDrain, checkTornTransactions, checkUnseen } from './rules/drain-rules.ts'
import { Findings } from './findings.ts'
import { checkGroups } from './rules/group-rules.ts'
import type { History } from './history.ts'
import type { CheckerOptions, RealtimeLag } from './checker-options.ts'
import { LagRule } from './rules/lag-rule.ts'
import { checkDuplicates, checkLostWrites, checkOffsets } from './rules/log-rules.ts'
import { checkListedOffsets, checkBalances } from './rules/offset-rules.ts'
import { checkOrder } from './rules/order-rules.ts'
import { checkReads } from './rules/read-rules.ts'
import { Analysis } from './analysis.ts'

const reportedMaxDefault = 8

export interface Verdict {
  /** The anomalies that violate a guarantee. */
  readonly errors: readonly Anomaly[]
  /** The anomalies that the clients' settings allow, and that stricter settings would forbid. */
  readonly allowed: readonly Anomaly[]
  /** Counts by kind, including the anomalies that are not reported in full. */
  readonly errorCounts: ReadonlyMap<AnomalyKind, number>
  readonly allowedCounts: ReadonlyMap<AnomalyKind, number>
  /** The rules that could not be checked, with the reason. */
  readonly unchecked: readonly string[]
  readonly worstRealtimeLag: RealtimeLag | null
  readonly operations: number
  readonly records: number
}

/** Returns the errors in a history; empty if it is valid. */
export function findAnomalies(history: History, options: CheckerOptions = {}): readonly Anomaly[] {
  return examine(history, options).errors
}

/** Runs all checks on a history. */
export function examine(history: History, options: CheckerOptions = {}): Verdict {
  const analysis = new Analysis(history, options.expiring ?? [])
  const findings = new Findings(options.reportedMax ?? reportedMaxDefault)
  checkOffsets(analysis, findings)
  checkDuplicates(analysis, findings)
  checkReads(analysis, findings)
  checkOrder(analysis, findings)
  checkCycles(analysis, findings)
  checkFinalState(analysis, options, findings)
  checkBalances(analysis, findings)
  checkListedOffsets(analysis, findings)
  checkGroups(analysis, findings)
  const lag = new LagRule(analysis, options.realtimeLagFrom ?? -Infinity, options.realtimeLagMsMax ?? Infinity)
  lag.check(findings)
  const { errors, allowed, errorCounts, allowedCounts, unchecked } = findings
  const { size: operations, recordCount: records } = history
  return { errors, allowed, errorCounts, allowedCounts, unchecked, worstRealtimeLag: lag.worst, operations, records }
}

/** Runs the checks for missing records, most of which need the final drain. */
function checkFinalState(analysis: Analysis, options: CheckerOptions, findings: Findings): void {
  const last = new LastDrain(analysis)
  if (last.isEmpty) findings.unchecked.push('H-4 and H-12: the history has no final drain')
  const lost = checkLostWrites(analysis, findings)
  const torn = checkTornTransactions(analysis, last, findings)
  checkUnseen(analysis, last, [lost, torn], findings)
  for (const copy of options.copies ?? []) checkCopy(analysis, last, copy, findings)
}
