import type { Millis } from '../base/units.ts'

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

  /** `max.message.bytes` of the offsets topic: the largest batch that can be written. */
  readonly recordBatchBytesMax: number
}

/** A consumer group's settings: its dynamic configuration (resource type GROUP), or else the broker's defaults. */
export interface ConsumerGroupConfig {
  readonly sessionTimeoutMs: Millis
  readonly heartbeatIntervalMs: Millis
  readonly assignmentIntervalMs: Millis
}
