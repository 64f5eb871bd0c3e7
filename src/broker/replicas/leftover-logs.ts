import type { Log } from '../../base/ports.ts'
import { type NodeId, partitionName } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { OldFormatError } from '../../log/old-format.ts'
import { DIRECTORY_LOST, directoryOf, isInIsrOrElr, type PartitionImage } from '../../metadata/partition-image.ts'
import type { TopicImage } from '../../metadata/topics-image.ts'
import type { DirectoryAssignments } from '../log-dirs/directory-assignments.ts'
import { corruptionFields, stepForUnopened } from './corrupt-replicas.ts'

export interface LeftoverLogDeps {
  readonly brokerId: NodeId
  readonly directories: readonly LogDirectory[]
  readonly assignments: Pick<DirectoryAssignments, 'report'>
  readonly log: Log
}

/**
 * Handles a future log whose source log is gone, for example after a disk replacement. The future log may be incomplete, so the replica is
 * reported as LOST, as for corruption, and then the future log is set aside. Returns false if it must be kept; the replica then stays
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
  for (const holder of holders) holder.setAsideFuture(topic.name, state.partition)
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
 * Sets aside a log that is too corrupt to open, if other replicas have its data. Returns false if it must be kept; the replica then stays
 * offline. Throws DiskError.
 */
export function setAsideUnopenedLog(deps: LeftoverLogDeps, topic: TopicImage, state: PartitionImage): boolean {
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
  holder.setAsideLog(topic.name, state.partition)
  log.write(
    'warn',
    'replica-set-aside',
    `${name}: ${corruption.message}. Renamed the log to -stray; replicating it again from the leader.`,
    corruptionFields(corruption),
  )
  return true
}

const unopenedRemedy =
  'No other replica is the leader, so the files are kept and the partition stays offline. Start a broker that has another replica, or restore ' +
  'the file from a backup and restart. If the other replicas are out of sync, an unclean leader election accepts the loss.'
