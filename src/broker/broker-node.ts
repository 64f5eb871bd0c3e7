import { ContainedErrors } from '../base/containment.ts'
import { DiskError, isOutOfFiles, isOutOfSpace, type Ports } from '../base/ports.ts'
import { NO_UUID, type Offset, type Uuid } from '../base/units.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { OpenFiles } from '../log/open-files.ts'
import type { DirectoryIdentity, LogDirectory } from '../log/log-directory.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { TailBudget } from '../log/tail.ts'
import type { ClusterImage } from '../metadata/image.ts'
import type { MetadataObserver } from '../quorum/metadata-observer.ts'
import { raftObserver } from '../quorum/raft-observer.ts'
import { FetchSessions } from '../replication/fetch-sessions.ts'
import type { HandlerTable } from '../server/handlers.ts'
import type { Server } from '../server/serve.ts'
import { ControllerChannel } from './metadata/controller-channel.ts'
import { GroupCoordinator } from './coordinators/group-coordinator.ts'
import { incarnationFrom, openDirectories } from './log-dirs/directories.ts'
import { openAllLogs } from './log-dirs/log-loading.ts'
import { Gate } from './gate.ts'
import type { HostedPartition, PartitionSurroundings } from './replicas/hosted-partition.ts'
import { HostedPartitions } from './replicas/hosted-partitions.ts'
import { IsrProposals } from './replicas/isr-proposals.ts'
import { IsrStory } from './replicas/isr-story.ts'
import { fetchingOptionsOf, ReplicaFetcherManager } from './replicas/leader-fetching.ts'
import type { BrokerNodeOptions } from './broker-options.ts'
import { brokerTable } from './api/broker-table.ts'
import { BrokerLifecycle } from './metadata/lifecycle.ts'
import { aliveBroker, brokerView, lacksDirectories, registrationOf } from './metadata/self.ts'
import { DirectoryAssignments } from './log-dirs/directory-assignments.ts'
import { DirectoryFailures } from './log-dirs/directory-failures.ts'
import { Quarantine } from './replicas/quarantine.ts'
import { Scrubber } from './log-dirs/scrubber.ts'
import { MetadataFollowing } from './metadata/metadata-following.ts'
import { MetadataView } from './metadata/metadata-view.ts'
import { servedDirectories } from './log-dirs/served-directories.ts'
import { openListeners } from './listening.ts'
import { SettingsOfTopics } from './replicas/topic-settings.ts'
import { makeMoves } from './log-dirs/moves/making-moves.ts'
import type { ReplicaMoves } from './log-dirs/moves/replica-moves.ts'
import { LogCleaner } from './log-dirs/log-cleaner.ts'
import { longAppendDefaults, type LongAppendOptions } from './api/produce/long-appends.ts'
import { makeSlowWatch, type SlowWatch } from './log-dirs/slow-watch.ts'
import { makeSpaceWatch, type SpaceWatch } from './log-dirs/space-watch.ts'
import { Upkeep } from './log-dirs/upkeep.ts'
import { WakeQueue } from './replicas/wake-queue.ts'

/** Bytes of recent batches that all partitions together keep in memory, and one of them alone. */
const tailBytesMax = 32 * 1024 * 1024
const tailBytesPerLogMax = 8 * 1024 * 1024
const openFilesMaxDefault = 512
const isrRetryBackoffMs = 50
const fetchSessionEvictionMs = 120_000
const heartbeatTimeoutMs = 1_000
const leaveTimeoutMs = 10_000
const stopGraceMs = 1_000

/**
 * One broker. Knows the cluster's metadata as an observer of the quorum, hosts partitions as the metadata says, and serves clients.
 *
 * Start: log directories are opened and recovered; listeners open (requests wait); the broker registers; when the metadata up to its
 * registration is here, its partitions are taken up and requests are let through; a heartbeat tells the controller, which unfences it.
 */
export class BrokerNode {
  readonly config: ServerConfig
  readonly containedErrors: ContainedErrors
  private readonly ports: Ports & { readonly containedErrors: ContainedErrors }
  private readonly options: BrokerNodeOptions
  private readonly longAppends: LongAppendOptions
  private readonly wakeQueue: WakeQueue
  private readonly gate = new Gate()
  private readonly directories: readonly LogDirectory[]
  private readonly identity: DirectoryIdentity
  private readonly quorum: MetadataObserver
  /** For heartbeats alone: answers of one connection come in order, and one that waits for many records would hold them up. */
  private readonly heartbeats: ControllerChannel
  private readonly channel: ControllerChannel
  private readonly lifecycle: BrokerLifecycle
  private readonly settings: SettingsOfTopics
  private readonly quarantine: Quarantine
  private readonly moves: ReplicaMoves
  private readonly hosted: HostedPartitions
  private readonly fetching: ReplicaFetcherManager
  private readonly proposals: IsrProposals
  private readonly assignments: DirectoryAssignments
  private readonly directoryFailures: DirectoryFailures
  private readonly sessions: FetchSessions
  private readonly story: IsrStory
  private readonly upkeep: Upkeep
  private readonly space: SpaceWatch
  private readonly slowness: SlowWatch
  private readonly cleaner: LogCleaner
  private readonly scrubber: Scrubber
  private readonly groups: GroupCoordinator
  private readonly view: MetadataView
  private readonly following: MetadataFollowing
  private incarnationId: Uuid = NO_UUID
  private servers: readonly Server[] = []
  private stopping: Promise<void> | null = null

