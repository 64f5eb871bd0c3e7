// Computes every change to a partition's leader, ISR, ELR and replicas (org.apache.kafka.controller.PartitionChangeBuilder). Pure.
//
// Promise: the leader and the members of the ISR and ELR have every committed record. This holds through any crashes, power losses and
// failed disks, if leaders propose only replicas that have caught up, and callers report each possible loss in `lossy` or `hasReplica`.
// If no such replica can lead, the partition has no leader. An unclean election ends that wait, and marks the partition RECOVERING unless
// the logs have shown that nothing is lost.
//
// A change has four steps:
//  1. next-assignment.ts     the replicas and the ISR, with a reassignment completed if possible
//  2. leader-election.ts     the leader
//  3. complete-replicas.ts   the lists of complete replicas outside the ISR
//  4. this file              the record, which has only the fields that differ
//
// With ELR (KIP-966) the ISR may be empty. Without it, the last members stay in the ISR of a leaderless partition. If one of them may have
// lost data, the partition is in doubt, as it is when ISR and ELR are both empty.
import { AssertionError, unreachable } from '../../../base/assert.ts'
import { sameList } from '../../../base/lists.ts'
import { NO_NODE, type NodeId, type Uuid } from '../../../base/units.ts'
import { isEmptyLastIsr, type LastIsr, lastIsrTag } from '../../../metadata/last-isr.ts'
import { bumpsLeaderEpochOnIsrShrink, hasDirectories } from '../../../metadata/metadata-version.ts'
import {
  directoryOf,
  isInIsrOrElr,
  needsLogComparison,
  NO_LEADER_CHANGE,
  NO_RECOVERY_STATE_CHANGE,
  type PartitionImage,
  RECOVERING,
} from '../../../metadata/partition-image.ts'
import type { RecordDraft } from '../../../metadata/record-types.ts'
import { eligibleReplicas, lastInSync, lastIsrAfter, lastKnownElrAfter, type Leadership } from './complete-replicas.ts'
import { elect, type ElectionFacts } from './leader-election.ts'
import { type Assignment, canCommit, nextAssignment } from './next-assignment.ts'
import { type ChangeContext, losesData, type PartitionTarget } from './partition-target.ts'

export type { ChangeContext, PartitionTarget } from './partition-target.ts'

type Change = RecordDraft<'partitionChange'>

/** Returns null if nothing changes. */
export function partitionChange(partition: PartitionImage, target: PartitionTarget, context: ChangeContext): Change | null {
  const assignment = nextAssignment(partition, target, context)
  const after = leadershipAfter(partition, assignment, target, context)
  const problem = brokenPromise(partition, after, target, context.minIsr)
  // Stryker disable next-line ConditionalExpression,StringLiteral: no input breaks the promise
  if (problem !== null) throw new AssertionError(`partition ${partition.partition} of ${partition.topicId}: ${problem}`)
  const lastIsr = lastIsrAfter(partition, after, target, context)
  const recovery = isRecovering(after, lastIsr, target) ? RECOVERING : (target.leaderRecoveryState ?? partition.leaderRecoveryState)
  // A fencing computes thousands of changes, and object spreads here would take most of its time.
  const change: Change = {
    topicId: partition.topicId,
    partitionId: partition.partition,
    isr: ifChanged(partition.isr, after.isr),
    leader: bumpsLeaderEpoch(partition, after, target, context) ? after.leader : NO_LEADER_CHANGE,
    leaderRecoveryState: recovery === partition.leaderRecoveryState ? NO_RECOVERY_STATE_CHANGE : recovery,
    eligibleLeaderReplicas: ifChanged(partition.eligibleLeaderReplicas, after.elr),
    lastKnownElr: ifChanged(partition.lastKnownElr, lastKnownElrAfter(partition, after, target, context)),
    replicas: ifChanged(partition.replicas, assignment.replicas),
    addingReplicas: ifChanged(partition.addingReplicas, assignment.adding),
    removingReplicas: ifChanged(partition.removingReplicas, assignment.removing),
    directories: changedDirectories(partition, after, target, context),
  }
  if (changesNoField(change) && keepsAll(partition.lastIsr, lastIsr)) return null
  return isEmptyLastIsr(lastIsr) ? change : { ...change, ...lastIsrTag(lastIsr) }
}

function leadershipAfter(partition: PartitionImage, assignment: Assignment, target: PartitionTarget, context: ChangeContext): Leadership {
  const { replicas, isr } = assignment
  const elr = eligibleReplicas(partition, assignment, target, context)
  const facts = electionFacts(partition, assignment, elr, target, context)
  const { situation, leader } = elect(facts, context)
  switch (situation) {
    case 'preferred-replica':
    case 'current-leader':
    case 'complete-replica': {
      if (isr.length > 0) return { leader, replicas, isr, elr, isUnclean: false, isInDoubt: false }
      // An ELR member becomes the only ISR member. The others stay eligible unless it can commit alone.
      const others = canCommit([leader], replicas, context.minIsr) ? [] : elr.filter((id) => id !== leader)
      return { leader, replicas, isr: [leader], elr: others, isUnclean: false, isInDoubt: false }
    }
    case 'awaits-replica':
    case 'awaits-log-comparison': {
      const keepsLastMembers = isr.length === 0 && !context.elrEnabled
      return { leader, replicas, isr: keepsLastMembers ? partition.isr : isr, elr, isUnclean: false, isInDoubt: facts.isInDoubt }
    }
    case 'most-complete-log':
    case 'last-isr-member':
    case 'sole-replica':
    case 'out-of-sync-replica':
      // The leader's log now defines the committed records, and no other replica is known to match it.
      return { leader, replicas, isr: [leader], elr: [], isUnclean: true, isInDoubt: false }
    // Stryker disable next-line ConditionalExpression: the cases are exhaustive
    default:
      return unreachable(situation)
  }
}

