import type { Millis } from '../../base/units.ts'
import type { Key, Process } from './operation.ts'

export interface CheckerOptions {
  /** Keys whose old records may be removed by retention, deletion or compaction. They are exempt from the skip, loss and unseen checks. */
  readonly expiring?: readonly Key[]
  /** H-13: a longer lag is an error. By default the lag is only measured. */
  readonly realtimeLagMsMax?: Millis
  /** H-13: lag is measured from this time, for a limit that applies after the faults end. Default: the start of the history. */
  readonly realtimeLagFrom?: Millis
  /** Exactly-once copies, for H-14. */
  readonly copies?: readonly Copy[]
  /** The number of anomalies of each kind to report in full. Default: 8. */
  readonly reportedMax?: number
}

/** Reads the inputs and sends the same values to the outputs, committing the input offsets in the same transaction. */
export interface Copy {
  readonly name: string
  readonly inputs: readonly Key[]
  readonly outputs: readonly Key[]
  /** The copy reached the end of its inputs before the outputs were drained, so no value may be missing. Default: true. */
  readonly isComplete?: boolean
}

export interface RealtimeLag {
  readonly lagMs: Millis
  readonly process: Process
  readonly key: Key
  readonly at: Millis
}