  /** Opens and locks the log directories. @throws DirectoryProblem */
  constructor(ports: Ports, config: ServerConfig, options: BrokerNodeOptions) {
    this.containedErrors = new ContainedErrors(ports.log)
    this.ports = { ...ports, containedErrors: this.containedErrors }
    this.config = config
    this.options = options
    this.longAppends = options.longAppends ?? longAppendDefaults
    this.view = new MetadataView(config)
    this.wakeQueue = new WakeQueue(ports.clock)
    const files = new OpenFiles(ports.disk, options.openFilesMax ?? openFilesMaxDefault)
    const shared = { files, tail: new TailBudget({ tailBytesMax, tailBytesPerLogMax }, ports.disk) }
    const opened = openDirectories(ports, config, shared, {
      offline: (path, error) => this.directoryFailures.onOffline(path, error),
      rot: (topic, partition, error) => this.hosted.onRot(topic, partition, error),
    })
    this.directories = opened.directories
    this.identity = opened.identity
    const { clusterId } = this.identity
    this.quorum = options.observe?.({ clusterId, image: () => this.view.image }) ?? raftObserver(ports, config, clusterId)
    const toController = (): ControllerChannel => new ControllerChannel(ports, `broker-${config.nodeId}`, () => this.quorum.leader)
    this.heartbeats = toController()
    this.channel = toController()
    this.settings = new SettingsOfTopics(() => this.view.image, config)
    this.story = new IsrStory(ports)
    this.lifecycle = this.makeLifecycle()
    this.proposals = new IsrProposals(ports, this.channel, config.nodeId, () => this.lifecycle.brokerEpoch)
    this.assignments = new DirectoryAssignments(ports, this.channel, config.nodeId, () => this.lifecycle.brokerEpoch)
    this.quarantine = new Quarantine(config.nodeId, this.assignments, ports.log)
    this.moves = this.makeMoves()
    this.hosted = this.makeHosted()
    this.directoryFailures = this.makeDirectoryFailures()
    this.fetching = this.makeFetching()
    this.sessions = new FetchSessions({
      slotsMax: config.maxIncrementalFetchSessionCacheSlots,
      evictionMs: fetchSessionEvictionMs,
      entropy: ports.entropy,
      topics: { topicId: (name) => this.view.image.topics.byName(name)?.id, topicName: (id) => this.view.image.topics.byId(id)?.name },
    })
    this.groups = this.makeGroups()
    const { view, hosted, fetching, groups, lifecycle, gate } = this
    this.following = new MetadataFollowing(ports.clock, { view, hosted, fetching, groups, lifecycle, gate }, options)
    this.space = makeSpaceWatch(ports, config, this.partsOfWatches())
    this.slowness = makeSlowWatch(ports, config, this.partsOfWatches())
    this.scrubber = new Scrubber(this.ports, this.hosted, {
      bytesPerSecond: config.logScrubBytesPerSecond,
      intervalMs: config.logScrubIntervalMs,
    })
    this.cleaner = new LogCleaner(this.ports, this.hosted, () => this.view.config)
    this.upkeep = new Upkeep(this.ports, this.hosted, this.directories, {
      checkpointIntervalMs: config.replicaHighWatermarkCheckpointIntervalMs,
      retentionIntervalMs: config.logRetentionCheckIntervalMs,
      producerExpiryIntervalMs: config.producerIdExpirationCheckIntervalMs,
      producerExpirationMs: () => this.view.config.producerIdExpirationMs,
    })
  }

  private partsOfWatches() {
    const { channel, lifecycle, view, hosted, settings, directories } = this
    return { channel, lifecycle, view, hosted, settings, directories }
  }

  private makeGroups(): GroupCoordinator {
    const { ports, view, settings, wakeQueue, lifecycle, quorum } = this
    return new GroupCoordinator({
      ...ports,
      get image() {
        return view.image
      },
      get config() {
        return view.config
      },
      settings,
      wakeQueue,
      leaseUntil: () => Math.min(lifecycle.leaseUntil, quorum.sessionUntil),
      onDiskError: (partition, error) => this.onDiskError(partition, error),
    })
  }

