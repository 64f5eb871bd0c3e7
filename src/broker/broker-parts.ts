import { createBudget } from '../base/concurrency/background-budget.ts'
import { ContainedErrors } from '../base/containment.ts'
import { Histogram } from '../base/metrics/histogram.ts'
import type { Ports } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'
import { interBrokerSecurity } from '../config/node-security.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { OpenFiles } from '../log/open-files.ts'
import { limitSlicedRuns } from '../log/run-in-slices.ts'
import { TailBudget } from '../log/tail.ts'
import { VerifiedRanges } from '../log/verified-ranges.ts'
import { withDialer } from '../network/client/dialer.ts'
import { apis } from '../protocol/apis.ts'
import type { RequestedLogs } from '../protocol/log-end-fields.ts'
import { addPartitionsToTxn } from './api/transactions/add-partitions-to-txn.ts'
import { ClusterClock } from './channels/cluster-clock.ts'
import { BrokerChannel } from './channels/broker-channel.ts'
import { ClientStateLimits } from './client-state/client-state-limits.ts'
import { ClientWorkarounds } from './client-workarounds/client-workarounds.ts'
import type { BrokerContext } from './context/broker-context.ts'
import type { BrokerOptions } from './context/broker-options.ts'
import { BrokerTraffic } from './context/traffic.ts'
import { GroupCoordinator } from './coordinators/group-coordinator.ts'
import { LeaderConfirmer } from './coordinators/leader-confirmation.ts'
import { ProducerIds } from './coordinators/producer-ids.ts'
import { TransactionCoordinator } from './coordinators/transaction-coordinator.ts'
import { FitnessMonitor } from './fitness/fitness-monitor.ts'
import { IsolationMonitor } from './fitness/isolation-monitor.ts'
import { LinkMonitor } from './fitness/link-monitor.ts'
import { ExporterMetrics } from './lag/exporter-metrics.ts'
import { MetadataManager } from './lifecycle/metadata-manager.ts'
import { Listeners } from './listeners/listeners.ts'
import { openDirectories } from './log-dirs/directories.ts'
import { LogDirManager } from './log-tasks/log-dir-manager.ts'
import { ClusterLogins } from './logins/cluster-logins.ts'
import { ChangeRecorder } from './metadata/change-recorder.ts'
import { MetadataView } from './metadata/metadata-view.ts'
import { TopicSettingsCache } from './metadata/topic-settings.ts'
import { MirrorService, type MirroringModule } from './mirroring/mirror-service.ts'
import { RedirectStage } from './redirect/redirect-stage.ts'
import { busyPartitions } from './replicas/busy-partitions.ts'
import type { OnDiskError } from './replicas/hosted-partition.ts'
import { logEnds } from './replicas/log-ends.ts'
import { ReplicaManager } from './replicas/replica-manager.ts'
import { storageReport } from './replicas/storage-report.ts'
import { WakeQueue } from './scheduling/wake-queue.ts'
import type { CreateAnalyzer } from './schema-registry/contract.ts'
import { SchemaRegistryService } from './schema-registry/registry-service.ts'
import { SchemasLeader } from './schema-registry/schemas-leader.ts'
import { TimerWriter } from './share/copies/timer-writer.ts'
import { DeadLetterWriter } from './share/dead-letters/dead-letter-writer.ts'
import { SharePartitionManager } from './share/share-partition-manager.ts'
import { ShareStateService } from './share/share-state-service.ts'
import { LostOffsets } from './share/unfinished/lost-offsets.ts'
import { QueueMonitor } from './share/unfinished/queue-monitor.ts'
import { ShareCounts } from './share/unfinished/share-counts.ts'
import { ShareProgress } from './share/unfinished/share-progress.ts'
import { ShareRetention } from './share/unfinished/share-retention.ts'
import { ShareStalls } from './share/unfinished/share-stalls.ts'
import { TimerProgress } from './share/unfinished/timer-progress.ts'
import { loadTiering, type TieringModule } from './tiered-storage/load.ts'
import type { TieringDeps } from './tiered-storage/remote-log-manager.ts'
import { ForgottenTransactions } from './transactions/forgotten-transactions.ts'
import { MarkerWriter } from './transactions/marker-writer.ts'
import { PartitionVerifier } from './transactions/partition-verifier.ts'
import { RecoveryReporter } from './transactions/recovery-reporter.ts'
import { AuditTrail } from '../network/server/audit/audit-trail.ts'
import { MoverHost, type MoverModule } from './timers/mover-host.ts'
import { isUnfenced } from './metadata/registration.ts'
import { RetentionAgreement } from './retention/retention-agreement.ts'
import { PeerChanges } from './channels/peer-changes.ts'

