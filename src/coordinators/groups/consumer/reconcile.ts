import type { Uuid } from '../../../base/units.ts'
import type { MemberAssignment } from '../assignors/assignment.ts'
import {
  type ConsumerMember,
  isReconciledTo,
  type MemberState,
  noPartitions,
  type OwnedPartitions,
  usesClassicProtocol,
} from './consumer-member.ts'
import type { GroupDraft } from './group-draft.ts'
import { awaitRevocation, cancelRevocationDeadline } from './sessions.ts'

/** The inputs for reconciling one member. */
export interface Reconciliation {
  readonly targetEpoch: number
  readonly target: MemberAssignment
  /** A member revokes unsubscribed topics without waiting for a new target. */
  isSubscribed(topicId: Uuid): boolean
  /** The member that has the partition assigned or pending revocation. */
  owner(topicId: Uuid, partition: number): string | null
  /** The partitions that the member reports as owned; null if the request omits them. */
  readonly owned: readonly OwnedTopic[] | null
  /** Whether this request changed the subscription. */
  readonly subscriptionChanged: boolean
}

export interface OwnedTopic {
  readonly topicId: Uuid
  readonly partitions: readonly number[]
}

/**
 * Computes a member's next current assignment (CurrentAssignmentBuilder). Returns `member` itself if nothing changes.
 *
 *                new target epoch, nothing to revoke, whole target free
 *      stable ------------------------------------------------------------------> stable
 *         |                                                                         ^
 *         | partitions to revoke                                  whole target free |
 *         v                 revoked, part of the target not free                    |
 *      unrevoked -----------------------------------------------------> unreleased -'
 *         ^                                                                |
 *         '---------------- partitions to revoke --------------------------'
 *
 *  1. Revocation comes first: the member stays at its epoch until it no longer reports the partitions as owned.
 *  2. It then moves to the target epoch with the free part of its target, and gets the rest when other members release it.
 *  3. A retained partition keeps its assignment epoch. A new partition gets the target epoch.
 */
export function reconcile(member: ConsumerMember, to: Reconciliation): ConsumerMember {
  const after = next(member, to)
  return isSameAssignment(member, after) ? member : after
}

function next(member: ConsumerMember, to: Reconciliation): ConsumerMember {
  switch (member.state) {
    case 'stable':
      if (member.memberEpoch !== to.targetEpoch) return towardsTarget(member, member.memberEpoch, to)
      return to.subscriptionChanged ? withoutUnsubscribed(member, to) : member
    case 'unrevoked':
      if (!ownsAny(to.owned, member.pendingRevocation)) return towardsTarget(member, member.memberEpoch, to)
      return to.subscriptionChanged ? withoutUnsubscribed(member, to) : member
    case 'unreleased':
      return towardsTarget(member, member.memberEpoch, to)
    case 'unknown':
      return towardsTarget(member, to.targetEpoch, to)
  }
}

function towardsTarget(member: ConsumerMember, memberEpoch: number, to: Reconciliation): ConsumerMember {
  const { kept, revoked, free, unreleased } = compare(member, to)
  if (revoked.size > 0 && ownsAny(to.owned, revoked)) return assigned(member, memberEpoch, 'unrevoked', kept, revoked)
  return assigned(member, to.targetEpoch, unreleased ? 'unreleased' : 'stable', union(kept, free), noPartitions)
}

type Partitions = Map<Uuid, Map<number, number>>

interface Comparison {
  readonly kept: Partitions
  readonly revoked: Partitions
  /** Target partitions that the member lacks and no other member owns. */
  readonly free: Partitions
  /** Whether other members still own part of the target. */
  readonly unreleased: boolean
}

function compare(member: ConsumerMember, to: Reconciliation): Comparison {
  const kept: Partitions = new Map()
  const revoked: Partitions = new Map()
  const free: Partitions = new Map()
  let unreleased = false
  for (const [topicId, partitions] of member.assigned) {
    const target = new Set(to.isSubscribed(topicId) ? to.target.get(topicId) : [])
    for (const [partition, epoch] of partitions) put(target.has(partition) ? kept : revoked, topicId, partition, epoch)
  }
  for (const [topicId, partitions] of to.target) {
    if (!to.isSubscribed(topicId)) continue
    const has = member.assigned.get(topicId)
    for (const partition of partitions) {
      if (has?.has(partition) === true) continue
      if (isFree(member, to.owner(topicId, partition))) put(free, topicId, partition, to.targetEpoch)
      else unreleased = true
    }
  }
  return { kept, revoked, free, unreleased }
}

/** A partition that the member itself is revoking counts as free, so the member can get it back. */
function isFree(member: ConsumerMember, owner: string | null): boolean {
  return owner === null || owner === member.memberId
}

/** Revokes the partitions of unsubscribed topics at once. Other changes wait for the new target. */
function withoutUnsubscribed(member: ConsumerMember, to: Reconciliation): ConsumerMember {
  const kept: Partitions = new Map()
  const lost: Partitions = new Map()
  for (const [topicId, partitions] of member.assigned) (to.isSubscribed(topicId) ? kept : lost).set(topicId, new Map(partitions))
  if (lost.size === 0) return member
  const revoked = union(member.pendingRevocation, lost)
  if (ownsAny(to.owned, revoked)) return assigned(member, member.memberEpoch, 'unrevoked', kept, revoked)
  return assigned(member, member.memberEpoch, member.state, kept, member.pendingRevocation)
}

