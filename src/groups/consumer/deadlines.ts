import type { GroupsState } from '../state.ts'
import type { Turn } from '../turn.ts'
import type { ConsumerDue } from './due.ts'
import { fenceMembers } from './leaving.ts'

/**
 * Fences a member whose session, revocation, join or sync deadline has expired. Ignores the deadline if the group or member no longer
 * exists, or if the member has left the epoch for which a revocation deadline was set.
 */
export function consumerDue(state: GroupsState, turn: Turn, due: ConsumerDue): void {
  const group = state.groups.get(due.groupId)
  if (group?.type !== 'consumer') return
  const member = group.members.get(due.memberId)
  if (member === undefined) return
  if (due.kind === 'consumerRebalance' && member.memberEpoch !== due.memberEpoch) return
  fenceMembers(state, turn, group, new Set([due.memberId]))
}