/** The most that one partition may use of the memory for log tails (the caches of recent batches). */
const tailBytesPerLogMax = 8 * 1024 * 1024
const openFilesMaxDefault = 512

export interface BrokerNodeOptions extends BrokerOptions {
  /** Replaces the import on first use, whose duration a simulation cannot control. */
  readonly mirroring?: MirroringModule
  /** Like `mirroring`. A simulation also shortens the intervals. */
  readonly tiering?: TieringModule & Pick<TieringDeps, 'timing'>
  /** Like `mirroring`. */
  readonly movers?: MoverModule
  /** The schema registry needs it. */
  readonly createSchemaAnalyzer?: CreateAnalyzer
}

export type BrokerParts = Readonly<ReturnType<typeof createParts>>

/**
 * Builds the parts of one broker in order, and starts none of them (compare Kafka's BrokerServer.startup). A part receives earlier parts as
 * values. It reaches later parts only through the callbacks written here, which its constructor must not call.
 *
 * Opens and locks the log directories. @throws DirectoryProblem
 */
export function createParts(nodePorts: Ports, config: ServerConfig, options: BrokerNodeOptions) {
  const context = createContext(nodePorts, config, options, {
    onOffline: (path, error): void => logDirs.onOffline(path, error),
    onCorruption: (topic, partition, error): void => hosted.onCorruption(topic, partition, error),
    hasSession: (): boolean => metadata.hasSession,
    isUnfenced: (): boolean => isUnfenced(view.image, config.nodeId, metadata.lifecycle.brokerEpoch),
  })
  const { ports, view, settings, wakeQueue, clientState } = context
  const { clock } = ports
  const onDiskError: OnDiskError = (partition, error) => logDirs.onDiskError(partition, error)

  // The connections to clients and to the controller.
  const listeners = new Listeners(context)
  const metadata: MetadataManager = new MetadataManager(context, () => ({ replicas, groups, gate: listeners.gate, fitness, reports }))
  const controller = metadata.channel
  const logins = new ClusterLogins(context, metadata.loginChannel)
  const leaseUntil = (): Millis => metadata.leaseUntil
  const readLeaseUntil = (): Millis => metadata.readLeaseUntil

  // The replicas, and the partition leader's part in transactions.
  const replicas: ReplicaManager = new ReplicaManager(context, metadata, {
    onPartitionChanged: (partition) => {
      groups.onTouched(partition)
      transactions.onTouched(partition)
      shareState.coordinator.onTouched(partition)
      mirrors.onPartitionChanged(partition)
      shares.onPartitionChanged(partition)
      shareProgress.onPartitionChanged(partition)
    },
    onDiskError,
    onOutOfSpace: (directory) => logDirs.onOutOfSpace(directory),
  })
  const { hosted, appendQueues } = replicas
  const reports = {
    busyPartitions: () => busyPartitions(clock.mono(), view.image, hosted.all()),
    storageReport: () => storageReport(context, hosted.all()),
    logEnds: (requested: RequestedLogs) => logEnds(requested, context, replicas, onDiskError),
  }
  const verifierChannel = new BrokerChannel(context, 'transactionVerifier')
  const verifier = new PartitionVerifier({
    clock,
    view,
    hosted,
    send: (coordinator, request) =>
      coordinator === config.nodeId
        ? addPartitionsToTxn(transactions, request.transactions, apis.addPartitionsToTxn.versionMax)
        : verifierChannel.request(coordinator, apis.addPartitionsToTxn, request, { timeoutMs: view.config.requestTimeoutMs }),
  })
  const markerWriter = new MarkerWriter({
    clock,
    view,
    hosted,
    appendQueues,
    completeOffsets: (partition, marker) => groups.completeTransaction(partition, marker),
    onDiskError,
  })

  // Share groups and the coordinators.
  // Every release knows this client id as a node's, and admits it beyond `max.connections`.
  const confirmerChannel = new BrokerChannel(context, 'broker')
  const confirmer = new LeaderConfirmer({
    clock,
    brokerId: config.nodeId,
    brokers: confirmerChannel,
    leaseUntil: readLeaseUntil,
    configOf: (topic) => settings.of(topic).topic,
    isFenced: (brokerId) => view.image.brokers.byId(brokerId)?.fenced ?? true,
  })
  const confirmLeader = confirmer.confirm
  const deadLetters = new DeadLetterWriter(context, { hosted, appendQueues, controller, onDiskError })
  const shareState = new ShareStateService(context, controller, { leaseUntil, confirmLeader, onDiskError })
  const { persister, requestPermits } = shareState
  const lost = new LostOffsets(ports)
  const timerWriter: TimerWriter = new TimerWriter(context, {
    producer: deadLetters.producer,
    topicCreator: shareState.topicCreator,
    nextProducerId: (timeoutMs) => producerIds.next(timeoutMs),
  })
  const shares = new SharePartitionManager(context, {
    persister,
    deadLetters,
    timers: timerWriter,
    requestPermits,
    lost,
    leaseUntil: readLeaseUntil,
    confirmLeader,
  })
  const shareStalls = new ShareStalls(ports.clock, shares)
  const shareProgress: ShareProgress = new ShareProgress({ ...ports, view, settings, persister, shares, lost, stalls: shareStalls })
  const groups: GroupCoordinator = new GroupCoordinator({
    ...ports,
    clientState,
    retention: context.retention,
    logStarts: { read: (wanted) => exporterMetrics.startOffsets.read(wanted) },
    persister,
    get site() {
      return view.site
    },
    get image() {
      return view.image
    },
    get config() {
      return view.config
    },
    settings,
    wakeQueue,
    leaseUntil: readLeaseUntil,
    confirmLeader,
    onDiskError,
  })
  const producerIds = new ProducerIds({
    ...ports,
    config,
    brokerId: config.nodeId,
    get brokerEpoch() {
      return metadata.lifecycle.brokerEpoch
    },
    get image() {
      return view.image
    },
    controller,
  })
  const transactions = new TransactionCoordinator(context, {
    producerIds,
    leaseUntil,
    confirmLeader,
    onDiskError,
    writeMarkers: (request) => markerWriter.write(request),
  })
  const forgottenTransactions = new ForgottenTransactions(context, { hosted, coordinators: transactions, markerWriter })
  const recoveryReporter = new RecoveryReporter(context, hosted)

  // Background work, monitors and optional features.
  const logDirs = new LogDirManager(context, metadata, replicas)
  const fitness = new FitnessMonitor(context, () => hosted.all(), logDirs.createWithdrawals())
  const isolation = new IsolationMonitor(context, metadata, fitness, () => {
    for (const partition of hosted.all()) partition.expireProduces()
    listeners.disconnectClients()
  })
  const mirrors = new MirrorService(context, { hosted, controller, onDiskError }, options.mirroring)
  const createTiering = () => loadTiering(context, { replicas, metadata, onDiskError, timing: options.tiering?.timing }, options.tiering)
  const exporterMetrics = new ExporterMetrics(context, hosted, groups, persister)
  const shareCounts = new ShareCounts({ clock: ports.clock, settings, shares, progress: shareProgress })
  const timers = new TimerProgress(context, shareCounts)
  const shareRetention = new ShareRetention(context, { hosted, groups, progress: shareProgress, timers, lost, leaseUntil: readLeaseUntil })
  const queueMonitor = new QueueMonitor(context, { hosted, shares, timers, counts: shareCounts, stalls: shareStalls })
  const movers = new MoverHost(context, options.movers)
  const workarounds = new ClientWorkarounds({ ...context, hosted, connections: () => listeners.connections() })
  const redirect = new RedirectStage(context, listeners, hosted)
  const schemasLeader = new SchemasLeader({ ports, settings, hosted, appendQueues, confirmLeader, onDiskError })
  const createAnalyzer = config.schemaRegistryListener && options.createSchemaAnalyzer
  const schemaRegistry = createAnalyzer
    ? new SchemaRegistryService(context, { leader: schemasLeader, controller, createAnalyzer, audit: context.audit })
    : null

  return {
    context,
    onDiskError,
    listeners,
    metadata,
    logins,
    replicas,
    verifierChannel,
    verifier,
    markerWriter,
    confirmerChannel,
    confirmer,
    deadLetters,
    shareState,
    shares,
    lostShareOffsets: lost,
    shareProgress,
    shareRetention,
    shareCounts,
    shareStalls,
    timerProgress: timers,
    queueMonitor,
    movers,
    groups,
    transactions,
    forgottenTransactions,
    recoveryReporter,
    logDirs,
    fitness,
    isolation,
    mirrors,
    createTiering,
    exporterMetrics,
    workarounds,
    redirect,
    schemasLeader,
    schemaRegistry,
  }
}

