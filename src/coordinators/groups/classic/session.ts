import type { Millis } from '../../../base/units.ts'
import { deadlineKey } from '../group-deadline.ts'
import type { ResultBuilder } from '../result-builder.ts'
import type { GroupsState } from '../state.ts'
import type { ClassicGroup } from './classic-group.ts'
import type { ClassicMember } from './classic-member.ts'

/** Key of the deadline for the join phase. */
export function joinKey(groupId: string): string {
  return `classic-join:${groupId}`
}

/** Key of the deadline that starts a scheduled rebalance. */
export function scheduledRebalanceKey(groupId: string): string {
  return `classic-asked:${groupId}`
}

/** Key of the deadline by which all members of the generation must sync. */
export function syncKey(groupId: string): string {
  return `classic-sync:${groupId}`
}

/** Restarts the member's session timeout. */
export function renewSession(
  state: GroupsState,
  now: Millis,
  groupId: string,
  member: Pick<ClassicMember, 'memberId' | 'sessionTimeoutMs'>,
): void {
  renewSessionFor(state, now, groupId, member.memberId, member.sessionTimeoutMs)
}

export function renewSessionFor(state: GroupsState, now: Millis, groupId: string, memberId: string, timeoutMs: Millis): void {
  const key = deadlineKey('classicSession', groupId, memberId)
  state.deadlines.set(key, now + Math.max(timeoutMs, 0), { kind: 'classicSession', groupId, memberId })
}

/** A pending member id expires after the session timeout of the request that obtained it. */
export function awaitPendingMember(state: GroupsState, now: Millis, groupId: string, memberId: string, timeoutMs: Millis): void {
  state.deadlines.set(deadlineKey('classicSession', groupId, memberId), now + timeoutMs, { kind: 'classicPendingJoin', groupId, memberId })
}

export function endSession(state: GroupsState, groupId: string, memberId: string): void {
  state.deadlines.cancel(deadlineKey('classicSession', groupId, memberId))
}

/**
 * An offset commit renews the member's session, also in PreparingRebalance (OffsetMetadataManager.validateOffsetCommit). Unknown members
 * are ignored.
 */
export function refreshSession(state: GroupsState, result: ResultBuilder, group: ClassicGroup, memberId: string): void {
  if (group.state !== 'Stable' && group.state !== 'PreparingRebalance') return
  const member = group.members.get(memberId)
  if (member !== undefined) renewSession(state, result.now, group.groupId, member)
}

/** Cancels all deadlines of the group. */
export function cancelDeadlines(state: GroupsState, group: ClassicGroup): void {
  const { groupId, members } = group
  for (const { memberId } of members.all()) endSession(state, groupId, memberId)
  for (const memberId of members.pendingJoin) endSession(state, groupId, memberId)
  state.deadlines.cancel(joinKey(groupId))
  state.deadlines.cancel(scheduledRebalanceKey(groupId))
  state.deadlines.cancel(syncKey(groupId))
}