function electionFacts(
  partition: PartitionImage,
  { replicas, isr, adding }: Assignment,
  elr: readonly NodeId[],
  target: PartitionTarget,
  context: ChangeContext,
): ElectionFacts {
  const candidates = isr.length > 0 ? isr : elr
  return {
    election: target.election ?? 'online',
    leader: partition.leader,
    replicas,
    adding,
    candidates,
    joining: isr.filter((id) => !partition.isr.includes(id)),
    isInDoubt: isInDoubt(partition, candidates, target, context),
    mostComplete: target.mostComplete,
    lastKnownElr: partition.lastKnownElr,
    lastIsr: () => lastInSync(partition, replicas, target, context),
  }
}

/** Whether no replica is known to have every committed record. Only an unclean election ends that. */
function isInDoubt(partition: PartitionImage, candidates: readonly NodeId[], target: PartitionTarget, context: ChangeContext): boolean {
  if (needsLogComparison(partition)) return true
  if (candidates.length > 0) return false
  if (context.elrEnabled) return true
  // The last members stay in the ISR, and are complete unless they lose data in this change.
  return partition.isr.some((id) => losesData(target, id))
}

/** Checks a result against the inputs alone, and returns null if it keeps the promise. No stored partition can break it. */
export function brokenPromise(partition: PartitionImage, after: Leadership, target: PartitionTarget, minIsr: number): string | null {
  const { leader, isr, elr, replicas } = after
  const isComplete = (id: NodeId): boolean => {
    if (needsLogComparison(partition) || losesData(target, id)) return false
    return isInIsrOrElr(partition, id) || target.isr?.includes(id) === true
  }
  if (!elr.every(isComplete)) return 'an ELR member may lack committed records'
  if (elr.length > 0 && canCommit(isr, replicas, minIsr)) return 'the ISR can commit without the ELR'
  if (elr.length > 0 && target.revokesEligibility === true) return 'the leader acknowledges records without the ELR'
  if (leader === NO_NODE) return null
  if (!isr.includes(leader)) return 'the leader is outside the ISR'
  if (!includesAll(replicas, isr)) return 'an ISR member is not a replica'
  if (!after.isUnclean && !isr.every(isComplete)) return 'an ISR member may lack committed records'
  return null
}

function isRecovering({ isUnclean }: Leadership, lastIsr: LastIsr, { isLossless }: PartitionTarget): boolean {
  if (isUnclean) return isLossless !== true
  // Other controllers ignore `isInDoubt`. The recovery state still makes followers keep the records that their next leader lacks.
  return lastIsr.isInDoubt && lastIsr.complete.length === 0
}

/** A record that names a leader bumps the leader epoch, even if the leader stays. */
function bumpsLeaderEpoch(partition: PartitionImage, after: Leadership, target: PartitionTarget, context: ChangeContext): boolean {
  if (after.leader !== partition.leader || target.bumpEpoch === true) return true
  // The new epoch fences the fetches of a removed replica.
  if (!includesAll(after.replicas, partition.replicas)) return true
  return bumpsLeaderEpochOnIsrShrink(context.metadataVersion) && !includesAll(after.isr, partition.isr)
}

/** A replica whose directory is gone gets a new one when it enters the ISR, by catching up or by an unclean election. */
function changedDirectories(
  partition: PartitionImage,
  after: Leadership,
  { directory: reported }: PartitionTarget,
  context: ChangeContext,
): readonly Uuid[] | null {
  if (!hasDirectories(context.metadataVersion)) return null
  const entersIsr = (id: NodeId): boolean => after.isr.includes(id) && (after.isUnclean || !partition.isr.includes(id))
  const directories = after.replicas.map((id) => {
    if (id === reported?.broker) return reported.id
    if (entersIsr(id) && !context.hasReplica(id)) return context.directoryFor(id)
    return directoryOf(partition, id) ?? context.directoryFor(id)
  })
  return ifChanged(partition.directories, directories)
}

function changesNoField(change: Change): boolean {
  if (change.leader !== NO_LEADER_CHANGE || change.leaderRecoveryState !== NO_RECOVERY_STATE_CHANGE) return false
  const { isr, eligibleLeaderReplicas, lastKnownElr, replicas, addingReplicas, removingReplicas, directories } = change
  return [isr, eligibleLeaderReplicas, lastKnownElr, replicas, addingReplicas, removingReplicas, directories].every((it) => it === null)
}

/** New members alone need no record, because the next change derives them again. */
function keepsAll(before: LastIsr, after: LastIsr): boolean {
  if (before.isInDoubt !== after.isInDoubt) return false
  return includesAll(after.complete, before.complete) && includesAll(after.presumed, before.presumed)
}

function includesAll(brokers: readonly NodeId[], wanted: readonly NodeId[]): boolean {
  return wanted.every((id) => brokers.includes(id))
}

/** In a record, null keeps a list. */
function ifChanged<T>(before: readonly T[], after: readonly T[]): readonly T[] | null {
  return sameList(before, after) ? null : after
}
