import { type Clock, DiskError, type Entropy, type Log, type Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { type CleaningPlan, isDueForCleaning } from '../../log/compaction/cleaning-plan.ts'
import { type CleanerOptions, CleanerThrottle } from '../../log/compaction/cleaning-run.ts'
import type { Cleaned, CleaningOutcome } from '../../log/compaction/cleaner.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import { type TaskFailureDeps, TaskFailures } from '../log-dirs/task-failures.ts'

/** Lower bound of `log.cleaner.backoff.ms`, because each search for dirty logs visits every partition. */
const backoffMinMs: Millis = 50
/** A long `log.cleaner.backoff.ms` is read again this often, so that lowering it takes effect. */
const backoffRecheckMs: Millis = 15_000
/** Kafka caps the offset map of one cleaner thread at 2 GiB too. */
const dedupeBytesMax = 0x7fff_ffff
/** `log.cleaner.io.buffer.load.factor` has no validator. Near zero, a round would allocate the whole buffer for a single key. */
const loadFactorMin = 0.05
const secretWords = 4

/**
 * Schedules log compaction: cleans the dirtiest eligible logs, `log.cleaner.threads` at a time
 * (org.apache.kafka.storage.internals.log.LogCleaner, LogCleanerManager).
 *
 * After a successful cleaning it searches again immediately. It waits `log.cleaner.backoff.ms` when no log is eligible, and before retrying
 * a log whose cleaning failed. An unreadable log is uncleanable until the next restart. All settings except `log.cleaner.enable` are
 * dynamic.
 */
export class LogCleaner {
  private readonly clock: Clock
  private readonly log: Log
  private readonly hosted: HostedPartitions
  private readonly settings: () => ServerConfig
  private throttle: { readonly bytesPerSecond: number; readonly state: CleanerThrottle } | null = null
  private readonly hashSecret: Buffer
  private readonly running = new Map<PartitionLog, Promise<void>>()
  private readonly failedAt = new WeakMap<PartitionLog, Millis>()
  private readonly uncleanable = new WeakSet<PartitionLog>()
  private readonly failures: TaskFailures
  private timer: Timer | null = null
  private stopped = false

  constructor(
    ports: TaskFailureDeps & { readonly log: Log; readonly entropy: Entropy },
    hosted: HostedPartitions,
    settings: () => ServerConfig,
  ) {
    this.clock = ports.clock
    this.log = ports.log
    this.hosted = hosted
    this.settings = settings
    this.failures = new TaskFailures(ports, 'Compaction')
    this.hashSecret = Buffer.alloc(secretWords * 4)
    for (let i = 0; i < secretWords; i++) this.hashSecret.writeUInt32LE(ports.entropy.uint32(), i * 4)
  }

  start(): void {
    if (this.settings().logCleanerEnable) this.scheduleCleaning()
  }

  /** Aborts running cleanings and resolves when they have ended. */
  async stop(): Promise<void> {
    this.stopped = true
    this.timer?.cancel()
    await Promise.all(this.running.values())
  }

  /** Searches without waiting for the backoff. Resolves when no cleaning is running. */
  async cleanNow(): Promise<void> {
    if (this.settings().logCleanerEnable) this.cleanDirtyLogs()
    while (this.running.size > 0) await Promise.all(this.running.values())
  }

  private scheduleCleaning(waitedMs: Millis = 0): void {
    this.timer?.cancel()
    if (this.stopped) return
    const remainingMs = Math.max(backoffMinMs, this.settings().logCleanerBackoffMs - waitedMs)
    this.timer = this.clock.after(Math.min(remainingMs, backoffRecheckMs), () =>
      remainingMs > backoffRecheckMs ? this.scheduleCleaning(waitedMs + backoffRecheckMs) : this.cleanDirtyLogs(),
    )
  }

  private cleanDirtyLogs(): void {
    this.scheduleCleaning()
    while (!this.stopped && this.running.size < this.settings().logCleanerThreads) {
      const partition = this.dirtiest()
      if (partition === null) return
      // Capture the log now: a move to another directory may replace `partition.log` before the cleaning ends.
      const { log } = partition
      const work = this.cleanContained(partition).then((success) => {
        this.running.delete(log)
        if (success) this.cleanDirtyLogs()
        else this.failedAt.set(log, this.clock.mono())
      })
      this.running.set(log, work)
    }
  }

  private dirtiest(): HostedPartition | null {
    let best: HostedPartition | null = null
    let bestRatio = -1
    for (const partition of this.hosted.all()) {
      const plan = this.planOf(partition)
      if (plan === null || plan.dirtyRatio <= bestRatio) continue
      best = partition
      bestRatio = plan.dirtyRatio
    }
    return best
  }

  /** Returns null if the log is not eligible now. */
  private planOf(partition: HostedPartition): CleaningPlan | null {
    const { log, replica, directory } = partition
    if (!log.config.cleanupCompact) return null
    // Cleaning pauses while a replica moves to another directory (LogManager.abortAndPauseCleaning).
    if (directory.failure !== null || partition.move !== null || this.running.has(log) || this.uncleanable.has(log)) return null
    if (
      this.clock.mono() - (this.failedAt.get(log) ?? -Infinity) < this.settings().logCleanerBackoffMs ||
      this.failures.isBackingOff(partition)
    )
      return null
    try {
      const plan = log.planCleaning(replica.highWatermark, this.clock.wall())
      return plan !== null && isDueForCleaning(plan, log.config.minCleanableDirtyRatio) ? plan : null
    } catch (error) {
      if (!(error instanceof DiskError)) this.failures.onError(partition, error)
      return null
    }
  }

  private async cleanContained(partition: HostedPartition): Promise<boolean> {
    try {
      const success = await this.clean(partition)
      if (success) this.failures.onSuccess(partition)
      return success
    } catch (error) {
      this.failures.onError(partition, error)
      return false
    }
  }

  /** Returns true if the log was cleaned. */
  private async clean(partition: HostedPartition): Promise<boolean> {
    const { log, replica, directory } = partition
    const started = this.clock.mono()
    const options = { ...this.cleaningDeps(), removalLimit: () => partition.laggingFollowers.removalLimit() }
    const outcome = await log.clean(options, replica.highWatermark, this.clock.wall())
    if (outcome.kind !== 'cleaned') {
      this.logFailure(partition, log, outcome)
      return false
    }
    try {
      await directory.checkpointCleanedOffset(log)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.log.write('error', 'cleaner-checkpoint-failed', `Failed to write the cleaner checkpoint of ${partition.name}: ${error.message}`)
      return false
    }
    this.logSuccess(partition, outcome, this.clock.mono() - started)
    return true
  }

  private cleaningDeps(): CleanerOptions {
    const settings = this.settings()
    const share = Math.max(1, settings.logCleanerThreads)
    const bytesPerSecond = settings.logCleanerIoMaxBytesPerSecond
    // The delay that built up under a low limit must not outlast the limit.
    if (this.throttle?.bytesPerSecond !== bytesPerSecond) this.throttle = { bytesPerSecond, state: new CleanerThrottle(this.clock) }
    return {
      dedupeBytesMax: Math.min(dedupeBytesMax, settings.logCleanerDedupeBufferSize / share),
      loadFactor: Math.min(1, Math.max(loadFactorMin, settings.logCleanerIoBufferLoadFactor)),
      ioBufferBytes: Math.max(1, Math.floor(settings.logCleanerIoBufferSize / share / 2)),
      throttle: this.throttle.state,
      // A negative limit never throttles in Kafka either.
      bytesPerSecondMax: bytesPerSecond < 0 ? Infinity : Math.max(1, bytesPerSecond),
      hashSecret: this.hashSecret,
      isStopped: () => this.stopped || this.settings().logCleanerIoMaxBytesPerSecond !== bytesPerSecond,
    }
  }

  private logSuccess(partition: HostedPartition, done: Cleaned, ms: Millis): void {
    const { bytesBefore, bytesAfter, cleanedOffset } = done
    this.log.write(
      'info',
      'log-cleaned',
      `Log cleaner cleaned ${partition.name} up to offset ${cleanedOffset} in ${Math.round(ms)} ms: ${bytesBefore} bytes before, ${bytesAfter} after`,
      { bytesBefore, bytesAfter, cleanedOffset },
    )
    if (done.batchesInFallbackCodec === 0) return
    this.log.write(
      'warn',
      'codec-substituted',
      `${partition.name}: the log cleaner wrote ${done.batchesInFallbackCodec} batches with gzip, because this Node.js version cannot compress with their original codec`,
    )
  }

  private logFailure(partition: HostedPartition, log: PartitionLog, outcome: Exclude<CleaningOutcome, Cleaned>): void {
    if (outcome.kind === 'failed')
      this.log.write('error', 'cleaning-failed', `Failed to clean ${partition.name}; will retry: ${outcome.error.message}`)
    if (outcome.kind !== 'uncleanable') return
    this.uncleanable.add(log)
    this.log.write('error', 'log-uncleanable', `Marking ${partition.name} as uncleanable until the next restart: ${outcome.error.message}`)
  }
}
