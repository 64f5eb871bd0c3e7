import type { ResultBuilder } from '../../result-builder.ts'
import type { GroupsState } from '../../state.ts'
import type { ConsumerMember } from '../consumer-member.ts'

/** Ids can contain any character. The length prefix keeps the keys of different pairs distinct. */
function joinKey(groupId: string, memberId: string): string {
  return `consumer-classic-join:${groupId.length}:${groupId}:${memberId}`
}

function syncKey(groupId: string, memberId: string): string {
  return `consumer-classic-sync:${groupId.length}:${groupId}:${memberId}`
}

/** Gives the member its rebalance timeout to rejoin, counted from the first REBALANCE_IN_PROGRESS. */
export function awaitJoin(
  { deadlines }: GroupsState,
  result: ResultBuilder,
  groupId: string,
  { memberId, rebalanceTimeoutMs }: ConsumerMember,
): void {
  const key = joinKey(groupId, memberId)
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
  deadlines.set(syncKey(groupId, memberId), at, { kind: 'consumerClassicSync', groupId, memberId })
}

export function cancelJoinDeadline({ deadlines }: GroupsState, groupId: string, memberId: string): void {
  deadlines.cancel(joinKey(groupId, memberId))
}

export function cancelSyncDeadline({ deadlines }: GroupsState, groupId: string, memberId: string): void {
  deadlines.cancel(syncKey(groupId, memberId))
}

/** Cancels the join and sync deadlines of a member that was removed or switched to the consumer protocol. */
export function cancelClassicTimeouts(state: GroupsState, groupId: string, memberId: string): void {
  cancelJoinDeadline(state, groupId, memberId)
  cancelSyncDeadline(state, groupId, memberId)
}