/** Whether the member reports any of `partitions` as owned. True if the request omits the owned partitions. */
function ownsAny(owned: readonly OwnedTopic[] | null, partitions: OwnedPartitions): boolean {
  if (owned === null) return true
  return owned.some((topic) => {
    const these = partitions.get(topic.topicId)
    return these !== undefined && topic.partitions.some((partition) => these.has(partition))
  })
}

function assigned(
  member: ConsumerMember,
  memberEpoch: number,
  state: MemberState,
  partitions: OwnedPartitions,
  pendingRevocation: OwnedPartitions,
): ConsumerMember {
  return {
    ...member,
    memberEpoch,
    previousMemberEpoch: member.memberEpoch,
    state,
    assigned: isSameOwned(member.assigned, partitions) ? member.assigned : partitions,
    pendingRevocation: isSameOwned(member.pendingRevocation, pendingRevocation) ? member.pendingRevocation : pendingRevocation,
  }
}

function put(partitions: Partitions, topicId: Uuid, partition: number, epoch: number): void {
  const those = partitions.get(topicId)
  if (those === undefined) partitions.set(topicId, new Map([[partition, epoch]]))
  else those.set(partition, epoch)
}

function union(one: OwnedPartitions, other: OwnedPartitions): OwnedPartitions {
  if (other.size === 0) return one
  const all: Partitions = new Map([...one].map(([topicId, partitions]) => [topicId, new Map(partitions)]))
  for (const [topicId, partitions] of other) {
    const those = all.get(topicId) ?? new Map<number, number>()
    const merged = [...those, ...partitions].sort(([a], [b]) => a - b)
    all.set(topicId, new Map(merged))
  }
  return all
}

export function isSameAssignment(one: ConsumerMember, other: ConsumerMember): boolean {
  return (
    one.memberEpoch === other.memberEpoch &&
    one.previousMemberEpoch === other.previousMemberEpoch &&
    one.state === other.state &&
    isSameOwned(one.assigned, other.assigned) &&
    isSameOwned(one.pendingRevocation, other.pendingRevocation)
  )
}

function isSameOwned(one: OwnedPartitions, other: OwnedPartitions): boolean {
  return (
    one === other || (one.size === other.size && [...one].every(([topicId, partitions]) => isSameEpochs(partitions, other.get(topicId))))
  )
}

function isSameEpochs(one: ReadonlyMap<number, number>, other: ReadonlyMap<number, number> | undefined): boolean {
  return other !== undefined && one.size === other.size && [...one].every(([partition, epoch]) => other.get(partition) === epoch)
}

/** Whether the reported partitions are a subset of `partitions`. False if the request omits them. */
export function ownsOnly(owned: readonly OwnedTopic[] | null, partitions: OwnedPartitions): boolean {
  if (owned === null) return false
  return owned.every((topic) => {
    const these = partitions.get(topic.topicId)
    return these !== undefined && topic.partitions.every((partition) => these.has(partition))
  })
}

export function isSamePartitions(one: OwnedPartitions, other: OwnedPartitions): boolean {
  if (one === other) return true
  if (one.size !== other.size) return false
  return [...one].every(([topicId, partitions]) => {
    const those = other.get(topicId)
    return those !== undefined && partitions.size === those.size && [...partitions.keys()].every((partition) => those.has(partition))
  })
}

export interface Reported {
  /** The partitions that the member reports as owned; null if the request omits them. */
  readonly owned: readonly OwnedTopic[] | null
  readonly subscriptionChanged: boolean
}

/**
 * Reconciles a member towards its target, and writes its current assignment if that changed (maybeReconcile). A consumer-protocol member
 * gets its rebalance timeout to revoke partitions. Classic members have a join deadline instead.
 */
export function maybeReconcile(draft: GroupDraft, member: ConsumerMember, { owned, subscriptionChanged }: Reported): ConsumerMember {
  const { state, result, groupId } = draft
  const targetEpoch = draft.assignmentEpoch
  if (!subscriptionChanged && isReconciledTo(member, targetEpoch)) return member
  const reconciled = reconcile(member, {
    targetEpoch,
    target: draft.target(member.memberId),
    isSubscribed: subscriptionOf(draft, member),
    owner: (topicId, partition) => draft.owner(topicId, partition),
    owned,
    subscriptionChanged,
  })
  if (reconciled === member) return member
  draft.putCurrentAssignment(reconciled)
  if (usesClassicProtocol(reconciled)) return reconciled
  if (reconciled.state === 'unrevoked') awaitRevocation(state, result, groupId, reconciled)
  else cancelRevocationDeadline(state, groupId, reconciled.memberId)
  return reconciled
}

/** A deleted topic counts as unsubscribed. */
function subscriptionOf(draft: GroupDraft, member: ConsumerMember): (topicId: Uuid) => boolean {
  const names = new Set(member.subscribedTopicNames)
  const matched = member.subscribedTopicRegex === null ? undefined : draft.regex(member.subscribedTopicRegex)?.topics
  return (topicId) => {
    const name = draft.state.deps.topics.byId(topicId)?.name
    return name !== undefined && (names.has(name) || matched?.has(name) === true)
  }
}
