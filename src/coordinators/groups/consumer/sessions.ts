import { deadlineKey } from '../group-deadline.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import { cancelClassicTimeouts } from './classic/timeouts.ts'
import type { ConsumerMember } from './consumer-member.ts'

/**
 * Restarts the member's session timeout. Classic members have their own timeout, and other members use the group's. Deadlines are not
 * persisted: a new coordinator restarts them (`activation.ts`).
 */
export function renewSession({ deps, deadlines }: GroupsState, result: ResultBuilder, groupId: string, member: ConsumerMember): void {
  const { memberId, classicMemberMetadata } = member
  const timeoutMs = classicMemberMetadata?.sessionTimeoutMs ?? deps.consumerConfig(groupId).sessionTimeoutMs
  const key = deadlineKey('consumerSession', groupId, memberId)
  deadlines.set(key, result.now + Math.max(timeoutMs, 0), { kind: 'consumerSession', groupId, memberId })
}

/** Gives the member its rebalance timeout to revoke partitions and move past its current epoch. */
export function awaitRevocation({ deadlines }: GroupsState, result: ResultBuilder, groupId: string, member: ConsumerMember): void {
  const { memberId, memberEpoch, rebalanceTimeoutMs } = member
  const at = result.now + Math.max(rebalanceTimeoutMs, 0)
  deadlines.set(deadlineKey('consumerRebalance', groupId, memberId), at, { kind: 'consumerRebalance', groupId, memberId, memberEpoch })
}

export function cancelRevocationDeadline({ deadlines }: GroupsState, groupId: string, memberId: string): void {
  deadlines.cancel(deadlineKey('consumerRebalance', groupId, memberId))
}

/** Cancels all deadlines of a member that was removed, or whose group was downgraded. */
export function cancelMemberDeadlines(state: GroupsState, groupId: string, memberId: string): void {
  state.deadlines.cancel(deadlineKey('consumerSession', groupId, memberId))
  cancelRevocationDeadline(state, groupId, memberId)
  cancelClassicTimeouts(state, groupId, memberId)
}
