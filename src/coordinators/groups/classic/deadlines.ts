import type { ClassicDeadline } from '../group-deadline.ts'
import type { ResultBuilder } from '../result-builder.ts'
import { type GroupsState, type RemovalReason, reportRemoval } from '../state.ts'
import type { ClassicGroup } from './classic-group.ts'
import { completeJoin, endInitialDelay, prepareRebalance, rebalanceOrCompleteJoin, removeMember } from './rebalance.ts'

/** Handles an expired deadline. The group may have changed since the deadline was set, so an obsolete deadline is ignored. */
export function onClassicDeadline(state: GroupsState, result: ResultBuilder, deadline: ClassicDeadline): void {
  const group = state.groups.get(deadline.groupId)
  if (group?.type !== 'classic') return
  switch (deadline.kind) {
    case 'classicSession':
    case 'classicPendingJoin':
      if (group.members.get(deadline.memberId)?.needsNoHeartbeat === true) return
      return removeFailedMember(state, result, group, deadline.memberId, 'session')
    case 'classicInitialJoin':
      if (group.state === 'PreparingRebalance') endInitialDelay(state, result, group)
      return
    case 'classicRebalance':
      return endJoinPhase(state, result, group)
    case 'classicPendingSync':
      return endSyncPhase(state, result, group)
  }
}

/** Removes a member or a pending member id. */
export function removeFailedMember(
  state: GroupsState,
  result: ResultBuilder,
  group: ClassicGroup,
  memberId: string,
  reason: RemovalReason,
): void {
  const member = group.members.get(memberId)
  if (member === undefined) {
    if (!group.members.pendingJoin.has(memberId)) return
    group.remove(memberId)
    return completeIfAllJoined(state, result, group)
  }
  reportRemoval(state, group.groupId, memberId, reason)
  removeMember(state, result, group, member)
  if (group.state === 'PreparingRebalance') completeIfAllJoined(state, result, group)
  else rebalanceOrCompleteJoin(state, result, group)
}

/**
 * Ignores the initial delay, because the removed member may have been the last one awaited
 * (GroupMetadataManager.removeMemberAndUpdateClassicGroup).
 */
function completeIfAllJoined(state: GroupsState, result: ResultBuilder, group: ClassicGroup): void {
  if (group.state === 'PreparingRebalance' && group.members.allJoined) completeJoin(state, result, group)
}

/** Outside PreparingRebalance, this deadline comes from `scheduleRebalance` and starts a rebalance. */
function endJoinPhase(state: GroupsState, result: ResultBuilder, group: ClassicGroup): void {
  if (group.state === 'PreparingRebalance') completeJoin(state, result, group)
  else if (!group.isEmpty) prepareRebalance(state, result, group)
}

/** Removes the members of the generation that did not send SyncGroup in time, whether or not the leader has synced. */
function endSyncPhase(state: GroupsState, result: ResultBuilder, group: ClassicGroup): void {
  const { members } = group
  if ((group.state !== 'CompletingRebalance' && group.state !== 'Stable') || members.pendingSync.size === 0) return
  for (const memberId of members.pendingSync) {
    const member = members.get(memberId)
    reportRemoval(state, group.groupId, memberId, 'sync')
    if (member !== undefined) removeMember(state, result, group, member)
  }
  prepareRebalance(state, result, group)
}
