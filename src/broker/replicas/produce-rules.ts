import type { Timestamp } from '../../base/units.ts'
import type { ProduceRules } from '../../protocol/records/leader-checks.ts'
import type { TopicSettings } from '../metadata/topic-settings.ts'

/** A mover holds a batch in memory, and its copy must fit a segment of the timer topic even without compression. */
export const timerBatchBytesMax = 32 * 1024 * 1024
/** For the job headers, and the framing of a codec. */
const addedBytesMax = 64 * 1024

/** A broker's copy of a job may exceed the topic's size limits. Its timestamp is not checked, because the leader's clock may be wrong. */
export function rulesForJobCopies(rules: ProduceRules): ProduceRules {
  const maxMessageBytes = Math.max(rules.maxMessageBytes, timerBatchBytesMax) + addedBytesMax
  return { ...rules, maxMessageBytes, maxDecompressedMessageBytes: Infinity, timestampBeforeMaxMs: Infinity, timestampAfterMaxMs: Infinity }
}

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
