import { DiskError, isOutOfSpace, type Log } from '../../../base/ports.ts'
import { type Millis, partitionName } from '../../../base/units.ts'
import type { LogDirectory } from '../../../log/log-directory.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { type MoveDeps, ReplicaMove } from './replica-move.ts'

export interface ReplicaMovesOptions extends Omit<MoveDeps, 'onEnded' | 'retry'> {
  readonly directories: readonly LogDirectory[]
  /** All entries of `log.dirs`, including those that failed to open. */
  readonly paths: readonly string[]
  readonly log: Log
  partition(topic: string, partition: number): HostedPartition | undefined
  /** Whether the replica's log is corrupt and is being set aside. */
  isCorrupt(partition: HostedPartition): boolean
  isCordoned(directory: LogDirectory): boolean
  /** Whether the partition exists in the cluster. */
  exists(topic: string, partition: number): boolean
}

/** File names are limited to 255 bytes, and a future log is named `<topic>-<partition>.<32 digits>-future`. */
const nameMax = 255
const futureSuffixLength = 40
/** Maximum number of preferred directories remembered for replicas that do not exist yet. Further ones are ignored. */
const preferredMax = 10_000

/**
 * Runs the moves between log directories that AlterReplicaLogDirs requests (ReplicaManager.alterReplicaLogDirs).
 *
 *  - A request for a different target cancels the running move. A request for the current directory cancels it and starts none.
 *  - A request that arrives while a move is deleting its old files runs after that move.
 *  - A request for a replica that does not exist yet decides where it will be created (LogManager's preferred log directories).
 *  - A request for a cordoned directory is refused (KIP-1066). A move that was accepted earlier continues.
 *  - A future log found at startup resumes its move.
 */
export class ReplicaMoves {
  private readonly options: ReplicaMovesOptions
  private readonly moves = new Map<HostedPartition, ReplicaMove>()
  /** Targets requested while the previous move was completing. */
  private readonly next = new Map<HostedPartition, LogDirectory>()
  /** Moves that wait out a backoff. A later request for the partition cancels the retry. */
  private readonly retries = new Map<HostedPartition, { readonly target: LogDirectory }>()
  private readonly preferred = new Map<string, LogDirectory>()
  private readonly moveDeps: MoveDeps
  /** Serializes the requests. */
  private lastRequest: Promise<unknown> = Promise.resolve()
  private stopped = false

  constructor(options: ReplicaMovesOptions) {
    this.options = options
    this.moveDeps = {
      ...options,
      onEnded: (move, outcome) => this.onEnded(move, outcome),
      retry: (move, backoffMs) => void this.retry(move.partition, move.target, backoffMs),
    }
  }

  /** Handles AlterReplicaLogDirs for one replica. Resolves with NONE once the future log exists; copying continues in the background. */
  async request(topic: string, partition: number, path: string): Promise<ErrorCode> {
    const name = partitionName(topic, partition)
    if (name.length + futureSuffixLength > nameMax) return ErrorCode.INVALID_TOPIC_EXCEPTION
    const target = this.options.directories.find((it) => it.path === path)
    if (target === undefined) return this.options.paths.includes(path) ? ErrorCode.KAFKA_STORAGE_ERROR : ErrorCode.LOG_DIR_NOT_FOUND
    if (target.failure !== null) return ErrorCode.KAFKA_STORAGE_ERROR
    if (this.options.isCordoned(target)) return ErrorCode.INVALID_REPLICA_ASSIGNMENT
    const hosted = this.options.partition(topic, partition)
    if (hosted === undefined) {
      if (this.preferred.has(name) || this.preferred.size < preferredMax) this.preferred.set(name, target)
      return this.options.exists(topic, partition) ? ErrorCode.REPLICA_NOT_AVAILABLE : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    }
    if (hosted.directory.failure !== null || this.options.isCorrupt(hosted)) return ErrorCode.KAFKA_STORAGE_ERROR
    return await this.serialize(() => this.moveTo(hosted, target))
  }

  private serialize<T>(work: () => Promise<T>): Promise<T> {
    const done = this.lastRequest.then(work)
    this.lastRequest = done.catch(() => undefined)
    return done
  }

  private async moveTo(hosted: HostedPartition, target: LogDirectory): Promise<ErrorCode> {
    this.retries.delete(hosted)
    const known = this.moves.get(hosted)
    if (known?.isMoved === true) {
      this.next.set(hosted, target)
      return ErrorCode.NONE
    }
    if (known?.target === target) return ErrorCode.NONE
    known?.cancel('another directory was requested')
    return target === hosted.directory ? ErrorCode.NONE : await this.begin(hosted, target)
  }

  /** The directory that was requested for a replica before it existed. */
  preferredFor(name: string): LogDirectory | undefined {
    return this.preferred.get(name)
  }

