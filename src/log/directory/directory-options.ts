import type { DiskError } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import type { LogShared } from '../options.ts'
import type { CorruptLogError } from '../outcomes.ts'
import type { PartitionLog } from '../partition-log.ts'

export interface LogDirectoryOptions {
  readonly path: string
  readonly shared: LogShared
  readonly producerIdExpirationMs: number
  readonly onCorruption: 'refuse' | 'cut'
  /** The number of logs opened or recovered concurrently (num.recovery.threads.per.data.dir). */
  readonly openConcurrency: number
  /** Called when corruption is found in an open log (`PartitionLogOptions.onCorruptionDetected`). */
  readonly onRot?: (topic: string, partition: number, error: CorruptLogError) => void
  /** Called once, when the directory goes offline. */
  readonly onOffline?: (error: DiskError) => void
}

export interface OpenedLogs {
  readonly logs: readonly PartitionLog[]
  /** The partitions that failed to open with CorruptLogError or DiskError. Their directories stay in place. */
  readonly failed: readonly { readonly topic: string; readonly partition: number; readonly error: Error }[]
}

/** Returns a log's entry for replication-offset-checkpoint, or null to keep the stored entry. */
export type HighWatermarkOf = (log: PartitionLog) => Offset | null
