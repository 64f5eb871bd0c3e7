import { DiskError } from '../../base/ports.ts'
import { type Millis, NO_UUID, partitionName } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { readBatches, type SetAsidePage } from '../../log/set-aside/read-batches.ts'
import { isRefetched, type SetAsideLog } from '../../log/set-aside/set-aside-logs.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'
import type { NodeFinding } from '../../protocol/health-fields.ts'
import { isRoutine, type ListedSetAside, type SetAsideRead } from '../../protocol/set-aside.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { continuityOf } from './log-disposal.ts'
import { hasOnlyMissedElections, mayHaveLostRecords } from './lost-records.ts'
import type { DeletedLogs } from '../log-dirs/deleted-logs.ts'
import { setAsideFindings, type UndecidedLog } from './set-aside-findings.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'directories' | 'view'>

/** How long a replaced copy is kept for inspection. */
const replacedRetentionMs: Millis = 7 * 24 * 3_600_000

/**
 * Lists, reads and erases the set-aside logs of this broker (decision 0108).
 *
 *   set aside --an operator recovers or discards it-->              erased
 *   set aside --it is empty, or a complete replica replaces it-->   replaced
 *   duplicate --disk space is low, and the leader has its records--> erased
 *   replaced  --its partition may have lost records since-->        set aside
 *   replaced  --its retention passes, or disk space is low-->       erased
 *   replaced  --its topic is deleted (`LogDisposal`)-->             erased
 */
export class SetAsideManager {
  private readonly context: Context
  private readonly deletedLogs: Pick<DeletedLogs, 'reservations' | 'missingBytes'>

  constructor(context: Context, deletedLogs: SetAsideManager['deletedLogs']) {
    this.deletedLogs = deletedLogs
    this.context = context
  }

  /** The logs that have records. `rescan` also finds those that an operator has copied into a log directory. */
  list({ rescan = false } = {}): readonly ListedSetAside[] {
    return this.online().flatMap((directory) => {
      try {
        if (rescan) directory.setAside.rescan()
        directory.setAside.forgetMissing()
        this.markReplaced(directory)
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        this.context.ports.log.write(
          'warn',
          'deleted-log-failed',
          `Failed to list the set-aside logs in ${directory.path}: ${error.message}`,
        )
      }
      return directory.setAside.all().flatMap((it) => (it.sizeBytes === 0 ? [] : { ...it, isReplaced: it.replacedAt > 0 }))
    })
  }

  /** The logs that need an operator. The old log of a replica that starts over needs none while the leader has its records. */
  undecided(logs = this.list()): readonly UndecidedLog[] {
    return logs
      .filter((it) => !it.isReplaced && (this.context.view.isSuspended || !this.isSpareDuplicate(it)))
      .map((it) => ({ ...it, isWarning: isRoutine(it.reason) || this.isLateCopy(it) }))
  }

  findings(): readonly NodeFinding[] {
    return setAsideFindings(this.context.config.nodeId, this.undecided())
  }

  /** Null if the log is gone, and 'offline' if its directory is. Only a listed path is found, so a request cannot name other files. */
  find(path: string): SetAsideLog | 'offline' | null {
    const directory = this.directoryOf(path)
    return directory === undefined || directory.failure !== null ? 'offline' : (directory.setAside.get(path) ?? null)
  }

  /** Rejects with DiskError. */
  read(request: SetAsideRead): Promise<SetAsidePage> {
    return readBatches(this.context.ports.disk, request)
  }

  /** Cancels a topic restore that has reserved the log, and resolves with false if that fails. Rejects with DiskError. */
  async discard(log: SetAsideLog, cause: string): Promise<boolean> {
    const directory = this.directoryOf(log.path)
    if (directory === undefined) return false
    for (const kept of directory.kept.all()) if (kept.path === log.path) await this.deletedLogs.reservations.release(directory, kept)
    return this.erase(directory, log, cause)
  }