  /** The directory that the metadata should assign to a replica. */
  reportedDirectory(hosted: HostedPartition): LogDirectory {
    return this.moves.get(hosted)?.reportedDirectory ?? hosted.directory
  }

  isMoving(hosted: HostedPartition): boolean {
    return this.moves.has(hosted)
  }

  /** The moves that are copying into a directory. */
  *into(directory: LogDirectory): Iterable<ReplicaMove> {
    for (const move of this.moves.values()) if (move.target === directory && move.future !== null) yield move
  }

  /** The replica is now online. Resumes the move of a future log found at startup, and deletes future logs that are stale. */
  onHosted(hosted: HostedPartition): void {
    this.preferred.delete(hosted.name)
    for (const directory of this.options.directories) {
      if (directory.failure !== null || !directory.hasFuture(hosted.name)) continue
      const future = directory.futures.get(hosted.name)
      if (future === undefined || future.topicId !== hosted.topicId || this.moves.has(hosted) || directory === hosted.directory) {
        this.removeFuture(directory, hosted)
      } else {
        future.config = hosted.log.config
        this.start(new ReplicaMove(hosted, directory, future, this.moveDeps))
      }
    }
  }

  /** The replica leaves this broker or is set aside. */
  onRemoved(hosted: HostedPartition): void {
    this.next.delete(hosted)
    this.retries.delete(hosted)
    const move = this.moves.get(hosted)
    if (move === undefined) return
    try {
      if (move.isMoved) move.removeOld()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.options.log.write('error', 'partition-not-removed', `Failed to delete the replaced log of ${hosted.name}: ${error.message}`)
    }
    move.cancel('the replica is being removed from this broker')
  }

  onDirectoryFailed(directory: LogDirectory): void {
    for (const move of [...this.moves.values()]) {
      if (move.partition.directory === directory) move.abandon()
      else if (move.target === directory) move.cancel(`${directory.path} has failed`)
    }
  }

  stop(): void {
    this.stopped = true
    for (const move of [...this.moves.values()]) move.abandon()
  }

  private async begin(hosted: HostedPartition, target: LogDirectory): Promise<ErrorCode> {
    try {
      // A leftover future log that failed to open.
      if (target.hasFuture(hosted.name)) target.removeFuture(hosted.topic, hosted.partition)
      const future = await target.createFuture(hosted.log, hosted.topicId)
      const isHere = this.options.partition(hosted.topic, hosted.partition) === hosted
      if (!isHere || this.stopped || this.moves.has(hosted)) {
        this.removeFuture(target, hosted)
        return isHere ? ErrorCode.NONE : ErrorCode.REPLICA_NOT_AVAILABLE
      }
      this.options.log.write('info', 'replica-move-begun', `Moving ${hosted.name} from ${hosted.directory.path} to ${target.path}`)
      this.start(new ReplicaMove(hosted, target, future, this.moveDeps))
      return ErrorCode.NONE
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (isOutOfSpace(error)) this.options.onOutOfSpace(target)
      this.options.log.write('warn', 'replica-move-refused', `Failed to move ${hosted.name} to ${target.path}: ${error.message}`)
      return ErrorCode.KAFKA_STORAGE_ERROR
    }
  }

  private start(move: ReplicaMove): void {
    this.moves.set(move.partition, move)
    move.partition.move = move
    void move.run()
  }

  private onEnded(move: ReplicaMove, outcome: 'moved' | 'cancelled'): void {
    const { partition } = move
    if (this.moves.get(partition) !== move) return
    this.moves.delete(partition)
    partition.move = null
    const next = this.next.get(partition)
    this.next.delete(partition)
    if (outcome === 'moved' && next !== undefined && !this.stopped) void this.serialize(() => this.moveInBackground(partition, next))
  }

  private async retry(partition: HostedPartition, target: LogDirectory, backoffMs: Millis): Promise<void> {
    const retry = { target }
    this.retries.set(partition, retry)
    await this.options.throttle.pause(backoffMs)
    await this.serialize(async () => {
      if (this.retries.get(partition) !== retry) return
      this.retries.delete(partition)
      if (!this.stopped && target.failure === null && partition.directory.failure === null) await this.moveInBackground(partition, target)
    })
  }

  private async moveInBackground(partition: HostedPartition, target: LogDirectory): Promise<void> {
    try {
      await this.moveTo(partition, target)
    } catch (error) {
      void this.retry(partition, target, this.options.failures.onError(partition, error))
    }
  }

  private removeFuture(directory: LogDirectory, { topic, partition, name }: HostedPartition): void {
    try {
      directory.removeFuture(topic, partition)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.options.log.write(
        'warn',
        'replica-copy-not-removed',
        `Failed to delete the future log of ${name} in ${directory.path}: ${error.message}`,
      )
    }
  }
}
