import { assert } from '../base/assert.ts'
import { chosenMinIsr, topicValue } from './layers.ts'
import type { ConfigLayer } from './primitives.ts'
import type { CleanupPolicy, CompressionType, TopicConfig } from './server-config.ts'
import { asList, asNumber, type ConfigValue } from './values.ts'

/** The controller sets this topic key when tiering is turned on. */
export const remoteFolderKey = 'odradek.remote.folder'

export function enablesTiering(topic: ConfigLayer): boolean {
  return topic.get('remote.storage.enable')?.trim().toLowerCase() === 'true'
}

/** A topic that Kafka has tiered has no folder, and is an ordinary topic here. */
export function isTieredTopic(topic: ConfigLayer): boolean {
  return topic.has(remoteFolderKey) && enablesTiering(topic)
}

/**
 * The effective configuration of a topic, from its overrides and the merged broker layers. Precedence: topic, dynamic broker, dynamic
 * default, static, default.
 */
export function topicConfigOf(topic: ConfigLayer, broker: ConfigLayer): TopicConfig {
  const value = (name: string): ConfigValue => {
    const found = topicValue(topic, broker, name)
    assert(found !== null, `${name} has no value`)
    return found
  }
  const number = (name: string): number => asNumber(value(name))
  const isTiered = isTieredTopic(topic)
  const localRetentionMs = limitWithin(number('local.retention.ms'), number('retention.ms'))
  const localRetentionBytes = limitWithin(number('local.retention.bytes'), number('retention.bytes'))
  return {
    // A broker's default can change to `compact` after the controller has validated the topic.
    cleanupPolicy: asList(value('cleanup.policy')).filter((it) => !isTiered || it !== 'compact') as readonly CleanupPolicy[],
    compressionType: value('compression.type') as CompressionType,
    compressionGzipLevel: number('compression.gzip.level'),
    compressionZstdLevel: number('compression.zstd.level'),
    deleteRetentionMs: number('delete.retention.ms'),
    flushMessages: number('flush.messages'),
    flushMs: number('flush.ms'),
    followerThrottledReplicas: asList(value('follower.replication.throttled.replicas')),
    indexIntervalBytes: number('index.interval.bytes'),
    leaderThrottledReplicas: asList(value('leader.replication.throttled.replicas')),
    maxCompactionLagMs: number('max.compaction.lag.ms'),
    maxDecompressedMessageBytes: number('max.decompressed.message.bytes'),
    maxMessageBytes: number('max.message.bytes'),
    // Not clamped to the safe integers: record timestamps can be any int64, so a limit above 2^53 makes a difference.
    messageTimestampAfterMaxMs: Number(value('message.timestamp.after.max.ms')),
    messageTimestampBeforeMaxMs: Number(value('message.timestamp.before.max.ms')),
    messageTimestampType: value('message.timestamp.type') as TopicConfig['messageTimestampType'],
    minCleanableDirtyRatio: number('min.cleanable.dirty.ratio'),
    minCompactionLagMs: number('min.compaction.lag.ms'),
    minInsyncReplicas: chosenMinIsr(topic, broker),
    retentionBytes: number('retention.bytes'),
    retentionMs: number('retention.ms'),
    segmentBytes: number('segment.bytes'),
    segmentIndexBytes: number('segment.index.bytes'),
    segmentJitterMs: number('segment.jitter.ms'),
    segmentMs: number('segment.ms'),
    uncleanLeaderElectionEnable: value('unclean.leader.election.enable') === true,
    remoteStorageEnable: isTiered,
    remoteRecoveryEnable: value('odradek.remote.recovery.enable') === true,
    timersRetentionMs: number('odradek.queue.timers.retention.ms'),
    shareDeliveryDelayMs: number('odradek.share.delivery.delay.ms'),
    shareFinishedRetentionMs: number('odradek.share.finished.retention.ms'),
    remoteLogCopyDisable: value('remote.log.copy.disable') === true,
    localRetentionMs,
    localRetentionBytes,
    remoteCopyLagMs: limitWithin(number('remote.copy.lag.ms'), localRetentionMs),
    remoteCopyLagBytes: limitWithin(number('remote.copy.lag.bytes'), localRetentionBytes),
    remoteUploadMaxDelayMs: number('odradek.remote.upload.max.delay.ms'),
  }
}

/** The lower of two limits, of which a negative one does not count. -1 if both are negative. */
function limitWithin(inner: number, outer: number): number {
  return inner < 0 || outer < 0 ? Math.max(inner, outer, -1) : Math.min(inner, outer)
}

/** The topic configs that apply to a partition log, under the field names of `log/`. */
export function logSettings(config: TopicConfig) {
  return {
    segmentBytes: config.segmentBytes,
    segmentMs: config.segmentMs,
    segmentJitterMs: config.segmentJitterMs,
    segmentIndexBytes: config.segmentIndexBytes,
    indexIntervalBytes: config.indexIntervalBytes,
    maxMessageBytes: config.maxMessageBytes,
    retentionMs: config.retentionMs,
    retentionBytes: config.retentionBytes,
    cleanupDelete: config.cleanupPolicy.includes('delete'),
    cleanupCompact: config.cleanupPolicy.includes('compact'),
    minCleanableDirtyRatio: config.minCleanableDirtyRatio,
    minCompactionLagMs: config.minCompactionLagMs,
    maxCompactionLagMs: config.maxCompactionLagMs,
    deleteRetentionMs: config.deleteRetentionMs,
    timestampType: config.messageTimestampType,
    timestampBeforeMaxMs: config.messageTimestampBeforeMaxMs,
    timestampAfterMaxMs: config.messageTimestampAfterMaxMs,
    compressionType: config.compressionType,
    flushMessages: config.flushMessages,
    flushMs: config.flushMs,
    remoteStorageEnable: config.remoteStorageEnable,
    remoteLogCopyDisable: config.remoteLogCopyDisable,
    localRetentionMs: config.localRetentionMs,
    localRetentionBytes: config.localRetentionBytes,
    remoteCopyLagMs: config.remoteCopyLagMs,
    remoteCopyLagBytes: config.remoteCopyLagBytes,
    remoteUploadMaxDelayMs: config.remoteUploadMaxDelayMs,
  }
}
