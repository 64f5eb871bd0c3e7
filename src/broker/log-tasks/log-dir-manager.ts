import { DiskError, isOutOfFiles, isOutOfSpace } from '../../base/ports.ts'
import type { Offset, Uuid } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { MetadataManager } from '../lifecycle/metadata-manager.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'
import { IsrWithdrawals } from '../log-dirs/isr-withdrawals.ts'
import { createIncarnationId } from '../log-dirs/directories.ts'
import { DirectoryFailureHandler } from './directory-failures.ts'
import { LogStartSync } from './log-start-sync.ts'
import { LogCleaner } from './log-cleaner.ts'
import { openAllLogs } from '../log-dirs/log-loading.ts'
import { Scrubber } from './scrubber.ts'
import { DiskSpaceMonitor } from './disk-space-monitor.ts'
import { BackgroundTasks } from './background-tasks.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'options' | 'directories' | 'files' | 'view' | 'settings' | 'retention'>

/** Loads and closes the log directories, handles full and failed disks, and runs the background tasks on the logs. */
export class LogDirManager {
  /** The progress of `load`: the logs that are left, by directory path. */
  readonly logsToLoad = new Map<string, number>()
  /** Each monitor has its own instance, so that one's request in flight does not suppress another's. */
  readonly createWithdrawals: () => IsrWithdrawals
  readonly cleaner: LogCleaner
  private readonly context: Context
  private readonly failures: DirectoryFailureHandler
  private readonly spaceMonitor: DiskSpaceMonitor
  private readonly scrubber: Scrubber
  private readonly tasks: BackgroundTasks

  constructor(context: Context, metadata: MetadataManager, { hosted, fetchers, assignments, deletedLogs, setAside }: ReplicaManager) {
    const { ports, config, options, view, directories, retention } = context
    const { channel, lifecycle } = metadata
    const brokerId = config.nodeId
    const image = () => view.image
    const partitions = () => hosted.all()
    this.createWithdrawals = () =>
      new IsrWithdrawals({ log: ports.log, channel, assignments, brokerId, brokerEpoch: () => lifecycle.brokerEpoch, image })
    this.context = context
    this.failures = new DirectoryFailureHandler({
      ...ports,
      directories,
      hosted,
      unfollow: (partition) => fetchers.unfollow(partition),
      holdsMetadata: (path) => path === config.metadataLogDir && config.processRoles.includes('controller'),
      assignments,
      lifecycle,
      registered: () => view.image.brokers.byId(brokerId)?.logDirs ?? [],
      timeoutMs: config.logDirFailureTimeoutMs,
      onFatal: options.onFatal,
    })
    this.spaceMonitor = new DiskSpaceMonitor(ports, {
      directories,
      withdrawals: this.createWithdrawals(),
      logStartSync: new LogStartSync(ports, { brokerId, endpointOf: (leader) => view.interBrokerEndpoint(leader) }),
      lowBytes: config.logDirLowSpaceBytes,
      intervalMs: config.logDirSpaceCheckIntervalMs,
      image,
      partitions,
      onSpaceAvailable: () => hosted.openMissing(),
    })
    this.scrubber = new Scrubber(ports, hosted, { bytesPerSecond: config.logScrubBytesPerSecond, intervalMs: config.logScrubIntervalMs })
    this.cleaner = new LogCleaner(ports, hosted, () => view.config, retention)
    this.tasks = new BackgroundTasks(ports, hosted, directories, {
      checkpointIntervalMs: config.replicaHighWatermarkCheckpointIntervalMs,
      retentionIntervalMs: config.logRetentionCheckIntervalMs,
      producerExpiryIntervalMs: config.producerIdExpirationCheckIntervalMs,
      retention,
      files: context.files,
      expireDeleted: async (directory) => {
        setAside.expire(directory)
        if (!directory.hasPendingDeletions) await deletedLogs.expire(directory)
      },
    })
  }

  /** Opens and recovers all logs and starts the disk monitors. Resolves with the inputs of the registration. Rejects with DiskError. */
  async load(): Promise<{ readonly previousBrokerEpoch: Offset; readonly incarnationId: Uuid }> {
    const { ports, directories, settings } = this.context
    const onProgress = (path: string, remaining: number): void => void this.logsToLoad.set(path, remaining)
    const previousBrokerEpoch = await openAllLogs(ports, directories, (topic) => settings.of(topic).log, onProgress)
    const incarnationId = createIncarnationId(ports, previousBrokerEpoch)
    this.spaceMonitor.start()
    return { previousBrokerEpoch, incarnationId }
  }

  /** Starts the background tasks. They need the topic configurations, so the metadata must have caught up. */
  start(): void {
    this.tasks.start()
    this.cleaner.start()
    this.scrubber.start()
  }

  /** Runs retention, producer id expiry and compaction once, ahead of their schedule. */
  async runTimedTasks(): Promise<void> {
    this.tasks.skipTime()
    await this.tasks.applyRetention()
    await this.tasks.expireProducers()
    await this.cleaner.cleanNow()
  }

  /** Stops the monitors and background tasks. The logs stay open until `close`. */
  async stop(): Promise<void> {
    this.tasks.stop()
    this.spaceMonitor.stop()
    await this.cleaner.stop()
    this.scrubber.stop()
    this.failures.stop()
  }

  /** Flushes and closes every directory, and writes its clean-shutdown marker. */
  async close(highWatermarks: ReadonlyMap<PartitionLog, Offset>, brokerEpoch: number): Promise<void> {
    for (const directory of this.context.directories) {
      if (directory.failure !== null || !directory.isOpened) {
        directory.abandon()
        continue
      }
      try {
        await directory.closeCleanly((log) => highWatermarks.get(log) ?? null, brokerEpoch)
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        const message = `Failed to close log directory ${directory.path}: ${error.message}. The next start will recover its logs.`
        this.context.ports.log.write('error', 'log-directory-not-closed', message)
      }
    }
  }

  onOffline(path: string, error: DiskError): void {
    this.failures.onOffline(path, error)
  }

  onOutOfSpace(directory: LogDirectory): void {
    this.spaceMonitor.onOutOfSpace(directory)
  }

  /** An append to the partition failed. */
  onDiskError(partition: HostedPartition, error: DiskError): void {
    if (isOutOfSpace(error)) return this.onOutOfSpace(partition.directory)
    // The disk port logs this at a bounded rate, with the remedy.
    if (isOutOfFiles(error)) return
    this.context.ports.log.write('error', 'append-failed', `Error while appending records to ${partition.name}: ${error.message}`)
  }
}