type ContextEvents = Parameters<typeof openDirectories>[3] & { readonly hasSession: () => boolean; readonly isUnfenced: () => boolean }

function createContext(
  ports: Ports,
  config: ServerConfig,
  options: BrokerOptions,
  events: ContextEvents,
): BrokerContext & { readonly links: LinkMonitor } {
  const view = new MetadataView(config)
  const files = new OpenFiles(ports.disk, options.openFilesMax ?? openFilesMaxDefault, config.logDirs.length)
  const flushTimes = new Histogram()
  const onFlushed = (elapsed: Millis): void => flushTimes.record(elapsed, ports.clock.mono())
  const { tailBytes, decompressionBytes } = config.memory
  limitSlicedRuns(ports.clock, decompressionBytes)
  const traffic = new BrokerTraffic(ports.clock)
  createBudget(ports.clock, {
    share: () => view.config.backgroundTimePercent / 100,
    // Producers wait for followers too.
    traffic: () => traffic.total.count('bytesIn') + traffic.total.count('replicationBytesIn') + traffic.total.count('bytesOut'),
    stepsPerSliceMax: options.metadataPerSlice,
  })
  const clientState = new ClientStateLimits(ports, view, options.heapBytes)
  const shared = {
    files,
    producers: clientState.producers,
    tail: new TailBudget({ tailBytesMax: tailBytes, tailBytesPerLogMax: Math.min(tailBytesPerLogMax, tailBytes / 2) }, ports.disk),
    verified: verifiedRanges(ports, config.fetchVerificationWindowMs),
    onFlushed,
  }
  const { directories, identity } = openDirectories(ports, config, shared, events, options.journalLimits)
  const settings = new TopicSettingsCache(() => view.image, config)
  const wakeQueue = new WakeQueue(ports.clock)
  const brokerPorts = withDialer({ ...ports, containedErrors: new ContainedErrors(ports.log) }, interBrokerSecurity(config))
  const links = new LinkMonitor(brokerPorts, view, events.hasSession)
  const recentChanges = new ChangeRecorder(ports.clock, config.nodeId)
  links.onUnreachable((broker) => recentChanges.onUnreachable(broker))
  // A missing response on these channels is no reason to report a broken link.
  const openChannel = () =>
    new BrokerChannel({ ports: brokerPorts, view, links: { watch: (_id, _ms, it) => it, onUnreachable() {} } }, 'broker')
  const peers = () => [...view.image.brokers.all()].filter((it) => !it.fenced && it.id !== config.nodeId).map((it) => it.id)
  const clusterClock = new ClusterClock({ ports: brokerPorts, channel: openChannel(), peers })
  const isCurrent = (): boolean => events.hasSession() && events.isUnfenced()
  return {
    ports: brokerPorts,
    links,
    clusterClock,
    retention: new RetentionAgreement({ ports, view, settings, channel: openChannel(), isCurrent }),
    config,
    options,
    identity,
    directories,
    files,
    view,
    settings,
    wakeQueue,
    recentChanges,
    peerChanges: new PeerChanges({ clock: ports.clock, recentChanges, openChannel, peers }),
    audit: new AuditTrail(ports, config.nodeId),
    traffic,
    flushTimes,
    clientState,
  }
}

function verifiedRanges({ pageCache, clock }: Ports, windowMs: Millis): VerifiedRanges | undefined {
  return pageCache === undefined || windowMs === 0 ? undefined : new VerifiedRanges(pageCache, clock, windowMs)
}
