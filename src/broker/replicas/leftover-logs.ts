import type { Log } from '../../base/ports.ts'
import { type NodeId, partitionName, type TopicPartition } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { OldFormatError } from '../../log/old-format.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { DIRECTORY_LOST, directoryOf, isInIsrOrElr, type PartitionImage } from '../../metadata/partition-image.ts'
import { recoveryOffsetOf } from '../../metadata/quorum-recovery.ts'
import type { TopicImage } from '../../metadata/topics-image.ts'
import type { DirectoryAssignments } from '../log-dirs/directory-assignments.ts'
import type { DeletedLogs } from '../log-dirs/deleted-logs.ts'
import { corruptionFields, stepForUnopened } from './quarantine.ts'

export interface LeftoverLogDeps {
  readonly brokerId: NodeId
  readonly directories: readonly LogDirectory[]
  readonly assignments: Pick<DirectoryAssignments, 'report'>
  readonly deletedLogs: Pick<DeletedLogs, 'metadataOf'>
  readonly log: Log
}

/**
 * Deletes the logs of topics that were deleted, and of replicas that were reassigned, while this broker was down.
 *
 * Three kinds of logs are renamed to -stray instead. A log too corrupt to open is renamed because it would block the partition's return. If
 * no log at all is assigned, all are renamed, because the metadata may belong to a re-created cluster. After `quorum recover`, every
 * unassigned log is renamed, because the record that assigned it may be lost. Throws DiskError.
 */
export function removeUnassignedLogs(
  { directories, log, image }: Pick<LeftoverLogDeps, 'directories' | 'log'> & { readonly image: ClusterImage },
  isAssigned: (at: TopicPartition) => boolean,
): void {
  const isAnyAssigned = directories.some((directory) => [...directory.logs.values()].some(isAssigned))
  for (const directory of directories) {
    for (const it of [...directory.futures.values()]) if (!isAssigned(it)) directory.removeFuture(it.topic, it.partition)
    for (const it of [...directory.logs.values(), ...directory.closed.values()]) {
      // A log with an assigned name but another topic id is renamed when the new topic's replica opens.
      if (isAssigned(it)) continue
      if (recoveryOffsetOf(image) !== null) {
        const name = partitionName(it.topic, it.partition)
        const message = `The recovered metadata does not assign ${name} to this broker. Keeping its log as -stray in ${directory.path}`
        log.write('warn', 'partition-unknown-after-recovery', message)
        directory.quarantine(it.topic, it.partition)
        continue
      }
      logUnassigned(
        log,
        it,
        isAnyAssigned ? 'deleting its log' : "keeping its log as -stray for a while, because none of this broker's logs is assigned",
      )
      if (isAnyAssigned) directory.remove(it.topic, it.partition)
      else directory.quarantine(it.topic, it.partition)
    }
    for (const it of [...directory.corrupt.values()]) {
      if (isAssigned(it.at)) continue
      logUnassigned(log, it.at, keptAsStray)
      directory.quarantine(it.at.topic, it.at.partition)
    }
  }
}

/**
 * Does the same for one partition that was unassigned at run time and is not hosted, because its log failed to open or is still waiting to.
 * Throws DiskError.
 */
export function removeUnhosted({ directories, deletedLogs, log }: LeftoverLogDeps, at: TopicPartition): void {
  const name = partitionName(at.topic, at.partition)
  for (const directory of directories) {
    if (directory.failure !== null) continue
    if (directory.hasFuture(name)) directory.removeFuture(at.topic, at.partition)
    const open = directory.logs.get(name)
    if (open !== undefined || directory.closed.has(name)) {
      logUnassigned(log, at, 'deleting its log')
      directory.remove(at.topic, at.partition, open && deletedLogs.metadataOf(open))
    }
    if (directory.corrupt.has(name)) {
      logUnassigned(log, at, keptAsStray)
      directory.quarantine(at.topic, at.partition)
    }
  }
}

const keptAsStray = 'keeping its log, which failed to open, as -stray for a while'

function logUnassigned(log: Log, { topic, partition }: TopicPartition, action: string): void {
  log.write('info', 'partition-gone', `${partitionName(topic, partition)} is no longer assigned to this broker: ${action}`)
}

/**
 * Handles a future log whose source log is gone, for example after a disk replacement. The future log may be incomplete, so the replica is
 * reported as LOST, as for corruption, and then the future log is deleted. Returns false if it must be kept; the replica then stays
 * offline. Throws DiskError.
 */
export function discardOrphanedFutures(deps: LeftoverLogDeps, topic: TopicImage, state: PartitionImage): boolean {
  const { directories, log } = deps
  const name = partitionName(topic.name, state.partition)
  const holders = directories.filter((it) => it.failure === null && it.hasFuture(name))
  if (holders.length === 0 || directories.some((it) => it.holds(name))) return true
  if (!reportLost(deps, topic, state)) {
    log.write(
      'error',
      'replica-irreplaceable',
      `${name}: only the incomplete future log in ${holders[0]?.path ?? ''} is left. ${unopenedRemedy}`,
    )
    return false
  }
  for (const holder of holders) holder.removeFuture(topic.name, state.partition)
  return true
}

/** Reports an unusable replica as LOST. Returns true once the cluster does not rely on it, so that its files can be discarded. */
function reportLost(deps: LeftoverLogDeps, topic: TopicImage, state: PartitionImage): boolean {
  const { brokerId, assignments } = deps
  if (isInIsrOrElr(state, brokerId) && directoryOf(state, brokerId) !== DIRECTORY_LOST)
    assignments.report({ topicId: topic.id, partition: state.partition, directory: DIRECTORY_LOST })
  return !isInIsrOrElr(state, brokerId) || stepForUnopened(state, brokerId) !== 'wait'
}

/**
 * Quarantines a log that is too corrupt to open, if other replicas have its data. Returns false if it must be kept; the replica then stays
 * offline. Throws DiskError.
 */
export function quarantineUnopenedLog(deps: LeftoverLogDeps, topic: TopicImage, state: PartitionImage): boolean {
  const { brokerId, assignments, directories, log } = deps
  const name = partitionName(topic.name, state.partition)
  const holder = directories.find((it) => it.corrupt.has(name))
  const corruption = holder?.corrupt.get(name)?.error
  if (holder === undefined || corruption === undefined) return true
  // The log is intact and stays where it is. The cause was logged when it failed to open.
  if (corruption instanceof OldFormatError) return false
  if (directoryOf(state, brokerId) !== DIRECTORY_LOST)
    assignments.report({ topicId: topic.id, partition: state.partition, directory: DIRECTORY_LOST })
  if (stepForUnopened(state, brokerId) === 'wait') {
    log.write('error', 'replica-irreplaceable', `${name}: ${corruption.message}. ${unopenedRemedy}`, corruptionFields(corruption))
    return false
  }
  holder.quarantine(topic.name, state.partition)
  log.write(
    'warn',
    'replica-set-aside',
    `${name}: ${corruption.message}. Renamed the log to -stray; replicating it again from the leader.`,
    corruptionFields(corruption),
  )
  return true
}

const unopenedRemedy =
  'No other replica is the leader, so the files are kept and the partition stays offline. Start a broker that has another replica, restore the file ' +
  'from a backup and restart, or accept data loss with an unclean leader election.'
