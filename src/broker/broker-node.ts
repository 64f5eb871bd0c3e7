import { ContainedErrors } from '../base/containment.ts'
import type { Ports } from '../base/ports.ts'
import type { Millis, Offset } from '../base/units.ts'
import { withDialer } from '../network/client/dialer.ts'
import { interBrokerSecurity } from '../config/client-security.ts'
import type { ServerConfig } from '../config/server-config.ts'
import type { Authorizer } from '../network/security/acls/authorizer.ts'
import { OpenFiles } from '../log/open-files.ts'
import { TailBudget } from '../log/tail.ts'
import type { ClusterHistory } from '../metadata/history-entry.ts'
import type { ClusterImage } from '../metadata/image.ts'
import { conflictSeenBy, type MetadataConflict } from '../metadata/timeline.ts'
import { brokerFamilies } from '../base/metrics/families/broker.ts'
import { Histogram } from '../base/metrics/histogram.ts'
import type { MetricWriter } from '../base/metrics/writer.ts'
import { apis } from '../protocol/apis.ts'
import type { HandlerTable } from '../network/server/handlers.ts'
import { brokerTable } from './api/broker-table.ts'
import { ProducerIds } from './api/producer-ids.ts'
import { addPartitionsToTxn } from './api/transactions/add-partitions-to-txn.ts'
import type { BrokerContext } from './broker-context.ts'
import type { BrokerNodeOptions } from './broker-options.ts'
import { type BrokerStatus, brokerStatus } from './broker-status.ts'
import { ClientStateLimits } from './client-state/client-state-limits.ts'
import { ClientWorkarounds } from './client-workarounds/client-workarounds.ts'
import { GroupCoordinator } from './coordinators/group-coordinator.ts'
import { TransactionCoordinator } from './coordinators/transaction-coordinator.ts'
import { FitnessMonitor } from './fitness/fitness-monitor.ts'
import { IsolationMonitor } from './fitness/isolation-monitor.ts'
import { ExporterMetrics } from './lag/exporter-metrics.ts'
import { LinkMonitor } from './fitness/link-monitor.ts'
import { Listeners } from './listeners/listeners.ts'
import { openDirectories } from './log-dirs/directories.ts'
import { LogDirManager } from './log-dirs/log-dir-manager.ts'
import { servedDirectories } from './log-dirs/served-directories.ts'
import { storedLogsOf } from './log-dirs/stored-logs.ts'
import { BrokerChannel } from './metadata/broker-channel.ts'
import { HistoryRecorder } from './metadata/history-recorder.ts'
import { MetadataManager } from './metadata/metadata-manager.ts'
import { MetadataView } from './metadata/metadata-view.ts'
import { collectBroker } from './metrics/collect-broker.ts'
import { BrokerTraffic, type TrafficSnapshot } from './metrics/traffic.ts'
import { MirrorService } from './mirroring/mirror-service.ts'
import type { HostedPartition } from './replicas/hosted-partition.ts'
import { ReplicaManager } from './replicas/replica-manager.ts'
import { TopicSettingsCache } from './replicas/topic-settings.ts'
import { WakeQueue } from './replicas/wake-queue.ts'
import { degradationFinding } from '../protocol/degradations.ts'
import { corruptReplicaFindings } from './replicas/corrupt-replica-findings.ts'
import { verifyPreviousRun } from './replicas/previous-run.ts'
import { DeadLetterWriter } from './share/dead-letters/dead-letter-writer.ts'
import type { Persister } from './share/persister.ts'
import { SharePartitionManager } from './share/share-partition-manager.ts'
import { ShareStateService } from './share/share-state-service.ts'
import { loadTiering } from './tiered-storage/load.ts'
import type { RemoteLogManager } from './tiered-storage/remote-log-manager.ts'
import { MarkerWriter } from './transactions/marker-writer.ts'
import { PartitionVerifier } from './transactions/partition-verifier.ts'
import { limitSlicedRuns } from '../log/run-in-slices.ts'

/** The most that one partition may use of the memory for log tails (the caches of recent batches). */
const tailBytesPerLogMax = 8 * 1024 * 1024
const openFilesMaxDefault = 512

