import type { DiskError, Ports } from '../../base/ports.ts'
import { hasAuthorizer } from '../../config/authorizer-configs.ts'
import type { DirectoryIdentity } from '../../log/log-directory.ts'
import { finalizedFeatures, supportedFeatures } from '../../metadata/supported-features.ts'
import type { ApiServedBy } from '../../protocol/apis.ts'
import type { FetchSessions } from '../replication/fetch-sessions.ts'
import type { PeerVersions } from '../../network/client/negotiation.ts'
import { apiVersionsHandler, type FeatureVersions } from '../../network/server/api-versions.ts'
import { authorizedHandlers } from '../../network/server/authorization/authorized-handlers.ts'
import { delegationTokenHandlers } from '../../network/server/delegation-tokens.ts'
import { describeAclsHandler } from '../../network/server/describe-acls.ts'
import { describeUserScramCredentialsHandler } from '../../network/server/describe-scram-credentials.ts'
import { describeConfigsHandler } from '../../network/server/describe-configs.ts'
import { type Handlers, type HandlersOf, handlerTable, type HandlerTable } from '../../network/server/handlers.ts'
import { saslHandlers } from '../../network/server/sasl-listener.ts'
import type { BrokerNodeOptions } from '../broker-options.ts'
import type { GroupCoordinator } from '../coordinators/group-coordinator.ts'
import { HungPeers } from '../fitness/hung-peers.ts'
import { isolatedHandlers } from '../fitness/isolated-handlers.ts'
import type { IsolationMonitor } from '../fitness/isolation-monitor.ts'
import type { LinkMonitor } from '../fitness/link-monitor.ts'
import type { ClientWorkarounds } from '../client-workarounds/client-workarounds.ts'
import type { StartupGate } from '../listeners/startup-gate.ts'
import type { ReplicaMoves } from '../log-dirs/moves/replica-moves.ts'
import type { ControllerChannel } from '../metadata/controller-channel.ts'
import type { BrokerLifecycle } from '../metadata/lifecycle.ts'
import type { MetadataView } from '../metadata/metadata-view.ts'
import type { MirrorService } from '../mirroring/mirror-service.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import type { LeaderThrottle } from '../replicas/leader-throttle.ts'
import type { TopicSettingsCache } from '../replicas/topic-settings.ts'
import type { WakeQueue } from '../replicas/wake-queue.ts'
import type { SharePartitionManager } from '../share/share-partition-manager.ts'
import type { MarkerWriter } from '../transactions/marker-writer.ts'
import type { PartitionVerifier } from '../transactions/partition-verifier.ts'
import { alterConfigsHandler, incrementalAlterConfigsHandler } from './alter-configs.ts'
import { alterReplicaLogDirsHandler } from './alter-replica-log-dirs.ts'
import { AutoTopicCreator } from './auto-topics.ts'
import { checkRemoteStorageHandler } from './check-remote-storage.ts'
import type { BrokerContext, ServedDirectory } from './context.ts'
import { controllerRequests } from './controller-requests.ts'
import { deleteRecordsHandler } from './delete-records.ts'
import { describeClientQuotasHandler } from './describe-client-quotas.ts'
import { describeClusterHandler } from './describe-cluster.ts'
import { describeLogDirsHandler } from './describe-log-dirs.ts'
import { describeProducersHandler } from './describe-producers.ts'
import { describeTopicPartitionsHandler } from './describe-topic-partitions.ts'
import { forwardableVersions } from './forwarding.ts'
import type { PeerContacts } from '../metadata/peer-contacts.ts'
import type { DeletedLogs } from '../log-dirs/deleted-logs.ts'
import type { SetAsideManager } from '../log-dirs/set-aside-manager.ts'
import { fetchHandler } from './fetch/fetch.ts'
import type { GroupHandlersContext } from './groups/context.ts'
import { describeShareGroupOffsetsHandler, type ShareOffsetSources } from './groups/describe-share-group-offsets.ts'
import { groupHandlers } from './groups/group-handlers.ts'
import { memberTrackingHandlers } from './groups/member-tracking.ts'
import { listConfigResourcesHandler } from './list-config-resources.ts'
import { listOffsetsHandler } from './list-offsets.ts'
import { metadataHandler } from './metadata.ts'
import { offsetForLeaderEpochHandler } from './offset-for-leader-epoch.ts'
import type { AppendQueues, LongAppendOptions } from './produce/long-appends.ts'
import { produceHandler } from './produce/produce.ts'
import { readinessRules } from './readiness/readiness-rules.ts'
import { readyHandlers } from './readiness/ready-handlers.ts'
import { shareAcknowledgeHandler } from './share/share-acknowledge.ts'
import { shareFetchHandler } from './share/share-fetch.ts'
import { type ShareCoordinatorPort, shareStateHandlers } from './share/share-state-handlers.ts'
import type { TransactionCoordinatorPort } from './transactions/context.ts'
import { transactionHandlers } from './transactions/transaction-handlers.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'
import type { StoredLogs } from '../../protocol/messages/recover-metadata.ts'
import { withClientReport } from '../client-state/client-report.ts'
import type { OffsetsBeyondEnd } from '../lag/offsets-beyond-end.ts'
import type { ClientStateLimits } from '../client-state/client-state-limits.ts'

