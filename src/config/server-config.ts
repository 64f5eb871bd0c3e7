import type { ObjectStoreSettings } from '../base/object-store.ts'
import type { TlsSettings } from '../base/tls-settings.ts'
import type { Millis, NodeId } from '../base/units.ts'
import type { GroupConfigs } from './group-configs.ts'
import type { Role, ConfigLayer, ConfigProblem } from './primitives.ts'
import type { ShareCoordinatorConfigs } from './share-coordinator-configs.ts'
import type { TransactionConfigs } from './transaction-configs.ts'
import type { HostPort, ListenerAddress, VoterAddress } from './listeners.ts'
import type { QuotaConfigs } from './quota-configs.ts'
import type { SharePartitionConfigs } from './share-partition-configs.ts'
import type { SaslSettings } from './sasl-settings.ts'
import type { StreamsGroupConfigs } from './streams-group-configs.ts'
import type { ClientStateConfigs } from './client-state-configs.ts'
import type { ZooKeeperLogin } from './zookeeper-login.ts'
import type { TieredStorageConfigs } from './tiered-storage-configs.ts'
import type { MemoryPlan } from './memory-plan.ts'

/** `zookeeper.connect` and related keys. */
export interface ZooKeeperConfig {
  readonly connect: string
  readonly sessionTimeoutMs: Millis
  readonly connectionTimeoutMs: Millis
  /** `user:password` for the `digest` scheme. */
  readonly digest: string | null
  readonly sasl?: ZooKeeperLogin
  /** Null: plain TCP. */
  readonly tls: TlsSettings | null
}

/** The `odradek.console.*` settings. */
export interface ConsoleConfig {
  readonly isEnabled: boolean
  readonly isReadOnly: boolean
  readonly allowsRemoteAnonymous: boolean
  readonly allowsPlaintextLogin: boolean
  readonly allowedHosts: readonly string[]
  /** `odradek.http.public.hosts`, as written. */
  readonly publicHosts: readonly string[]
  /** In upper case. Null selects a listener by its protocol. */
  readonly listenerName: string | null
  /** Empty, or a path without a final slash. */
  readonly pathPrefix: string
  readonly sessionIdleMs: Millis
  readonly sessionMaxMs: Millis
  /** Null without single sign-on. */
  readonly signOn: SignOnConfig | null
}

/** The `odradek.console.oidc.*` settings. They include a secret, so a view must list the fields that it shows. */
export interface SignOnConfig {
  readonly clientId: string
  /** Null for a public client. */
  readonly clientSecret: string | null
  readonly scope: string
  /** A query string. */
  readonly parameters: string
  /** The token that supplies the principal. */
  readonly token: 'access' | 'id'
  readonly sessionMs: Millis
  /** Replaces the provider's own logout address. */
  readonly logoutUrl: string | null
}

/**
 * The typed configuration of a node. Field names are Kafka's keys in camel case, with Kafka's units. Longs beyond the safe integer range
 * (Kafka's "unlimited") become `Number.MAX_SAFE_INTEGER`. The special values -1 and 0 keep their meaning.
 */
export interface ServerConfig extends TopicDefaults, GroupConfigs, ShareCoordinatorConfigs, StreamsGroupConfigs, TransactionConfigs {
  /** The unparsed properties: the static layer of DescribeConfigs. */
  readonly staticConfig: ConfigLayer

  readonly processRoles: readonly Role[]
  readonly nodeId: NodeId
  readonly brokerRack: string | null
  /** Null if this broker's host has the broker's own id. */
  readonly hostId: NodeId | null
  /** The broker processes of `odradek server`, and the distances between their ids and between their ports. */
  readonly serverBrokers: { readonly count: number; readonly isPerDirectory: boolean; readonly idStep: number; readonly portStep: number }

  /** Null in KRaft mode. */
  readonly zookeeper: ZooKeeperConfig | null
  /** The static voters. They apply until the metadata log has a voter set (kraft.version 1). */
  readonly controllerQuorumVoters: readonly VoterAddress[]
  readonly controllerQuorumBootstrapServers: readonly HostPort[]
  readonly controllerReachabilityCheckEnable: boolean
  readonly adaptiveTimeoutMaxMs: Millis
  readonly metadataLossCheckEnable: boolean
  readonly controllerQuorumAutoJoinEnable: boolean
  readonly controllerQuorumElectionTimeoutMs: Millis
  readonly controllerQuorumFetchTimeoutMs: Millis
  readonly controllerQuorumElectionBackoffMaxMs: Millis
  readonly controllerQuorumRequestTimeoutMs: Millis