/**
 * One broker (Kafka's BrokerServer). It connects five subsystems, one per subdirectory, and starts and stops them in order.
 *
 * Startup:
 *  1. The listeners bind. Requests wait at the startup gate.
 *  2. The logs are opened and recovered.
 *  3. The broker registers with the controller and replays the metadata log up to its own registration.
 *  4. It opens its replicas and the gate, and its next heartbeat makes the controller unfence it.
 *  5. Background tasks and the coordinators start.
 */
export class BrokerNode {
  readonly config: ServerConfig
  readonly containedErrors: ContainedErrors
  readonly deadLetters: DeadLetterWriter
  /** Null before `start`, and if tiered storage is off. */
  tiering: RemoteLogManager | null = null
  private readonly context: BrokerContext
  private readonly listeners: Listeners
  private readonly metadataManager: MetadataManager
  private readonly replicas: ReplicaManager
  private readonly groups: GroupCoordinator
  private readonly workarounds: ClientWorkarounds
  private readonly transactions: TransactionCoordinator
  private readonly shareState: ShareStateService
  private readonly shares: SharePartitionManager
  private readonly logDirs: LogDirManager
  private readonly verifierChannel: BrokerChannel
  private readonly verifier: PartitionVerifier
  private readonly markerWriter: MarkerWriter
  private readonly exporterMetrics: ExporterMetrics
  private readonly fitness: FitnessMonitor
  private readonly isolation: IsolationMonitor
  private readonly mirrors: MirrorService
  private hasStarted = false
  private isClosingLogs = false
  private stopping: Promise<void> | null = null

  /** Opens and locks the log directories. @throws DirectoryProblem */
  constructor(ports: Ports, config: ServerConfig, options: BrokerNodeOptions) {
    this.config = config
    this.containedErrors = new ContainedErrors(ports.log)
    this.context = this.createContext(ports, options)
    this.listeners = new Listeners(this.context)
    this.metadataManager = new MetadataManager(this.context, () => ({
      replicas: this.replicas,
      groups: this.groups,
      gate: this.listeners.gate,
      fitness: this.fitness,
    }))
    this.replicas = new ReplicaManager(this.context, this.metadataManager, {
      onPartitionChanged: (partition) => {
        this.groups.onTouched(partition)
        this.transactions.onTouched(partition)
        this.shareState.coordinator.onTouched(partition)
        this.mirrors.onPartitionChanged(partition)
        this.shares.onPartitionChanged(partition)
      },
      onDiskError: (partition, error) => this.logDirs.onDiskError(partition, error),
      onOutOfSpace: (directory) => this.logDirs.onOutOfSpace(directory),
    })
    this.verifierChannel = new BrokerChannel(this.context, `broker-${config.nodeId}-txn-verifier`)
    this.verifier = this.createVerifier()
    this.markerWriter = this.createMarkerWriter()
    this.deadLetters = this.createDeadLetterWriter()
    this.shareState = new ShareStateService(this.context, this.metadataManager.channel, {
      leaseUntil: () => this.metadataManager.leaseUntil,
      onDiskError: (partition, error) => this.logDirs.onDiskError(partition, error),
    })
    this.shares = new SharePartitionManager(this.context, {
      persister: this.shareState.persister,
      deadLetters: this.deadLetters,
      leaseUntil: () => this.metadataManager.readLeaseUntil,
    })
    this.groups = this.createGroupCoordinator()
    this.workarounds = new ClientWorkarounds({ ...this.context, hosted: this.replicas.hosted, hasSession: () => this.hasSession })
    this.transactions = this.createTransactionCoordinator()
    this.logDirs = new LogDirManager(this.context, this.metadataManager, this.replicas)
    this.fitness = new FitnessMonitor(this.context, () => this.replicas.hosted.all(), this.logDirs.createWithdrawals())
    this.isolation = new IsolationMonitor(this.context, this.metadataManager, () => {
      for (const partition of this.replicas.hosted.all()) partition.expireProduces()
      this.listeners.disconnectClients()
    })
    this.mirrors = this.createMirrorService()
    this.exporterMetrics = new ExporterMetrics(this.context, this.replicas.hosted, this.groups, this.shareState.persister)
  }