/** The parts of the broker that its handlers use. */
export interface BrokerParts {
  readonly ports: Ports
  readonly identity: DirectoryIdentity
  readonly view: MetadataView
  readonly settings: TopicSettingsCache
  readonly hosted: HostedPartitions
  readonly sessions: FetchSessions
  readonly contacts: PeerContacts
  readonly links: LinkMonitor
  readonly leaderThrottle: LeaderThrottle
  readonly channel: ControllerChannel
  readonly controllerVersions: () => PeerVersions | null
  readonly lifecycle: BrokerLifecycle
  readonly groups: GroupCoordinator
  readonly mirrors: MirrorService
  readonly workarounds: ClientWorkarounds
  readonly transactions: TransactionCoordinatorPort
  readonly shareCoordinator: ShareCoordinatorPort
  readonly shareOffsets: ShareOffsetSources
  readonly shares: SharePartitionManager
  readonly gate: StartupGate
  readonly isolation: IsolationMonitor
  readonly wakeQueue: WakeQueue
  readonly directories: readonly ServedDirectory[]
  readonly storedLogs: () => StoredLogs
  readonly longAppends: LongAppendOptions
  readonly appendQueues: AppendQueues
  readonly verifier: PartitionVerifier
  readonly clientState: ClientStateLimits
  readonly offsetsBeyondEnd: OffsetsBeyondEnd
  readonly markerWriter: MarkerWriter
  readonly moves: ReplicaMoves
  readonly deletedLogs: DeletedLogs
  readonly setAside: SetAsideManager
  /** The conditions that `health` names. */
  readonly findings: () => readonly NodeFinding[]
  readonly wrapHandlers: BrokerNodeOptions['wrapHandlers']
  kraftVersion(): number
  onDiskError(partition: HostedPartition, error: DiskError): void
}

/** The handler table of a broker's listeners. Requests wait at the gate until the broker is ready to serve. */
export function brokerTable(parts: BrokerParts): HandlerTable {
  const { ports, view, hosted, sessions, settings, wakeQueue, gate, wrapHandlers } = parts
  const shared = {
    clock: ports.clock,
    log: ports.log,
    wakeQueue,
    hosted,
    sessions,
    leaderThrottle: parts.leaderThrottle,
    contacts: parts.contacts,
    settings,
    deletedTopics: view.deletedTopics,
    longAppends: parts.longAppends,
    appendQueues: parts.appendQueues,
    verifier: parts.verifier,
    clientState: parts.clientState,
    decompressedBatchBytes: view.config.memory.decompressedBatchBytes,
    fetchMaxBytes: view.config.fetchMaxBytes,
    replicaFetchMaxBytes: view.config.replicaFetchResponseMaxBytes,
    get image() {
      return view.image
    },
    onDiskError: (partition: HostedPartition, error: DiskError) => parts.onDiskError(partition, error),
  }
  const shareDeps = { clock: ports.clock, wakeQueue, view, hosted, shares: parts.shares }
  const context = contextOf(parts)
  const others = brokerHandlers(
    context,
    () => table,
    () => parts.kraftVersion(),
  )
  const all: HandlersOf<ApiServedBy<'broker'>> = {
    ...others,
    ...transactionHandlers(context, parts.transactions),
    ...shareStateHandlers(parts.shareCoordinator),
    describeLogDirs: withClientReport({ ...parts, clock: ports.clock, log: ports.log }, others.describeLogDirs),
    produce: produceHandler(shared),
    fetch: fetchHandler(shared),
    describeShareGroupOffsets: describeShareGroupOffsetsHandler(context, parts.shareOffsets),
    shareFetch: shareFetchHandler(shareDeps),
    shareAcknowledge: shareAcknowledgeHandler(shareDeps),
    describeMirrors: (request, sender) => parts.mirrors.describe(request, sender),
    inspectMirrorSource: (request) => parts.mirrors.inspect(request),
    appendRestored: (request) => parts.mirrors.appendRestored(request),
    checkRemoteStorage: checkRemoteStorageHandler(ports, parts.identity.clusterId, view.config.remoteStorage),
    writeTxnMarkers: (request) => parts.markerWriter.write(request),
  }
  const { memberConnections } = context.groups
  const tracked = { ...all, ...(memberConnections && memberTrackingHandlers(all, memberConnections)) }
  const handlers = parts.workarounds.wrap({ ...tracked, ...readyHandlers(context, readinessRules(parts), tracked) })
  // Produce is decoded in place, except while it has to wait at the gate or if a wrapper may keep it.
  const copiesProduce = (): boolean => !gate.isOpen || wrapHandlers !== undefined
  const node = { kind: 'broker', ports, authorizer: view.acls?.authorizer ?? null, image: () => view.image } as const
  const authorized = authorizedHandlers(wrapHandlers?.(handlers) ?? handlers, node)
  const served = isolatedHandlers(authorized, { clock: ports.clock, nodeId: view.config.nodeId, isolation: parts.isolation })
  const table: HandlerTable = handlerTable(gate.guard(served), copiesProduce)
  return table
}

