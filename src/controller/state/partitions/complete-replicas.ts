// Decides what a partition remembers about the replicas outside its ISR. Pure.
//
// Below `min.insync.replicas` the high watermark does not advance, so a replica that leaves the ISR then keeps every committed record.
// Three lists record that. Each starts again when the partition can commit, and after an election that may lose records.
//
//   ELR (KIP-966)    Has every committed record, and may be elected cleanly. A replica leaves it when it may have lost data.
//   last known ELR   Had every committed record, and may have lost some. It only ranks the replicas for an unclean election.
//   `LastIsr`        For durable partitions. Like the ELR, but it outlasts a power loss. Only a comparison of the logs relies on it.
//
// A leader accepts acks=1 below the minimum too, and first revokes the eligibility of the replicas outside its ISR. They then move from
// the ELR to the last known ELR, and from `LastIsr.complete` to `LastIsr.presumed`, where they can still confirm the leader's log.
//
// Promise: a replica in the ELR or in `LastIsr.complete` has every acknowledged record, if each loss of data is reported in `lossy`.
import { NO_NODE, type NodeId } from '../../../base/units.ts'
import { type LastIsr, noLastIsr } from '../../../metadata/last-isr.ts'
import { hasEligibleLeaderReplicas } from '../../../metadata/metadata-version.ts'
import { isInIsrOrElr, needsLogComparison, type PartitionImage } from '../../../metadata/partition-image.ts'
import { type Assignment, canCommit } from './next-assignment.ts'
import { type ChangeContext, losesData, type PartitionTarget } from './partition-target.ts'

/** A partition after its election. */
export interface Leadership {
  readonly leader: NodeId
  readonly replicas: readonly NodeId[]
  readonly isr: readonly NodeId[]
  readonly elr: readonly NodeId[]
  /** The leader was not known to have every committed record. */
  readonly isUnclean: boolean
  /** There is no leader, and no replica that is known to have every committed record. */
  readonly isInDoubt: boolean
}

/** The ELR before the election (PartitionChangeBuilder.maybePopulateTargetElr). */
export function eligibleReplicas(
  partition: PartitionImage,
  { isr, replicas }: Assignment,
  target: PartitionTarget,
  context: ChangeContext,
): readonly NodeId[] {
  if (!context.elrEnabled || canCommit(isr, replicas, context.minIsr) || target.revokesEligibility === true) return []
  // An ISR that is in doubt, from the time before ELR was enabled, proves nothing.
  if (needsLogComparison(partition)) return []
  const wereComplete = distinct([...partition.eligibleLeaderReplicas, ...partition.isr])
  const areComplete = wereComplete.filter((id) => replicas.includes(id) && !losesData(target, id))
  return areComplete.filter((id) => !isr.includes(id))
}

export function lastKnownElrAfter(
  partition: PartitionImage,
  after: Leadership,
  target: PartitionTarget,
  context: ChangeContext,
): readonly NodeId[] {
  if (after.isUnclean) return []
  if (needsLogComparison(partition)) return partition.lastKnownElr
  if (context.elrEnabled) return formerlyComplete(partition, after, target, context)
  // Without ELR the ISR cannot be empty. Listing its members here marks them as being in doubt (`needsLogComparison`).
  return after.isInDoubt && hasEligibleLeaderReplicas(context.metadataVersion) ? after.isr : []
}

/**
 * After a restart of the whole cluster, the ISR still lists brokers that are gone, and the first broker to register leaves an ISR that only
 * seems able to commit. The list therefore stays, and takes each restarted broker, until a leader is known to run.
 */
function formerlyComplete(
  partition: PartitionImage,
  { leader, isr, elr, replicas }: Leadership,
  // Stryker disable next-line ArrayDeclaration: the mutant's element is no broker
  { lossy = [], restarted = NO_NODE, revokesEligibility = false }: PartitionTarget,
  context: ChangeContext,
): readonly NodeId[] {
  const wasComplete = (id: NodeId): boolean => isInIsrOrElr(partition, id)
  const isStalled = leader !== NO_NODE && !isEitherRunning(leader, partition.leader, context)
  if (canCommit(isr, replicas, context.minIsr) && !isStalled) return []
  const leaving = (isStalled ? [...lossy, restarted] : lossy).filter(wasComplete)
  const revoked = revokesEligibility ? partition.eligibleLeaderReplicas : []
  const listed = [...revoked, ...partition.lastKnownElr, ...leaving]
  if (leader !== NO_NODE) return distinct(listed).filter((id) => !isr.includes(id) && !elr.includes(id))
  // The last known leader comes first, even if it is still eligible.
  return distinct([partition.leader, ...listed]).filter((id) => id !== NO_NODE && !isr.includes(id))
}

function isEitherRunning(leader: NodeId, formerLeader: NodeId, { hasHeartbeat }: ChangeContext): boolean {
  return hasHeartbeat(leader) || hasHeartbeat(formerLeader)
}

export function lastIsrAfter(partition: PartitionImage, after: Leadership, target: PartitionTarget, context: ChangeContext): LastIsr {
  const mayLoseRecords = after.isUnclean && target.isLossless !== true
  if (mayLoseRecords || isCommitting(after, context)) return noLastIsr
  const { complete, presumed } = lastInSync(partition, after.replicas, target, context)
  // An old metadata version has no last known ELR to mark the doubt. The flag then stays through an upgrade.
  const usesFlag = partition.lastIsr.isInDoubt || !hasEligibleLeaderReplicas(context.metadataVersion)
  return { complete, presumed, isInDoubt: after.isInDoubt && usesFlag }
}

/** The replicas that had every committed record before the change, and have lost no fsynced data in it. */
export function lastInSync(
  partition: PartitionImage,
  replicas: readonly NodeId[],
  target: PartitionTarget,
  context: ChangeContext,
): LastIsr {
  if (!context.tracksLastIsr) return noLastIsr
  const earlier = isCommitting(partition, context)
    ? { ...noLastIsr, presumed: target.recentlyInSync ?? noLastIsr.presumed }
    : partition.lastIsr
  const isIsrTrusted = !needsLogComparison(partition)
  const complete: NodeId[] = []
  const presumed: NodeId[] = []
  for (const id of replicas) {
    const isProven = earlier.complete.includes(id) || (isIsrTrusted && isInIsrOrElr(partition, id))
    if (!isProven && !earlier.presumed.includes(id)) continue
    // A replica that has lost nothing is as good as one whose disk shows that it fsynced.
    if (losesData(target, id) && target.isFlushed !== true) continue
    if (isProven && !isRevoked(target, id)) complete.push(id)
    else presumed.push(id)
  }
  return { ...noLastIsr, complete, presumed }
}

function isRevoked({ revokesEligibility, isr }: PartitionTarget, replica: NodeId): boolean {
  return revokesEligibility === true && isr?.includes(replica) !== true
}

function isCommitting({ leader, isr, replicas }: Pick<Leadership, 'leader' | 'isr' | 'replicas'>, { minIsr }: ChangeContext): boolean {
  return leader !== NO_NODE && canCommit(isr, replicas, minIsr)
}

function distinct(brokers: readonly NodeId[]): readonly NodeId[] {
  return brokers.filter((id, at) => brokers.indexOf(id) === at)
}