  /** Resolves when the broker is unfenced. Rejects with NetworkError (a listener cannot bind), RegistrationRefusedError or DiskError. */
  async start(): Promise<void> {
    const { clock, log } = this.context.ports
    const { nodeId } = this.config
    const startedAt = clock.mono()
    await this.listeners.start(this.createHandlers())
    const { previousBrokerEpoch, incarnationId } = verifyPreviousRun(
      this.context.ports,
      this.context.directories,
      await this.logDirs.load(),
    )
    this.tiering = await loadTiering(this.context, {
      replicas: this.replicas,
      metadata: this.metadataManager,
      onDiskError: (partition, error) => this.logDirs.onDiskError(partition, error),
    })
    // Starts `replicas` as soon as the metadata has caught up.
    await this.metadataManager.start(previousBrokerEpoch, incarnationId)
    this.logDirs.start()
    this.groups.start()
    this.workarounds.start()
    this.transactions.start()
    this.shareState.coordinator.start()
    this.fitness.start()
    this.isolation.start()
    this.mirrors.start()
    this.tiering?.start()
    this.hasStarted = true
    const ms = Math.round(clock.mono() - startedAt)
    log.write('info', 'broker-ready', `Broker ${nodeId} started in ${ms} ms`, { nodeId, ms })
  }

  /** Performs a controlled shutdown: transfers leadership, then closes everything. Idempotent. */
  stop(): Promise<void> {
    this.stopping ??= this.shutDown()
    return this.stopping
  }

  /** `steps` grows while the controller moves this broker's partitions. */
  get shutdownProgress(): { readonly steps: number; readonly isClosingLogs: boolean } {
    return { steps: this.metadataManager.lifecycle.shutdownSteps, isClosingLogs: this.isClosingLogs }
  }

  private async shutDown(): Promise<void> {
    await this.metadataManager.beginShutdown()
    this.mirrors.stop()
    this.tiering?.stop()
    this.fitness.stop()
    this.isolation.stop()
    await this.logDirs.stop()
    this.context.links.stop()
    this.verifierChannel.close()
    this.workarounds.stop()
    this.shares.stop()
    this.deadLetters.stop()
    this.exporterMetrics.close()
    this.transactions.stop()
    this.groups.stop()
    this.shareState.stop()
    const highWatermarks = this.replicas.stop()
    await this.listeners.stop()
    await this.metadataManager.stop()
    this.context.wakeQueue.stop()
    this.isClosingLogs = true
    await this.logDirs.close(highWatermarks, this.metadataManager.lifecycle.brokerEpoch)
  }

  /**
   * For a test cluster whose wall clock has jumped forward by `ms`. Moves the deadlines of groups, record locks and transactions by the same amount, and runs the periodic
   * work that depends on time. Broker sessions, replication and request timeouts are not affected.
   */
  async skipTime(ms: Millis): Promise<void> {
    this.shares.skipTime(ms)
    await this.transactions.skipTime(ms)
    await this.groups.skipTime(ms)
    await this.logDirs.runTimedTasks()
    this.tiering?.wake()
  }

  async collectMetrics(writer: MetricWriter): Promise<void> {
    const { context, replicas, logDirs, fitness, hasStarted } = this
    this.listeners.collectMetrics(writer)
    this.transactions.collectMetrics(writer)
    context.clientState.collectMetrics(writer, {
      groups: this.groups.usedBytes,
      transactions: this.transactions.usedBytes,
      fetchSessions: replicas.sessions.partitions,
    })
    this.isolation.collectMetrics(writer)
    writer.add(brokerFamilies.metadataConflict, Number(context.view.hold !== null))
    this.shares.collectMetrics(writer)
    this.workarounds.collectMetrics(writer)
    this.deadLetters.collectMetrics(writer)
    this.mirrors.collectMetrics(writer)
    this.tiering?.collectMetrics(writer)
    await collectBroker(writer, { context, replicas, logDirs, fitness, hasStarted, lifecycle: this.metadataManager.lifecycle.state })
    await this.exporterMetrics.collect(writer)
  }

  /** The bytes and records that clients have written and read, in total and by topic. Much cheaper than a scrape. */
  traffic(): TrafficSnapshot {
    return this.context.traffic.snapshot()
  }

  status(): BrokerStatus {
    const { ports, view, directories } = this.context
    return brokerStatus({
      nodeId: this.config.nodeId,
      image: view.image,
      lifecycle: this.metadataManager.lifecycle,
      isIsolated: this.isolation.isIsolated,
      isHeld: view.hold !== null,
      leaseLeftMs: this.metadataManager.leaseUntil - ports.clock.mono(),
      offlineDirectories: directories.filter((it) => it.failure !== null).length,
    })
  }

