import { assert } from '../../../base/assert.ts'
import type { ClassicGroup } from '../classic/classic-group.ts'
import type { GroupRequest } from '../commands.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { compileRegex, isInvalid } from '../../../base/regex.ts'
import { invalidRegexMessage } from '../subscriptions/regex.ts'
import { maybeDowngradeWithout } from './classic/downgrade.ts'
import { upgradeToConsumerGroup, validateUpgrade } from './classic/upgrade.ts'
import { ConsumerGroup } from './consumer-group.ts'
import {
  type ConsumerMember,
  joinEpoch,
  newMember,
  noPartitions,
  type OwnedPartitions,
  staticLeaveEpoch,
  usesClassicProtocol,
} from './consumer-member.ts'
import { GroupDraft } from './group-draft.ts'
import { ownsOnly } from './reconcile.ts'
import { isRefusal, type Refusal, refusal } from './refusal.ts'
import { removeUnusedRegexes } from './regular-expressions.ts'
import { cancelMemberDeadlines } from './sessions.ts'
import { existingMember, instanceOwner, unreleasedInstance } from './static-members.ts'
import { metadataHash } from './subscriptions.ts'

type Heartbeat = GroupRequest<'consumerGroupHeartbeat'>

/** The sender of a heartbeat, before the request's changes are applied. It may be a new member, or one that replaces a static member. */
export interface HeartbeatSender {
  readonly draft: GroupDraft
  readonly member: ConsumerMember
}

/**
 * Finds or creates the group and the member for a heartbeat (getOrMaybeCreateConsumerGroup). All validation happens before any change. A
 * join creates a missing group, replaces an empty classic group, and upgrades a non-empty one if that is allowed.
 */
export function resolveSender(state: GroupsState, result: ResultBuilder, request: Heartbeat, memberId: string): HeartbeatSender | Refusal {
  const { groupId, memberEpoch } = request
  const group = state.groups.get(groupId)
  if (group?.type === 'classic') {
    return memberEpoch === joinEpoch ? joinClassicGroup(state, result, group, request, memberId) : notConsumerGroup(groupId)
  }
  if (group !== undefined && group.type !== 'consumer') return notConsumerGroup(groupId)
  if (group === undefined && memberEpoch !== joinEpoch) return refusal('GROUP_ID_NOT_FOUND', `Consumer group ${groupId} not found.`)
  const found = group ?? new ConsumerGroup(groupId)
  const refused =
    maxSizeRefusal(state, found, memberId, request.instanceId) ?? memberRefusal(found, request, memberId) ?? regexRefusal(found, request)
  return refused ?? getOrCreateMember(new GroupDraft(state, result, found), request, memberId)
}

export function notConsumerGroup(groupId: string): Refusal {
  return refusal('GROUP_ID_NOT_FOUND', `Group ${groupId} is not a consumer group.`)
}

function joinClassicGroup(
  state: GroupsState,
  result: ResultBuilder,
  group: ClassicGroup,
  request: Heartbeat,
  memberId: string,
): HeartbeatSender | Refusal {
  if (group.isEmpty) {
    const refused = regexRefusal(null, request)
    if (refused !== null) return refused
    result.write(...group.tombstones())
    return getOrCreateMember(new GroupDraft(state, result, new ConsumerGroup(group.groupId)), request, memberId)
  }
  const upgrade = validateUpgrade(state, group)
  if (upgrade !== null) return refusal('GROUP_ID_NOT_FOUND', upgrade.errorMessage)
  const refused = maxSizeRefusal(state, group, memberId, request.instanceId) ?? regexRefusal(null, request)
  return refused ?? getOrCreateMember(upgradeToConsumerGroup(state, result, group), request, memberId)
}

/** Enforces `group.consumer.max.size`. A static member that returns under a new id needs no further place (KAFKA-20601). */
export function maxSizeRefusal(
  { deps }: GroupsState,
  group: ConsumerGroup | ClassicGroup,
  memberId: string,
  instanceId: string | null,
): Refusal | null {
  const { groupConsumerMaxSize: sizeMax } = deps.settings
  if (group.members.size < sizeMax || group.members.has(memberId)) return null
  const ownerOf = (id: string) => (group.type === 'classic' ? group.members.byInstance(id) : group.staticMemberId(id))
  if (instanceId !== null && ownerOf(instanceId) !== undefined) return null
  return refusal('GROUP_MAX_SIZE_REACHED', `The consumer group has reached its maximum capacity of ${sizeMax} members.`)
}

function memberRefusal(group: ConsumerGroup, request: Heartbeat, memberId: string): Refusal | null {
  const { instanceId, memberEpoch } = request
  if (memberEpoch === joinEpoch) return instanceId === null ? null : unreleasedRefusal(group, instanceId, memberId)
  const member = existingMember(group, memberId, instanceId)
  return isRefusal(member) ? member : epochRefusal(member, request)
}

/**
 * An instance id stays taken until its owner leaves temporarily. Classic members cannot signal that, so they can be replaced at any time.
 */
