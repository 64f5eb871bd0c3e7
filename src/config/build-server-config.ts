import type { NodeId } from '../base/units.ts'
import { consoleConfigOf } from './console-configs.ts'
import { groupConfigsOf } from './group-configs.ts'
import type { ConfigLayer, Role } from './primitives.ts'
import { brokerCountOf, isPerDirectory } from './server-brokers.ts'
import { shareCoordinatorConfigsOf } from './share-coordinator-configs.ts'
import { sharePartitionConfigsOf } from './share-partition-configs.ts'
import { transactionConfigsOf } from './transaction-configs.ts'
import { type Addresses, parseConnectionOverrides, parseHostPort } from './listeners.ts'
import { quotaConfigsOf } from './quota-configs.ts'
import type { ServerConfig } from './server-config.ts'
import type { ServerValues } from './server-values.ts'
import { topicConfigOf } from './effective-topic-config.ts'
import { noLayer } from './layers.ts'
import type { SaslSettings } from './sasl-settings.ts'
import { objectStoreSettings } from './object-store-settings.ts'
import { zookeeperOf } from './zookeeper-configs.ts'
import type { ZooKeeperLogin } from './zookeeper-login.ts'
import { streamsGroupConfigsOf } from './streams-group-configs.ts'
import { clientStateConfigsOf } from './client-state-configs.ts'
import { tieredStorageConfigsOf } from './tiered-storage-configs.ts'
import { memoryPlanOf } from './memory-plan.ts'

