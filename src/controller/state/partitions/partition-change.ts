import { AssertionError } from '../../../base/assert.ts'
import { sameList } from '../../../base/lists.ts'
import { NO_NODE, type NodeId, type Uuid } from '../../../base/units.ts'
import { isEmptyLastIsr, type LastIsr, lastIsrTag, membersOf, noLastIsr } from '../../../metadata/last-isr.ts'
import { bumpsLeaderEpochOnIsrShrink, hasDirectories, hasEligibleLeaderReplicas } from '../../../metadata/metadata-version.ts'
import {
  directoryOf,
  isInIsrOrElr,
  needsLogComparison,
  NO_LEADER_CHANGE,
  type PartitionImage,
  RECOVERING,
} from '../../../metadata/partition-image.ts'
import type { RecordDraft } from '../../../metadata/record-types.ts'

/**
 * - `preferred`: elect the preferred replica if it can lead.
 * - `online`: keep the current leader if it can lead, else elect cleanly.
 * - `unclean`: like `online`, but elect an out-of-sync replica as a last resort.
 * - `any`: like `unclean`, but also consider adding replicas, which may have no data yet.
 */
export type Election = 'preferred' | 'online' | 'unclean' | 'any'

/** `claimed`: the broker's disk says so. `assumed`: only the topic's setting does, because the broker runs an earlier release. */
export type FlushEvidence = 'claimed' | 'assumed'

/** The requested state of a partition. Omitted fields keep their value. */
export interface PartitionTarget {
  readonly isr?: readonly NodeId[]
  readonly replicas?: readonly NodeId[]
  readonly adding?: readonly NodeId[]
  readonly removing?: readonly NodeId[]
  readonly leaderRecoveryState?: number
  readonly election?: Election
  /** The replica with the most complete log. It becomes the only member of the ISR and ELR. */
  readonly mostComplete?: NodeId
  /** The logs show that `mostComplete` has every committed record, so the partition does not become RECOVERING. */
  readonly isLossless?: boolean
  /** Replicas that may have lost data, through a power loss or a failed directory. */
  readonly lossy?: readonly NodeId[]
  /** The `lossy` replicas have only lost power, and had fsynced their acknowledged records. */
  readonly flushed?: FlushEvidence | undefined
  /** Replicas that left the ISR after the leader's last heartbeat (`UnconfirmedShrinks`). */
  readonly recentlyInSync?: readonly NodeId[]
  /** The replica that leaves the ISR because its broker has registered again. */
  readonly restarted?: NodeId
  /** The leader completes a reassignment that removes it, with an AlterPartition request, once the ISR has its acks=1 records. */
  readonly awaitsLeader?: boolean
  /** Bumps the leader epoch even if the leader stays, to invalidate fetches from the current epoch. */
  readonly bumpEpoch?: boolean
  /** The directory that a broker reports for its replica. */
  readonly directory?: { readonly broker: NodeId; readonly id: Uuid }
}

/** The cluster state that a partition change depends on. */
export interface ChangeContext {
  readonly metadataVersion: number
  /** Whether a broker is allowed to lead. */
  readonly isActive: (broker: NodeId) => boolean
  /** Whether a broker is slow or has stalled repeatedly. It is then the last candidate of an election. */
  readonly isExcluded: (broker: NodeId) => boolean
  readonly isInMaintenance: (broker: NodeId) => boolean
  /** Whether the directory of the broker's replica is online. False after the disk was replaced. */
  readonly hasReplica: (broker: NodeId) => boolean
  readonly hostOf: (broker: NodeId) => NodeId
  /** The first candidate, unless maintenance or broken links between brokers make another one better. */
  readonly chooseLeader: (candidates: readonly NodeId[]) => NodeId | undefined
  /** The topic's effective `min.insync.replicas`. */
  readonly minIsr: number
  /** `eligible.leader.replicas.version` is 1 or higher. */
  readonly elrEnabled: boolean
  /** Whether the partition keeps the lists of `LastIsr`. */
  readonly tracksLastIsr: boolean
  /** Whether this controller has had a heartbeat from the broker's current registration. */
  readonly hasHeartbeat: (broker: NodeId) => boolean
  /** Whether `UncleanRecovery` will elect a leader if no replica is known to be complete. */
  readonly comparesLogs: () => boolean
  /** The directory to record for a new or re-replicated replica on the broker. */
  readonly directoryFor: (broker: NodeId) => Uuid
}