  get clusterId(): string {
    return this.context.identity.clusterId
  }

  /** The topic's effective `min.insync.replicas`. */
  minIsrOf(topic: string): number {
    return this.context.settings.of(topic).topic.minInsyncReplicas
  }

  /** Whether a controller has confirmed this broker's session recently. Otherwise its metadata may be stale. */
  get hasSession(): boolean {
    return this.metadataManager.leaseUntil > this.context.ports.clock.mono()
  }

  /** The replicas on this broker, for tests and simulation checkers. */
  get partitions(): Iterable<HostedPartition> {
    return this.replicas.hosted.all()
  }

  /** The stored state of share-partitions, for tests and simulation checkers. */
  get sharePersister(): Persister {
    return this.shareState.persister
  }

  /** Whether a transaction that this broker coordinates is waiting for its markers. */
  get isWritingMarkers(): boolean {
    return this.transactions.isWritingMarkers
  }

  get metadataConflict(): MetadataConflict | null {
    const { view } = this.context
    return conflictSeenBy(this.config.nodeId, view.hold === 'conflict', view.image)
  }

  /** The metadata image, and the offset of the last record applied to it. */
  get metadata(): { readonly image: ClusterImage; readonly offset: Offset } {
    const { view } = this.context
    return { image: view.image, offset: view.appliedOffset }
  }

  /** The current ACLs and SASL settings. The authorizer is null if none is configured. */
  get security(): { readonly authorizer: Authorizer | null; readonly sasl: ServerConfig['sasl'] } {
    const { view } = this.context
    return { authorizer: view.acls?.authorizer ?? null, sasl: view.config.sasl }
  }

  /** Calls `listener` while a change of the metadata is applied, so it must be quick and must not throw. Returns a function that unsubscribes. */
  onMetadataChange(listener: () => void): () => void {
    return this.context.view.subscribe(listener)
  }

  /** The latest fencings, elections and ISR changes in the metadata log. */
  get history(): ClusterHistory {
    return this.context.history
  }

  /** The number of requests and partitions that wait for a deadline. Tests use it to detect leaks. */
  get pendingDeadlines(): number {
    return this.context.wakeQueue.size
  }

  private createContext(ports: Ports, options: BrokerNodeOptions): BrokerContext {
    const { config, containedErrors } = this
    const view = new MetadataView(config)
    const files = new OpenFiles(ports.disk, options.openFilesMax ?? openFilesMaxDefault)
    const flushTimes = new Histogram()
    const onFlushed = (elapsed: Millis): void => flushTimes.record(elapsed, ports.clock.mono())
    const { tailBytes, decompressionBytes } = config.memory
    limitSlicedRuns(ports.clock, decompressionBytes)
    const clientState = new ClientStateLimits(ports, view, options.heapBytes)
    const shared = {
      files,
      producers: clientState.producers,
      tail: new TailBudget({ tailBytesMax: tailBytes, tailBytesPerLogMax: Math.min(tailBytesPerLogMax, tailBytes / 2) }, ports.disk),
      onFlushed,
    }
    const { directories, identity } = openDirectories(ports, config, shared, {
      onOffline: (path, error) => this.logDirs.onOffline(path, error),
      onCorruption: (topic, partition, error) => this.replicas.hosted.onCorruption(topic, partition, error),
    })
    const settings = new TopicSettingsCache(() => view.image, config)
    const wakeQueue = new WakeQueue(ports.clock)
    const brokerPorts = withDialer({ ...ports, containedErrors }, interBrokerSecurity(config))
    const links = new LinkMonitor(brokerPorts, view, () => this.hasSession)
    const history = new HistoryRecorder(ports.clock, config.nodeId)
    links.onUnreachable((broker) => history.onUnreachable(broker))
    return {
      ports: brokerPorts,
      links,
      config,
      options,
      identity,
      directories,
      view,
      settings,
      wakeQueue,
      history,
      traffic: new BrokerTraffic(ports.clock),
      flushTimes,
      clientState,
    }
  }

  private createGroupCoordinator(): GroupCoordinator {
    const { ports, view, settings, wakeQueue } = this.context
    return new GroupCoordinator({
      ...ports,
      clientState: this.context.clientState,
      persister: this.shareState.persister,
      get image() {
        return view.image
      },
      get config() {
        return view.config
      },
      settings,
      wakeQueue,
      leaseUntil: () => this.metadataManager.readLeaseUntil,
      onDiskError: (partition, error) => this.logDirs.onDiskError(partition, error),
    })
  }

