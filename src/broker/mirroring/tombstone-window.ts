// A compacted mirror is intact at a time if it is then empty, or has every record of the source. The source keeps each tombstone that
// such a mirror needs for at least `delete.retention.ms` from that time.
import type { Millis } from '../../base/units.ts'

/**
 * Without this minimum, a topic with a very short `delete.retention.ms` could never be copied. Within it, the source's compaction state
 * decides (decision 0160).
 */
const windowMsMin: Millis = 60_000
const checkpointsPerWindow = 20
const checkpointIntervalMsMin: Millis = 15_000

export function tombstoneWindowMs(deleteRetentionMs: Millis): Millis {
  return Math.max(deleteRetentionMs, windowMsMin)
}

/** A new leader's window is shorter by up to this time. Each checkpoint is a metadata record. */
export function checkpointIntervalMs(deleteRetentionMs: Millis): Millis {
  return Math.max(deleteRetentionMs / checkpointsPerWindow, checkpointIntervalMsMin)
}
