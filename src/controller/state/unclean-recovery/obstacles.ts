import type { NodeId } from '../../../base/units.ts'
import { DIRECTORY_LOST, directoryOf, type PartitionImage } from '../../../metadata/partition-image.ts'
import { recoveryOffsetOf } from '../../../metadata/quorum-recovery.ts'
import { type ControllerState, hasOnlineDirectory } from '../state.ts'

/** A reason why a partition waits, for `health` and the log. */
export interface Obstacle {
  readonly kind: 'disks missing' | 'other directory' | 'down' | 'no report'
  readonly brokers: readonly NodeId[]
}

/** The replicas that have not reported their logs, and can be expected to. */
export function awaitedReplicas(state: ControllerState, partition: PartitionImage): readonly NodeId[] {
  const { image, reportedLogs } = state
  return partition.replicas.filter((broker) => {
    if (reportedLogs.of(partition, broker) !== undefined) return false
    // A broker opens no log for an ISR member whose directory is gone.
    if (image.brokers.isActive(broker)) return !partition.isr.includes(broker) || hasOnlineDirectory(state, partition, broker)
    return !isGivenUp(state, partition, broker)
  })
}

/** The operator has excluded the broker from a recovery of the metadata. */
function isGivenUp({ image }: ControllerState, partition: PartitionImage, broker: NodeId): boolean {
  return directoryOf(partition, broker) === DIRECTORY_LOST && recoveryOffsetOf(image) !== null
}

/** The running replicas whose original directory is missing. It may only be unmounted, and hold records that no other replica has. */
export function replicasWithoutDirectory(state: ControllerState, partition: PartitionImage): readonly NodeId[] {
  return partition.replicas.filter((broker) => {
    if (!state.image.brokers.isActive(broker) || hasOnlineDirectory(state, partition, broker)) return false
    if (directoryOf(partition, broker) !== DIRECTORY_LOST) return true
    // This marker also stands for a corrupt log, and stays when the original directory returns. Such a log has records, or known damage.
    const log = state.reportedLogs.of(partition, broker)
    const isOriginal = log !== undefined && (log.endOffset > 0 || log.isDamaged)
    return !isOriginal && !isGivenUp(state, partition, broker)
  })
}

/** Whether a running replica may have a usable log that a comparison would miss. One that has had the time to report it has none. */
export function awaitsActiveReplica(state: ControllerState, partition: PartitionImage): boolean {
  return awaitedReplicas(state, partition).some((it) => state.image.brokers.isActive(it) && !state.reportedLogs.hasFinished(partition, it))
}

/** Whether a replica that was last in sync still has its directory. */
export function hasInSyncDirectory(state: ControllerState, partition: PartitionImage): boolean {
  return lastInSync(partition).some((it) => hasOnlineDirectory(state, partition, it))
}

export function obstaclesOf(state: ControllerState, partition: PartitionImage): readonly Obstacle[] {
  if (!hasInSyncDirectory(state, partition)) return [{ kind: 'disks missing', brokers: lastInSync(partition).toSorted((a, b) => a - b) }]
  const moved = replicasWithoutDirectory(state, partition)
  const awaited = awaitedReplicas(state, partition).filter((broker) => !moved.includes(broker))
  const kindOf = (broker: NodeId): Obstacle['kind'] => {
    if (moved.includes(broker)) return 'other directory'
    return state.image.brokers.isActive(broker) ? 'no report' : 'down'
  }
  return [...awaited, ...moved].map((broker) => ({ kind: kindOf(broker), brokers: [broker] }))
}

/** The cause and its remedy. */
export function adviceFor({ kind, brokers }: Obstacle): string {
  const names = `${brokers.length === 1 ? 'broker' : 'brokers'} ${brokers.join(', ')}`
  if (kind === 'down') return `${names} is down. Start it`
  if (kind === 'other directory')
    return `the log directory of the replica on ${names} is missing or offline. Mount the original volume and restart the broker`
  if (kind === 'disks missing')
    return `the last in-sync replicas were on ${names}, and their log directories are missing or offline. Mount the original volume and restart the broker`
  return `${names} does not report its log. The replica is offline or corrupt, or the broker runs Kafka. Repair or replace it`
}

/** If the metadata names none, every replica that is not being added counts. */
function lastInSync({ replicas, addingReplicas, lastKnownElr, lastIsr, isr }: PartitionImage): readonly NodeId[] {
  const named = [...lastKnownElr, ...lastIsr.complete, ...isr]
  const known = replicas.filter((it) => named.includes(it))
  return known.length > 0 ? known : replicas.filter((it) => !addingReplicas.includes(it))
}
