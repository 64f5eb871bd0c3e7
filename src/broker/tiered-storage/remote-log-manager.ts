import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import type { MetricWriter } from '../../base/metrics/writer.ts'
import type { ObjectStore } from '../../base/object-store.ts'
import type { Millis } from '../../base/units.ts'
import { remoteFolderKey } from '../../config/effective-topic-config.ts'
import { Slots } from '../../base/concurrency/slots.ts'
import { partitionFolder } from '../../log/remote/object-names.ts'
import { RemoteReader } from '../../log/remote/remote-reader.ts'
import { topicFolder } from '../../log/remote/topic-object.ts'
import { recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import { remoteFolderOf } from '../../metadata/tiered-topics.ts'
import type { TieredTopicHealth } from '../../protocol/health-fields.ts'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { MetadataManager } from '../lifecycle/metadata-manager.ts'
import { RepeatingTask } from '../scheduling/repeating-task.ts'
import type { HostedPartition, OnDiskError } from '../replicas/hosted-partition.ts'
import type { Rebuild } from '../replicas/fetchers/leader-lookups.ts'
import type { LeaderLog } from '../replicas/fetchers/leader-offsets.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'
import { collectTiering } from './collect-tiering.ts'
import { ClockSteps } from './clock-steps.ts'
import { defaultTiming, type TieringContext, TieringCounters, type TieringTiming } from './context.ts'
import { BucketOwner } from './ownership/bucket-owner.ts'
import { ownedStore } from './ownership/owned-store.ts'
import { resolveHistory, type ResolveRequest, type ResolveResponse } from './ownership/resolve-history.ts'
import { lookUpPrefix } from './prefix-lookup.ts'
import { TieredPartition } from './tiered-partition.ts'
import { TopicTasks } from './topics/topic-tasks.ts'
import { UploadThrottle } from './upload-throttle.ts'
import { tiersOf } from '../replicas/features/replica-features.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'identity' | 'view' | 'settings' | 'retention' | 'directories'>

const reconcileIntervalMs: Millis = 1_000
const maintenanceRequestsMax = 8
/** Each holds about 9 MiB of buffers. */
const comparisonsMax = 4
const warningIntervalMs: Millis = 60_000
const warningsPerInterval = 10

export interface TieringDeps {
  readonly replicas: Pick<ReplicaManager, 'hosted' | 'deletedLogs' | 'findPrefix'>
  readonly metadata: Pick<MetadataManager, 'channel' | 'leaseUntil'>
  readonly onDiskError: OnDiskError
  readonly timing?: Partial<TieringTiming> | undefined
}

/** Runs tiered storage on one broker (Kafka's RemoteLogManager). It keeps a `TieredPartition` for each replica of a tiered topic. */
export class RemoteLogManager {
  readonly store: ObjectStore
  readonly reader: RemoteReader
  private readonly wholeStore: ObjectStore
  private readonly broker: Context
  private readonly deps: TieringDeps
  private readonly context: TieringContext
  private readonly partitions = new Map<HostedPartition, TieredPartition>()
  private readonly lastFolders = new WeakMap<HostedPartition, string>()
  private readonly warnings = new LogRateLimiter(warningIntervalMs, warningsPerInterval)
  private readonly task: RepeatingTask
  private topicTasks: TopicTasks | null = null

  constructor(broker: Context, wholeStore: ObjectStore, deps: TieringDeps) {
    const owner = new BucketOwner(broker, wholeStore, deps.metadata.channel)
    const store = ownedStore(wholeStore, owner)
    owner.onChange = () => this.relist()
    const { ports, view } = broker
    const settings: TieringContext['settings'] = () => view.config.tieredStorage
    this.broker = broker
    this.wholeStore = wholeStore
    this.store = store
    this.deps = deps
    this.reader = new RemoteReader({ store, clock: ports.clock, settings, bufferToSend: (bytes) => ports.disk.bufferToSend(bytes) })
    this.context = {
      retention: broker.retention,
      clockSteps: new ClockSteps(ports.clock),
      ports,
      owner,
      store,
      settings,
      replicas: deps.replicas.hosted,
      timing: { ...defaultTiming, ...deps.timing },
      counters: new TieringCounters(),
      uploads: new UploadThrottle(ports.clock, settings),
      maintenance: new Slots(maintenanceRequestsMax),
      comparisons: new Slots(comparisonsMax),
      scrubs: new Slots(1),
      nextScrubAt: -Infinity,
      hasLease: () => deps.metadata.leaseUntil > ports.clock.mono(),
      warn: (partition, problem) => this.warn(partition, problem),
      onDiskError: deps.onDiskError,
    }
    deps.replicas.findPrefix = (hosted, leader) => this.findPrefix(hosted, leader)
    this.task = new RepeatingTask(ports, 'Tiered storage', () => Promise.resolve(this.reconcile()))
  }

  /** Needs the topic configurations. It does not wait for the store, so the length of the history does not affect start-up. */
  start(): void {
    if (this.task.isStopped) return
    this.context.owner.start()
    this.topicTasks = new TopicTasks(this.broker, this.store, this.context.owner, this.deps.metadata.channel)
    this.deps.replicas.deletedLogs.onPurged = (topicId) => this.topicTasks?.purge(topicId)
    this.task.wake()
  }

  stop(): void {
    this.task.stop()
    this.context.owner.stop()
    this.topicTasks?.stop()
    for (const partition of this.partitions.values()) this.remove(partition)
    this.store.close()
  }

  /** Undefined unless the replica is online and its topic is tiered. */
  partitionOf(hosted: HostedPartition): TieredPartition | undefined {
    const known = this.partitions.get(hosted)
    if (known?.isActive === true) return known
    if (known !== undefined) this.remove(known)
    return this.task.isStopped || !hosted.log.config.remoteStorageEnable ? undefined : this.add(hosted)
  }

  /** Runs the jobs of every partition ahead of their schedule. */
  wake(): void {
    for (const partition of this.partitions.values()) partition.wake()
  }

  /** The problems of whole topics, which may have no replica on this broker. */
  topicProblems(): TieredTopicHealth[] {
    return this.topicTasks?.problems() ?? []
  }

  collectMetrics(writer: MetricWriter): void {
    collectTiering(writer, [...this.partitions.values()], this.context.counters, this.reader)
  }

  resolveHistory(request: ResolveRequest): Promise<ResolveResponse> {
    return resolveHistory({ broker: this.broker, store: this.wholeStore, owner: this.context.owner }, request)
  }

  private relist(): void {
    for (const partition of this.partitions.values()) partition.relist()
    this.topicTasks?.reload()
  }

  private async findPrefix(hosted: HostedPartition, leader: LeaderLog): Promise<Rebuild | string> {
    const partition = this.partitionOf(hosted)
    if (partition === undefined) return 'the topic is not tiered'
    const { context, store } = this
    const isEmpty = hosted.log.logStartOffset === hosted.log.logEndOffset
    const storedUntil = await partition.rebuildCheck.run(leader)
    if (typeof storedUntil === 'string') return storedUntil
    const found = await lookUpPrefix({
      store,
      leader,
      startsAtLastTieredOffset: isEmpty && context.settings().followerFetchLastTieredOffset,
      listSegments: async () => {
        await context.maintenance.run(() => partition.listing.refresh())
        return partition.listing.contents.segments
      },
    })
    if (typeof found === 'string') return found
    return partition.isActive ? { prefix: found, storedUntil } : 'tiering was switched off'
  }

  private reconcile(): Millis {
    this.context.owner.observe()
    for (const partition of this.partitions.values()) if (!partition.isActive) this.remove(partition)
    for (const hosted of this.deps.replicas.hosted.all()) {
      const partition = this.partitionOf(hosted)
      partition?.wakeIfChanged()
      // The stored group offsets also depend on telling clean elections from unclean ones.
      if (partition !== undefined || hosted.topic === OFFSETS_TOPIC) this.deps.replicas.hosted.maybeReportRecovered(hosted)
    }
    return Math.min(reconcileIntervalMs, this.context.settings().taskIntervalMs)
  }

  private add(hosted: HostedPartition): TieredPartition | undefined {
    const { view, identity } = this.broker
    const folderConfig = (): string | undefined => view.image.configs.ofTopic(hosted.topic).get(remoteFolderKey)
    const initialConfig = folderConfig()
    const isCurrent = (): boolean =>
      this.deps.replicas.hosted.peekByName(hosted.topic, hosted.partition) === hosted &&
      hosted.log.config.remoteStorageEnable &&
      folderConfig() === initialConfig
    const folder = remoteFolderOf(view.image, hosted.topic)
    if (folder === null || hosted.log.failure !== null || !isCurrent()) return undefined
    const path = partitionFolder(topicFolder(identity.clusterId, folder), hosted.partition)
    // A metadata snapshot can hide that tiering was turned off and on again. A recovery changes the folder without deleting one.
    if ((this.lastFolders.get(hosted) ?? path) !== path && recoveryOffsetOf(view.image) === null) tiersOf(hosted).dropRemoteRecords()
    this.lastFolders.set(hosted, path)
    const partition = new TieredPartition(this.context, hosted, path, isCurrent)
    this.partitions.set(hosted, partition)
    tiersOf(hosted).remote = this.reader.open(partition)
    partition.wakeIfChanged()
    return partition
  }

  private remove(partition: TieredPartition): void {
    partition.stop()
    tiersOf(partition.hosted).remote = null
    this.partitions.delete(partition.hosted)
  }

  private warn({ name }: HostedPartition, problem: string): void {
    const { clock, log } = this.broker.ports
    if (this.warnings.admit(clock.mono(), name)) log.write('warn', 'remote-storage-problem', `Tiered storage of ${name}: ${problem}`)
  }
}