  private makeLifecycle(): BrokerLifecycle {
    const { config, ports, identity } = this
    return new BrokerLifecycle(ports, this.heartbeats, {
      brokerId: config.nodeId,
      heartbeatIntervalMs: config.brokerHeartbeatIntervalMs,
      sessionTimeoutMs: config.brokerSessionTimeoutMs,
      requestTimeoutMs: heartbeatTimeoutMs,
      registrationTimeoutMs: config.initialBrokerRegistrationTimeoutMs,
      registration: (previousBrokerEpoch) => ({
        brokerId: config.nodeId,
        clusterId: identity.clusterId,
        incarnationId: this.incarnationId,
        ...registrationOf(config),
        logDirs: [...this.directoryIds()].sort(),
        previousBrokerEpoch,
      }),
      metadataOffset: () => this.following.actedOnOffset,
      offlineLogDirs: () => this.directories.filter((it) => it.failure !== null).map((it) => it.identity?.directoryId ?? NO_UUID),
      isUnderstated: () => lacksDirectories(this.view.image, config.nodeId),
      onHeartbeat: () => this.options.deputy?.onHeartbeat(this.lifecycle.brokerEpoch, this.quorum.leader.endpoint),
      onRegistered: () => {
        for (const directory of this.directories) void directory.noteRunning(this.lifecycle.brokerEpoch)
        this.quorum.onRegistered(aliveBroker(config, ports.clock.wall()))
        this.following.hostIfCaughtUp()
      },
    })
  }

  private *directoryIds(): Iterable<Uuid> {
    for (const directory of this.directories)
      if (directory.failure === null && directory.identity !== null) yield directory.identity.directoryId
  }

  private makeHosted(): HostedPartitions {
    const { config, lifecycle } = this
    const imageNow = (): ClusterImage => this.view.image
    const around: PartitionSurroundings = {
      clock: this.ports.clock,
      wakeQueue: this.wakeQueue,
      proposeIsr: (partition, effect) => this.proposals.propose(partition, effect),
      follow: (partition, leader, epoch) => {
        this.ports.log.write('debug', 'became-follower', `${partition.name}: follows broker ${leader} in epoch ${epoch}`)
        this.fetching.follow(partition, leader, epoch)
      },
      unfollow: (partition) => this.fetching.unfollow(partition),
      isrChanged: (partition, isr) => {
        if (partition.isLeader) this.story.note(partition, isr)
      },
      becameLeader: (partition) => {
        this.ports.log.write('debug', 'became-leader', `${partition.name}: led here in epoch ${partition.replica.leaderEpoch}`)
        this.story.onBecameLeader(partition)
      },
      touched: (partition, kind) => {
        this.sessions.touch(partition.topicId, partition.partition, kind)
        if (kind !== 'appended') this.groups.onTouched(partition)
      },
    }
    return new HostedPartitions({
      brokerId: config.nodeId,
      replica: {
        brokerId: config.nodeId,
        brokers: brokerView(config.nodeId, imageNow, () => lifecycle.brokerEpoch),
        replicaLagTimeMaxMs: config.replicaLagTimeMaxMs,
        isrRetryBackoffMs,
      },
      get image() {
        return imageNow()
      },
      settings: this.settings,
      directories: this.directories,
      someUnknown: this.directories.length < config.logDirs.length,
      around,
      assignments: this.assignments,
      quarantine: this.quarantine,
      moves: this.moves,
      log: this.ports.log,
      onNoRoom: (directory) => this.space.refused(directory),
      onBurst: this.options.onBurst,
    })
  }

  private makeMoves(): ReplicaMoves {
    const { directories, settings, assignments, quarantine } = this
    return makeMoves(this.ports, this.config, {
      directories,
      settings,
      assignments,
      quarantine,
      hosted: () => this.hosted,
      image: () => this.view.image,
      refused: (directory) => this.space.refused(directory),
    })
  }

  private makeDirectoryFailures(): DirectoryFailures {
    const { ports, config, directories, hosted, assignments, lifecycle } = this
    return new DirectoryFailures({
      ...ports,
      directories,
      hosted,
      unfollow: (partition) => this.fetching.unfollow(partition),
      holdsMetadata: (path) => path === config.metadataLogDir && config.processRoles.includes('controller'),
      assignments,
      lifecycle,
      registered: () => this.view.image.brokers.byId(config.nodeId)?.logDirs ?? [],
      timeoutMs: config.logDirFailureTimeoutMs,
      onFatal: this.options.onFatal,
    })
  }

