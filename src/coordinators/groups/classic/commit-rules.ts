import { ErrorCode } from '../../../protocol/errors.ts'
import type { ExpiryBasis, OffsetsCaller } from '../group.ts'
import { subscribedTopics as topicsOf } from '../subscriptions/consumer-protocol.ts'
import type { ClassicGroup } from './classic-group.ts'
import type { GroupMetadata } from './group-metadata.ts'

export const consumerProtocolType = 'consumer'

/**
 * Validates an offset commit (ClassicGroup.validateOffsetCommit). Members of the current generation may commit, except in
 * CompletingRebalance. Any client may commit without a generation while the group is empty.
 *
 * A transactional commit is also accepted in CompletingRebalance, and from a producer that names no member (before KIP-447).
 */
export function commitError(group: ClassicGroup, caller: OffsetsCaller): ErrorCode {
  const { memberId, groupInstanceId, generationIdOrMemberEpoch: generation, isTransactional = false } = caller
  if (group.state === 'Dead') return ErrorCode.COORDINATOR_NOT_AVAILABLE
  if (generation < 0 && group.isEmpty) return ErrorCode.NONE
  if (generation < 0 && memberId === '' && groupInstanceId === null) return isTransactional ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID
  const unknown = group.members.validate(memberId, groupInstanceId)
  if (unknown !== ErrorCode.NONE) return unknown
  if (generation !== group.generationId) return ErrorCode.ILLEGAL_GENERATION
  // In CompletingRebalance the member knows the generation, but not yet its assignment
  return group.state === 'CompletingRebalance' && !isTransactional ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
}

/** KIP-211 (ClassicGroup.offsetExpirationCondition). */
export function expiryBasis(group: ClassicGroup): ExpiryBasis {
  if (group.protocolType === '') return { kind: 'commit' }
  if (group.isEmpty) {
    const at = group.metadata.currentStateTimestamp
    return at === -1 ? { kind: 'commit' } : { kind: 'emptySince', at }
  }
  return group.state === 'Stable' && group.subscribedTopics !== null ? { kind: 'commit' } : { kind: 'never' }
}

/**
 * The topics that the generation's members subscribe to. Null if the protocol type is not 'consumer' or a member's metadata cannot be
 * parsed.
 */
export function topicsOfGeneration({ protocolType, protocol, members }: GroupMetadata): ReadonlySet<string> | null {
  if (protocolType !== consumerProtocolType) return null
  const topics = new Set<string>()
  if (members.length > 0 && protocol === null) return null
  for (const { subscription } of members) {
    const own = topicsOf(subscription)
    if (own === null) return null
    for (const topic of own) topics.add(topic)
  }
  return topics
}
