import type { Uuid } from '../../../../base/units.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import type { ConsumerGroup } from '../consumer-group.ts'
import { type ConsumerMember, usesClassicProtocol } from '../consumer-member.ts'

/** The sender of a classic-protocol request. */
export interface ClassicCaller {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly generationId: number
}

/**
 * Finds the member, by instance id if one is given. Returns UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID if another member owns the instance id
 * (GroupMetadataManager.validateConsumerGroupMember).
 */
export function memberOf(
  group: ConsumerGroup,
  { memberId, groupInstanceId }: Omit<ClassicCaller, 'generationId'>,
): ConsumerMember | ErrorCode {
  if (groupInstanceId === null) return group.members.get(memberId) ?? ErrorCode.UNKNOWN_MEMBER_ID
  const owner = group.staticMemberId(groupInstanceId)
  if (owner === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
  if (owner !== memberId) return ErrorCode.FENCED_INSTANCE_ID
  return group.members.get(owner) ?? ErrorCode.UNKNOWN_MEMBER_ID
}

/** Finds the member, and checks that it uses the classic protocol and that the generation equals its member epoch. */
export function memberInGeneration(group: ConsumerGroup, caller: ClassicCaller): ConsumerMember | ErrorCode {
  const member = memberOf(group, caller)
  if (typeof member === 'number') return member
  if (!usesClassicProtocol(member)) return ErrorCode.UNKNOWN_MEMBER_ID
  return caller.generationId === member.memberEpoch ? member : ErrorCode.ILLEGAL_GENERATION
}

/**
 * Whether another member still owns part of this member's target, so that rejoining would not help
 * (ConsumerGroup.waitingOnUnreleasedPartition).
 */
function waitsForOthers(group: ConsumerGroup, member: ConsumerMember): boolean {
  const isFree = (topicId: Uuid, partition: number): boolean =>
    member.assigned.get(topicId)?.has(partition) === true || group.owners.owner(topicId, partition) === null
  for (const [topicId, partitions] of group.target(member.memberId)) {
    if (!partitions.every((partition) => isFree(topicId, partition))) return true
  }
  return false
}

/**
 * Whether the member must rejoin: the target assignment is newer, it must confirm a revocation, or the partitions it waits for are now
 * free.
 */
export function hasToRejoin(group: ConsumerGroup, member: ConsumerMember): boolean {
  if (member.memberEpoch < group.assignmentEpoch || member.state === 'unrevoked' || member.state === 'unknown') return true
  return member.state === 'unreleased' && !waitsForOthers(group, member)
}
