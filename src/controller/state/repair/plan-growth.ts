// Adds replicas to the topics that have fewer than three only because the cluster had fewer hosts (decision 0203).
//
// Promise: no replica is removed, and a topic whose replicas a user has chosen is not changed. A partition gets one replica at a time. Its
// minimum ISR rises only when that replica is in sync (`minIsrOf`, `copyingReplicas`), so writes continue.
// A partition waits while one of its replicas is out of sync, because the new host may have come to replace that one. As a further replica,
// it would raise the minimum ISR, and leave no host to which a repair or a drain could move the lost one.
import { NO_NODE } from '../../../base/units.ts'
import { safeReplicationFactor } from '../../../config/default-min-isr.ts'
import { isActive } from '../../../metadata/brokers-image.ts'
import { hostOf } from '../../../metadata/hosts.ts'
import { isReassigning, type PartitionImage } from '../../../metadata/partition-image.ts'
import { brokersSupportGrowth, followsHosts, growthCandidates, growthMarkRecord, markedTopicIds } from '../../../metadata/replica-growth.ts'
import { hasSpaceFor, inRack, isHostFree } from '../balancer/placement-rules.ts'
import { type ControllerState, hostIn, type RecordBatch } from '../state.ts'
import type { RepairSettings } from './repair-settings.ts'
import type { Round } from './round.ts'

/** The partitions that should get a replica on one of the active hosts. It includes those whose copy has started. */
export function partitionsToGrow(state: ControllerState, { isGrowthEnabled }: RepairSettings): PartitionImage[] {
  const { image } = state
  const hosts = [...new Set([...image.brokers.all()].filter(isActive).map(hostOf))]
  if (!isGrowthEnabled || hosts.length < 2 || !brokersSupportGrowth(image)) return []
  const hasFreeHost = ({ replicas, addingReplicas }: PartitionImage): boolean =>
    hosts.some((host) => !replicas.some((id) => hostIn(state, id) === host && !addingReplicas.includes(id)))
  return [...growthCandidates(image)]
    .filter((topic) => followsHosts(image, topic))
    .flatMap(({ partitions }) => partitions.flatMap((it) => (it !== undefined && lacksReplicas(it) && hasFreeHost(it) ? it : [])))
}

/** Starts as many copies as the wave admits, for the partitions with the fewest replicas first. */
export function planGrowth(round: Round, partitions: readonly PartitionImage[]): void {
  const { moves, cancellations } = round.input
  for (const partition of partitions.toSorted((a, b) => a.replicas.length - b.replicas.length)) {
    if (round.isWaveFull) return
    if (partition.leader < 0 || isReassigning(partition) || moves.isChanged(partition) || cancellations.isPostponed(partition)) continue
    const { replicas, isr } = partition
    if (isr.length < replicas.length) continue
    const bytes = round.sizeOf(partition)
    const [to] = round.targets
      .filter((id) => isHostFree(round.topology, replicas, id, NO_NODE) && round.canCopy(partition, id))
      .filter((id) => round.hasSpace(id, (space) => hasSpaceFor(space, bytes)))
      .sort(
        (a, b) =>
          inRack(round.topology, replicas, a, NO_NODE) - inRack(round.topology, replicas, b, NO_NODE) ||
          round.compareLoads(a, b, partition),
      )
    if (to !== undefined) round.maybeStart({ kind: 'grow', partition, from: NO_NODE, to })
  }
}

/** A topic needs its mark only while it exists and lacks replicas. */
export function removeSpentMarks({ image }: ControllerState, out: RecordBatch): void {
  for (const id of markedTopicIds(image)) {
    const partitions = image.topics.byId(id)?.partitions ?? []
    // A reassignment that is removing replicas may leave too few.
    if (!partitions.some((it) => it !== undefined && (lacksReplicas(it) || isReassigning(it))))
      out.add('config', growthMarkRecord(id, null))
  }
}

function lacksReplicas({ replicas, addingReplicas }: PartitionImage): boolean {
  return replicas.length - addingReplicas.length < safeReplicationFactor
}