  private makeFetching(): ReplicaFetcherManager {
    const { config } = this
    return new ReplicaFetcherManager(
      {
        ports: this.ports,
        hosted: this.hosted,
        longAppends: this.longAppends,
        brokerEpoch: () => this.lifecycle.brokerEpoch,
        endpointOf: (leader) => this.view.image.brokers.byId(leader)?.endpoints.find((it) => it.name === config.interBrokerListenerName),
        onDiskError: (partition, error) => this.onDiskError(partition, error),
      },
      fetchingOptionsOf(config),
    )
  }

  /** Resolves when the broker is in service. Rejects with NetworkError (a listener), RegistrationRefusedError, DiskError. */
  async start(): Promise<void> {
    const { clock, log } = this.ports
    const started = clock.mono()
    this.servers = await openListeners(this.ports, () => this.view.config, this.handlers(), this.options.answerBytesMax)
    const previousBrokerEpoch = await openAllLogs(this.ports, this.directories, (topic) => this.settings.of(topic).log)
    this.incarnationId = incarnationFrom(this.ports, previousBrokerEpoch)
    this.space.start()
    this.slowness.start()
    await this.quorum.start({
      onCommitted: (batch) => this.following.onCommitted(batch),
      onSnapshot: (snapshot) => this.following.onSnapshot(snapshot),
      onLeader: () => {},
      onResigned: () => {},
      onLeaderChange: () => {
        this.heartbeats.onLeaderChange()
        this.channel.onLeaderChange()
      },
    })
    await this.lifecycle.start(previousBrokerEpoch)
    this.upkeep.start()
    this.cleaner.start()
    this.scrubber.start()
    this.groups.start()
    const ms = Math.round(clock.mono() - started)
    log.write('info', 'broker-ready', `broker ${this.config.nodeId} is in service after ${ms} ms`, {
      nodeId: this.config.nodeId,
      ms,
    })
  }

  private handlers(): HandlerTable {
    const { ports, identity, view, settings, hosted, sessions, channel, lifecycle, groups, gate, wakeQueue, moves, longAppends } = this
    const parts = { ports, identity, view, settings, hosted, sessions, channel, lifecycle, groups, gate, wakeQueue, moves, longAppends }
    const directories = servedDirectories(ports.disk, this.directories, hosted, moves)
    return brokerTable({ ...parts, directories, onDiskError: (partition, error) => this.onDiskError(partition, error) })
  }

  private onDiskError(partition: HostedPartition, error: DiskError): void {
    if (isOutOfSpace(error)) return this.space.refused(partition.directory)
    // The disk port logs this at a bounded rate, with the remedy.
    if (isOutOfFiles(error)) return
    this.ports.log.write('error', 'append-failed', `${partition.name}: ${error.message}`)
  }

  /** A controlled shutdown: leadership is handed over, then everything is closed in order. Idempotent. */
  stop(): Promise<void> {
    this.stopping ??= this.stopInOrder()
    return this.stopping
  }

  private async stopInOrder(): Promise<void> {
    if (this.config.controlledShutdownEnable) await this.lifecycle.leave(leaveTimeoutMs)
    this.lifecycle.stop()
    this.upkeep.stop()
    this.space.stop()
    this.slowness.stop()
    await this.cleaner.stop()
    this.scrubber.stop()
    this.fetching.stop()
    this.assignments.stop()
    this.directoryFailures.stop()
    this.groups.stop()
    const highWatermarks = new Map<PartitionLog, Offset>()
    for (const partition of this.hosted.all()) highWatermarks.set(partition.log, partition.replica.highWatermark)
    this.hosted.stop()
    await Promise.all(this.servers.map((server) => server.close({ graceMs: stopGraceMs })))
    await this.quorum.stop()
    this.following.stop()
    this.heartbeats.close()
    this.channel.close()
    this.wakeQueue.stop()
    for (const directory of this.directories) await this.closeDirectory(directory, highWatermarks)
  }

  private async closeDirectory(directory: LogDirectory, highWatermarks: ReadonlyMap<PartitionLog, Offset>): Promise<void> {
    if (directory.failure !== null || !directory.isOpened) return directory.abandon()
    try {
      await directory.closeCleanly((log) => highWatermarks.get(log) ?? null, this.lifecycle.brokerEpoch)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      // The others are closed all the same; this one is recovered at the next start
      this.ports.log.write('error', 'log-directory-not-closed', `${directory.path}: ${error.message}`)
    }
  }

  /** The replicas here, for whoever looks on from outside. */
  get partitions(): Iterable<HostedPartition> {
    return this.hosted.all()
  }

  /** The metadata applied here, up to and with `offset`. */
  get metadata(): { readonly image: ClusterImage; readonly offset: Offset } {
    return { image: this.view.image, offset: this.view.appliedOffset }
  }

  /** How many requests and partitions here wait for a deadline: what is left behind shows as growth. */
  get sleepers(): number {
    return this.wakeQueue.size
  }
}
