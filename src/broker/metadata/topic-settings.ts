import { type BrokerLayers, mergeLayers } from '../../config/layers.ts'
import type { ConfigLayer } from '../../config/primitives.ts'
import type { ServerConfig, TopicConfig } from '../../config/server-config.ts'
import { logSettings, remoteFolderKey, topicConfigOf } from '../../config/effective-topic-config.ts'
import type { LogConfig } from '../../log/log-config.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import type { Uuid } from '../../base/units.ts'
import { followsSourceStart } from '../../metadata/mirror-settings.ts'
import { recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'
import { leaderMinIsrOf, topicReplicationFactor } from '../../metadata/replication-defaults.ts'
import { defaultMinIsr } from '../../config/default-min-isr.ts'
import { type AutomaticMove, repairStateOf } from '../../metadata/repair-state.ts'

export interface TopicSettings {
  readonly topic: TopicConfig
  readonly log: LogConfig
  /** The level at which the leader recompresses batches to `compression.type`; undefined if that codec has no levels. */
  readonly compressionLevel: number | undefined
  /** Whether `leader.replication.throttled.replicas` lists this broker's replica of the partition. */
  readonly isLeaderThrottled: (partition: number) => boolean
  /** The same for `follower.replication.throttled.replicas`. */
  readonly isFollowerThrottled: (partition: number) => boolean
}

/** Caches the effective configuration of each topic until a configuration changes. All partitions of a topic share one object. */
export class TopicSettingsCache {
  /** The rate of the controller's automatic moves. */
  repairBytesPerSecond = Infinity
  /** Whether a topic that is not durable must still fsync every write. `FlushClaimKeeper` replaces this. */
  mustFlush: (topic: string) => boolean = () => false
  private incomingMoves: readonly AutomaticMove[] = []
  private readonly currentImage: () => ClusterImage
  private readonly config: ServerConfig
  private readonly byTopic = new Map<string, TopicSettings>()
  private readonly listeners: (() => void)[] = []
  private broker: ConfigLayer | null = null

  constructor(currentImage: () => ClusterImage, config: ServerConfig) {
    this.currentImage = currentImage
    this.config = config
  }

  of(topic: string): TopicSettings {
    let settings = this.byTopic.get(topic)
    if (settings === undefined) {
      const effective = topicConfigOf(this.currentImage().configs.ofTopic(topic), this.ofBroker())
      const log = withAllowedCleanup(this.currentImage(), topic, logSettings(effective))
      settings = {
        topic: effective,
        log: log.flushMessages !== 1 && this.mustFlush(topic) ? { ...log, flushMessages: 1 } : log,
        compressionLevel: compressionLevelOf(effective),
        isLeaderThrottled: listedPartitions(effective.leaderThrottledReplicas, this.config.nodeId),
        isFollowerThrottled: listedPartitions(effective.followerThrottledReplicas, this.config.nodeId),
      }
      this.byTopic.set(topic, settings)
    }
    return settings
  }

  /** The effective `min.insync.replicas` of a partition, or of the topic as a whole. */
  minIsrOf(topic: string, partition?: PartitionImage): number {
    const chosen = this.of(topic).topic.minInsyncReplicas
    if (partition !== undefined) return leaderMinIsrOf(chosen, partition)
    return chosen ?? defaultMinIsr(topicReplicationFactor(this.currentImage(), topic))
  }

  /** Whether this broker gets the partition through one of the controller's automatic moves. */
  isAutomaticCopy(topicId: Uuid, partition: number): boolean {
    return this.incomingMoves.some((it) => it.partition === partition && it.topicId === topicId)
  }

  /** This broker's settings, both dynamic and static. */
  ofBroker(): ConfigLayer {
    this.broker ??= mergeLayers(this.layers())
    return this.broker
  }

  /** The current layers of this broker's configuration. */
  layers(): BrokerLayers {
    const { configs } = this.currentImage()
    return {
      dynamicBroker: configs.of(ResourceType.BROKER, String(this.config.nodeId)),
      dynamicDefault: configs.clusterDefaults(),
      staticConfig: this.config.staticConfig,
    }
  }

  /** Calls `listener` after any topic's or broker's configuration has changed. */
  onInvalidated(listener: () => void): void {
    this.listeners.push(listener)
  }

  /** A topic's configuration changed, or the topic was deleted. */
  invalidate(topic: string): void {
    this.byTopic.delete(topic)
    for (const listener of this.listeners) listener()
  }

  /** A broker's configuration changed, which every topic may inherit. */
  invalidateAll(): void {
    this.byTopic.clear()
    this.broker = null
    const { bytesPerSecond, moves } = repairStateOf(this.currentImage())
    this.repairBytesPerSecond = bytesPerSecond
    this.incomingMoves = moves.filter((it) => it.adding.includes(this.config.nodeId))
    for (const listener of this.listeners) listener()
  }
}

function withAllowedCleanup(image: ClusterImage, topic: string, stated: LogConfig): LogConfig {
  if (recoveryOffsetOf(image) !== null) return withoutCleanup(stated)
  const isTieringSwitchedOff = !stated.remoteStorageEnable && image.configs.ofTopic(topic).has(remoteFolderKey)
  const config = { ...stated, isTieringSwitchedOff }
  return followsSourceStart(image, topic) ? { ...config, retentionMs: -1, retentionBytes: -1 } : config
}

/** During a recovery, a topic's settings may have reverted to ones that would delete records which the operator had chosen to keep. */
function withoutCleanup(config: LogConfig): LogConfig {
  const never = Number.MAX_SAFE_INTEGER
  return { ...config, retentionMs: -1, retentionBytes: -1, minCompactionLagMs: never, maxCompactionLagMs: never }
}

/** `replicas` is `*`, or has entries of the form `partition:broker`. */
function listedPartitions(replicas: readonly string[], brokerId: number): (partition: number) => boolean {
  if (replicas.length === 0) return () => false
  if (replicas.includes('*')) return () => true
  const entries = replicas.map((replica) => replica.split(':').map(Number))
  const partitions = new Set(entries.filter(([, broker]) => broker === brokerId).map(([partition]) => partition))
  return (partition) => partitions.has(partition)
}

function compressionLevelOf({ compressionType, compressionGzipLevel, compressionZstdLevel }: TopicConfig): number | undefined {
  if (compressionType === 'gzip') return compressionGzipLevel
  return compressionType === 'zstd' ? compressionZstdLevel : undefined
}
