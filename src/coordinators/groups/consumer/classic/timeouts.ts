import { deadlineKey } from '../../group-deadline.ts'
import type { ResultBuilder } from '../../result-builder.ts'
import type { GroupsState } from '../../state.ts'
import type { ConsumerMember } from '../consumer-member.ts'

/** Gives the member its rebalance timeout to rejoin, counted from the first REBALANCE_IN_PROGRESS. */
export function awaitJoin(
  { deadlines }: GroupsState,
  result: ResultBuilder,
  groupId: string,
  { memberId, rebalanceTimeoutMs }: ConsumerMember,
): void {
  const key = deadlineKey('consumerClassicJoin', groupId, memberId)
  if (deadlines.at(key) !== null) return
  deadlines.set(key, result.now + Math.max(rebalanceTimeoutMs, 0), { kind: 'consumerClassicJoin', groupId, memberId })
}

/** Gives a member that has joined its rebalance timeout to send SyncGroup. */
export function awaitSync(
  { deadlines }: GroupsState,
  result: ResultBuilder,
  groupId: string,
  { memberId, rebalanceTimeoutMs }: ConsumerMember,
): void {
  const at = result.now + Math.max(rebalanceTimeoutMs, 0)
  deadlines.set(deadlineKey('consumerClassicSync', groupId, memberId), at, { kind: 'consumerClassicSync', groupId, memberId })
}

export function cancelJoinDeadline({ deadlines }: GroupsState, groupId: string, memberId: string): void {
  deadlines.cancel(deadlineKey('consumerClassicJoin', groupId, memberId))
}

export function cancelSyncDeadline({ deadlines }: GroupsState, groupId: string, memberId: string): void {
  deadlines.cancel(deadlineKey('consumerClassicSync', groupId, memberId))
}

/** Cancels the join and sync deadlines of a member that was removed or switched to the consumer protocol. */
export function cancelClassicTimeouts(state: GroupsState, groupId: string, memberId: string): void {
  cancelJoinDeadline(state, groupId, memberId)
  cancelSyncDeadline(state, groupId, memberId)
}
