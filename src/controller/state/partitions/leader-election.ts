// Decides who leads a partition after a change. Pure.
//
// Promise: a clean election picks a replica that is known to have every committed record, and finds one whenever one can lead. If none can,
// the partition waits. Records are put at risk only by an unclean election, which needs one of these:
//  - the request of an operator or of the topic's config;
//  - a comparison of the logs;
//  - a sole replica that is back after a possible loss while no comparison is to come.
// Kafka also elects the last known leader automatically (PartitionChangeBuilder.canElectLastKnownLeader). This file does not (REP-11).
import { NO_NODE, type NodeId } from '../../../base/units.ts'
import { type LastIsr, membersOf } from '../../../metadata/last-isr.ts'
import type { ChangeContext, Election } from './partition-target.ts'

export interface ElectionFacts {
  /** `unclean` comes from the topic's config, and `any` from an operator. `online` and `preferred` ask for a clean election. */
  readonly election: Election
  /** The leader before the change, or NO_NODE. */
  readonly leader: NodeId
  /** The preferred leader comes first. */
  readonly replicas: readonly NodeId[]
  readonly adding: readonly NodeId[]
  /** The ISR, or the ELR if the ISR is empty. They have every committed record, unless `isInDoubt`. */
  readonly candidates: readonly NodeId[]
  /** The replicas that join the ISR in this change. */
  readonly joining: readonly NodeId[]
  /** No replica is known to have every committed record. Only without ELR is there still a candidate: the last ISR member. */
  readonly isInDoubt: boolean
  /** The winner of a comparison of the logs. */
  readonly mostComplete: NodeId | undefined
  /** The last known leader comes first. */
  readonly lastKnownElr: readonly NodeId[]
  /** The replicas of a durable partition that were last in sync. Computed on demand, because few elections need it. */
  readonly lastIsr: () => LastIsr
}

type Cluster = Pick<ChangeContext, 'isActive' | 'isExcluded' | 'isInMaintenance' | 'hasReplica' | 'chooseLeader' | 'comparesLogs'>

export type Situation =
  // Clean elections
  /** A preferred election, and the preferred replica is the best candidate. */
  | 'preferred-replica'
  /** The leader is still a candidate, and can lead. */
  | 'current-leader'
  /** The best of the other candidates takes over. */
  | 'complete-replica'
  // No leader
  /** No candidate can lead, and nothing allows an unclean election, or no replica is available for one. */
  | 'awaits-replica'
  /** A comparison of the logs will make a better choice than this file can. */
  | 'awaits-log-comparison'
  // Unclean elections
  /** The logs have been compared. The caller says whether the comparison has shown that nothing is lost. */
  | 'most-complete-log'
  /** Without ELR, the last ISR member is back after a possible loss, and an operator or the topic's config accepts that. */
  | 'last-isr-member'
  /** The only replica is back after a possible loss. There is no other one to wait for. */
  | 'sole-replica'
  /** An operator or the topic's config accepts the loss of records. */
  | 'out-of-sync-replica'

export interface Elected {
  readonly situation: Situation
  /** NO_NODE if the partition waits. */
  readonly leader: NodeId
}

const awaitsReplica: Elected = { situation: 'awaits-replica', leader: NO_NODE }
const awaitsLogComparison: Elected = { situation: 'awaits-log-comparison', leader: NO_NODE }

export function elect(facts: ElectionFacts, cluster: Cluster): Elected {
  if (facts.mostComplete !== undefined) return { situation: 'most-complete-log', leader: facts.mostComplete }
  if (facts.isInDoubt) return electInDoubt(facts, cluster)
  return electCleanly(facts, cluster) ?? electWhileCandidatesAreAway(facts, cluster)
}