interface Elected {
  readonly leader: NodeId
  readonly unclean: boolean
}

interface Goal {
  readonly replicas: readonly NodeId[]
  readonly isr: readonly NodeId[]
  /** The ELR before the election, which may remove a member. */
  readonly elr: readonly NodeId[]
  readonly adding: readonly NodeId[]
  readonly removing: readonly NodeId[]
}

/**
 * Computes every change to a partition (org.apache.kafka.controller.PartitionChangeBuilder). Returns null if nothing changes.
 *
 *  1. Without ELR (`eligible.leader.replicas.version` 0) the ISR is never empty. Removing the last member leaves it in the ISR and makes
 *     the partition leaderless. If that member may have lost data, it is also put in the last known ELR, and its election is unclean.
 *  2. With ELR (KIP-966) the ISR may be empty. Below `min.insync.replicas` the high watermark does not advance, so a replica that leaves
 *     the ISR then has all acknowledged records and joins the ELR. ISR and ELR are disjoint, and the ELR is empty once the ISR reaches
 *     min ISR. A replica that may have lost data (`lossy`) leaves both, for the last known ELR.
 *  3. The leader, if any, is in the ISR. A clean election picks an ISR member or, if the ISR is empty, an ELR member, which becomes the
 *     only ISR member. An unclean election shrinks the ISR to the new leader, clears the ELR and marks the partition RECOVERING.
 *  4. An unclean election needs an operator's request or the topic's config, and prefers the last known leader. Kafka elects that
 *     replica automatically (REP-11; PartitionChangeBuilder.canElectLastKnownLeader). The exception is a sole replica: there is no other
 *     replica to wait for, so it leads again with the data on its disk. Only an operator can elect an adding replica uncleanly, because
 *     the other replicas would truncate their logs to match it. A caller that has compared the logs names the leader (`mostComplete`).
 *     If no replica is known to be complete, every automatic election is left to that comparison where there is one.
 *  5. The leader epoch is bumped exactly when the record names a leader: when the leader changes, when a replica is removed (to fence its
 *     fetches) or has lost its data, and, before metadata version 3.6-IV0, when the ISR shrinks.
 *  6. A replica whose directory is gone has lost its data and cannot be elected cleanly, even if it is in the ISR. Its new directory is
 *     recorded when it rejoins the ISR or is elected uncleanly.
 *  7. Any change that satisfies a reassignment also completes it, except its start if that would remove the leader (`awaitsLeader`).
 *  8. A reassignment never brings two brokers of one host into the ISR, so min ISR counts hosts. A move within a host completes by itself
 *     in the change that would (decision 0064).
 *  9. While a durable partition cannot commit, `lastIsr` lists the replicas that were in sync. A replica leaves it by losing fsynced data.
 *     An election that may lose records starts the lists again.
 */
