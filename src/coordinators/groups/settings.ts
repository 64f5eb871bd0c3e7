import type { Millis } from '../../base/units.ts'

export type MigrationPolicy = 'disabled' | 'downgrade' | 'upgrade' | 'bidirectional'
export type AssignorName = 'uniform' | 'range'

/** The group coordinator's settings, named after Kafka's configuration keys (`group.…`, `offset…`) in camel case. */
export interface GroupSettings {
  /** True if `group.coordinator.rebalance.protocols` includes `consumer` and `group.version` is at least 1. */
  readonly consumerProtocolEnabled: boolean

  readonly groupMinSessionTimeoutMs: Millis
  readonly groupMaxSessionTimeoutMs: Millis
  readonly groupInitialRebalanceDelayMs: Millis
  readonly groupMaxSize: number

  readonly groupConsumerMaxSize: number
  /** The first is the default. */
  readonly groupConsumerAssignors: readonly AssignorName[]
  readonly groupConsumerMigrationPolicy: MigrationPolicy
  readonly groupConsumerRegexRefreshIntervalMs: Millis

  readonly offsetMetadataMaxBytes: number
  readonly offsetsRetentionMs: Millis
  /** `odradek.deleted.topic.retention.ms`. Without it, the offsets of a deleted topic are not kept. */
  readonly deletedTopicRetentionMs?: Millis

  /** `max.message.bytes` of the offsets topic: the largest batch that can be written. */
  readonly recordBatchBytesMax: number
}

/** A consumer group's settings: its dynamic configuration (resource type GROUP), or else the broker's defaults. */
export interface ConsumerGroupConfig {
  readonly sessionTimeoutMs: Millis
  readonly heartbeatIntervalMs: Millis
  readonly assignmentIntervalMs: Millis
}

/** A share group's settings: its dynamic configuration, or else the broker's `group.share.*` values. */
export interface ShareGroupConfig extends ConsumerGroupConfig {
  readonly maxSize: number
  /** After this long without a result, a state change no longer blocks the next one. */
  readonly initializeRetryIntervalMs: Millis
}

/** Kafka's defaults, for simulations and tests. */
export const defaultShareGroupConfig: ShareGroupConfig = {
  sessionTimeoutMs: 45_000,
  heartbeatIntervalMs: 5_000,
  assignmentIntervalMs: 1_000,
  maxSize: 200,
  initializeRetryIntervalMs: 30_000,
}

/** A streams group's settings: its dynamic configuration, or else the broker's defaults. */
export interface StreamsGroupConfig extends ConsumerGroupConfig {
  readonly maxSize: number
  readonly initialRebalanceDelayMs: Millis
  readonly numStandbyReplicas: number
  readonly taskOffsetIntervalMs: Millis
  readonly acceptableRecoveryLag: number
  readonly rackAwareAssignmentTags: readonly string[]
}

/** Kafka's defaults, for simulations and tests. */
export const defaultStreamsGroupConfig: StreamsGroupConfig = {
  maxSize: 2 ** 31 - 1,
  sessionTimeoutMs: 45_000,
  heartbeatIntervalMs: 5_000,
  assignmentIntervalMs: 1_000,
  initialRebalanceDelayMs: 3_000,
  numStandbyReplicas: 0,
  taskOffsetIntervalMs: 60_000,
  acceptableRecoveryLag: 10_000,
  rackAwareAssignmentTags: [],
}
