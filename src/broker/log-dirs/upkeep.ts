import { type Clock, DiskError, isOutOfSpace, type Log, type Timer } from '../../base/ports.ts'
import type { Millis, Offset } from '../../base/units.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import { type TaskFailureDeps, TaskFailures, type TaskTarget } from './task-failures.ts'

export interface UpkeepOptions {
  /** `replica.high.watermark.checkpoint.interval.ms` */
  readonly checkpointIntervalMs: Millis
  /** `log.retention.check.interval.ms` */
  readonly retentionIntervalMs: Millis
  /** `producer.id.expiration.check.interval.ms` */
  readonly producerExpiryIntervalMs: Millis
  /** `producer.id.expiration.ms`, of the moment */
  readonly producerExpirationMs: () => Millis
}

/** Between two directories that are removed, so that deleting a large topic leaves the disk to others too. */
const removalPauseMs: Millis = 20
/** Before deleted files are looked for again when none was found. */
const removalIdleMs: Millis = 5_000
/** `flush.ms` is looked at this often where a topic has it. */
const flushLookMs: Millis = 1_000
/** For so long the files of a replica that was given up are kept for whoever wants to look at them. */
const setAsideKeptMs: Millis = 7 * 24 * 3_600_000

/** Kafka accepts a checkpoint interval of zero or less; without a floor the task would run in a busy loop. */
const intervalMinMs: Millis = 10

const taskTitles = {
  checkpoints: 'Checkpointing',
  retention: 'Retention',
  'set aside': 'Expiry of quarantined replicas',
  producers: 'Producer id expiry',
  flush: 'Flushing',
  removal: 'Removal of deleted logs',
} as const

type Task = keyof typeof taskTitles

/** What a broker does by itself, now and then: checkpoints, retention, flushes, forgetting producers, removing what was deleted. */
export class Upkeep {
  private readonly clock: Clock
  private readonly log: Log
  private readonly hosted: HostedPartitions
  private readonly directories: readonly LogDirectory[]
  private readonly options: UpkeepOptions
  private readonly timers = new Map<string, Timer>()
  private readonly flushedAt = new WeakMap<HostedPartition, Millis>()
  private readonly deps: TaskFailureDeps
  private readonly failures = new Map<Task, TaskFailures>()
  private stopped = false

  constructor(
    ports: TaskFailureDeps & { readonly log: Log },
    hosted: HostedPartitions,
    directories: readonly LogDirectory[],
    options: UpkeepOptions,
  ) {
    this.deps = ports
    this.clock = ports.clock
    this.log = ports.log
    this.hosted = hosted
    this.directories = directories
    this.options = options
  }

  start(): void {
    this.every('checkpoints', this.options.checkpointIntervalMs, () => this.writeCheckpoints())
    this.every('retention', this.options.retentionIntervalMs, () => this.eachPartition('retention', (it) => this.retain(it)))
    this.every('set aside', this.options.retentionIntervalMs, () => this.expireSetAside())
    this.every('producers', this.options.producerExpiryIntervalMs, () =>
      this.eachPartition('producers', (it) => it.log.expireProducers(this.clock.wall(), this.options.producerExpirationMs())),
    )
    this.every('flush', flushLookMs, () => this.flushWhatIsDue())
    for (const directory of this.directories) this.removeLater(directory, removalIdleMs)
  }

  stop(): void {
    this.stopped = true
    for (const timer of this.timers.values()) timer.cancel()
    this.timers.clear()
  }

  /** What the high watermark checkpoint says of a log: nothing for one that metadata has not been heard about yet. */
  highWatermarkOf = (log: PartitionLog): Offset | null => {
    const hosted = this.hosted.byName(log.topic, log.partition)
    if (hosted === undefined) return null
    if (hosted.log === log) return hosted.replica.highWatermark
    // A copy on its way to take the place of the log
    return hosted.move?.future === log ? Math.min(hosted.replica.highWatermark, log.logEndOffset) : null
  }

  private every(task: Task, interval: Millis, work: () => Promise<void>): void {
    const again = (): void => this.later(task, Math.max(intervalMinMs, interval), () => void work().then(again))
    again()
  }

