import { NO_NODE, type NodeId } from '../../../base/units.ts'
import type { PartitionImage } from '../../../metadata/partition-image.ts'
import type { RecordDraft } from '../../../metadata/record-types.ts'
import type { BrokenLinks } from './broken-links.ts'
import { changeContext, type ControllerState, partitionsAt } from '../state.ts'
import { type ChangeContext, partitionChange } from '../partitions/partition-change.ts'
import type { Changes } from './demotion.ts'

/**
 * The changes for the leader partitions of the brokers with broken links.
 *
 *  1. Leadership moves to a better connected ISR member. The old leader stays in the ISR if it reaches the new one.
 *  2. Followers that cannot reach the leader leave the ISR, unless that would take it below min ISR and so help no write.
 *  3. If no ISR member could commit but an ELR member could, the ISR is emptied, as if its members were fenced, and that replica is elected.
 */
export function* avoidBrokenLinks(state: ControllerState): Changes {
  const { links } = state.fitness
  for (const broker of links.affected()) {
    for (const { topic, partition } of partitionsAt(state, state.index.inIsrOf(broker))) {
      if (partition.leader !== broker || !links.shouldAvoid(broker, topic.name)) continue
      const draft = changeOf(links, partition, changeContext(state, topic, partition))
      if (draft !== null && draft.leader !== NO_NODE) yield draft
    }
  }
}

function changeOf(links: BrokenLinks, partition: PartitionImage, context: ChangeContext): RecordDraft<'partitionChange'> | null {
  const { replicas, isr } = partition
  const ableToLead = (members: readonly NodeId[]): readonly NodeId[] =>
    replicas.filter((id) => members.includes(id) && context.isActive(id) && context.hasReplica(id))
  const canCommit = (id: NodeId): boolean => links.canCommit(id, replicas, context.minIsr)
  const elect = (elected: NodeId, members: readonly NodeId[]) =>
    partitionChange(partition, { isr: members }, { ...context, isActive: (id) => id === elected })

  const leader = context.chooseLeader([partition.leader, ...ableToLead(isr)]) ?? partition.leader
  const fromElr = canCommit(leader) ? undefined : context.chooseLeader(ableToLead(partition.eligibleLeaderReplicas).filter(canCommit))
  if (fromElr !== undefined) return elect(fromElr, [])
  return elect(leader, connectedIsr(links, { leader, isr, replicas }, context.minIsr))
}

/** The ISR after rule 2. */
export function connectedIsr(
  links: BrokenLinks,
  { leader, isr, replicas }: Pick<PartitionImage, 'leader' | 'isr' | 'replicas'>,
  minIsr: number,
): readonly NodeId[] {
  const connected = isr.filter((id) => !links.isBroken(id, leader))
  return connected.length >= Math.min(minIsr, replicas.length) ? connected : isr
}
