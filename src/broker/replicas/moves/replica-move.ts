import { asFatal } from '../../../base/containment.ts'
import { DiskError, isOutOfFiles, isOutOfSpace, type Log } from '../../../base/ports.ts'
import type { Millis, Offset, Uuid } from '../../../base/units.ts'
import type { LogDirectory } from '../../../log/log-directory.ts'
import { CorruptLogError } from '../../../log/outcomes.ts'
import type { PartitionLog } from '../../../log/partition-log.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import type { TaskFailures } from '../../log-dirs/task-failures.ts'
import type { MoveThrottle } from './move-throttle.ts'
import { CopyError, ReplicaCopy } from './replica-copy.ts'

export interface MoveDeps {
  readonly log: Log
  readonly throttle: MoveThrottle
  readonly failures: TaskFailures
  /** The directory that the metadata assigns to this broker's replica. */
  assignedDirectory(partition: HostedPartition): Uuid | undefined
  /** Reports the replica's current or future directory to the controller. */
  reportDirectory(partition: HostedPartition, directory: LogDirectory): void
  /** Whether the directory can take `bytes` and still keep a reserve for its own replicas. */
  hasFreeSpace(directory: LogDirectory, bytes: number): boolean
  /** A write to the directory ran out of space. */
  onOutOfSpace(directory: LogDirectory): void
  onEnded(move: ReplicaMove, outcome: 'moved' | 'cancelled'): void
  /** Starts the move again, with a new copy, after `backoffMs`. */
  retry(move: ReplicaMove, backoffMs: Millis): void
}

const outOfFilesBackoffMs: Millis = 1_000
/** Bytes read and appended per step. */
const stepBytes = 1024 * 1024
/** Maximum bytes copied synchronously in the final step, in which the copy replaces the log. */
const lastBytesMax = 4 * 1024 * 1024
/** Delay before free space is checked again. */
const outOfSpaceBackoffMs: Millis = 500
/** Delay before the metadata and the copy's lag are checked again. */
const waitPauseMs: Millis = 20
const attemptsMax = 5

/**
 * Moves one replica to another log directory of the same broker (KIP-113, KIP-858; ReplicaAlterLogDirsThread,
 * Partition.maybeReplaceCurrentWithFutureReplica).
 *
 *   copying   --the copy has caught up-->                                    announced (to the controller)
 *   announced --the metadata has the new directory, the copy is flushed-->   moved
 *   moved     --the rename is durable, the old files are deleted-->          done
 *   copying or announced --another request, or a directory fails-->          cancelled (the old directory is reported again)
 *
 *  1. The source log serves reads, appends and truncations as usual. Truncations reach the copy synchronously. No request waits for the
 *     copy.
 *  2. The controller learns the new directory before the copy replaces the log (KIP-858), so that it knows the affected replicas if that
 *     directory fails. Until the replacement the metadata is wrong; if the source directory fails then, `abandon` corrects it.
 *  3. The copy replaces the log in one synchronous step, when it has the same records and has flushed at least as far. Flushes of the
 *     source are held back meanwhile, so that no record is acknowledged as durable that is not durable in the copy.
 *  4. The old files keep their name until the rename of the copy is durable. A crash in between leaves both logs, and the metadata selects
 *     the new one.
 *  5. A move waits while its target directory is low on space. It never uses the space that the directory's own replicas need.
 */
export class ReplicaMove {
  readonly partition: HostedPartition
  readonly target: LogDirectory
  private readonly deps: MoveDeps
  private readonly copy: ReplicaCopy
  private isPrepared = false
  private hasAnnounced = false
  /** The directory that holds the old files, once the copy has replaced the log. */
  private from: LogDirectory | null = null
  private state: 'copying' | 'moved' | 'done' = 'copying'

  constructor(partition: HostedPartition, target: LogDirectory, future: PartitionLog, deps: MoveDeps) {
    this.partition = partition
    this.target = target
    this.deps = deps
    this.copy = new ReplicaCopy(partition.log, future)
  }

  /** The future log; null once it has replaced the log or the move has ended. */
  get future(): PartitionLog | null {
    return this.state === 'copying' ? this.copy.log : null
  }

  get lag(): Offset {
    return this.copy.lag
  }

  /** The directory that the metadata should assign to the replica. */
  get reportedDirectory(): LogDirectory {
    return this.hasAnnounced ? this.target : this.partition.directory
  }

  /** The copy has replaced the log, so the move cannot be cancelled. The old files still exist. */
  get isMoved(): boolean {
    return this.state === 'moved'
  }

  /** Must be called synchronously after the log was truncated. */
  truncated(): void {
    if (this.state !== 'copying') return
    try {
      this.copy.truncated()
    } catch (error) {
      this.onError(error)
    }
  }

  /** Resolves when the move has completed or was cancelled. */
  async run(): Promise<void> {
    while (this.state === 'copying') await this.attempt(() => this.copyNext())
    if (this.state === 'moved') await this.complete()
  }

  /** Cancels the move: deletes the copy, and reports the old directory to the controller if the new one was announced. */
  cancel(reason: string): void {
    if (this.state !== 'copying') return
    this.abandon()
    this.deps.log.write(
      'info',
      'replica-move-given-up',
      `Cancelled the move of ${this.partition.name}, which stays in ${this.partition.directory.path}: ${reason}`,
    )
    if (this.target.failure !== null) return
    try {
      this.target.removeFuture(this.partition.topic, this.partition.partition)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.deps.log.write(
        'warn',
        'replica-copy-not-removed',
        `Failed to delete the future log ${this.copy.log.directory}: ${error.message}`,
      )
    }
  }