export function partitionChange(
  partition: PartitionImage,
  target: PartitionTarget,
  context: ChangeContext,
): RecordDraft<'partitionChange'> | null {
  const goal = completed(partition, target, context)
  const elected = elect(partition, goal, target, context)
  const isr = isrAfter(partition, goal, elected, context)
  const mayLose = elected.unclean && target.isLossless !== true
  const lastIsr = lastIsrAfter(partition, goal, isr, { leader: elected.leader, unclean: mayLose }, target, context)
  // Other controllers ignore `isInDoubt`. The recovery state still makes followers keep the records that their next leader lacks.
  const isUnrecorded = lastIsr.isInDoubt && lastIsr.complete.length === 0
  const recovery = mayLose || isUnrecorded ? RECOVERING : (target.leaderRecoveryState ?? partition.leaderRecoveryState)
  const namesLeader = elected.leader !== partition.leader || target.bumpEpoch === true || mustBumpEpoch(partition, goal, isr, context)
  const eligibles = eligibleChange(partition, goal, isr, elected, target, context)
  const replicas = replicaChange(partition, goal, joining(partition, isr, elected), context, target.directory)
  // A fencing computes thousands of changes, and object spreads here would take most of its time.
  const change = {
    topicId: partition.topicId,
    partitionId: partition.partition,
    isr: sameList(isr, partition.isr) ? null : isr,
    leader: namesLeader ? elected.leader : NO_LEADER_CHANGE,
    leaderRecoveryState: recovery === partition.leaderRecoveryState ? -1 : recovery,
    eligibleLeaderReplicas: eligibles.eligibleLeaderReplicas,
    lastKnownElr: eligibles.lastKnownElr,
    replicas: replicas.replicas,
    addingReplicas: replicas.addingReplicas,
    removingReplicas: replicas.removingReplicas,
    directories: replicas.directories,
  }
  if (isr.length === 0 && partition.isr.length > 0 && !context.elrEnabled)
    throw new AssertionError(`an empty ISR for partition ${partition.partition} of ${partition.topicId}`)
  if (elected.leader !== NO_NODE && !isr.includes(elected.leader))
    throw new AssertionError(`leader ${elected.leader} outside the ISR ${isr.join()}`)
  if (isr !== partition.isr && isr.some((replica) => !goal.replicas.includes(replica)))
    throw new AssertionError(`ISR ${isr.join()} outside the replicas ${goal.replicas.join()}`)
  const isNoOp = change.isr === null && !namesLeader && change.leaderRecoveryState === -1 && isAllNull(eligibles) && isAllNull(replicas)
  if (isNoOp && keepsAll(partition.lastIsr, lastIsr)) return null
  return isEmptyLastIsr(lastIsr) ? change : { ...change, ...lastIsrTag(lastIsr) }
}

/** New members alone need no record, because the next change derives them again. */
function keepsAll(before: LastIsr, after: LastIsr): boolean {
  return (
    before.isInDoubt === after.isInDoubt &&
    before.complete.every((it) => after.complete.includes(it)) &&
    before.presumed.every((it) => after.presumed.includes(it))
  )
}

function lastIsrAfter(
  partition: PartitionImage,
  goal: Goal,
  isr: readonly NodeId[],
  { leader, unclean }: Elected,
  target: PartitionTarget,
  context: ChangeContext,
): LastIsr {
  if (unclean || (leader !== NO_NODE && canCommit(isr, goal.replicas, context))) return noLastIsr
  const isUnlisted = leader === NO_NODE && (partition.lastIsr.isInDoubt || !hasEligibleLeaderReplicas(context.metadataVersion))
  const { complete, presumed } = lastInSync(partition, goal.replicas, target, context)
  return { complete, presumed, isInDoubt: isUnlisted && isInDoubt(partition, goal, target, context) }
}

/** The lists of `LastIsr` before the change, without the replicas that lose data in it. */
function lastInSync(
  partition: PartitionImage,
  replicas: readonly NodeId[],
  { lossy = [], flushed, recentlyInSync = [] }: PartitionTarget,
  context: ChangeContext,
): LastIsr {
  if (!context.tracksLastIsr) return noLastIsr
  const couldCommit = partition.leader !== NO_NODE && canCommit(partition.isr, partition.replicas, context)
  const earlier = couldCommit ? { ...noLastIsr, presumed: recentlyInSync } : partition.lastIsr
  const wasComplete = (id: NodeId): boolean =>
    earlier.complete.includes(id) || (isInIsrOrElr(partition, id) && !needsLogComparison(partition))
  const remaining = replicas.filter(
    (id) => (wasComplete(id) || earlier.presumed.includes(id)) && (flushed !== undefined || !lossy.includes(id)),
  )
  const complete = remaining.filter((id) => wasComplete(id) && (flushed === 'claimed' || !lossy.includes(id)))
  return { complete, presumed: remaining.filter((id) => !complete.includes(id)), isInDoubt: false }
}

