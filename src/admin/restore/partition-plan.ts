// Decides from which of its kept logs each partition of a deleted topic continues.
//
// The promise: a plan without `mayLoseRecords` has every acknowledged record, however many brokers are unavailable, as long as no log was
// damaged. Only logs that equal the source are in the ISR. If no log is known to have all records, the plan takes the best one, and says so.
import type { Epoch, NodeId } from '../../base/units.ts'
import type { ReservedReplica } from '../../protocol/deleted-topics.ts'
import type { DeletedTopics } from './deleted-topics.ts'

export type Copy = ReservedReplica & { readonly broker: NodeId }

export interface PartitionPlan {
  readonly replicas: readonly NodeId[]
  readonly isr: readonly NodeId[]
  readonly leaderEpoch: Epoch
  /** The log that the partition continues. Undefined if none is left, so that it starts empty. */
  readonly source: Copy | undefined
  readonly mayLoseRecords: boolean
}

type Cluster = Pick<DeletedTopics, 'brokers' | 'unavailable'>

/** By partition. One without any copy starts empty, on the replicas of the first copy's partition. */
export function planPartitions(partitionCount: number, copies: readonly Copy[], cluster: Cluster): PartitionPlan[] {
  const byPartition = Map.groupBy(copies, (it) => it.partition)
  const [anyPartition = []] = byPartition.values()
  const fallback = planPartition(anyPartition, cluster, []).replicas
  return Array.from({ length: partitionCount }, (_, partition) => planPartition(byPartition.get(partition) ?? [], cluster, fallback))
}

/**
 * Decides how one partition is restored from its reserved copies. `fallback` has the replicas of a partition without any copy.
 *
 *  1. The source is a complete copy if there is one. Among equals, the latest epoch wins, and then the longest log.
 *  2. The ISR has only copies that end as the source does. The others truncate and catch up like any follower.
 *  3. The leader epoch exceeds every epoch that a copy knows.
 *  4. Records may be lost unless the source is complete, or every replica was compared.
 */
function planPartition(copies: readonly Copy[], { brokers, unavailable }: Cluster, fallback: readonly NodeId[]): PartitionPlan {
  const [source] = copies.toSorted(
    (a, b) => Number(b.isComplete) - Number(a.isComplete) || b.lastEpoch - a.lastEpoch || b.logEndOffset - a.logEndOffset,
  )
  if (source === undefined) return { replicas: fallback, isr: fallback, leaderEpoch: 0, source, mayLoseRecords: true }
  const holders = copies.map((it) => it.broker)
  const assigned = [source, ...copies].find((it) => it.replicas.length > 0)?.replicas
  const replicas = [...new Set([...(assigned ?? holders), source.broker])].filter((it) => brokers.includes(it))
  const identical = copies.filter((it) => it.lastEpoch === source.lastEpoch && it.logEndOffset === source.logEndOffset)
  const hasAllReplicas = assigned?.every((it) => holders.includes(it)) ?? unavailable.length === 0
  return {
    replicas,
    isr: replicas.filter((broker) => identical.some((it) => it.broker === broker)),
    leaderEpoch: Math.max(...copies.flatMap((it) => [it.leaderEpoch, it.lastEpoch])) + 1,
    source,
    mayLoseRecords: !source.isComplete && !hasAllReplicas,
  }
}
