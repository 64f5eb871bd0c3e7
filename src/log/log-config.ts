import type { Millis } from '../base/units.ts'
import type { TopicTiering } from '../config/server-config.ts'

/** The topic configuration of a log. It can be replaced while the log is open. */
export interface LogConfig extends TopicTiering {
  readonly segmentBytes: number
  readonly segmentMs: Millis
  readonly segmentJitterMs: Millis
  readonly segmentIndexBytes: number
  readonly indexIntervalBytes: number
  readonly maxMessageBytes: number
  /** -1: unlimited */
  readonly retentionMs: Millis
  /** -1: unlimited */
  readonly retentionBytes: number
  readonly cleanupDelete: boolean
  readonly cleanupCompact: boolean
  /** The dirty ratio, from 0 to 1, above which a log is cleaned. */
  readonly minCleanableDirtyRatio: number
  /** A record younger than this is not cleaned. */
  readonly minCompactionLagMs: Millis
  /** A dirty record older than this triggers cleaning, regardless of the dirty ratio. */
  readonly maxCompactionLagMs: Millis
  /** How long a tombstone is retained after the first cleaning pass that sees it. */
  readonly deleteRetentionMs: Millis
  readonly timestampType: 'CreateTime' | 'LogAppendTime'
  readonly timestampBeforeMaxMs: Millis
  readonly timestampAfterMaxMs: Millis
  readonly compressionType: CompressionSetting
  /** Messages after which a flush is due; Number.MAX_SAFE_INTEGER: never. */
  readonly flushMessages: number
  readonly flushMs: Millis
  /** An operator has switched tiering off. A topic that merely lacks `remote.storage.enable` may have lost the setting. */
  readonly isTieringSwitchedOff?: boolean
}

/** The limits of retention; -1 is unlimited. */
export type SegmentLimits = Pick<LogConfig, 'retentionMs' | 'retentionBytes'>

/** The limits of compaction. */
export type CompactionLimits = Pick<LogConfig, 'minCompactionLagMs' | 'deleteRetentionMs'>

/** `retention.ms` and `retention.bytes` apply only if `cleanup.policy` includes `delete`. */
export function segmentLimitsOf({ cleanupDelete, retentionMs, retentionBytes }: LogConfig): SegmentLimits {
  return cleanupDelete ? { retentionMs, retentionBytes } : { retentionMs: -1, retentionBytes: -1 }
}

export type CompressionSetting = 'producer' | 'uncompressed' | 'gzip' | 'snappy' | 'lz4' | 'zstd'

const hourMs = 3_600_000

/** Kafka 4.4.0's defaults (org.apache.kafka.storage.internals.log.LogConfig). */
export const defaultLogConfig: LogConfig = {
  segmentBytes: 1024 * 1024 * 1024,
  segmentMs: 7 * 24 * hourMs,
  segmentJitterMs: 0,
  segmentIndexBytes: 10 * 1024 * 1024,
  indexIntervalBytes: 4096,
  maxMessageBytes: 1024 * 1024 + 12,
  retentionMs: 7 * 24 * hourMs,
  retentionBytes: -1,
  cleanupDelete: true,
  cleanupCompact: false,
  minCleanableDirtyRatio: 0.5,
  minCompactionLagMs: 0,
  maxCompactionLagMs: Number.MAX_SAFE_INTEGER,
  deleteRetentionMs: 24 * hourMs,
  timestampType: 'CreateTime',
  timestampBeforeMaxMs: Number.MAX_SAFE_INTEGER,
  timestampAfterMaxMs: hourMs,
  compressionType: 'producer',
  flushMessages: Number.MAX_SAFE_INTEGER,
  flushMs: Number.MAX_SAFE_INTEGER,
  remoteStorageEnable: false,
  remoteLogCopyDisable: false,
  localRetentionMs: 7 * 24 * hourMs,
  localRetentionBytes: -1,
  remoteCopyLagMs: 0,
  remoteCopyLagBytes: -1,
  remoteUploadMaxDelayMs: -1,
}

/**
 * The roll interval. A compacted log rolls within max.compaction.lag.ms, because the active segment cannot be cleaned
 * (LogConfig.maxSegmentMs).
 */
export function maxSegmentMs(config: LogConfig): Millis {
  return config.cleanupCompact && config.maxCompactionLagMs > 0 ? Math.min(config.maxCompactionLagMs, config.segmentMs) : config.segmentMs
}

/** Whether retention may delete segments under `after` that it keeps under `before`. */
export function lowersRetention(before: LogConfig, after: LogConfig): boolean {
  const isLower = (limit: 'retentionMs' | 'retentionBytes') => after[limit] >= 0 && (before[limit] < 0 || after[limit] < before[limit])
  return after.cleanupDelete && (!before.cleanupDelete || isLower('retentionMs') || isLower('retentionBytes'))
}

/** Whether `flush.messages` or `flush.ms` is set. */
export function hasFlushLimit({ flushMessages, flushMs }: Pick<LogConfig, 'flushMessages' | 'flushMs'>): boolean {
  return Math.min(flushMessages, flushMs) < Number.MAX_SAFE_INTEGER
}
