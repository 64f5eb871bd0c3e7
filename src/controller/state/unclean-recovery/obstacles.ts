import type { NodeId } from '../../../base/units.ts'
import { DIRECTORY_LOST, directoryOf, type PartitionImage } from '../../../metadata/partition-image.ts'
import { recoveryOffsetOf } from '../../../metadata/quorum-recovery.ts'
import { type ControllerState, hasOnlineDirectory } from '../state.ts'

/** A reason why the logs of a partition cannot decide its election yet. */
export interface Obstacle {
  readonly kind: 'disks missing' | 'down' | 'no report'
  readonly brokers: readonly NodeId[]
}

/** The replicas that have not reported their logs, and can be expected to. */
export function awaitedReplicas(state: ControllerState, partition: PartitionImage): readonly NodeId[] {
  const { image, reportedLogs } = state
  return partition.replicas.filter((broker) => {
    if (reportedLogs.of(partition, broker) !== undefined) return false
    // A broker opens no log for an ISR member whose directory is gone.
    if (image.brokers.isActive(broker)) return !partition.isr.includes(broker) || hasOnlineDirectory(state, partition, broker)
    // The operator has excluded the broker from a recovery of the metadata.
    return directoryOf(partition, broker) !== DIRECTORY_LOST || recoveryOffsetOf(image) === null
  })
}

export function awaitsActiveReplica(state: ControllerState, partition: PartitionImage): boolean {
  return awaitedReplicas(state, partition).some((it) => state.image.brokers.isActive(it))
}

export function obstaclesOf(state: ControllerState, partition: PartitionImage, awaited: readonly NodeId[]): readonly Obstacle[] {
  const brokers = lastInSync(partition)
  if (!brokers.some((it) => hasOnlineDirectory(state, partition, it)))
    return [{ kind: 'disks missing', brokers: brokers.toSorted((a, b) => a - b) }]
  return awaited.map((broker) => ({ kind: state.image.brokers.isActive(broker) ? 'no report' : 'down', brokers: [broker] }))
}

/** The cause and its remedy. */
export function adviceFor({ kind, brokers }: Obstacle): string {
  const names = `${brokers.length === 1 ? 'broker' : 'brokers'} ${brokers.join(', ')}`
  if (kind === 'down') return `${names} is down. Start it`
  if (kind === 'disks missing')
    return `the last in-sync replicas were on ${names}, and their log directories are missing or offline. Mount the original volume and restart the broker`
  return `${names} does not report its log. The replica is offline or corrupt, or the broker runs Kafka or an earlier release. Repair or upgrade it`
}

/** If the metadata names none, every replica that is not being added counts. */
function lastInSync({ replicas, addingReplicas, lastKnownElr, lastIsr, isr }: PartitionImage): readonly NodeId[] {
  const known = replicas.filter((it) => lastKnownElr.includes(it) || lastIsr.complete.includes(it) || isr.includes(it))
  return known.length > 0 ? known : replicas.filter((it) => !addingReplicas.includes(it))
}