  /** All listeners that this node binds, including the controller's. */
  readonly listeners: readonly ListenerAddress[]
  /** The addresses advertised to clients and other brokers. Excludes controller listeners. */
  readonly advertisedListeners: readonly ListenerAddress[]
  /** The listeners that a controller registers, with routable hosts. */
  readonly controllerAdvertisedListeners: readonly ListenerAddress[]
  readonly interBrokerListenerName: string
  readonly controllerListenerNames: readonly string[]
  readonly sasl: SaslSettings

  readonly logDirs: readonly string[]
  readonly metadataLogDir: string
  readonly metadataLogSegmentBytes: number
  readonly metadataLogMaxRecordBytesBetweenSnapshots: number
  readonly metadataLogMaxSnapshotIntervalMs: Millis

  /** Null if it is not set, like the replication factors of the internal topics. The controller then counts the hosts. */
  readonly defaultReplicationFactor: number | null
  /** `odradek.expected.brokers`; null if it is not set. */
  readonly expectedBrokers: number | null
  readonly numPartitions: number
  readonly autoCreateTopicsEnable: boolean
  readonly isolationDetectionEnable: boolean
  readonly deleteTopicEnable: boolean
  readonly autoLeaderRebalanceEnable: boolean
  readonly leaderImbalanceCheckIntervalSeconds: number
  readonly uncleanLeaderElectionIntervalMs: Millis

  readonly brokerHeartbeatIntervalMs: Millis
  readonly brokerSessionTimeoutMs: Millis
  readonly initialBrokerRegistrationTimeoutMs: Millis
  readonly controlledShutdownEnable: boolean

  /** A budget that has a key of its own is only that key's default. */
  readonly memory: MemoryPlan
  readonly socketRequestMaxBytes: number
  readonly socketListenBacklogSize: number
  readonly maxConnections: number
  readonly maxConnectionsPerIp: number
  /** Limits by address. Other addresses get `maxConnectionsPerIp`. */
  readonly maxConnectionsPerIpOverrides: ReadonlyMap<string, number>
  readonly quotas: QuotaConfigs
  readonly sharePartitions: SharePartitionConfigs
  /** -1 disables the timeout. */
  readonly connectionsMaxIdleMs: Millis
  /** -1 means no limit. */
  readonly queuedMaxRequestBytes: number
  readonly requestTimeoutMs: Millis

  readonly replicaLagTimeMaxMs: Millis
  readonly replicaFetchMaxBytes: number
  readonly replicaFetchMinBytes: number
  readonly replicaFetchWaitMaxMs: Millis
  readonly replicaFetchResponseMaxBytes: number
  readonly replicaHighWatermarkCheckpointIntervalMs: Millis
  readonly fetchMaxBytes: number
  /** -1 for no limit. */
  readonly fetchIdleMaxWaitMs: Millis
  readonly maxIncrementalFetchSessionCacheSlots: number
  readonly maxRequestPartitionSizeLimit: number

  readonly logCleanerEnable: boolean
  readonly logCleanerThreads: number
  readonly logCleanerDedupeBufferSize: number
  readonly logCleanerIoBufferSize: number
  readonly logCleanerIoBufferLoadFactor: number
  readonly logCleanerIoMaxBytesPerSecond: number
  readonly logCleanerBackoffMs: Millis