/** A leader from outside the ISR was elected uncleanly or from the ELR, and becomes the only ISR member. */
function isrAfter(partition: PartitionImage, goal: Goal, { leader, unclean }: Elected, { elrEnabled }: ChangeContext): readonly NodeId[] {
  if (unclean || (leader !== NO_NODE && !goal.isr.includes(leader))) return [leader]
  return goal.isr.length === 0 && !elrEnabled ? partition.isr : goal.isr
}

function isAllNull(lists: EligibleChange | ReplicaChange): boolean {
  return Object.values(lists).every((list) => list === null)
}

/**
 * Returns the target state, with the reassignment completed if possible. All adding replicas must be in sync, and the remaining ISR must
 * reach min ISR. Kafka accepts a single replica, which can leave acknowledged records with one copy.
 */
function completed(partition: PartitionImage, target: PartitionTarget, context: ChangeContext): Goal {
  const wanted = withHostMovesCompleted(partition, target, context)
  const goal = {
    replicas: wanted.replicas,
    isr: wanted.isr,
    elr: eligible(partition, wanted, target, context),
    adding: wanted.adding,
    removing: wanted.removing,
  }
  if (goal.adding.length === 0 && goal.removing.length === 0) return goal
  if (target.awaitsLeader === true && goal.removing.includes(partition.leader)) return goal
  const isr = goal.isr.filter((replica) => !goal.removing.includes(replica))
  const replicas = goal.replicas.filter((replica) => !goal.removing.includes(replica))
  if (isr.length === 0 || !canCommit(isr, replicas, context)) return goal
  if (target.mostComplete !== undefined || needsLogComparison(partition)) return goal
  if (!goal.adding.every((replica) => isr.includes(replica))) return goal
  const after = { replicas, isr, adding: [], removing: [] }
  return { ...after, elr: eligible(partition, after, target, context) }
}

/**
 * Drops each removing replica whose host has another ISR member, if either of the two joins the ISR in this change. The other one is no
 * longer adding, so a cancellation keeps it. Two that were in the ISR before their host was declared stay until the reassignment completes.
 */
function withHostMovesCompleted(partition: PartitionImage, target: PartitionTarget, { hostOf }: ChangeContext): Omit<Goal, 'elr'> {
  const replicas = target.replicas ?? partition.replicas
  const requested = {
    replicas,
    isr: (target.isr ?? partition.isr).filter((replica) => replicas.includes(replica)),
    adding: target.adding ?? partition.addingReplicas,
    removing: target.removing ?? partition.removingReplicas,
  }
  let goal = requested
  for (const old of requested.removing) {
    const joins = (replica: NodeId): boolean => requested.isr.includes(replica) && !partition.isr.includes(replica)
    const successor = goal.isr.find((replica) => replica !== old && (joins(replica) || joins(old)) && hostOf(replica) === hostOf(old))
    if (successor === undefined) continue
    goal = {
      replicas: without(goal.replicas, old),
      isr: without(goal.isr, old),
      adding: without(goal.adding, successor),
      removing: without(goal.removing, old),
    }
  }
  return goal
}

function without(replicas: readonly NodeId[], dropped: NodeId): readonly NodeId[] {
  return replicas.filter((replica) => replica !== dropped)
}

/** The replicas outside the ISR that have all acknowledged records (PartitionChangeBuilder.maybePopulateTargetElr), except removed ones. */
function eligible(
  partition: PartitionImage,
  { isr, replicas }: Pick<Goal, 'isr' | 'replicas'>,
  { lossy = [] }: PartitionTarget,
  context: ChangeContext,
): readonly NodeId[] {
  if (!context.elrEnabled || canCommit(isr, replicas, context) || needsLogComparison(partition)) return []
  const candidates = [...new Set([...partition.eligibleLeaderReplicas, ...partition.isr])]
  return candidates.filter((replica) => replicas.includes(replica) && !isr.includes(replica) && !lossy.includes(replica))
}

/** Whether the ISR is large enough to commit. If so, replicas outside it may miss acknowledged records. */
function canCommit(isr: readonly NodeId[], replicas: readonly NodeId[], { minIsr }: ChangeContext): boolean {
  return isr.length >= Math.min(minIsr, replicas.length)
}