/** Null if no candidate can lead. */
function electCleanly(facts: ElectionFacts, cluster: Cluster): Elected | null {
  const available = availableCandidates(facts, cluster)
  const best = cluster.chooseLeader(available)
  if (best === undefined) return null
  const isPreferred = best === facts.replicas[0] && !cluster.isInMaintenance(best)
  if (facts.election === 'preferred' && isPreferred) return { situation: 'preferred-replica', leader: best }
  if (available.includes(facts.leader)) return { situation: 'current-leader', leader: facts.leader }
  return { situation: 'complete-replica', leader: best }
}

/** A replica with every committed record exists, so waiting for it loses nothing. */
function electWhileCandidatesAreAway(facts: ElectionFacts, cluster: Cluster): Elected {
  if (facts.election === 'any') return electOutOfSync(facts, cluster)
  if (facts.election !== 'unclean') return awaitsReplica
  // A durable replica that left the ISR by a power loss probably has every record too. Its log will show that.
  const hasDurableReplica = membersOf(facts.lastIsr()).some((id) => canLead(id, facts, cluster))
  return hasDurableReplica && cluster.comparesLogs() ? awaitsLogComparison : electOutOfSync(facts, cluster)
}

/** Any election may lose records. Only an operator's `any` overrides a comparison of the logs. */
function electInDoubt(facts: ElectionFacts, cluster: Cluster): Elected {
  const { election } = facts
  if (election === 'preferred') return awaitsReplica
  // Logs that a durable partition lists as complete are compared whatever the cluster's setting is.
  const willCompare = cluster.comparesLogs() || facts.lastIsr().complete.length > 0
  if (willCompare && election !== 'any') return awaitsLogComparison
  // Another replica may have the records that the last ISR member has lost.
  if (election === 'online') return electSoleReplica(facts, cluster)
  const lastMember = cluster.chooseLeader(availableCandidates(facts, cluster))
  return lastMember === undefined ? electOutOfSync(facts, cluster) : { situation: 'last-isr-member', leader: lastMember }
}

function electSoleReplica(facts: ElectionFacts, cluster: Cluster): Elected {
  if (facts.replicas.length > 1) return awaitsReplica
  const leader = facts.replicas.find((id) => canLead(id, facts, cluster))
  return leader === undefined ? awaitsReplica : { situation: 'sole-replica', leader }
}

/**
 * Takes the replica that probably has the most records, and one whose directory is gone only as the last resort. An adding replica needs
 * an operator's request, because it may be empty, and the others would truncate their logs to match it.
 */
function electOutOfSync({ election, replicas, adding, lastKnownElr }: ElectionFacts, cluster: Cluster): Elected {
  const established = replicas.filter((id) => !adding.includes(id))
  const ranked = [...lastKnownElr, ...movedToEnd(established, cluster.isInMaintenance)]
  if (election === 'any') ranked.push(...adding)
  const available = ranked.filter((id) => replicas.includes(id) && cluster.isActive(id))
  const leader = available.find(cluster.hasReplica) ?? available[0]
  return leader === undefined ? awaitsReplica : { situation: 'out-of-sync-replica', leader }
}

/** The candidates that can lead, in the order of the replicas, and excluded brokers last. */
function availableCandidates(facts: ElectionFacts, cluster: Cluster): readonly NodeId[] {
  const available = facts.replicas.filter((id) => facts.candidates.includes(id) && canLead(id, facts, cluster))
  return movedToEnd(available, cluster.isExcluded)
}

/** A replica whose directory is gone has lost its data, even if it is in the ISR. One that is joining the ISR has copied the data again. */
function canLead(broker: NodeId, { joining }: ElectionFacts, cluster: Cluster): boolean {
  if (!cluster.isActive(broker)) return false
  return cluster.hasReplica(broker) || joining.includes(broker)
}

function movedToEnd(brokers: readonly NodeId[], isLast: (broker: NodeId) => boolean): readonly NodeId[] {
  const last = brokers.filter(isLast)
  // Stryker disable next-line ConditionalExpression: saves two lists in nearly every election
  if (last.length === 0) return brokers
  return [...brokers.filter((id) => !last.includes(id)), ...last]
}
