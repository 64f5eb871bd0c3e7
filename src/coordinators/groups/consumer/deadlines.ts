import type { ConsumerDeadline } from '../group-deadline.ts'
import type { ResultBuilder } from '../result-builder.ts'
import { type GroupsState, reportRemoval } from '../state.ts'
import { fenceMembers } from './membership.ts'

const removalReasons = {
  consumerSession: 'session',
  consumerRebalance: 'revocation',
  consumerClassicJoin: 'join',
  consumerClassicSync: 'sync',
} as const

/**
 * Fences a member whose session, revocation, join or sync deadline has expired. Ignores the deadline if the group or member no longer
 * exists, or if the member has left the epoch for which a revocation deadline was set.
 */
export function onConsumerDeadline(state: GroupsState, result: ResultBuilder, deadline: ConsumerDeadline): void {
  const group = state.groups.get(deadline.groupId)
  if (group?.type !== 'consumer') return
  const member = group.members.get(deadline.memberId)
  if (member === undefined) return
  if (deadline.kind === 'consumerRebalance' && member.memberEpoch !== deadline.memberEpoch) return
  reportRemoval(state, group.groupId, deadline.memberId, removalReasons[deadline.kind])
  fenceMembers(state, result, group, new Set([deadline.memberId]))
}