/** Without ELR: the ISR's last member may have lost data. */
function losesLastMember({ isr }: PartitionImage, goal: Goal, { lossy }: PartitionTarget, { elrEnabled }: ChangeContext): boolean {
  return !elrEnabled && goal.isr.length === 0 && isr.some((replica) => lossy?.includes(replica) === true)
}

/** Whether no replica is known to be complete after the change. */
function isInDoubt(partition: PartitionImage, goal: Goal, target: PartitionTarget, context: ChangeContext): boolean {
  if (needsLogComparison(partition)) return true
  if (context.elrEnabled) return goal.isr.length + goal.elr.length === 0
  return losesLastMember(partition, goal, target, context)
}

function elect(partition: PartitionImage, goal: Goal, target: PartitionTarget, context: ChangeContext): Elected {
  const { election = 'online', mostComplete } = target
  if (mostComplete !== undefined) return { leader: mostComplete, unclean: true }
  const clean = (leader: NodeId) => ({ leader, unclean: false })
  // A replica that joins the ISR in this change has all the data, whatever happened to its old directory.
  const joins = (broker: NodeId): boolean => goal.isr.includes(broker) && !partition.isr.includes(broker)
  const canLead = (broker: NodeId): boolean => context.isActive(broker) && (context.hasReplica(broker) || joins(broker))
  const candidates = goal.isr.length > 0 ? goal.isr : goal.elr
  const isValid = (broker: NodeId): boolean => candidates.includes(broker) && canLead(broker)
  const preferred = goal.replicas[0] ?? NO_NODE
  const excludedLast = (a: NodeId, b: NodeId): number => Number(context.isExcluded(a)) - Number(context.isExcluded(b))
  const online = context.chooseLeader(goal.replicas.filter(isValid).sort(excludedLast))
  if (isInDoubt(partition, goal, target, context)) {
    const isCompared = context.comparesLogs() || lastInSync(partition, goal.replicas, target, context).complete.length > 0
    if (election === 'preferred' || (election !== 'any' && isCompared)) return clean(NO_NODE)
    if (online !== undefined) return { leader: online, unclean: true }
  }
  if (election === 'preferred' && online === preferred && !context.isInMaintenance(preferred)) return clean(preferred)
  if (isValid(partition.leader)) return clean(partition.leader)
  if (online !== undefined) return clean(online)
  // The logs of a durable partition are compared even while an eligible replica is away.
  if (election === 'unclean' && membersOf(lastInSync(partition, goal.replicas, target, context)).some(canLead) && context.comparesLogs())
    return clean(NO_NODE)
  const mayLose = election === 'unclean' || election === 'any'
  const lossy = mayLose ? uncleanLeader(partition, goal, election, context) : soleReplica(goal, context)
  return lossy === undefined ? clean(NO_NODE) : { leader: lossy, unclean: true }
}

function uncleanLeader(
  { lastKnownElr }: PartitionImage,
  { replicas, adding }: Goal,
  election: 'unclean' | 'any',
  { isActive, hasReplica, isInMaintenance }: ChangeContext,
): NodeId | undefined {
  const maintenanceLast = (a: NodeId, b: NodeId): number => Number(isInMaintenance(a)) - Number(isInMaintenance(b))
  const established = replicas.filter((replica) => !adding.includes(replica)).sort(maintenanceLast)
  const inOrder = [...lastKnownElr, ...established, ...(election === 'any' ? adding : [])]
  const available = inOrder.filter((replica) => replicas.includes(replica) && isActive(replica))
  return available.find(hasReplica) ?? available[0]
}

/** A sole replica is in neither ISR nor ELR after an unclean restart, but no other replica can have more data. */
function soleReplica({ replicas, isr, elr }: Goal, { isActive, hasReplica }: ChangeContext): NodeId | undefined {
  const [only, another] = replicas
  if (only === undefined || another !== undefined || isr.length + elr.length > 0) return undefined
  return isActive(only) && hasReplica(only) ? only : undefined
}

function mustBumpEpoch(partition: PartitionImage, goal: Goal, isr: readonly NodeId[], context: ChangeContext): boolean {
  if (partition.replicas.some((replica) => !goal.replicas.includes(replica))) return true
  return bumpsLeaderEpochOnIsrShrink(context.metadataVersion) && partition.isr.some((replica) => !isr.includes(replica))
}

