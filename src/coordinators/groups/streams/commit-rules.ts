import { ErrorCode } from '../../../protocol/errors.ts'
import type { OffsetsCaller, OffsetsTarget } from '../group.ts'
import type { StreamsGroup } from './streams-group.ts'
import { taskKey } from './tasks.ts'

/** The first OffsetCommit version with member epochs. */
const commitVersionMin = 9

/**
 * Validates an offset commit (StreamsGroup.validateOffsetCommit). A member may commit any partition with its current epoch. With an older
 * epoch, it may commit only the inputs of active tasks that it has had since that epoch, so a rebalance does not abort the transactions of
 * the tasks that stay. A transactional commit is also accepted from a producer that names no member.
 */
export function commitErrorOf(group: StreamsGroup, caller: OffsetsCaller, target: OffsetsTarget | null): ErrorCode {
  const { generationIdOrMemberEpoch: epoch, isTransactional = false } = caller
  if (epoch < 0 && group.isEmpty) return ErrorCode.NONE
  if (isTransactional && epoch === -1 && caller.memberId === '' && caller.groupInstanceId === null) return ErrorCode.NONE
  const current = group.members.get(caller.memberId)?.current
  if (current === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
  if (!isTransactional && caller.version < commitVersionMin) return ErrorCode.UNSUPPORTED_VERSION
  if (epoch > current.memberEpoch) return ErrorCode.STALE_MEMBER_EPOCH
  if (epoch === current.memberEpoch || target === null) return ErrorCode.NONE
  const subtopologyId = group.subtopologyReading(target.topic)
  if (subtopologyId === undefined) return ErrorCode.STALE_MEMBER_EPOCH
  const key = taskKey('active', subtopologyId, target.partition)
  const task = current.assigned.get(key) ?? current.pendingRevocation.get(key)
  return task !== undefined && epoch >= task.epoch ? ErrorCode.NONE : ErrorCode.STALE_MEMBER_EPOCH
}

/** StreamsGroup.validateOffsetFetch. `memberId` is null in request versions that lack the field. */
export function fetchErrorOf(group: StreamsGroup, memberId: string | null, memberEpoch: number): ErrorCode {
  if (memberId === null && memberEpoch < 0) return ErrorCode.NONE
  const member = memberId === null ? undefined : group.members.get(memberId)
  if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
  return memberEpoch === member.current.memberEpoch ? ErrorCode.NONE : ErrorCode.STALE_MEMBER_EPOCH
}