  /** Upkeep may be late by an eighth of its pause, when the thread is awake for something else then. */
  private later(what: string, pause: Millis, run: () => void): void {
    if (!this.stopped) this.timers.set(what, this.clock.after(pause, run, pause / 8))
  }

  /** Runs a task for one partition or directory. No error other than a FatalError keeps the task from the remaining ones. */
  private async attempt(task: Task, target: TaskTarget, work: () => void | Promise<void>): Promise<void> {
    const failures = this.failures.get(task) ?? new TaskFailures(this.deps, taskTitles[task])
    this.failures.set(task, failures)
    if (failures.isBackingOff(target)) return
    try {
      await work()
      failures.onSuccess(target)
    } catch (error) {
      if (error instanceof DiskError) this.log.write(isOutOfSpace(error) ? 'warn' : 'error', 'upkeep-failed', `${task}: ${error.message}`)
      else failures.onError(target, error)
    }
  }

  private async writeCheckpoints(): Promise<void> {
    for (const directory of this.directories) {
      if (directory.failure !== null) continue
      await this.attempt('checkpoints', directory, async () => {
        await directory.flushRolled()
        await directory.writeCheckpoints(this.highWatermarkOf)
      })
    }
  }

  private async expireSetAside(): Promise<void> {
    for (const directory of this.directories) {
      if (directory.failure !== null) continue
      await this.attempt('set aside', directory, () => directory.expireSetAside(this.clock.wall() - setAsideKeptMs))
    }
  }

  private async eachPartition(task: Task, work: (partition: HostedPartition) => void): Promise<void> {
    const turns = new TimeSlices(this.clock)
    for (const partition of [...this.hosted.all()]) {
      if (this.stopped || partition.directory.failure !== null) continue
      await this.attempt(task, partition, () => work(partition))
      if (turns.isOver) await turns.next()
    }
  }

  /** A roll needs a little room, deleting needs none: what one partition lacks must not keep others from giving room back. */
  private retain(partition: HostedPartition): void {
    try {
      this.deleteOld(partition)
    } catch (error) {
      if (!isOutOfSpace(error)) throw error
      this.log.write('debug', 'retention-needs-room', `${partition.name}: ${error.message}`)
    }
  }

  private deleteOld(partition: HostedPartition): void {
    const { log, replica } = partition
    const startBefore = log.logStartOffset
    let deleted = 0
    try {
      deleted = log.deleteOldSegments(replica.highWatermark, this.clock.wall())
    } finally {
      // An error may come after some segments have been deleted.
      if (deleted > 0 || log.logStartOffset !== startBefore) partition.logStartMoved()
    }
    if (deleted === 0) return
    this.log.write(
      'info',
      'segments-deleted',
      `${partition.name}: ${deleted} segments are past their retention; the log starts at ${partition.log.logStartOffset}`,
    )
  }

  /** Once a second for every partition there is: most topics ask for none. */
  private async flushWhatIsDue(): Promise<void> {
    const now = this.clock.mono()
    const due: HostedPartition[] = []
    for (const partition of this.hosted.all()) if (this.isFlushDue(partition, now)) due.push(partition)
    for (const partition of due) {
      if (this.stopped || partition.directory.failure !== null) continue
      this.flushedAt.delete(partition)
      await this.attempt('flush', partition, () => partition.flush())
    }
  }

  private isFlushDue(partition: HostedPartition, now: Millis): boolean {
    const { log } = partition
    if (log.config.flushMs >= Number.MAX_SAFE_INTEGER || log.logEndOffset <= log.flushedOffset) return false
    const since = this.flushedAt.get(partition)
    if (since === undefined) this.flushedAt.set(partition, now)
    return since !== undefined && now - since >= log.config.flushMs
  }

  private removeLater(directory: LogDirectory, pause: Millis): void {
    this.later(`removal in ${directory.path}`, pause, () => {
      void this.removeOne(directory).then((removed) => this.removeLater(directory, removed ? removalPauseMs : removalIdleMs))
    })
  }

  private async removeOne(directory: LogDirectory): Promise<boolean> {
    let removed = false
    await this.attempt('removal', directory, async () => {
      try {
        removed = directory.failure === null && (await directory.removeDeleted())
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        this.log.write('warn', 'removal-failed', error.message)
      }
    })
    return removed
  }
}
