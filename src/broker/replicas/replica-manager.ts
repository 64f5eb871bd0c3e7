import { DiskError } from '../../base/ports.ts'
import type { Offset, Uuid } from '../../base/units.ts'
import { replicaSelectorOf } from '../../config/replica-selector.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import type { LongAppendOptions } from '../context/broker-options.ts'
import { FetchSessions } from '../replication/fetch-sessions.ts'
import { AppendQueues, longAppendDefaults } from './long-appends.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { DirectoryAssignments } from '../log-dirs/directory-assignments.ts'
import { createReplicaMoves } from './moves/create-replica-moves.ts'
import type { ReplicaMoves } from './moves/replica-moves.ts'
import type { MetadataManager } from '../lifecycle/metadata-manager.ts'
import { recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import { brokerView, isKafkaBroker } from '../metadata/registration.ts'
import { DeletedLogs } from '../log-dirs/deleted-logs.ts'
import { SetAsideManager } from './set-aside-manager.ts'
import type { HostedPartition, PartitionDeps, OnDiskError } from './hosted-partition.ts'
import { HostedPartitions } from './hosted-partitions.ts'
import { AlterPartitionManager } from './alter-partition-manager.ts'
import type { PrefixFinder } from './fetchers/leader-lookups.ts'
import { FollowerThrottle } from './fetchers/follower-throttle.ts'
import { LeaderThrottle } from './leader-throttle.ts'
import { LogDisposal } from './log-disposal.ts'
import { FlushClaimKeeper } from './flush-claim.ts'
import { IsrChangeLogger } from './isr-change-logger.ts'
import { fetcherOptions, ReplicaFetcherManager } from './fetchers/replica-fetcher-manager.ts'
import { CorruptReplicas } from './corrupt-replicas.ts'
import { ReplicaFeatures } from './features/replica-features.ts'

const isrRetryBackoffMs = 50
const fetchSessionEvictionMs = 120_000

/** Events that other subsystems handle. */
export interface ReplicaEvents {
  /** A partition changed in a way other than an append, such as its role or its high watermark. */
  onPartitionChanged(partition: HostedPartition): void
  readonly onDiskError: OnDiskError
  onOutOfSpace(directory: LogDirectory): void
}

/** The replicas on this broker, with their fetchers, fetch sessions, ISR changes and moves between log directories. */
export class ReplicaManager {
  readonly hosted: HostedPartitions
  readonly fetchers: ReplicaFetcherManager
  readonly sessions: FetchSessions
  readonly leaderThrottle: LeaderThrottle
  readonly assignments: DirectoryAssignments
  readonly moves: ReplicaMoves
  readonly deletedLogs: DeletedLogs
  readonly setAside: SetAsideManager
  readonly corruptReplicas: CorruptReplicas
  readonly flushClaim: FlushClaimKeeper
  readonly proposals: AlterPartitionManager
  readonly isrChanges: IsrChangeLogger
  readonly longAppends: LongAppendOptions
  /** Orders the long appends of producers, and the short appends and markers that arrive during them. */
  readonly appendQueues = new AppendQueues()
  /** Tiered storage replaces this when it starts. */
  findPrefix: PrefixFinder = () => Promise.resolve('tiered storage is not running on this broker')
  private readonly followerThrottle: FollowerThrottle
  private readonly incarnationId: () => Uuid

  constructor(
    context: BrokerContext,
    metadata: Pick<MetadataManager, 'channel' | 'lifecycle' | 'excludedBrokers' | 'incarnationId'>,
    events: ReplicaEvents,
  ) {
    const { ports, config, options, view, settings, directories } = context
    const brokerId = config.nodeId
    const brokerEpoch = (): number => metadata.lifecycle.brokerEpoch
    const isCordoned = ({ path }: LogDirectory): boolean => view.cordonedLogDirs.includes(path)
    this.longAppends = options.longAppends ?? longAppendDefaults
    this.assignments = new DirectoryAssignments(ports, metadata.channel, brokerId, brokerEpoch)
    const corruptReplicas = new CorruptReplicas(brokerId, this.assignments, ports.log)
    this.corruptReplicas = corruptReplicas
    this.proposals = new AlterPartitionManager(ports, metadata.channel, brokerId, brokerEpoch)
    this.isrChanges = new IsrChangeLogger(ports)
    this.moves = createReplicaMoves(ports, config, {
      directories,
      settings,
      assignments: this.assignments,
      corruptReplicas,
      hosted: () => this.hosted,
      image: () => view.image,
      isCordoned,
      onOutOfSpace: (directory) => events.onOutOfSpace(directory),
    })
    this.deletedLogs = new DeletedLogs(context, metadata.channel, () => this.hosted.drainRemovals())
    this.setAside = new SetAsideManager(context, this.deletedLogs)
    this.hosted = new HostedPartitions({
      brokerId,
      replica: {
        brokerId,
        brokers: brokerView(
          brokerId,
          () => view.image,
          brokerEpoch,
          () => metadata.excludedBrokers,
        ),
        replicaLagTimeMaxMs: config.replicaLagTimeMaxMs,
        isrRetryBackoffMs,
      },
      view,
      settings,
      directories,
      isCordoned,
      hasUnknownDirectories: directories.length < config.logDirs.length,
      deps: this.createPartitionDeps(context, events),
      assignments: this.assignments,
      corruptReplicas,
      probeLeader: (partition, { leader, leaderEpoch }) => this.fetchers.probeLeader(partition, leader, leaderEpoch),
      moves: this.moves,
      deletedLogs: this.deletedLogs,
      disposal: new LogDisposal(context, this.deletedLogs),
      log: ports.log,
      onOutOfSpace: (directory) => events.onOutOfSpace(directory),
      assignmentsPerSlice: options.metadataPerSlice,
    })
    this.flushClaim = new FlushClaimKeeper(context, (topic) => this.hosted.reconfigure(topic))
    this.incarnationId = () => metadata.incarnationId
    this.leaderThrottle = new LeaderThrottle({
      clock: ports.clock,
      settings,
      isAlive: (broker) => view.image.brokers.byId(broker)?.fenced === false,
      wakeFollowers: ({ topicId, partition }) => this.sessions.touch(topicId, partition, 'appended'),
    })
    this.followerThrottle = new FollowerThrottle(ports.clock, settings)
    this.fetchers = new ReplicaFetcherManager(
      {
        ports,
        hosted: this.hosted,
        throttle: this.followerThrottle,
        contacts: context.recentChanges.contacts,
        links: context.links,
        longAppends: this.longAppends,
        brokerEpoch,
        endpointOf: (leader) => view.interBrokerEndpoint(leader),
        findPrefix: (partition, leader) => this.findPrefix(partition, leader),
        isKafka: (broker) => isKafkaBroker(view.image, broker),
        mayHaveReusedEpochs: () => recoveryOffsetOf(view.image) !== null,
        onDiskError: events.onDiskError,
      },
      fetcherOptions(config, options.metadataPerSlice),
    )
    this.sessions = new FetchSessions({
      slotsMax: config.maxIncrementalFetchSessionCacheSlots,
      partitionsMax: () => context.clientState.limitOf('fetchSessions'),
      evictionMs: fetchSessionEvictionMs,
      entropy: ports.entropy,
      topics: { topicId: (name) => view.image.topics.byName(name)?.id, topicName: (id) => view.image.topics.byId(id)?.name },
    })
  }

  /** Resolves when every replica that the metadata assigns to this broker is open. Called once the metadata has caught up. */
  async start(): Promise<void> {
    const incarnationId = this.incarnationId()
    await this.hosted.start()
    await this.flushClaim.start(incarnationId)
  }

  /** Closes the replicas until the next `start`. Their logs stay open, and their high watermarks go to the checkpoints. */
  suspend(): void {
    const highWatermarks = new Map(Array.from(this.hosted.all(), (it) => [it.log, it.replica.highWatermark]))
    const directories = new Set(Array.from(this.hosted.all(), (it) => it.directory))
    this.hosted.suspend()
    for (const directory of directories) {
      directory
        .writeCheckpoints((log) => highWatermarks.get(log) ?? null)
        .catch((error: unknown) => {
          // The directory handles its own failure.
          if (!(error instanceof DiskError)) throw error
        })
    }
  }

  /** Returns the final high watermarks, for the checkpoint that is written when the log directories close. */
  stop(): ReadonlyMap<PartitionLog, Offset> {
    this.fetchers.stop()
    this.leaderThrottle.stop()
    this.followerThrottle.stop()
    this.assignments.stop()
    const highWatermarks = new Map<PartitionLog, Offset>()
    for (const partition of this.hosted.all()) highWatermarks.set(partition.log, partition.replica.highWatermark)
    this.hosted.stop()
    return highWatermarks
  }

  private createPartitionDeps({ ports, config, view, wakeQueue, traffic }: BrokerContext, events: ReplicaEvents): PartitionDeps {
    const { proposals, isrChanges } = this
    // Followers that serve consumers need each new high watermark at once, so it wakes their fetches like a change of state.
    const highWatermarkTouch = replicaSelectorOf(config.staticConfig) === null ? 'highWatermark' : 'state'
    const deps: PartitionDeps = {
      clock: ports.clock,
      log: ports.log,
      wakeQueue,
      traffic,
      onDiskError: events.onDiskError,
      createExtension: (partition) => new ReplicaFeatures(partition, deps, view),
      proposeIsr: (partition, effect) => proposals.propose(partition, effect),
      follow: (partition, leader, epoch) => {
        ports.log.write('debug', 'became-follower', `${partition.name}: became follower of broker ${leader} at leader epoch ${epoch}`)
        this.fetchers.follow(partition, leader, epoch)
        events.onPartitionChanged(partition)
      },
      unfollow: (partition) => this.fetchers.unfollow(partition),
      isrChanged: (partition, isr) => {
        if (partition.isLeader) isrChanges.onIsrChanged(partition, isr)
      },
      becameLeader: (partition) => {
        ports.log.write('debug', 'became-leader', `${partition.name}: became leader at leader epoch ${partition.replica.leaderEpoch}`)
        isrChanges.onBecameLeader(partition)
      },
      wakeFetches: (partition) => this.sessions.touch(partition.topicId, partition.partition, 'state'),
      touched: (partition, kind) => {
        this.sessions.touch(partition.topicId, partition.partition, kind === 'highWatermark' ? highWatermarkTouch : kind)
        if (kind !== 'appended') events.onPartitionChanged(partition)
      },
    }
    return deps
  }
}
