import type { Timestamp } from '../../base/units.ts'
import type { ProduceRules } from '../../protocol/records/leader-checks.ts'
import type { TopicSettings } from '../metadata/topic-settings.ts'

/** The rules by which a leader validates a batch for a topic. */
export function produceRulesOf(
  { topic, log, compressionLevel }: TopicSettings,
  apiVersion: number,
  now: Timestamp,
  decompressedBatchBytes?: number,
): ProduceRules {
  return {
    apiVersion,
    maxMessageBytes: log.maxMessageBytes,
    maxDecompressedMessageBytes: topic.maxDecompressedMessageBytes,
    decompressedBatchBytes,
    segmentBytes: log.segmentBytes,
    compacted: log.cleanupCompact,
    timestampType: log.timestampType,
    timestampBeforeMaxMs: log.timestampBeforeMaxMs,
    timestampAfterMaxMs: log.timestampAfterMaxMs,
    compressionType: log.compressionType,
    compressionLevel,
    now,
  }
}
