// Replaces the replicas of lost brokers, one replica of a partition at a time.
import type { NodeId } from '../../../base/units.ts'
import { repairKeys } from '../../../config/tables/repair.ts'
import { isInIsrOrElr, isReassigning, type PartitionImage, targetReplicas } from '../../../metadata/partition-image.ts'
import type { BlockedRepair } from '../../../protocol/repair-fields.ts'
import { hasSpaceFor, inRack, isHostFree } from '../balancer/placement-rules.ts'
import { incompleteCopies } from './moves.ts'
import type { Round } from './round.ts'

export const blockReasons = ['paused', 'no-leader', 'no-broker', 'no-space', 'reassigning'] as const
type BlockReason = (typeof blockReasons)[number]

const explanations: Readonly<Record<BlockReason, string>> = {
  paused: `too many brokers are missing. Start them, or raise ${repairKeys.missingPercentMax.name}.`,
  'no-leader': 'there is no leader to copy from. Start one of the replicas.',
  'no-broker': 'no other broker can take a replica. Add a broker on another host, or look for cordoned, held or unreachable ones.',
  'no-space': 'no suitable broker has enough free disk space. Free some space, or add a broker.',
  reassigning: 'an operator\'s reassignment is in progress. Wait for it, or stop it with "odradek rebalance cancel".',
}

export interface RepairNeeds {
  /** Partitions with a lost replica whose replacement has not started. */
  readonly waiting: number
  readonly blocked: readonly BlockedRepair[]
}

/** Starts as many repairs as the wave admits, for the partitions with the fewest in-sync replicas first. */
export function planRepairs(round: Round): RepairNeeds {
  const { missing, moves } = round.input
  const brokers = missing.isPaused ? missing.all : [...missing.lost]
  const partitions = [...new Set(brokers.flatMap((id) => [...round.loadOf(id).partitions]))].sort((a, b) => a.isr.length - b.isr.length)
  const byReason = new Map<BlockReason, PartitionImage[]>()
  for (const partition of partitions) {
    const reason = missing.isPaused ? 'paused' : maybeRepair(round, partition)
    if (reason !== null) byReason.getOrInsert(reason, []).push(partition)
  }
  for (const it of moves.ongoing.keys()) if (it.leader < 0 && !partitions.includes(it)) byReason.getOrInsert('no-leader', []).push(it)
  const blocked = [...byReason].map(([reason, own]) => {
    const causes = brokers.filter((id) => own.some((it) => it.replicas.includes(id)))
    const message = `Cannot repair ${own.length} partition(s) of missing broker(s) ${causes.join(', ')}: ${explanations[reason]}`
    return { reason, message, partitions: own.length, brokers: causes }
  })
  return { waiting: partitions.length - moves.started.length, blocked }
}

/** Returns null if the repair has started, or will start without an operator. */
function maybeRepair(round: Round, partition: PartitionImage): BlockReason | null {
  const { missing, moves, cancellations } = round.input
  if (partition.leader < 0) return 'no-leader'
  if (moves.isChanged(partition) || cancellations.isPostponed(partition)) return null
  if (isReassigning(partition) && !moves.ongoing.has(partition)) return 'reassigning'
  // A move whose copy is complete is waiting for min ISR, which takes the replacement of the next lost replica.
  if (incompleteCopies(partition).length > 0) return null
  if (round.isWaveFull && !moves.ongoing.has(partition)) return null
  const holders = targetReplicas(partition)
  // A lost replica in the ELR is still a complete copy, so it goes last.
  const lost = holders
    .filter((id) => missing.lost.has(id))
    .sort((a, b) => Number(isInIsrOrElr(partition, a)) - Number(isInIsrOrElr(partition, b)))
  const optionsAmong = (brokers: readonly NodeId[]) =>
    brokers.flatMap((to) => {
      const from = lost.find((id) => isHostFree(round.topology, holders, to, id))
      if (from === undefined || !round.canCopy(partition, to)) return []
      return { from, to, crowding: inRack(round.topology, holders, to, from, missing.lost) }
    })
  const possible = optionsAmong(round.targets)
  if (possible.length === 0) return 'no-broker'
  const bytes = round.sizeOf(partition)
  const fitting = possible.filter(({ to }) => round.hasSpace(to, (space) => hasSpaceFor(space, bytes)))
  if (fitting.length === 0) return 'no-space'
  const crowding = Math.min(...fitting.map((it) => it.crowding))
  // A broker in a better rack may just be restarting. The last copy does not wait for it.
  if (partition.isr.length > 1 && optionsAmong(missing.expected).some((it) => it.crowding < crowding)) return null
  const best = fitting.filter((it) => it.crowding === crowding).sort((a, b) => round.compareLoads(a.to, b.to, partition))
  for (const { from, to } of best) if (round.maybeStart({ kind: 'repair', partition, from, to })) break
  return null
}