/** The replicas that enter the ISR in this change, by catching up or by an unclean election. */
function joining(partition: PartitionImage, isr: readonly NodeId[], { leader, unclean }: Elected): readonly NodeId[] {
  return unclean ? [leader] : isr.filter((replica) => !partition.isr.includes(replica))
}

interface EligibleChange {
  readonly eligibleLeaderReplicas: readonly NodeId[] | null
  readonly lastKnownElr: readonly NodeId[] | null
}

function eligibleChange(
  partition: PartitionImage,
  goal: Goal,
  isr: readonly NodeId[],
  elected: Elected,
  target: PartitionTarget,
  context: ChangeContext,
): EligibleChange {
  const isSettled = elected.unclean || canCommit(isr, goal.replicas, context)
  const elr = isSettled ? [] : goal.elr.filter((replica) => replica !== elected.leader)
  let last: readonly NodeId[] = []
  if (elected.leader === NO_NODE && needsLogComparison(partition)) last = partition.lastKnownElr
  else if (context.elrEnabled) last = elected.unclean ? [] : lastKnownAfter(partition, { ...goal, isr, elr }, elected, target, context)
  else if (elected.leader === NO_NODE && hasEligibleLeaderReplicas(context.metadataVersion) && isInDoubt(partition, goal, target, context))
    last = isr
  return {
    eligibleLeaderReplicas: sameList(elr, partition.eligibleLeaderReplicas) ? null : elr,
    lastKnownElr: sameList(last, partition.lastKnownElr) ? null : last,
  }
}

/**
 * The replicas that had all committed records when they left the ISR or ELR, for as long as no more can be committed. Without a leader, the
 * last known leader comes first, even if it is still eligible.
 *
 * After a restart of the whole cluster, the ISR still lists brokers that are gone, and the first broker to register leaves an ISR that seems
 * able to commit. It counts too, until a leader is known to run.
 */
function lastKnownAfter(
  partition: PartitionImage,
  { isr, elr, replicas }: Goal,
  { leader }: Elected,
  { lossy = [], restarted = NO_NODE }: PartitionTarget,
  context: ChangeContext,
): readonly NodeId[] {
  const isStalled = leader !== NO_NODE && !context.hasHeartbeat(leader) && !context.hasHeartbeat(partition.leader)
  if (canCommit(isr, replicas, context) && !isStalled) return []
  const lastLeader = leader === NO_NODE && partition.leader !== NO_NODE ? [partition.leader] : []
  const leaving = (isStalled ? [...lossy, restarted] : lossy).filter((replica) => isInIsrOrElr(partition, replica))
  const known = [...lastLeader, ...partition.lastKnownElr, ...leaving]
  return known.filter((it, at) => known.indexOf(it) === at && !isr.includes(it) && (leader === NO_NODE || !elr.includes(it)))
}

interface ReplicaChange {
  readonly replicas: readonly NodeId[] | null
  readonly addingReplicas: readonly NodeId[] | null
  readonly removingReplicas: readonly NodeId[] | null
  readonly directories: readonly Uuid[] | null
}

function replicaChange(
  partition: PartitionImage,
  goal: Goal,
  joined: readonly NodeId[],
  context: ChangeContext,
  reported: PartitionTarget['directory'],
): ReplicaChange {
  const stay = sameList(goal.replicas, partition.replicas)
  const directories = goal.replicas.map((replica) => {
    if (replica === reported?.broker) return reported.id
    const known = directoryOf(partition, replica)
    return known === undefined || (joined.includes(replica) && !context.hasReplica(replica)) ? context.directoryFor(replica) : known
  })
  return {
    replicas: stay ? null : goal.replicas,
    addingReplicas: sameList(goal.adding, partition.addingReplicas) ? null : goal.adding,
    removingReplicas: sameList(goal.removing, partition.removingReplicas) ? null : goal.removing,
    directories: sameList(directories, partition.directories) || !hasDirectories(context.metadataVersion) ? null : directories,
  }
}
