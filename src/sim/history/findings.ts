import type { Anomaly, AnomalyKind } from './anomaly.ts'

/** Collects anomalies. Counts all of them but keeps only the first few of each kind, because one cause can affect every later operation. */
export class Findings {
  readonly errors: Anomaly[] = []
  readonly allowed: Anomaly[] = []
  readonly errorCounts = new Map<AnomalyKind, number>()
  readonly allowedCounts = new Map<AnomalyKind, number>()
  readonly unchecked: string[] = []
  private readonly reportedMax: number

  constructor(reportedMax: number) {
    this.reportedMax = reportedMax
  }

  error(kind: AnomalyKind, describe: () => Anomaly): void {
    if (countUp(this.errorCounts, kind) <= this.reportedMax) this.errors.push(describe())
  }

  /** Records an error if `isError`, and an allowed anomaly otherwise. */
  found(kind: AnomalyKind, isError: boolean, describe: () => Anomaly): void {
    if (isError) this.error(kind, describe)
    else if (countUp(this.allowedCounts, kind) <= this.reportedMax) this.allowed.push(describe())
  }
}

function countUp(counts: Map<AnomalyKind, number>, kind: AnomalyKind): number {
  const count = (counts.get(kind) ?? 0) + 1
  counts.set(kind, count)
  return count
}