function unreleasedRefusal(group: ConsumerGroup, instanceId: string, memberId: string): Refusal | null {
  const owner = instanceOwner(group, instanceId)
  if (owner === undefined || owner.memberId === memberId || owner.memberEpoch === staticLeaveEpoch || usesClassicProtocol(owner))
    return null
  return unreleasedInstance(memberId, instanceId, owner.memberId)
}

/**
 * Validates the member epoch (throwIfConsumerGroupMemberEpochIsInvalid). The previous epoch is accepted if the member owns only assigned
 * partitions, because the response with the new epoch may have been lost.
 */
function epochRefusal(member: ConsumerMember, { memberEpoch, topicPartitions }: Heartbeat): Refusal | null {
  if (memberEpoch > member.memberEpoch) return fenced('greater', memberEpoch, member)
  const isPrevious = memberEpoch === member.previousMemberEpoch && ownsOnly(topicPartitions, member.assigned)
  if (memberEpoch < member.memberEpoch && !isPrevious) return fenced('smaller', memberEpoch, member)
  if (member.state !== 'unknown' || topicPartitions?.length === 0) return null
  return refusal(
    'FENCED_MEMBER_EPOCH',
    'The consumer group member is in a unknown state. The member must abandon all its partitions and rejoin.',
  )
}

function fenced(how: 'greater' | 'smaller', epoch: number, member: ConsumerMember): Refusal {
  return refusal(
    'FENCED_MEMBER_EPOCH',
    `The consumer group member has a ${how} member epoch (${epoch}) than the one known by the group coordinator (${member.memberEpoch}). ` +
      'The member must abandon all its partitions and rejoin.',
  )
}

/** A regex that the group already subscribes to needs no validation. */
function regexRefusal(group: ConsumerGroup | null, { subscribedTopicRegex: expression }: Heartbeat): Refusal | null {
  if (expression === null || expression === '' || group?.subscribersByRegex.has(expression) === true) return null
  const regex = compileRegex(expression)
  return isInvalid(regex) ? refusal('INVALID_REGULAR_EXPRESSION', invalidRegexMessage(regex)) : null
}

function getOrCreateMember(draft: GroupDraft, { instanceId, memberEpoch }: Heartbeat, memberId: string): HeartbeatSender {
  const released = instanceId === null || memberEpoch !== joinEpoch ? undefined : draft.staticMember(instanceId)
  if (released !== undefined && released.memberId !== memberId) return { draft, member: replaceMember(draft, released, memberId) }
  return { draft, member: draft.member(memberId) ?? newMember(memberId) }
}

/**
 * Replaces a static member that returned with a new id. The new member inherits the metadata, target and current assignment, and starts at
 * epoch 0 (GroupMetadataManager.replaceMember).
 */
export function replaceMember(draft: GroupDraft, old: ConsumerMember, memberId: string): ConsumerMember {
  assert(old.memberId !== memberId, `member ${memberId} cannot replace itself`)
  const member = { ...old, memberId, memberEpoch: joinEpoch, previousMemberEpoch: joinEpoch }
  const target = draft.target(old.memberId)
  cancelMemberDeadlines(draft.state, draft.groupId, old.memberId)
  draft.removeMember(old.memberId)
  draft.putMember(member)
  draft.putTarget(memberId, target)
  draft.putCurrentAssignment(member)
  return member
}

/**
 * Removes members that left or timed out, which frees their partitions and invalidates their epochs (consumerGroupFenceMembers). The next
 * heartbeat of any member computes a new target. If only classic members remain, the group may be downgraded. `result` must not already
 * contain changes to `group`.
 */
export function fenceMembers(state: GroupsState, result: ResultBuilder, group: ConsumerGroup, memberIds: ReadonlySet<string>): void {
  const removed = [...memberIds].flatMap((memberId) => group.members.get(memberId) ?? [])
  if (removed.length === 0 || maybeDowngradeWithout(state, result, group, memberIds)) return
  const draft = new GroupDraft(state, result, group)
  for (const { memberId } of removed) {
    draft.removeMember(memberId)
    cancelMemberDeadlines(state, group.groupId, memberId)
  }
  removeUnusedRegexes(draft, removed)
  draft.setEpoch(draft.groupEpoch + 1, metadataHash(draft))
  // The assignment timestamp records when the group became empty, which offset expiry needs
  if (draft.memberCount === 0) draft.setAssignmentEpoch(draft.groupEpoch, state.deps.wallTime())
}

/**
 * Handles a static member's temporary leave (consumerGroupStaticMemberGroupLeave). Its assigned partitions stay reserved, and those pending
 * revocation are freed. Its session keeps running.
 */
export function leaveTemporarily(state: GroupsState, result: ResultBuilder, group: ConsumerGroup, member: ConsumerMember): void {
  const away = {
    ...member,
    memberEpoch: staticLeaveEpoch,
    assigned: atEpochZero(member.assigned),
    pendingRevocation: noPartitions,
  }
  new GroupDraft(state, result, group).putCurrentAssignment(away)
}

/** Resets the assignment epochs, so that the replacing member, which starts at epoch 0, can commit the partitions it inherits. */
export function atEpochZero(owned: OwnedPartitions): OwnedPartitions {
  return new Map([...owned].map(([topicId, partitions]) => [topicId, new Map([...partitions.keys()].map((partition) => [partition, 0]))]))
}
