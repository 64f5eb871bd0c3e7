import type { Anomaly, AnomalyKind } from './anomaly.ts'
import { judgeCopy } from './rules/copy-rule.ts'
import { judgeCycles } from './rules/cycle-rules.ts'
import { LastDrain, judgeTornTransactions, judgeUnseen } from './rules/drain-rules.ts'
import { Findings } from './findings.ts'
import { judgeGroups } from './rules/group-rules.ts'
import type { History } from './history.ts'
import type { JudgeOptions, RealtimeLag } from './judge-options.ts'
import { LagRule } from './rules/lag-rule.ts'
import { judgeDuplicates, judgeLostWrites, judgeOffsets } from './rules/log-rules.ts'
import { judgeListedOffsets, judgeMoney } from './rules/offset-rules.ts'
import { judgeOrder } from './rules/order-rules.ts'
import { judgeReads } from './rules/read-rules.ts'
import { Reading } from './reading.ts'

const toldMaxDefault = 8

export interface Verdict {
  /** The anomalies that violate a guarantee. */
  readonly errors: readonly Anomaly[]
  /** The anomalies that the clients' settings allow, and that stricter settings would forbid. */
  readonly allowed: readonly Anomaly[]
  /** Counts by kind, including the anomalies that are not reported in full. */
  readonly errorCounts: ReadonlyMap<AnomalyKind, number>
  readonly allowedCounts: ReadonlyMap<AnomalyKind, number>
  /** The rules that could not be checked, with the reason. */
  readonly unjudged: readonly string[]
  readonly worstRealtimeLag: RealtimeLag | null
  readonly operations: number
  readonly records: number
}

/** Returns the errors in a history; empty if it is valid. */
export function judge(history: History, options: JudgeOptions = {}): readonly Anomaly[] {
  return examine(history, options).errors
}

/** Runs all checks on a history. */
export function examine(history: History, options: JudgeOptions = {}): Verdict {
  const reading = new Reading(history, options.expiring ?? [])
  const findings = new Findings(options.toldMax ?? toldMaxDefault)
  judgeOffsets(reading, findings)
  judgeDuplicates(reading, findings)
  judgeReads(reading, findings)
  judgeOrder(reading, findings)
  judgeCycles(reading, findings)
  judgeEnd(reading, options, findings)
  judgeMoney(reading, findings)
  judgeListedOffsets(reading, findings)
  judgeGroups(reading, findings)
  const lag = new LagRule(reading, options.realtimeLagFrom ?? -Infinity, options.realtimeLagMsMax ?? Infinity)
  lag.judge(findings)
  const { errors, allowed, errorCounts, allowedCounts, unjudged } = findings
  const { size: operations, recordCount: records } = history
  return { errors, allowed, errorCounts, allowedCounts, unjudged, worstRealtimeLag: lag.worst, operations, records }
}

/** Runs the checks for missing records, most of which need the final drain. */
function judgeEnd(reading: Reading, options: JudgeOptions, findings: Findings): void {
  const last = new LastDrain(reading)
  if (last.isEmpty) findings.unjudged.push('H-4 and H-12: the history has no final drain')
  const lost = judgeLostWrites(reading, findings)
  const torn = judgeTornTransactions(reading, last, findings)
  judgeUnseen(reading, last, [lost, torn], findings)
  for (const copy of options.copies ?? []) judgeCopy(reading, last, copy, findings)
}