  /**
   * Erases spare copies. All others wait for an operator, even on a full disk. The old log of a replica that starts over cannot wait until
   * it is replaced, because it may take the space that the new one needs. Throws DiskError.
   */
  expire(directory: LogDirectory): void {
    this.markReplaced(directory)
    const spare = directory.setAside.all().filter((it) => it.replacedAt > 0 || this.isSpareDuplicate(it))
    if (spare.length === 0 || this.context.view.isSuspended) return
    const isSpaceLow = this.deletedLogs.missingBytes(directory) > 0
    const replacedUntil = this.context.ports.clock.wall() - replacedRetentionMs
    for (const log of spare) {
      const isExpired = log.replacedAt > 0 && log.replacedAt <= replacedUntil
      if (isSpaceLow || isExpired) this.erase(directory, log, 'other replicas have its records')
    }
  }

  /** Whether the log is a duplicate, and its partition has a leader with every committed record of it. */
  private isSpareDuplicate({ reason, topicId, partition, lastEpoch }: SetAsideLog | ListedSetAside): boolean {
    if (reason !== 'duplicate') return false
    const { image } = this.context.view
    return (image.partition(topicId, partition)?.leader ?? -1) >= 0 && !mayHaveLostRecords(image, topicId, partition, lastEpoch)
  }

  /** Whether only elections that showed no loss keep the log from being replaced. It is then no more alarming than a `late` one. */
  private isLateCopy({ reason, topicId, partition, lastEpoch }: ListedSetAside): boolean {
    const { image, isSuspended } = this.context.view
    if (!isRefetched(reason) || isSuspended) return false
    return this.hasCompleteReplica(image.partition(topicId, partition)) && hasOnlyMissedElections(image, topicId, partition, lastEpoch)
  }

  /** Whether the partition has a leader, and this broker's replica is in sync or has moved away. */
  private hasCompleteReplica(state: PartitionImage | undefined): boolean {
    const { nodeId } = this.context.config
    return state !== undefined && state.leader >= 0 && (state.isr.includes(nodeId) || !state.replicas.includes(nodeId))
  }

  private erase(directory: LogDirectory, { path, topic, partition, startOffset, endOffset }: SetAsideLog, cause: string): boolean {
    if (directory.kept.isReserved(path)) return false
    directory.erase(path)
    const message = `${partitionName(topic, partition)}: erasing the ${endOffset - startOffset} set-aside offsets in ${path}: ${cause}`
    this.context.ports.log.write('info', 'set-aside-erased', message)
    return true
  }

  private markReplaced(directory: LogDirectory): void {
    for (const log of directory.setAside.all()) {
      if (log.replacedAt === 0 && this.isReplaced(log)) directory.setAside.markReplaced(log)
      else if (log.replacedAt > 0 && this.isNeededAgain(log)) directory.setAside.markReplaced(log, false)
    }
  }

  private isNeededAgain({ sizeBytes, topicId, partition, lastEpoch }: SetAsideLog): boolean {
    const { image, isSuspended } = this.context.view
    if (sizeBytes === 0 || isSuspended || image.partition(topicId, partition) === undefined) return false
    return mayHaveLostRecords(image, topicId, partition, lastEpoch)
  }

  private isReplaced({ reason, sizeBytes, topic, topicId, partition, lastEpoch }: SetAsideLog): boolean {
    const { view } = this.context
    const { image } = view
    if (reason !== 'stray' && sizeBytes === 0) return true
    if (!isRefetched(reason) || view.isSuspended) return false
    const current = topicId === NO_UUID ? image.topics.byName(topic) : image.topics.byId(topicId)
    // A topic never shrinks, so a namesake without this partition is the successor of a deleted topic.
    if (current === undefined || (topicId === NO_UUID && partition >= current.partitions.length))
      return continuityOf(this.context) !== 'broken'
    return this.hasCompleteReplica(current.partitions[partition]) && !mayHaveLostRecords(image, current.id, partition, lastEpoch)
  }

  private directoryOf(path: string): LogDirectory | undefined {
    return this.context.directories.find((it) => it.path === path.slice(0, path.lastIndexOf('/')))
  }

  private online(): readonly LogDirectory[] {
    return this.context.directories.filter((it) => it.failure === null)
  }
}
