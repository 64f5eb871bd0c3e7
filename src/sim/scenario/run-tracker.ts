import type { Millis } from '../../base/units.ts'

export interface RunReport {
  readonly seed: number
  readonly digest: string
  readonly simulatedMs: Millis
  readonly events: number
  readonly faults: ReadonlyMap<string, number>
  /** Counts of events that show what the faults have exercised, by their plural name. */
  readonly outcomes?: ReadonlyMap<string, number>
  readonly acknowledged: number
  /** The number of acknowledged transaction commits. */
  readonly commits: number
  /** The number of completed automatic replica moves. */
  readonly moves: number
  readonly operations: number
  readonly healedMs: Millis
}
