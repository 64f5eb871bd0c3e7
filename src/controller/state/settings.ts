import { adaptiveTimeoutMaxMsDefault } from '../../base/adaptive-timeout.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import { type FeatureRange, supportedFeatures } from '../../metadata/supported-features.ts'
import { METADATA_VERSION_LATEST } from '../../metadata/metadata-version.ts'
import { defaultSessionTimes } from '../../config/session-times.ts'
import { stallExclusionMaxMsDefault } from '../../config/stall-exclusion.ts'

/** The controller's settings. Comments give Kafka's config keys. */
export interface ControllerSettings {
  /** `node.id` */
  readonly nodeId: number
  readonly clusterId: string
  /** `broker.session.timeout.ms` */
  readonly sessionTimeoutMs: Millis
  /** `broker.heartbeat.interval.ms` */
  readonly heartbeatIntervalMs: Millis
  /** `odradek.broker.stall.exclusion.max.ms` */
  readonly stallExclusionMaxMs: Millis
  /** `odradek.adaptive.timeout.max.ms` */
  readonly adaptiveTimeoutMaxMs: Millis
  /** `default.replication.factor`; null if it is not set. */
  readonly defaultReplicationFactor: number | null
  /** `odradek.expected.brokers`; null if it is not set. */
  readonly expectedBrokers: number | null
  /** The controllers that `controller.quorum.voters` or `controller.quorum.bootstrap.servers` lists; 0 with ZooKeeper. */
  readonly voterCount: number
  /** The ids in `controller.quorum.voters`. */
  readonly staticVoters: readonly NodeId[]
  /** `num.partitions` */
  readonly defaultPartitions: number
  /** `delete.topic.enable` */
  readonly deleteTopicEnable: boolean
  /** Whether `authorizer.class.name` is set. */
  readonly hasAuthorizer: boolean
  /** `auto.leader.rebalance.enable` */
  readonly leaderRebalanceEnable: boolean
  /** `leader.imbalance.check.interval.seconds`, in milliseconds */
  readonly leaderRebalanceIntervalMs: Millis
  /** The limit for CreatePartitions, if the metadata store limits the size of a topic. */
  readonly partitionsPerTopicMax: number
  /** The partitions in one metadata batch of a large failover. */
  readonly failoverSliceSize: number
  /** `unclean.leader.election.interval.ms` */
  readonly uncleanElectionIntervalMs: Millis
  /** The `metadata.version` written to an empty log. */
  readonly bootstrapMetadataVersion: number
  /** `server.properties`, for the keys that a cluster default can override. */
  readonly staticConfig: ReadonlyMap<string, string>
  readonly supportedFeatures: readonly FeatureRange[]
}

export const defaultControllerSettings: Omit<ControllerSettings, 'nodeId' | 'clusterId'> = {
  ...defaultSessionTimes,
  stallExclusionMaxMs: stallExclusionMaxMsDefault,
  adaptiveTimeoutMaxMs: adaptiveTimeoutMaxMsDefault,
  defaultReplicationFactor: null,
  expectedBrokers: null,
  voterCount: 1,
  staticVoters: [],
  defaultPartitions: 1,
  deleteTopicEnable: true,
  hasAuthorizer: false,
  leaderRebalanceEnable: true,
  leaderRebalanceIntervalMs: 300_000,
  uncleanElectionIntervalMs: 300_000,
  partitionsPerTopicMax: Infinity,
  failoverSliceSize: 1_000,
  bootstrapMetadataVersion: METADATA_VERSION_LATEST,
  staticConfig: new Map(),
  supportedFeatures,
}

/** Partitions that one request may create (ReplicationControlManager.MAX_PARTITIONS_PER_BATCH). */
export const partitionsPerRequestMax = 10_000
/** Records that one request may generate (QuorumController's max records per user operation). */
export const recordsPerRequestMax = 10_000
/** Bytes of the ACL, SCRAM or quota records of one request: the 8 MiB of a metadata batch, less its header. */
export const recordBytesPerRequestMax = 8 * 1024 * 1024 - 1024
/** Comparisons of a filter with an ACL in one DeleteAcls request. The controller handles nothing else meanwhile. */
export const aclComparisonsPerRequestMax = 20_000_000
/** ACLs that one DeleteAcls response may list. Overlapping filters list an ACL several times. */
export const aclMatchesPerRequestMax = 100_000
/** Leaders that one periodic round may move (ReplicationControlManager.MAX_ELECTIONS_PER_IMBALANCE). */
export const electionsPerRoundMax = 1000
/** Bytes of one configuration value (Short.MAX_VALUE: strings have 16-bit lengths in older versions). */
export const configValueBytesMax = 32_767
/**
 * The maximum number of times per `fastFenceWindowMs` that a refused connection fences one broker. Beyond it only session expiry applies. A
 * process that crashes every three seconds still gets a fast failover each time; faster flapping is damped.
 */
export const fastFencesMax = 20
export const fastFenceWindowMs: Millis = 60_000
/** Producer ids per allocated block (ProducerIdsBlock.PRODUCER_ID_BLOCK_SIZE). */
export const producerIdBlockSize = 1000