  private createVerifier(): PartitionVerifier {
    const { ports, view } = this.context
    return new PartitionVerifier({
      clock: ports.clock,
      view,
      hosted: this.replicas.hosted,
      send: (coordinator, request) =>
        coordinator === this.config.nodeId
          ? addPartitionsToTxn(this.transactions, request.transactions, apis.addPartitionsToTxn.versionMax)
          : this.verifierChannel.request(coordinator, apis.addPartitionsToTxn, request, { timeoutMs: view.config.requestTimeoutMs }),
    })
  }

  private createMarkerWriter(): MarkerWriter {
    const { ports, view } = this.context
    const { hosted, appendQueues } = this.replicas
    return new MarkerWriter({
      clock: ports.clock,
      view,
      hosted,
      appendQueues,
      completeOffsets: (partition, marker) => this.groups.completeTransaction(partition, marker),
      onDiskError: (partition, error) => this.logDirs.onDiskError(partition, error),
    })
  }

  private createDeadLetterWriter(): DeadLetterWriter {
    const { hosted, appendQueues } = this.replicas
    return new DeadLetterWriter(this.context, {
      hosted,
      appendQueues,
      controller: this.metadataManager.channel,
      onDiskError: (partition, error) => this.logDirs.onDiskError(partition, error),
    })
  }

  private createTransactionCoordinator(): TransactionCoordinator {
    const { ports, config, view } = this.context
    const { lifecycle, channel } = this.metadataManager
    const producerIds = new ProducerIds({
      ...ports,
      config,
      brokerId: config.nodeId,
      get brokerEpoch() {
        return lifecycle.brokerEpoch
      },
      get image() {
        return view.image
      },
      controller: channel,
    })
    return new TransactionCoordinator(this.context, {
      producerIds,
      leaseUntil: () => this.metadataManager.leaseUntil,
      onDiskError: (partition, error) => this.logDirs.onDiskError(partition, error),
      writeMarkers: (request) => this.markerWriter.write(request),
    })
  }

  private createMirrorService(): MirrorService {
    return new MirrorService(this.context, {
      hosted: this.replicas.hosted,
      controller: this.metadataManager.channel,
      onDiskError: (partition, error) => this.logDirs.onDiskError(partition, error),
    })
  }

  private createHandlers(): HandlerTable {
    const { ports, options, identity, directories, view, settings, wakeQueue } = this.context
    const { hosted, sessions, leaderThrottle, moves, longAppends, appendQueues } = this.replicas
    const { channel, lifecycle } = this.metadataManager
    return brokerTable({
      ports,
      identity,
      view,
      settings,
      wakeQueue,
      hosted,
      sessions,
      leaderThrottle,
      contacts: this.context.history.contacts,
      links: this.context.links,
      moves,
      deletedLogs: this.replicas.deletedLogs,
      setAside: this.replicas.setAside,
      longAppends,
      appendQueues,
      verifier: this.verifier,
      clientState: this.context.clientState,
      markerWriter: this.markerWriter,
      channel,
      controllerVersions: () => this.metadataManager.controllerVersions,
      lifecycle,
      kraftVersion: () => this.metadataManager.kraftVersion,
      groups: this.groups,
      workarounds: this.workarounds,
      transactions: this.transactions,
      mirrors: this.mirrors,
      shares: this.shares,
      shareCoordinator: this.shareState.coordinator,
      shareOffsets: { persister: this.shareState.persister, endOffsets: this.exporterMetrics.endOffsets },
      offsetsBeyondEnd: this.exporterMetrics.offsetsBeyondEnd,
      gate: this.listeners.gate,
      isolation: this.isolation,
      findings: () => [
        // Without a session, the list may be outdated.
        ...(this.hasSession ? this.metadataManager.degradations : []).map(degradationFinding),
        ...this.replicas.setAside.findings(),
        ...corruptReplicaFindings(this.config.nodeId, hosted.all()),
      ],
      wrapHandlers: options.wrapHandlers,
      directories: servedDirectories(ports.disk, directories, hosted, moves, (it) => this.tiering?.partitionOf(it)?.status()),
      storedLogs: () => storedLogsOf(directories),
      onDiskError: (partition, error) => this.logDirs.onDiskError(partition, error),
    })
  }
}