function contextOf({
  ports,
  identity,
  view,
  settings,
  hosted,
  channel,
  controllerVersions,
  lifecycle,
  groups,
  verifier,
  directories,
  storedLogs,
  moves,
  deletedLogs,
  setAside,
  links,
  findings,
}: BrokerParts): GroupHandlersContext {
  const hungPeers = new HungPeers(ports.clock, identity.clusterId, (id) => view.image.brokers.byId(id)?.fenced === true)
  return {
    brokerId: view.config.nodeId,
    clusterId: identity.clusterId,
    get image() {
      return view.image
    },
    get metadataOffset() {
      return view.appliedOffset
    },
    waitForMetadata: (offset, timeoutMs) => view.waitForOffset(ports.clock, offset, timeoutMs),
    get config() {
      return view.config
    },
    get layers() {
      return settings.layers()
    },
    get brokerEpoch() {
      return lifecycle.brokerEpoch
    },
    clock: ports.clock,
    entropy: ports.entropy,
    tlsStores: ports.tlsStores,
    hungPeers,
    findings: () => [...hungPeers.findings(), ...findings()],
    log: ports.log,
    controller: channel,
    controllerVersions,
    partition: (topic, partition) => hosted.byName(topic, partition),
    directories,
    hold: () => view.hold,
    storedLogs,
    unreachableBrokers: () => links.unreachable,
    deletedLogs,
    stageOffsets: (restore) => groups.stageOffsets(restore),
    setAside,
    moveReplica: (topic, partition, path) => moves.request(topic, partition, path),
    groups,
    verifier,
  }
}

/** All broker handlers except Produce, Fetch, WriteTxnMarkers and those of the transaction coordinator. `table` lazily returns the complete handler table, which ApiVersions advertises. */
export function brokerHandlers(broker: GroupHandlersContext, table: () => HandlerTable, kraftVersion: () => number) {
  const topicCreator = new AutoTopicCreator(broker)
  const forwarded = controllerRequests(broker)
  return {
    apiVersions: apiVersionsHandler('broker', table, () => featureVersions(broker, kraftVersion()), {
      identity: broker,
      narrow: (ranges) => forwardableVersions(ranges, forwarded, broker.controllerVersions?.() ?? null),
    }),
    ...saslHandlers,
    ...forwarded,
    ...groupHandlers(broker, topicCreator),
    metadata: metadataHandler(broker, topicCreator),
    describeCluster: describeClusterHandler(broker),
    describeTopicPartitions: describeTopicPartitionsHandler(broker),
    describeConfigs: describeConfigsHandler(broker, broker.log),
    describeAcls: describeAclsHandler(() => broker.image, hasAuthorizer(broker.config)),
    describeUserScramCredentials: describeUserScramCredentialsHandler(() => broker.image),
    describeClientQuotas: describeClientQuotasHandler(() => broker.image),
    ...delegationTokenHandlers,
    listConfigResources: listConfigResourcesHandler(broker),
    alterConfigs: alterConfigsHandler(broker),
    incrementalAlterConfigs: incrementalAlterConfigsHandler(broker),
    alterReplicaLogDirs: alterReplicaLogDirsHandler(broker),
    describeLogDirs: describeLogDirsHandler(broker),
    describeProducers: describeProducersHandler(broker),
    deleteRecords: deleteRecordsHandler(broker),
    listOffsets: listOffsetsHandler(broker),
    offsetForLeaderEpoch: offsetForLeaderEpochHandler(broker),
  } satisfies Handlers
}

/** Features that support only level 0 are omitted (QuorumFeatures.defaultSupportedFeatureMap). */
const supported = supportedFeatures.filter((it) => it.max > 0).map((it) => ({ name: it.name, minVersion: it.min, maxVersion: it.max }))

/** The supported and finalized features for ApiVersions (18), as of this broker's metadata. */
function featureVersions(broker: Pick<BrokerContext, 'image' | 'metadataOffset'>, kraftVersion: number): FeatureVersions {
  const finalized = finalizedFeatures(broker.image.features.finalized, kraftVersion)
  return { supportedFeatures: supported, finalizedFeatures: finalized, finalizedFeaturesEpoch: broker.metadataOffset }
}
