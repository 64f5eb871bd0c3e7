// Decides the replicas and the ISR that a partition change starts from, and whether it completes a reassignment (KIP-455). Pure.
//
// Promise: a reassignment completes only if the replicas that stay have an ISR that can commit, so `min.insync.replicas` of them (or all)
// have every committed record. Otherwise it waits, without a time limit. Kafka accepts a single replica (KAFKA-15665).
// A move within one host swaps one copy for another, and does not wait for that. A replica that the target's own list omits is removed at
// once: the caller answers for it.
import type { NodeId } from '../../../base/units.ts'
import { needsLogComparison, type PartitionImage } from '../../../metadata/partition-image.ts'
import { type ChangeContext, losesData, type PartitionTarget } from './partition-target.ts'

export interface Assignment {
  /** The preferred leader comes first. Includes the adding and the removing replicas. */
  readonly replicas: readonly NodeId[]
  /** The ISR before the election. It may be empty, with or without ELR. */
  readonly isr: readonly NodeId[]
  readonly adding: readonly NodeId[]
  readonly removing: readonly NodeId[]
}

type Cluster = Pick<ChangeContext, 'hostOf' | 'minIsr'>

export type Progress =
  /** The ISR may lack records that a removing replica has. Its member may have lost data, or a comparison of logs is replacing it. */
  | 'isr-in-doubt'
  /** An adding replica is not in sync. */
  | 'copying'
  /** Too few of the replicas that stay are in sync. */
  | 'below-min-isr'
  | 'complete'

export function nextAssignment(partition: PartitionImage, target: PartitionTarget, cluster: Cluster): Assignment {
  const requested = requestedAssignment(partition, target)
  // Stryker disable next-line ConditionalExpression: only saves time, since completing no reassignment changes nothing
  if (requested.adding.length + requested.removing.length === 0) return requested
  const ongoing = withHostMovesCompleted(requested, partition.isr, cluster)
  return progressOf(ongoing, partition, target, cluster) === 'complete' ? withoutRemoving(ongoing) : ongoing
}

/** Whether the ISR is large enough to commit. If so, replicas outside it may miss committed records. */
export function canCommit(isr: readonly NodeId[], replicas: readonly NodeId[], minIsr: number): boolean {
  return isr.length >= Math.min(minIsr, replicas.length)
}

/** An ISR member must be a replica that has lost no data. Kafka has stored ISRs with former replicas (KAFKA-9672). */
function requestedAssignment(partition: PartitionImage, target: PartitionTarget): Assignment {
  const { replicas = partition.replicas, isr = partition.isr } = target
  return {
    replicas,
    isr: isr.filter((id) => replicas.includes(id) && !losesData(target, id)),
    adding: target.adding ?? partition.addingReplicas,
    removing: target.removing ?? partition.removingReplicas,
  }
}

export function progressOf(ongoing: Assignment, partition: PartitionImage, target: PartitionTarget, { minIsr }: Cluster): Progress {
  if (needsLogComparison(partition) || target.mostComplete !== undefined) return 'isr-in-doubt'
  const { isr, replicas } = withoutRemoving(ongoing)
  if (!ongoing.adding.every((id) => isr.includes(id))) return 'copying'
  if (isr.length === 0 || !canCommit(isr, replicas, minIsr)) return 'below-min-isr'
  return 'complete'
}

function withoutRemoving({ replicas, isr, removing }: Assignment): Assignment {
  const stays = (id: NodeId): boolean => !removing.includes(id)
  return { replicas: replicas.filter(stays), isr: isr.filter(stays), adding: [], removing: [] }
}

/**
 * No change brings two brokers of one host into the ISR, so min ISR counts hosts (decision 0064). A removing replica is dropped in the change
 * that would. Its successor is then no longer adding, so a cancellation keeps it.
 *
 * Two brokers that were in the ISR before their host was declared stay until the reassignment completes.
 */
function withHostMovesCompleted(requested: Assignment, isrBefore: readonly NodeId[], { hostOf }: Cluster): Assignment {
  const joins = (id: NodeId): boolean => requested.isr.includes(id) && !isrBefore.includes(id)
  let assignment = requested
  for (const old of requested.removing) {
    const neighbours = without(assignment.isr, old).filter((id) => hostOf(id) === hostOf(old))
    const successor = joins(old) ? neighbours[0] : neighbours.find(joins)
    if (successor === undefined) continue
    assignment = {
      replicas: without(assignment.replicas, old),
      isr: without(assignment.isr, old),
      adding: without(assignment.adding, successor),
      removing: without(assignment.removing, old),
    }
  }
  return assignment
}

function without(replicas: readonly NodeId[], dropped: NodeId): readonly NodeId[] {
  return replicas.filter((id) => id !== dropped)
}
