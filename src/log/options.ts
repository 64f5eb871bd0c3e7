import type { Clock, Disk, DiskError, Entropy, Log } from '../base/ports.ts'
import type { Millis, Offset, Uuid } from '../base/units.ts'
import type { Committer } from './committer.ts'
import type { LogConfig } from './log-config.ts'
import type { OpenFiles } from './open-files.ts'
import type { CorruptLogError } from './outcomes.ts'
import type { ProducerBudget } from './producers/producer-budget.ts'
import type { TailBudget } from './tail.ts'
import type { VerifiedRanges } from './verified-ranges.ts'

export const partitionMetadataName = 'partition.metadata'

/** The value of `recoveryPoint` when none is stored. */
export const NONE_STORED: Offset = -1

export interface LogPorts {
  readonly clock: Clock
  readonly disk: Disk
  /** Replicas need it. Without it, the ids of compaction states are unique only within this process. */
  readonly entropy?: Pick<Entropy, 'uint32'>
  readonly log: Log
}

/** The resources that all logs of a process share. */
export interface LogShared {
  /** The cache of open files. */
  readonly files: OpenFiles
  /** The memory budget for recent batches. */
  readonly tail: TailBudget
  /** Without it, every read from a file is verified. */
  readonly verified?: VerifiedRanges | undefined
  /** Without it, producer state is unbounded. */
  readonly producers?: ProducerBudget
  /** Called after each asynchronous flush that succeeds. */
  readonly onFlushed?: (elapsed: Millis) => void
}

export interface PartitionLogOptions {
  /** The partition's directory, `<log.dir>/<topic>-<partition>`. It is created if it is missing. */
  readonly directory: string
  readonly topic: string
  readonly partition: number
  /** Written to `partition.metadata` when the directory is new. Null: none is written (the metadata quorum's log). */
  readonly topicId: Uuid | null
  readonly config: LogConfig
  /** Offsets below this are known to be durable. NONE_STORED if there is no checkpoint entry. */
  readonly recoveryPoint: Offset
  readonly logStartOffset: Offset
  /** From replication-offset-checkpoint. It may lag. */
  readonly highWatermark?: Offset | undefined
  /** The last shutdown was clean: skip recovery, and use the checkpoints and indexes as they are. */
  readonly cleanShutdown: boolean
  readonly shared: LogShared
  /** The committer of the log directory. A log without one can only be flushed. */
  readonly committer?: Committer
  /** Called after each write of records to the active segment. */
  readonly onAppended?: (bytes: number, elapsed: Millis) => void
  /** `producer.id.expiration.ms` */
  readonly producerIdExpirationMs: number
  /** Verifies every batch and rebuilds every index, even below the recovery point and after a clean shutdown. For small, critical logs. */
  readonly verifyAll?: boolean
  /** The handling of invalid bytes that no crash explains: reject with CorruptLogError, or open the log around them. */
  readonly onCorruption: 'refuse' | 'keep'
  /** If given, a higher `logStartOffset` counts only as far as the leader epoch checkpoint confirms it. */
  readonly copiedLogStart?: Offset
  /** The previous process crashed, but had removed nothing since its last checkpoint (`CheckpointMarker`). */
  readonly isCheckpointCurrent?: boolean
  /** Called before a truncation or the deletion of a segment. Throws DiskError. */
  readonly beforeRemoval?: () => void
  /**
   * The machine has not rebooted since the log was last written. Invalid bytes can then be a torn write only at the very end of the log
   * (`isTornWrite`).
   */
  readonly pageCacheSurvived?: boolean
  /** An fsync may have failed, so recovery writes the batches from the recovery point on again (`rewriteBatches`). */
  readonly rewritesUnflushed?: boolean
  /** The journals that were replayed at startup: the ids of their log directories, and `MarkedLogs.durableBytes`. */
  readonly replayed?: { readonly directoryIds: readonly Uuid[]; readonly durableBytes: ReadonlyMap<string, number> }
  /** Called before any recovery if Kafka had the log open last and did not close it. `pageCacheSurvived` is then ignored. */
  readonly onLeftOpenByKafka?: () => void
  /** From cleaner-offset-checkpoint: the log is clean below this offset. */
  readonly cleanedOffset?: Offset | null
  /**
   * Called once, before the failing call throws, when an fsync fails or a failed write cannot be rolled back. The directory must go
   * offline.
   */
  readonly onFailure?: (error: DiskError) => void
  /** Called each time corruption is found, before the call that found it throws. */
  readonly onCorruptionDetected?: (error: CorruptLogError) => void
  /**
   * Called before a truncation or an index rebuild below the recovery point. It must durably lower the stored recovery point to
   * `recoveryPoint`, or the next startup would report data loss. Throws DiskError.
   */
  readonly beforeLoweringRecoveryPoint?: (recoveryPoint: Offset) => void
  /** Called after a truncation, before the next append. It must durably lower a stored high watermark above that end. Throws DiskError. */
  readonly onTruncated?: (logEndOffset: Offset) => void
  /**
   * Called before a truncation below the cleaned offset. It must durably lower the cleaner checkpoint to `cleanedOffset`. Throws DiskError.
   */
  readonly beforeLoweringCleanedOffset?: (cleanedOffset: Offset) => void
}
