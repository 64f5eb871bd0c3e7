import { type Clock, type DiskError, isOutOfSpace, type Log, type Timer } from '../../base/ports.ts'
import type { Millis, Uuid } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import type { BrokerLifecycle } from '../lifecycle/lifecycle.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import type { DirectoryAssignments } from '../log-dirs/directory-assignments.ts'

export interface DirectoryFailureDeps {
  readonly clock: Clock
  readonly log: Log
  readonly directories: readonly LogDirectory[]
  readonly hosted: Pick<HostedPartitions, 'all' | 'onDirectoryFailed'>
  /** Stops the follower's fetching of a partition. */
  readonly unfollow: (partition: HostedPartition) => void
  /** Whether the directory holds the metadata log of this node's controller. */
  readonly holdsMetadata: (path: string) => boolean
  readonly assignments: Pick<DirectoryAssignments, 'hasPending'>
  readonly lifecycle: Pick<BrokerLifecycle, 'onDirectoryFailed'>
  /** The directories that the broker's registration lists as online. */
  registered(): readonly Uuid[]
  /** `log.dir.failure.timeout.ms` */
  readonly timeoutMs: Millis
  readonly onFatal: (reason: string) => void
}

/**
 * Handles the failure of a log directory (ReplicaManager.handleLogDirFailure). The broker stops serving the directory's replicas and
 * reports the failure in a heartbeat, and the controller elects other leaders.
 *
 * The node exits if the directory was the last one or holds the controller's metadata log. It also exits if the controller has not learned
 * of the failure, and of every replica in the directory, within `log.dir.failure.timeout.ms`: exiting is then the only way to move
 * leadership.
 */
export class DirectoryFailureHandler {
  private readonly deps: DirectoryFailureDeps
  private readonly timers = new Set<Timer>()

  constructor(deps: DirectoryFailureDeps) {
    this.deps = deps
  }

  onOffline(path: string, error: DiskError): void {
    const { clock, log, directories, hosted, lifecycle, timeoutMs, onFatal, holdsMetadata } = this.deps
    const remedy = isOutOfSpace(error) ? 'Free disk space without deleting the journal or any segment' : 'Repair the disk'
    log.write(
      'error',
      'log-directory-failed',
      `Stopping serving replicas in log directory ${path}, which has failed: ${error.message}. ${remedy}, then restart this node while the other nodes are running.`,
    )
    if (directories.every((it) => it.failure !== null)) onFatal(`the last log directory has failed: ${error.message}`)
    else if (holdsMetadata(path)) onFatal(`the metadata log directory ${path} has failed: ${error.message}`)
    const directory = directories.find((it) => it.path === path)
    if (directory === undefined) return
    // Stop fetching now, because a fetch would claim records that may be lost. Remove the replicas only after the failing call has
    // returned.
    for (const partition of hosted.all()) if (partition.directory === directory) this.deps.unfollow(partition)
    clock.endOfIteration(() => {
      hosted.onDirectoryFailed(directory)
      lifecycle.onDirectoryFailed()
    })
    const timer = clock.after(timeoutMs, () => {
      this.timers.delete(timer)
      this.check(directory)
    })
    this.timers.add(timer)
  }

  stop(): void {
    for (const timer of this.timers) timer.cancel()
    this.timers.clear()
  }

  private check(directory: LogDirectory): void {
    const { assignments, timeoutMs, onFatal } = this.deps
    const id = directory.identity?.directoryId
    if (id === undefined || (!this.deps.registered().includes(id) && !assignments.hasPending(id))) return
    onFatal(`${directory.path} has failed, and the failure could not be reported to the controller within ${timeoutMs} ms`)
  }
}