  readonly logRetentionCheckIntervalMs: Millis
  readonly logDirFailureTimeoutMs: Millis
  /** -1 derives the threshold from the disk size. */
  readonly logDirLowSpaceBytes: number
  readonly tieredStorage: TieredStorageConfigs
  readonly deletedTopicRetentionMs: number
  readonly logDirSpaceCheckIntervalMs: Millis
  /** 0 disables slow-disk detection. */
  readonly logDirSlowSyncMs: Millis
  readonly logDirStallMaxMs: Millis
  readonly linkCheckEnable: boolean
  /** 0 disables the exclusion of brokers that stall repeatedly. */
  readonly brokerStallExclusionMaxMs: Millis
  /** 0 disables the event loop watchdog. */
  readonly brokerHangTimeoutMs: Millis
  readonly metadataBallastBytes: number
  /** Null if the node serves no HTTP. */
  readonly httpListener: HostPort | null
  /** Null if the broker has no built-in schema registry. */
  readonly schemaRegistryListener: HostPort | null
  readonly httpSslEnable: boolean
  /** SHA-256 digests in lower-case hex. */
  readonly metricsPasswordDigests: readonly string[]
  /** Null without `odradek.remote.storage.url`. */
  readonly remoteStorage: ObjectStoreSettings | null
  readonly mirrorCredentialsDir: string | null
  readonly librdkafkaReconnectEnable: boolean
  readonly kafkajsRejoinEnable: boolean
  readonly platformaticFailoverEnable: boolean
  readonly schemaRegistrySecurityListenerName: string | null
  readonly console: ConsoleConfig
  /** 0 verifies every read. */
  readonly fetchVerificationWindowMs: Millis
  /** 0 disables scrubbing. */
  readonly logScrubBytesPerSecond: number
  readonly logScrubIntervalMs: Millis
  readonly backgroundTimePercent: number
  readonly logJournalBytes: number
  readonly transactionPartitionVerificationEnable: boolean
  readonly transactionAbortForgottenEnable: boolean
  readonly addPartitionsToTxnRetryBackoffMs: Millis
  readonly addPartitionsToTxnRetryBackoffMaxMs: Millis
  readonly clientState: ClientStateConfigs
  readonly producerIdExpirationMs: Millis
  readonly producerIdExpirationCheckIntervalMs: Millis
}

/** The broker's defaults for topic configs, with hours and minutes converted to milliseconds. */
export interface TopicDefaults {
  readonly topicDefaults: TopicConfig
}

export type CleanupPolicy = 'compact' | 'delete'
export type CompressionType = 'producer' | 'uncompressed' | 'gzip' | 'snappy' | 'lz4' | 'zstd'

/** A topic's settings for tiered storage. Values that refer to another key are resolved, and -1 means no limit. */
export interface TopicTiering {
  readonly remoteStorageEnable: boolean
  readonly remoteLogCopyDisable: boolean
  readonly localRetentionMs: Millis
  readonly localRetentionBytes: number
  readonly remoteCopyLagMs: Millis
  readonly remoteCopyLagBytes: number
  readonly remoteUploadMaxDelayMs: Millis
}

/** The effective, typed configuration of one topic. */
export interface TopicConfig extends TopicTiering {
  readonly remoteRecoveryEnable: boolean
  /** -1 if moved records stay. */
  readonly timersRetentionMs: Millis
  readonly shareDeliveryDelayMs: Millis
  /** -1 if disabled. */
  readonly shareFinishedRetentionMs: Millis
  readonly cleanupPolicy: readonly CleanupPolicy[]
  readonly compressionType: CompressionType
  readonly compressionGzipLevel: number
  readonly compressionZstdLevel: number
  readonly deleteRetentionMs: Millis
  readonly flushMessages: number
  readonly flushMs: Millis
  readonly followerThrottledReplicas: readonly string[]
  readonly indexIntervalBytes: number
  readonly leaderThrottledReplicas: readonly string[]
  readonly maxCompactionLagMs: Millis
  readonly maxDecompressedMessageBytes: number
  readonly maxMessageBytes: number
  readonly messageTimestampAfterMaxMs: Millis
  readonly messageTimestampBeforeMaxMs: Millis
  readonly messageTimestampType: 'CreateTime' | 'LogAppendTime'
  readonly minCleanableDirtyRatio: number
  readonly minCompactionLagMs: Millis
  /** Null if it is not set; see `minIsrOf`. */
  readonly minInsyncReplicas: number | null
  /** -1 means no limit. */
  readonly retentionBytes: number
  /** -1 means no limit. */
  readonly retentionMs: Millis
  readonly segmentBytes: number
  readonly segmentIndexBytes: number
  readonly segmentJitterMs: Millis
  readonly segmentMs: Millis
  readonly uncleanLeaderElectionEnable: boolean
}

export type ParsedServerConfig =
  | { readonly config: ServerConfig; readonly warnings: readonly ConfigProblem[] }
  | { readonly problems: readonly ConfigProblem[]; readonly warnings: readonly ConfigProblem[] }
