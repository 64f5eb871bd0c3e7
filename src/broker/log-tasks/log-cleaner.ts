import { budgetOf } from '../../base/concurrency/background-budget.ts'
import { BytePacer } from '../../base/concurrency/byte-pacer.ts'
import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import { type Clock, DiskError, type Entropy, type Log, type Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { CleaningSchedule, type CleaningStep } from '../../log/compaction/cleaning-schedule.ts'
import type { CleanerOptions } from '../../log/compaction/cleaning-run.ts'
import type { Cleaned, CleaningOutcome } from '../../log/compaction/cleaner.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import { type TaskFailureDeps, TaskFailures } from '../log-dirs/task-failures.ts'
import { amountOf } from '../retention/agreed-limits.ts'
import type { RetentionAgreement } from '../retention/retention-agreement.ts'

/** Lower bound of `log.cleaner.backoff.ms`, because each search for dirty logs visits every partition. */
const backoffMinMs: Millis = 50
/** A long `log.cleaner.backoff.ms` is read again this often, so that lowering it takes effect. */
const backoffRecheckMs: Millis = 15_000
/** Kafka caps the offset map of one cleaner thread at 2 GiB too. */
const dedupeBytesMax = 0x7fff_ffff
/** `log.cleaner.io.buffer.load.factor` has no validator. Near zero, a round would allocate the whole buffer for a single key. */
const loadFactorMin = 0.05
const secretWords = 4
/** A log is named in a warning once its cleaning has been overdue for this long. KafkaCompactionOverdue fires later. */
const overdueWarningMs: Millis = 30 * 60_000
const overdueLinesPerMinuteMax = 20

const overdueCauses = {
  disabled: 'The cleaner is off. Check log.cleaner.enable and log.cleaner.threads.',
  uncleanable: 'The log is unreadable. See log-uncleanable.',
  failing: 'The last attempt failed. See cleaning-failed, and check the free disk space.',
  'open-transaction': 'An open transaction blocks it. Run "odradek health".',
  blocked:
    'The in-sync replicas do not respond or do not agree, the replica is moving to another directory, or its records are uncommitted or have future timestamps.',
  backlog:
    'The cleaner is too slow. Raise odradek.background.time.percent, log.cleaner.io.max.bytes.per.second, log.cleaner.dedupe.buffer.size or log.cleaner.threads.',
} as const

type OverdueCause = keyof typeof overdueCauses
/** `waiting`: the replicas did not agree to compact. */
type Outcome = CleaningOutcome['kind'] | 'waiting'

/** The cleaner's view of one compacted log, as of its last check. */
class LogState {
  readonly schedule = new CleaningSchedule()
  step: CleaningStep = 'wait'
  dirtyRatio = 0
  lastOutcome: Outcome = 'cleaned'
  lastAttemptAt: Millis = -Infinity
  hasWarned = false
}

/**
 * Schedules log compaction, `log.cleaner.threads` logs at a time (org.apache.kafka.storage.internals.log.LogCleaner, LogCleanerManager).
 *
 * Every `log.cleaner.backoff.ms`, and when a successful cleaning has emptied the queue, it checks all logs and queues the due ones, the
 * dirtiest first. Kafka always takes the dirtiest, so busy logs can starve the others. A log is rolled for `max.compaction.lag.ms` only when
 * it leaves the queue, which spreads the rolls of many partitions. An unreadable log is uncleanable until the next restart. All settings
 * except `log.cleaner.enable` are dynamic.
 */
export class LogCleaner {
  private readonly clock: Clock
  private readonly log: Log
  private readonly hosted: HostedPartitions
  private readonly settings: () => ServerConfig
  private readonly retention: Pick<RetentionAgreement, 'limitsOf'>
  private throttle: { readonly bytesPerSecond: number; readonly state: BytePacer } | null = null
  private readonly hashSecret: Buffer
  private readonly running = new Map<PartitionLog, Promise<void>>()
  private readonly queue = new Set<HostedPartition>()
  private readonly states = new WeakMap<PartitionLog, LogState>()
  private readonly overdueLines = new LogRateLimiter(60_000, overdueLinesPerMinuteMax)
  private readonly failures: TaskFailures
  private timer: Timer | null = null
  private stopped = false

  constructor(
    ports: TaskFailureDeps & { readonly log: Log; readonly entropy: Entropy },
    hosted: HostedPartitions,
    settings: () => ServerConfig,
    retention: Pick<RetentionAgreement, 'limitsOf'>,
  ) {
    this.clock = ports.clock
    this.log = ports.log
    this.hosted = hosted
    this.settings = settings
    this.retention = retention
    this.failures = new TaskFailures(ports, 'Compaction')
    this.hashSecret = Buffer.alloc(secretWords * 4)
    for (let i = 0; i < secretWords; i++) this.hashSecret.writeUInt32LE(ports.entropy.uint32(), i * 4)
  }

  /** A cleaner that is off still checks the logs, to report the overdue ones. */
  start(): void {
    this.scheduleCleaning()
  }

  /** Aborts running cleanings and resolves when they have ended. */
  async stop(): Promise<void> {
    this.stopped = true
    this.timer?.cancel()
    await Promise.all(this.running.values())
  }

  /** Searches without waiting for the backoff. Resolves when no cleaning is running. */
  async cleanNow(): Promise<void> {
    this.cleanDirtyLogs()
    while (this.running.size > 0) await Promise.all(this.running.values())
  }

  /** For each cause, the longest time for which a log's cleaning has been due. */
  overdueMs(): ReadonlyMap<string, Millis> {
    const longest = new Map(Object.keys(overdueCauses).map((cause) => [cause, 0]))
    const now = this.clock.mono()
    for (const partition of this.hosted.all()) {
      const state = this.states.get(partition.log)
      if (state === undefined) continue
      const cause = this.causeOf(partition, state)
      longest.set(cause, Math.max(longest.get(cause) ?? 0, state.schedule.overdueMs(now)))
    }
    return longest
  }

  private get threads(): number {
    const { logCleanerEnable, logCleanerThreads } = this.settings()
    return logCleanerEnable ? logCleanerThreads : 0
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
    if (this.stopped) return
    this.scheduleCleaning()
    const ready = new Map<HostedPartition, LogState>()
    for (const partition of this.hosted.all()) {
      const state = this.check(partition)
      if (state !== null && this.isReady(partition, state)) ready.set(partition, state)
    }
    for (const partition of this.queue) if (!ready.has(partition)) this.queue.delete(partition)
    for (const [partition] of [...ready].sort(([, a], [, b]) => b.dirtyRatio - a.dirtyRatio)) this.queue.add(partition)
    this.startQueued()
  }

  private startQueued(): void {
    for (const partition of this.queue) {
      if (this.stopped || this.running.size >= this.threads) return
      this.queue.delete(partition)
      const state = this.check(partition)
      if (state === null || !this.isReady(partition, state)) continue
      // Capture the log now: a move to another directory may replace `partition.log` before the cleaning ends.
      const { log } = partition
      const work = this.cleanContained(partition, state).then((outcome) => {
        this.running.delete(log)
        state.lastOutcome = outcome
        state.lastAttemptAt = this.clock.mono()
        if (outcome === 'cleaned' && this.queue.size === 0) this.cleanDirtyLogs()
        // After a failure, such as a full disk, the next log waits for the backoff.
        else if (outcome !== 'failed') this.startQueued()
      })
      this.running.set(log, work)
    }
  }

  /** Updates the log's state. Returns null if the log is not compacted, or cannot be checked now. */
  private check(partition: HostedPartition): LogState | null {
    const { log, replica, directory } = partition
    if (!log.config.cleanupCompact || directory.failure !== null) {
      this.states.delete(log)
      return null
    }
    if (this.failures.isBackingOff(partition)) return null
    try {
      const now = { wall: this.clock.wall(), mono: this.clock.mono() }
      const plan = log.planCleaning(replica.highWatermark, now.wall)
      if (plan === null) return null
      const state = this.states.get(log) ?? new LogState()
      this.states.set(log, state)
      state.step = state.schedule.check(log, plan, now)
      state.dirtyRatio = plan.dirtyRatio
      this.maybeWarn(partition, state, now.mono)
      return state
    } catch (error) {
      if (!(error instanceof DiskError)) this.failures.onError(partition, error)
      return null
    }
  }

  private isReady({ log, move }: HostedPartition, { step, lastOutcome, lastAttemptAt }: LogState): boolean {
    // Cleaning pauses while a replica moves to another directory (LogManager.abortAndPauseCleaning).
    if (step === 'wait' || move !== null || this.running.has(log) || lastOutcome === 'uncleanable') return false
    // After 'nothing', a segment that was just rolled only had to wait for the high watermark.
    if (lastOutcome === 'cleaned' || lastOutcome === 'nothing') return true
    return this.clock.mono() - lastAttemptAt >= this.settings().logCleanerBackoffMs
  }

  private causeOf({ log, replica, move }: HostedPartition, { step, lastOutcome }: LogState): OverdueCause {
    if (this.threads === 0) return 'disabled'
    if (lastOutcome === 'uncleanable') return 'uncleanable'
    if (lastOutcome === 'failed') return 'failing'
    if (step !== 'wait') return move === null && lastOutcome !== 'waiting' ? 'backlog' : 'blocked'
    const stableOffset = log.lastStableOffset(replica.highWatermark)
    return stableOffset < Math.min(replica.highWatermark, log.activeBaseOffset) ? 'open-transaction' : 'blocked'
  }

  private maybeWarn(partition: HostedPartition, state: LogState, now: Millis): void {
    const overdueMs = state.schedule.overdueMs(now)
    if (overdueMs < overdueWarningMs) state.hasWarned = false
    else if (!state.hasWarned && this.overdueLines.admit(now)) {
      state.hasWarned = true
      const cause = this.causeOf(partition, state)
      const message = `Compaction of ${partition.name} has been due for ${Math.floor(overdueMs / 60_000)} minutes. ${overdueCauses[cause]}`
      this.log.write('warn', 'compaction-overdue', message, { partition: partition.name, cause })
    }
  }

  private async cleanContained(partition: HostedPartition, state: LogState): Promise<Outcome> {
    try {
      if (state.step === 'roll-and-clean') {
        partition.log.roll(this.clock.wall())
        state.schedule.onRolled(this.clock.wall())
      }
      const outcome = await this.clean(partition)
      if (outcome === 'cleaned') this.failures.onSuccess(partition)
      // A pass that finds nothing awaits no I/O, so the rolls of all queued logs would share one event-loop iteration.
      if (outcome === 'nothing') await budgetOf(this.clock).nextSlice('compaction')
      return outcome
    } catch (error) {
      if (error instanceof DiskError) this.logFailure(partition, { kind: 'failed', error })
      else this.failures.onError(partition, error)
      return 'failed'
    }
  }

  private async clean(partition: HostedPartition): Promise<Outcome> {
    const { log, replica, directory } = partition
    const agreed = await this.retention.limitsOf(partition)
    if (agreed === null || agreed.minCompactionLagMs < 0) return 'waiting'
    const limits = { ...agreed, deleteRetentionMs: amountOf(agreed.deleteRetentionMs) }
    const started = this.clock.mono()
    const options = { ...this.cleaningDeps(), limits, removalLimit: () => partition.laggingFollowers.removalLimit() }
    const outcome = await log.clean(options, replica.highWatermark, agreed.now)
    if (outcome.kind !== 'cleaned') {
      this.logFailure(partition, outcome)
      return outcome.kind
    }
    try {
      await directory.checkpointCleanedOffset(log)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.log.write('error', 'cleaner-checkpoint-failed', `Failed to write the cleaner checkpoint of ${partition.name}: ${error.message}`)
      return 'failed'
    }
    this.logSuccess(partition, outcome, this.clock.mono() - started)
    return 'cleaned'
  }

  private cleaningDeps(): CleanerOptions {
    const settings = this.settings()
    const share = Math.max(1, settings.logCleanerThreads)
    const bytesPerSecond = settings.logCleanerIoMaxBytesPerSecond
    // A negative limit never throttles in Kafka either.
    const rate = bytesPerSecond < 0 ? Infinity : Math.max(1, bytesPerSecond)
    // The delay that built up under a low limit must not outlast the limit.
    if (this.throttle?.bytesPerSecond !== bytesPerSecond) this.throttle = { bytesPerSecond, state: new BytePacer(rate) }
    return {
      dedupeBytesMax: Math.min(dedupeBytesMax, settings.logCleanerDedupeBufferSize / share),
      loadFactor: Math.min(1, Math.max(loadFactorMin, settings.logCleanerIoBufferLoadFactor)),
      ioBufferBytes: Math.max(1, Math.floor(settings.logCleanerIoBufferSize / share / 2)),
      throttle: this.throttle.state,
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

  private logFailure(partition: HostedPartition, outcome: Exclude<CleaningOutcome, Cleaned>): void {
    if (outcome.kind === 'failed')
      this.log.write('error', 'cleaning-failed', `Failed to clean ${partition.name}; will retry: ${outcome.error.message}`)
    if (outcome.kind !== 'uncleanable') return
    this.log.write('error', 'log-uncleanable', `Marking ${partition.name} as uncleanable until the next restart: ${outcome.error.message}`)
  }
}