  /** Ends the move but keeps the copy. Used when the source directory has failed or the broker shuts down. */
  abandon(): void {
    if (this.state !== 'copying') return
    this.state = 'done'
    this.deps.throttle.cancel(this)
    if (this.hasAnnounced) this.deps.reportDirectory(this.partition, this.partition.directory)
    this.hasAnnounced = false
    this.deps.onEnded(this, 'cancelled')
  }

  /** Deletes the replaced log. Also called when the replica leaves this broker. Throws DiskError. */
  removeOld(): void {
    this.from?.removeReplaced(this.partition.topic, this.partition.partition)
  }

  private async attempt(work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (error) {
      this.onError(error)
      if (this.state === 'copying') await this.deps.throttle.pause(outOfSpaceBackoffMs)
    }
  }

  private async copyNext(): Promise<void> {
    const { throttle } = this.deps
    if (this.target.isFull || !this.deps.hasFreeSpace(this.target, stepBytes)) return throttle.pause(outOfSpaceBackoffMs)
    if (!this.isPrepared) return this.prepare()
    const bytes = await throttle.run(this, stepBytes, (bytesMax) =>
      this.state === 'copying' ? this.copy.step(bytesMax) : Promise.resolve(0),
    )
    if (this.state !== 'copying') return
    if (bytes > 0) return throttle.pause(0)
    if (!this.hasAnnounced) this.announce()
    if (this.isTargetInMetadata) await this.replaceLog()
    else await throttle.pause(waitPauseMs)
  }

  /** A compacted log has offset gaps between batches. The copy is marked as compacted too, so that the gaps do not count as lost data. */
  private async prepare(): Promise<void> {
    const { cleanedOffset, config } = this.partition.log
    if (cleanedOffset !== null || config.cleanupCompact) this.copy.log.markCopyOfCompactedLog(0)
    this.copy.align()
    await this.target.checkpointCleanedOffset(this.copy.log)
    this.isPrepared = true
  }

  private announce(): void {
    this.hasAnnounced = true
    if (!this.isTargetInMetadata) this.deps.reportDirectory(this.partition, this.target)
  }

  private get isTargetInMetadata(): boolean {
    const known = this.deps.assignedDirectory(this.partition)
    return known !== undefined && known === this.target.identity?.directoryId
  }

  /** Otherwise a crash after the swap could bring deleted records back. */
  private get hasConfirmedLogStart(): boolean {
    const { partition } = this
    return this.target.confirmedLogStartOf(this.copy.log) >= partition.directory.confirmedLogStartOf(partition.log)
  }

  /** Pauses flushes of the source for about the duration of one flush. */
  private async replaceLog(): Promise<void> {
    const { partition, copy } = this
    await copy.log.flush()
    partition.pauseFlushes(true)
    try {
      for (let attempts = 0; attempts < attemptsMax && this.state === 'copying'; attempts += 1) {
        while (this.state === 'copying' && copy.lag > 0 && (await copy.step(stepBytes)) > 0);
        if (this.state !== 'copying') return
        await Promise.all([copy.log.flush(), this.hasConfirmedLogStart ? null : this.target.checkpointLogStarts()])
        if (this.state !== 'copying' || !this.isTargetInMetadata) return
        if (this.swap()) return
      }
    } finally {
      partition.pauseFlushes(false)
    }
    await this.deps.throttle.pause(waitPauseMs)
  }

  /** Replaces the log with the copy, synchronously. Returns false if the copy is not ready. */
  private swap(): boolean {
    const { partition, copy, target } = this
    if (!copy.catchUpSync(lastBytesMax) || copy.log.isFlushing || copy.log.flushedOffset < partition.log.flushedOffset) return false
    if (target.failure !== null || partition.directory.failure !== null || !this.hasConfirmedLogStart) return false
    const from = partition.directory
    const old = partition.log
    try {
      partition.moveTo(target.promoteFuture(old, from), target)
    } catch (error) {
      // The copy may already have the partition's name, so it is not known which of the two logs is current.
      throw error instanceof CorruptLogError ? error : asFatal(`the move of ${partition.name}`, error)
    }
    this.state = 'moved'
    this.from = from
    return true
  }

  /** Deletes the old files once the rename is durable. If the flush fails, the target directory has failed and the old files are kept. */
  private async complete(): Promise<void> {
    const { partition, from, target } = this
    try {
      await partition.log.flush()
      this.removeOld()
      this.deps.failures.onSuccess(partition)
      this.deps.log.write('info', 'replica-moved', `Moved ${partition.name} from ${from?.path ?? ''} to ${target.path}`)
    } catch (error) {
      if (!(error instanceof DiskError)) {
        await this.deps.throttle.pause(this.deps.failures.onError(partition, error))
        return this.complete()
      }
      this.deps.log.write(
        'warn',
        'replica-move-unsettled',
        `Failed to complete the move of ${partition.name}: ${error.message}. Its old files remain in ${from?.path ?? ''}.`,
      )
    }
    this.state = 'done'
    this.deps.onEnded(this, 'moved')
  }

  private onError(error: unknown): void {
    if (isOutOfSpace(error)) return this.deps.onOutOfSpace(this.target)
    if (isOutOfFiles(error)) return this.restart(error.message, outOfFilesBackoffMs)
    if (error instanceof DiskError || error instanceof CorruptLogError || error instanceof CopyError) return this.cancel(error.message)
    this.restart('the move hit an unexpected error', this.deps.failures.onError(this.partition, error))
  }

  /** The copy may differ from the log after an error, so it is discarded. */
  private restart(reason: string, backoffMs: Millis): void {
    if (this.state !== 'copying') return
    this.cancel(`${reason}; it will start again`)
    this.deps.retry(this, backoffMs)
  }
}
