import { NO_NODE, type NodeId } from '../../../base/units.ts'
import { needsExcludedReplica } from '../../../config/stall-exclusion.ts'
import type { PartitionImage } from '../../../metadata/partition-image.ts'
import type { RecordDraft } from '../../../metadata/record-types.ts'
import type { TopicImage } from '../../../metadata/topics-image.ts'
import { successorOf } from '../partitions/maintenance-drain.ts'
import { type ChangeContext, partitionChange } from '../partitions/partition-change.ts'
import { changeContext, type ControllerState, partitionsAt } from '../state.ts'

export type Changes = Generator<RecordDraft<'partitionChange'>>

/** Moves the broker's leaderships to other ISR members, and removes it from each ISR whose leader would not add it again. */
export function* demote(state: ControllerState, broker: NodeId): Changes {
  const gained = new Map<NodeId, number>()
  const leaderships = (id: NodeId): number => state.index.leaderships(id) + (gained.get(id) ?? 0)
  for (const { partition, context } of inIsrOf(state, broker)) {
    const ranking = { ...context, isExcluded: (id: NodeId) => id === broker || context.isExcluded(id) }
    const leader = partition.leader === broker ? successorOf(partition, ranking, leaderships) : partition.leader
    if (leader === undefined || leader === broker || !context.isActive(leader)) continue
    const others = partition.isr.filter((id) => id !== broker)
    const leaves = state.fitness.appliesExclusions(leader) && !needsExcludedReplica(others.length, context.minIsr)
    if (!leaves && leader === partition.leader) continue
    const draft = partitionChange(partition, leaves ? { isr: others } : {}, { ...context, isActive: (id) => id === leader })
    if (draft === null || draft.leader === NO_NODE) continue
    if (leader !== partition.leader) gained.set(leader, (gained.get(leader) ?? 0) + 1)
    yield draft
  }
}

/** Elects the broker wherever it is the preferred replica and in the ISR. */
export function* restoreLeaderships(state: ControllerState, broker: NodeId): Changes {
  for (const { topic, partition } of awaitingLeader(state, broker)) {
    if (!partition.isr.includes(broker)) continue
    const draft = partitionChange(partition, { election: 'preferred' }, changeContext(state, topic, partition))
    if (draft?.leader === broker) yield draft
  }
}

/** The partitions that prefer the broker and have another leader. */
export function* awaitingLeader(state: ControllerState, broker: NodeId): Generator<{ topic: TopicImage; partition: PartitionImage }> {
  for (const { topic, partition } of partitionsAt(state, state.index.imbalanced.all())) {
    if (partition.replicas[0] === broker) yield { topic, partition }
  }
}

function* inIsrOf(state: ControllerState, broker: NodeId): Generator<{ partition: PartitionImage; context: ChangeContext }> {
  for (const { topic, partition } of partitionsAt(state, state.index.inIsrOf(broker))) {
    if (partition.isr.length > 1) yield { partition, context: changeContext(state, topic, partition) }
  }
}