/** Builds the typed configuration from validated values. */
export function buildServerConfig(
  staticConfig: ConfigLayer,
  values: ServerValues,
  roles: readonly Role[],
  nodeId: NodeId,
  addresses: Addresses,
  sasl: SaslSettings,
  zookeeperLogin: ZooKeeperLogin | undefined,
): ServerConfig {
  const logDirs = values.list('log.dirs').length > 0 ? values.list('log.dirs') : values.list('log.dir')
  return {
    staticConfig: withNodeId(staticConfig, nodeId),
    processRoles: roles,
    nodeId,
    brokerRack: values.text('broker.rack'),
    hostId: values.number('odradek.host.id') < 0 ? null : values.number('odradek.host.id'),
    serverBrokers: {
      count: brokerCountOf(values.layer),
      isPerDirectory: isPerDirectory(values.layer),
      idStep: values.number('odradek.server.id.step'),
      portStep: values.number('odradek.server.port.step'),
    },
    zookeeper: zookeeperOf(values, zookeeperLogin),
    controllerQuorumVoters: addresses.voters,
    controllerQuorumBootstrapServers: addresses.bootstrapServers,
    controllerReachabilityCheckEnable: values.boolean('odradek.controller.reachability.check.enable'),
    adaptiveTimeoutMaxMs: values.number('odradek.adaptive.timeout.max.ms'),
    metadataLossCheckEnable: values.boolean('odradek.metadata.loss.check.enable'),
    controllerQuorumAutoJoinEnable: values.boolean('controller.quorum.auto.join.enable'),
    listeners: addresses.listeners,
    advertisedListeners: addresses.advertised,
    controllerAdvertisedListeners: addresses.controllerAdvertised,
    interBrokerListenerName: addresses.interBrokerListenerName,
    controllerListenerNames: addresses.controllerListenerNames,
    sasl,
    logDirs,
    metadataLogDir: values.text('metadata.log.dir') ?? logDirs[0] ?? '',
    maxConnectionsPerIpOverrides: overridesOf(values),
    quotas: quotaConfigsOf(values, addresses.listeners),
    topicDefaults: topicConfigOf(noLayer, values.layer),
    tieredStorage: tieredStorageConfigsOf(values),
    sharePartitions: sharePartitionConfigsOf(values),
    ...groupConfigsOf(values),
    ...streamsGroupConfigsOf(values),
    ...transactionConfigsOf(values),
    ...shareCoordinatorConfigsOf(values),
    controllerQuorumElectionTimeoutMs: values.number('controller.quorum.election.timeout.ms'),
    controllerQuorumFetchTimeoutMs: values.number('controller.quorum.fetch.timeout.ms'),
    controllerQuorumElectionBackoffMaxMs: values.number('controller.quorum.election.backoff.max.ms'),
    controllerQuorumRequestTimeoutMs: values.number('controller.quorum.request.timeout.ms'),
    metadataLogSegmentBytes: values.number('metadata.log.segment.bytes'),
    metadataLogMaxRecordBytesBetweenSnapshots: values.number('metadata.log.max.record.bytes.between.snapshots'),
    metadataLogMaxSnapshotIntervalMs: values.number('metadata.log.max.snapshot.interval.ms'),
    expectedBrokers: values.numberIfSet('odradek.expected.brokers'),
    defaultReplicationFactor: values.numberIfSet('default.replication.factor'),
    numPartitions: values.number('num.partitions'),
    isolationDetectionEnable: values.boolean('odradek.isolation.detection.enable'),
    autoCreateTopicsEnable: values.boolean('auto.create.topics.enable'),
    deleteTopicEnable: values.boolean('delete.topic.enable'),
    autoLeaderRebalanceEnable: values.boolean('auto.leader.rebalance.enable'),
    leaderImbalanceCheckIntervalSeconds: values.number('leader.imbalance.check.interval.seconds'),
    uncleanLeaderElectionIntervalMs: values.number('unclean.leader.election.interval.ms'),
    brokerHeartbeatIntervalMs: values.number('broker.heartbeat.interval.ms'),
    brokerSessionTimeoutMs: values.number('broker.session.timeout.ms'),
    initialBrokerRegistrationTimeoutMs: values.number('initial.broker.registration.timeout.ms'),
    controlledShutdownEnable: values.boolean('controlled.shutdown.enable'),
    memory: memoryPlanOf(values),
    socketRequestMaxBytes: values.number('socket.request.max.bytes'),
    socketListenBacklogSize: values.number('socket.listen.backlog.size'),
    maxConnections: values.number('max.connections'),
    maxConnectionsPerIp: values.number('max.connections.per.ip'),
    connectionsMaxIdleMs: values.number('connections.max.idle.ms'),
    queuedMaxRequestBytes: values.number('queued.max.request.bytes'),
    requestTimeoutMs: values.number('request.timeout.ms'),
    replicaLagTimeMaxMs: values.number('replica.lag.time.max.ms'),
    replicaFetchMaxBytes: values.number('replica.fetch.max.bytes'),
    replicaFetchMinBytes: values.number('replica.fetch.min.bytes'),
    replicaFetchWaitMaxMs: values.number('replica.fetch.wait.max.ms'),
    replicaFetchResponseMaxBytes: values.number('replica.fetch.response.max.bytes'),
    replicaHighWatermarkCheckpointIntervalMs: values.number('replica.high.watermark.checkpoint.interval.ms'),
    fetchIdleMaxWaitMs: values.number('odradek.fetch.idle.max.wait.ms'),
    fetchMaxBytes: values.number('fetch.max.bytes'),
    maxIncrementalFetchSessionCacheSlots: values.number('max.incremental.fetch.session.cache.slots'),
    maxRequestPartitionSizeLimit: values.number('max.request.partition.size.limit'),
    logCleanerEnable: values.boolean('log.cleaner.enable'),
    logCleanerThreads: values.number('log.cleaner.threads'),
    logCleanerDedupeBufferSize: values.number('log.cleaner.dedupe.buffer.size'),
    logCleanerIoBufferSize: values.number('log.cleaner.io.buffer.size'),
    logCleanerIoBufferLoadFactor: values.number('log.cleaner.io.buffer.load.factor'),
    logCleanerIoMaxBytesPerSecond: values.number('log.cleaner.io.max.bytes.per.second'),
    logCleanerBackoffMs: values.number('log.cleaner.backoff.ms'),
    logRetentionCheckIntervalMs: values.number('log.retention.check.interval.ms'),
    fetchVerificationWindowMs: values.number('odradek.fetch.verification.window.ms'),
    logJournalBytes: values.number('odradek.log.journal.bytes'),
    backgroundTimePercent: values.number('odradek.background.time.percent'),
    logScrubBytesPerSecond: values.number('odradek.log.scrub.bytes.per.second'),
    logScrubIntervalMs: values.number('odradek.log.scrub.interval.ms'),
    logDirFailureTimeoutMs: values.number('log.dir.failure.timeout.ms'),
    deletedTopicRetentionMs: values.number('odradek.deleted.topic.retention.ms'),
    logDirLowSpaceBytes: values.number('odradek.log.dir.low.space.bytes'),
    logDirSlowSyncMs: values.number('odradek.log.dir.slow.sync.ms'),
    linkCheckEnable: values.boolean('odradek.link.check.enable'),
    logDirStallMaxMs: values.number('odradek.log.dir.stall.max.ms'),
    brokerStallExclusionMaxMs: values.number('odradek.broker.stall.exclusion.max.ms'),
    brokerHangTimeoutMs: values.number('odradek.broker.hang.timeout.ms'),
    logDirSpaceCheckIntervalMs: values.number('odradek.log.dir.space.check.interval.ms'),
    metadataBallastBytes: values.number('odradek.metadata.ballast.bytes'),
    httpListener: parseHostPort(values.text('odradek.http.listener') ?? '') ?? null,
    schemaRegistryListener: parseHostPort(values.text('odradek.schema.registry.listener') ?? '') ?? null,
    metricsPasswordDigests: values.list('odradek.metrics.password.sha256').map((it) => it.toLowerCase()),
    httpSslEnable: values.boolean('odradek.http.ssl.enable'),
    remoteStorage: objectStoreSettings(values.layer),
    schemaRegistrySecurityListenerName: values.text('odradek.schema.registry.security.listener.name')?.toUpperCase() ?? null,
    console: consoleConfigOf(values),
    mirrorCredentialsDir: values.text('odradek.mirror.credentials.dir') || null,
    librdkafkaReconnectEnable: values.boolean('odradek.librdkafka.reconnect.enable'),
    platformaticFailoverEnable: values.boolean('odradek.platformatic.failover.enable'),
    kafkajsRejoinEnable: values.boolean('odradek.kafkajs.rejoin.enable'),
    transactionPartitionVerificationEnable: values.boolean('transaction.partition.verification.enable'),
    transactionAbortForgottenEnable: values.boolean('odradek.transaction.abort.forgotten.enable'),
    addPartitionsToTxnRetryBackoffMs: values.number('add.partitions.to.txn.retry.backoff.ms'),
    addPartitionsToTxnRetryBackoffMaxMs: values.number('add.partitions.to.txn.retry.backoff.max.ms'),
    clientState: clientStateConfigsOf(values),
    producerIdExpirationMs: values.number('producer.id.expiration.ms'),
    producerIdExpirationCheckIntervalMs: values.number('producer.id.expiration.check.interval.ms'),
  }
}

/** Completes a configuration that sets no broker id. */
export function withBrokerId(config: ServerConfig, nodeId: NodeId): ServerConfig {
  return { ...config, nodeId, staticConfig: withNodeId(config.staticConfig, nodeId) }
}

/** Kafka's DescribeConfigs returns both `node.id` and `broker.id`, whichever was set. */
function withNodeId(staticConfig: ConfigLayer, nodeId: NodeId): ConfigLayer {
  const id = String(nodeId)
  return new Map(staticConfig).set('node.id', id).set('broker.id', id)
}

function overridesOf(values: ServerValues): ReadonlyMap<string, number> {
  const parsed = parseConnectionOverrides(values.text('max.connections.per.ip.overrides') ?? '')
  // Validation rejects unparsable values, but one may have been stored without validation.
  return 'value' in parsed ? parsed.value : new Map()
}
