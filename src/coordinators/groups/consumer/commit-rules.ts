import { ErrorCode } from '../../../protocol/errors.ts'
import type { OffsetsCaller, OffsetsTarget } from '../group.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import { type ConsumerMember, usesClassicProtocol } from './consumer-member.ts'

/** The first OffsetCommit version with member epochs, which consumer-protocol members must use (KIP-848). */
const commitVersionMin = 9

/**
 * Validates an offset commit (ConsumerGroup.validateOffsetCommit). A member may commit any partition with its current epoch. With an older
 * epoch, it may commit only partitions that it has owned since that epoch (KIP-1251), so it cannot overwrite another member's commit.
 * A transactional commit is also accepted from a producer that names no member (before KIP-447).
 */
export function commitErrorOf(group: ConsumerGroup, caller: OffsetsCaller, target: OffsetsTarget | null): ErrorCode {
  const epoch = caller.generationIdOrMemberEpoch
  if (epoch < 0 && group.isEmpty) return ErrorCode.NONE
  const { isTransactional = false } = caller
  if (isTransactional && epoch === -1 && caller.memberId === '' && caller.groupInstanceId === null) return ErrorCode.NONE
  const member = group.members.get(caller.memberId)
  if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
  if (!isTransactional && !usesClassicProtocol(member) && caller.version < commitVersionMin) return ErrorCode.UNSUPPORTED_VERSION
  if (epoch === member.memberEpoch) return ErrorCode.NONE
  if (epoch > member.memberEpoch) return staleError(member)
  return target === null || isAssignedSince(member, epoch, target) ? ErrorCode.NONE : staleError(member)
}

function isAssignedSince(member: ConsumerMember, epoch: number, { topicId, partition }: OffsetsTarget): boolean {
  const since = member.assigned.get(topicId)?.get(partition) ?? member.pendingRevocation.get(topicId)?.get(partition)
  return since !== undefined && epoch >= since
}

/** ConsumerGroup.validateOffsetFetch. `memberId` is null in request versions that lack the field. */
export function fetchErrorOf(group: ConsumerGroup, memberId: string | null, memberEpoch: number): ErrorCode {
  if (memberId === null && memberEpoch < 0) return ErrorCode.NONE
  const member = memberId === null ? undefined : group.members.get(memberId)
  if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
  return memberEpoch === member.memberEpoch ? ErrorCode.NONE : staleError(member)
}

function staleError(member: ConsumerMember): ErrorCode {
  return usesClassicProtocol(member) ? ErrorCode.ILLEGAL_GENERATION : ErrorCode.STALE_MEMBER_EPOCH
}
